"""Opens sockets to a server, or to the nodes of a cluster in turn (fail-over)."""

import asyncio
from collections.abc import Sequence
from typing import Any

from websockets.asyncio.client import connect
from websockets.typing import Subprotocol

from . import messages
from .errors import RequestError

OPEN_TIMEOUT = 10.0
FIRST_OPEN_TIMEOUT = 3.0
"""The time for each of several addresses in the first round: the machine of one may be dead."""

ATTEMPT_DELAY = 0.25
"""After this time, the next IP address of a name races a silent one (Happy Eyeballs, RFC 8305)."""

CLOSE_TIMEOUT = 2.0


class Dialer:
    """The addresses of a client, and which of them is in use."""

    def __init__(self, urls: str | Sequence[str], headers: dict[str, str], heartbeat: float) -> None:
        self._urls = [urls] if isinstance(urls, str) else list(urls)
        if not self._urls:
            raise ValueError("url: the list has no address")
        self._headers = headers
        self._heartbeat = heartbeat or None
        self._turn = 0
        self._failures = 0

    @property
    def url(self) -> str:
        return self._urls[self._turn]

    def advance(self, *, was_connected: bool) -> None:
        """Goes on to the next address, after a connection has ended or an attempt has failed."""
        self._turn = (self._turn + 1) % len(self._urls)
        self._failures = 0 if was_connected else self._failures + 1

    def open(self, *protocols: str) -> connect:
        has_untried = self._failures + 1 < len(self._urls)
        # Other event loops, such as uvloop, lack this parameter.
        can_race = isinstance(asyncio.get_running_loop(), asyncio.BaseEventLoop)
        racing: dict[str, Any] = {"happy_eyeballs_delay": ATTEMPT_DELAY} if can_race else {}
        return connect(
            self.url,
            subprotocols=[Subprotocol(name) for name in protocols],
            additional_headers=self._headers,
            max_size=None,
            compression=None,
            open_timeout=FIRST_OPEN_TIMEOUT if has_untried else OPEN_TIMEOUT,
            close_timeout=CLOSE_TIMEOUT,
            ping_interval=self._heartbeat,
            ping_timeout=self._heartbeat,
            **racing,
        )

    async def request(self, method: str, payload: Any) -> Any:
        """Calls a method over a connection of its own, outside the session of the client."""
        request = messages.request(messages.new_id(), method, payload)
        async with self.open(messages.SUBPROTOCOL) as socket, asyncio.timeout(OPEN_TIMEOUT):
            await socket.send(messages.encode(request))
            while not ((answer := messages.decode(await socket.recv(decode=True))) and answer["type"] == "response"):
                pass
        if not answer["success"]:
            error = answer["error"]
            raise RequestError(error["code"], error["message"], error.get("details"))
        return answer.get("data")
