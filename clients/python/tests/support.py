"""A real server process, and a proxy that can be cut."""

import asyncio
import os
import re
import shutil
import tempfile
import time
from collections.abc import Awaitable, Callable
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
BINARY = os.environ.get("HELIOS_BIN", str(ROOT / "target/debug/helios"))


class Server:
    """A server whose data survives :meth:`kill`."""

    def __init__(self, *arguments: str, **environment: str) -> None:
        self.environment = os.environ | environment
        self.data_dir = tempfile.mkdtemp(prefix="helios-python-")
        self.arguments = arguments

    async def start(self) -> "Server":
        self.process = await asyncio.create_subprocess_exec(
            BINARY, *self.arguments, "--listen", "127.0.0.1:0", "--data-dir", self.data_dir,
            stdout=asyncio.subprocess.DEVNULL, stderr=asyncio.subprocess.PIPE, env=self.environment,
        )
        output = ""
        while "Health" not in output:
            line = (await self.process.stderr.readline()).decode()
            assert line, f"the server has ended: {output}"
            output += line
        self.url = re.search(r"WebSocket\s+(\S+)", output)[1]
        self.port = int(re.search(r":(\d+)/", self.url)[1])
        return self

    async def kill(self) -> None:
        self.process.kill()
        await self.process.wait()

    async def remove(self) -> None:
        await self.kill()
        shutil.rmtree(self.data_dir, ignore_errors=True)


class Proxy:
    """Forwards connections to a port until they are cut."""

    async def start(self, port: int) -> "Proxy":
        self.target = port
        self.accepted = 0
        # While this is set, it collects what the server sends, and clients do not get it.
        self.withheld: bytearray | None = None
        self.writers: set[asyncio.StreamWriter] = set()
        self.server = await asyncio.start_server(self._accept, "127.0.0.1", 0)
        self.url = f"ws://127.0.0.1:{self.server.sockets[0].getsockname()[1]}/ws"
        return self

    async def _accept(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self.accepted += 1
        try:
            upstream_reader, upstream = await asyncio.open_connection("127.0.0.1", self.target)
        except OSError:
            return writer.close()
        self.writers |= {writer, upstream}
        await asyncio.gather(self._copy(reader, upstream), self._copy(upstream_reader, writer, to_client=True))

    async def _copy(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter, to_client: bool = False) -> None:
        try:
            while data := await reader.read(65536):
                if to_client and self.withheld is not None:
                    self.withheld += data
                    continue
                writer.write(data)
                await writer.drain()
        except OSError:
            pass
        writer.close()
        self.writers.discard(writer)

    def freeze(self) -> None:
        """Lets nothing through the open connections any more."""
        for writer in self.writers:
            writer.transport.pause_reading()

    def cut(self) -> None:
        for writer in list(self.writers):
            writer.transport.abort()
        self.writers.clear()

    def close(self) -> None:
        self.server.close()
        self.cut()


async def until(what: str, holds: Callable[[], Awaitable[bool] | bool], patience: float = 15.0) -> None:
    end = time.monotonic() + patience
    while True:
        held = holds()
        if await held if asyncio.iscoroutine(held) else held:
            return
        assert time.monotonic() < end, f"waited in vain until {what}"
        await asyncio.sleep(0.005)
