"""Servers for a measurement: each has a directory and a port of its own, and ends with its `with` block."""

import os
import socket
import subprocess
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import Self
from urllib.request import urlopen

ROOT = Path(__file__).parent.parent
TARGET = Path(os.environ.get("CARGO_TARGET_DIR", ROOT / "target")).resolve()
HELIOS = os.environ.get("HELIOS_BIN", str(TARGET / "release/helios"))

# Everything is open to the load, and nothing slows it down on purpose.
OPEN = {"LIMITS__ENABLED": "false", "KV__EVERYONE": "true", "JOBS__EVERYONE": "true", "UNIVERSES__EVERYONE": "true"}

# The processors of a server and of its load, where they are kept apart.
SERVER_CORE, LOAD_CORE = ["taskset", "-c", "0"], ["taskset", "-c", "1"]


def free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return listener.getsockname()[1]


def until(what: str, condition: Callable[[], object], seconds: float = 300) -> None:
    """Waits until a condition holds. One that fails on a socket does not hold yet."""
    deadline = time.monotonic() + seconds
    while time.monotonic() < deadline:
        try:
            if condition():
                return
        except OSError:
            pass
        time.sleep(0.005)
    raise TimeoutError(f"waited {seconds} s until {what}")


class Server:
    """In the command and the environment, `{port}` and `{dir}` stand for those of the server."""

    def __init__(self, command: list[str], environment: dict[str, str] | None = None) -> None:
        # Not in /tmp, which may be in memory.
        TARGET.mkdir(exist_ok=True)
        self.temporary, self.port = tempfile.TemporaryDirectory(dir=TARGET), free_port()
        self.directory = Path(self.temporary.name)
        filled = lambda text: text.replace("{port}", str(self.port)).replace("{dir}", self.temporary.name)
        self.command = list(map(filled, command))
        self.environment = os.environ | {name: filled(value) for name, value in (environment or {}).items()}

    def __enter__(self) -> Self:
        self.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.process.kill()
        self.process.wait()
        self.temporary.cleanup()

    def spawn(self) -> None:
        with (self.directory / "output").open("w") as output:
            self.process = subprocess.Popen(self.command, env=self.environment, stdout=output, stderr=output)

    def start(self) -> None:
        self.spawn()
        until(f"{self.command} listens", self.listens)

    def listens(self) -> bool:
        assert self.process.poll() is None, f"{self.command} has ended:\n{(self.directory / 'output').read_text()}"
        socket.create_connection(("127.0.0.1", self.port)).close()
        return True

    def stop(self) -> None:
        self.process.terminate()
        self.process.wait()

    def cpu_seconds(self) -> float:
        """The processor time of all its threads, by the clock that clock_getcpuclockid(3) gives on Linux."""
        return time.clock_gettime(~self.process.pid << 3 | 2)

    def memory(self, field: str = "VmRSS") -> int:
        """Its resident memory in bytes; `VmHWM` is the peak."""
        status = Path(f"/proc/{self.process.pid}/status").read_text()
        return 1_024 * int(status.split(f"{field}:")[1].split()[0])


class Helios(Server):
    """It listens while its store loads, and is started once it is ready."""

    def listens(self) -> bool:
        return super().listens() and bool(self.get("/ready"))

    def get(self, path: str) -> str:
        with urlopen(f"http://127.0.0.1:{self.port}{path}") as answer:
            return answer.read().decode()

    def metric(self, name: str) -> float:
        return float(self.get("/metrics").split(f"\n{name} ")[1].split()[0])


def variables(options: dict[str, object]) -> dict[str, str]:
    return {f"HELIOS__{name}": str(value) for name, value in options.items()}


def helios(runner: list[str] = SERVER_CORE, binary: str = HELIOS, **options: object) -> Helios:
    """The whole server. Options are named as in the environment: `STORE__SYNC_MODE="none"`."""
    command = [*runner, binary, "serve", "--demo", "--listen", "127.0.0.1:{port}", "--data-dir", "{dir}/data"]
    return Helios(command, variables(OPEN | options))


def simulated_sockets(**options: object) -> Helios:
    """The whole server, which also opens connections without file descriptors: benches/load/simulated_sockets.rs."""
    place = {"DEMO__ENABLED": "true", "GATEWAY__LISTEN": "127.0.0.1:{port}", "STORE__DATA_DIR": "{dir}/data"}
    return Helios([*SERVER_CORE, str(TARGET / "release/examples/simulated_sockets")], variables(OPEN | place | options))


def atlas(sync_mode: str, **options: object) -> Server:
    """The store alone, with its Redis port."""
    command = [HELIOS, "atlas", "--listen", "127.0.0.1:{port}", "--data-dir", "{dir}/data", "--sync-mode", sync_mode]
    return Server(command, variables(options))


def redis(sync_mode: str, runner: list[str] = []) -> Server:
    """Redis, as durable as ATLAS is in that mode."""
    fsync = {"every": "always", "interval": "everysec", "none": "no"}[sync_mode]
    durable = ["--dir", "{dir}", "--save", "", "--appendonly", "yes", "--appendfsync", fsync]
    return Server([*runner, "redis-server", "--port", "{port}", *durable])
