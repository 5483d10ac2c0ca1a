"""The regression guard: instructions of ten hot paths in a real server, counted by callgrind.

    python3 benches/gate/gate.py target/release/helios [PATH]...

Fails if one differs by more than 3 % from counts.json; UPDATE=1 writes that file, and KEEP=DIRECTORY keeps the profiles for
callgrind_annotate. Counts are those of all threads, without the kernel. Unlike times, they do not depend on what else the
machine does; they do depend on the compiler and the architecture.
"""

import json
import os
import re
import shutil
import socket
import subprocess
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path

from peers import Redis, Starling

COUNTS = Path(__file__).with_name("counts.json")
TOLERANCE = 0.03
DEPTH = 16
VALUE = "x" * 64

# One round of a path, given its number. Returns how many operations it was.
Round = Callable[[int], int]


def paths(web: int, atlas: int) -> dict[str, Round]:
    peer, redis, subscribers = Starling(web), Redis(atlas), [Starling(web) for _ in range(50)]
    for subscriber in subscribers:
        subscriber.call("topic:subscribe", [{"topic": "demo:fan"}])
    universe = peer.call("universe:create", [{}])[0]["universes"][0]["id"]
    keys = lambda round: [f"key:{(round * DEPTH + at) % 1_000}" for at in range(DEPTH)]
    calls = lambda method, payloads: lambda round: len(peer.call(method, payloads(round)))

    def echo(payload: object) -> Round:
        def run(_: int) -> int:
            assert peer.call("demo:echo", [payload] * DEPTH) == [payload] * DEPTH
            return DEPTH

        return run

    def deliver(round: int) -> int:
        peer.call("topic:publish", [{"topic": "demo:fan", "data": round}] * 4)
        for subscriber in subscribers * 4:
            assert subscriber.receive()["notification"]["data"] == round
        return 4 * len(subscribers)

    def command(line: str, answer: bytes) -> Round:
        return lambda round: redis.run([line.format(key) for key in keys(round)], answer) or DEPTH

    # Calls that the store answers go one by one: how they fall into batches would be up to the scheduler.
    return {
        "echo-64": echo(VALUE),
        "echo-1024": echo(VALUE * 16),
        "publish": calls("topic:publish", lambda _: [{"topic": "demo:nobody", "data": VALUE}] * DEPTH),
        "deliver": deliver,
        "redis-set": command(f"SET {{}} {VALUE}", b"+OK\r\n"),
        "redis-get": command("GET {}", f"$64\r\n{VALUE}\r\n".encode()),
        "kv-get": calls("kv:get", lambda round: [{"key": key} for key in keys(round)]),
        "kv-set": calls("kv:set", lambda round: [{"key": keys(round)[0], "value": VALUE}]),
        "jobs-enqueue": calls("jobs:enqueue", lambda _: [{"type": "mail", "payload": VALUE}]),
        "universe-update": calls("universe:update", lambda round: [{"universe": universe, "updates": {"at": round}}]),
    }


def free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return listener.getsockname()[1]


def start(binary: str, directory: Path, web: int, atlas: int) -> subprocess.Popen:
    options = {
        "GATEWAY__WORKERS": "1", "ATLAS__WORKERS": "1", "ATLAS__LISTEN": f"127.0.0.1:{atlas}", "STORE__SYNC_MODE": "none",
        "LIMITS__ENABLED": "false", "KV__EVERYONE": "true", "JOBS__EVERYONE": "true", "AUTH__ENABLED": "false",
    }  # fmt: skip
    callgrind = ["valgrind", "-q", "--tool=callgrind", "--instr-atstart=no", f"--callgrind-out-file={directory}/out"]
    serve = [binary, "serve", "--demo", "--listen", f"127.0.0.1:{web}", "--data-dir", f"{directory}/data"]
    environment = os.environ | {f"HELIOS__{name}": value for name, value in options.items()}
    server = subprocess.Popen(callgrind + serve, env=environment, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)
    said = []
    for line in server.stderr:
        if "WebSocket" in line:
            return server
        said.append(line)
    sys.exit(f"the server has not started:\n{''.join(said)}")


def count(server: subprocess.Popen, directory: Path, name: str, run: Round) -> int:
    """Instructions per operation: the fewest of three runs, because timers of the server add some at times."""
    control = lambda flag: subprocess.run(["callgrind_control", flag, str(server.pid)], check=True, capture_output=True)
    counts = []
    for first in range(0, 800, 200):
        control("--zero")
        operations = sum(map(run, range(first, first + 200)))
        control("--dump")
        (profile,) = directory.glob("out.*")
        counts.append(int(re.search(r"^totals: (\d+)", profile.read_text(), re.M)[1]) / operations)
        shutil.move(profile, Path(os.environ.get("KEEP", directory)) / f"{name}.callgrind")
    # The first run fills caches.
    return round(min(counts[1:]))


def main(binary: str, *wanted: str) -> None:
    known, found = json.loads(COUNTS.read_text()), {}
    with tempfile.TemporaryDirectory() as temporary:
        web, atlas = free_port(), free_port()
        server = start(binary, Path(temporary), web, atlas)
        try:
            all = paths(web, atlas)
            subprocess.run(["callgrind_control", "--instr=on", str(server.pid)], check=True, capture_output=True)
            for name in wanted or all:
                found[name] = count(server, Path(temporary), name, all[name])
                print(f"{name:16} {found[name]:7} instructions, {found[name] / known.get(name, found[name]) - 1:+.1%}", flush=True)
        finally:
            server.kill()
            server.wait()
    if os.environ.get("UPDATE"):
        COUNTS.write_text(json.dumps(known | found, indent=2) + "\n")
    elif moved := [name for name in found if abs(found[name] - known.get(name, 0)) > TOLERANCE * known.get(name, 0)]:
        sys.exit(f"{', '.join(moved)}: more than {TOLERANCE:.0%} from {COUNTS.name}; if that is meant, run this with UPDATE=1")


main(*sys.argv[1:])
