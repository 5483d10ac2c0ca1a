"""The smallest clients of Helios-Starling and RESP. Each sends a batch in one write and checks every answer."""

import itertools
import json
import socket
import struct
from typing import Any

# Notifications about the connection that nobody here needs. Like `hello`, a session does not count them.
SKIPPED = ("starling:ack", "connection:recovered")


class Peer:
    def __init__(self, port: int) -> None:
        self.socket = socket.create_connection(("127.0.0.1", port), timeout=120)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.input = self.socket.makefile("rb")

    def cut(self) -> None:
        """Resets the connection, as a failing network does."""
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        self.input.close()
        self.socket.close()


class Redis(Peer):
    def run(self, commands: list[str], answer: bytes) -> None:
        bulk = lambda word: f"${len(word)}\r\n{word}\r\n"
        resp = lambda words: f"*{len(words)}\r\n" + "".join(map(bulk, words))
        self.socket.sendall("".join(resp(command.split()) for command in commands).encode())
        assert self.input.read(len(answer) * len(commands)) == answer * len(commands), commands[0]


class Starling(Peer):
    """Sends its handshake without waiting for the answer, so that one thread can make a storm."""

    numbers = itertools.count()

    def __init__(self, port: int, subprotocols: str = "") -> None:
        super().__init__(port)
        offer = subprotocols and f"Sec-WebSocket-Protocol: {subprotocols}\r\n"
        self.socket.sendall(
            f"GET /ws HTTP/1.1\r\nHost: 127.0.0.1:{port}\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n{offer}"
            "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n".encode()
        )
        self.is_open, self.position = False, 0

    def call(self, method: str, payloads: list[object]) -> list[Any]:
        return self.answers(self.ask(method, payloads))

    def ask(self, method: str, payloads: list[object]) -> list[str]:
        """Sends requests, and returns their ids."""
        ids = [f"e996f0d2-4115-4a64-b77f-{next(self.numbers):012x}" for _ in payloads]
        request = lambda id, payload: {"type": "request", "requestId": id, "method": method, "payload": payload}
        self.send(list(map(request, ids, payloads)))
        return ids

    def answers(self, ids: list[str]) -> list[Any]:
        """Waits for the answers to requests. Notifications in between are dropped."""
        answers = {}
        while len(answers) < len(ids):
            message = self.receive()
            if message["type"] != "notification":
                assert message.get("success"), message
                answers[message["requestId"]] = message.get("data")
        return [answers[id] for id in ids]

    def notify(self, topic: str, data: object) -> None:
        self.send([{"type": "notification", "notification": {"topic": topic, "data": data}}])

    def notification(self, topic: str) -> Any:
        """The data of the next message, which must be a notification on this topic."""
        message = self.receive()
        assert message.get("notification", {}).get("topic") == topic, message
        return message["notification"]["data"]

    def send(self, messages: list[dict]) -> None:
        envelope = {"protocol": "helios-starling", "version": "1.0.0", "timestamp": 1_800_000_000_000}
        texts = [json.dumps(envelope | message, separators=(",", ":")).encode() for message in messages]
        # Always longer than 125 bytes. A mask of zeros costs the server as much as any other.
        self.socket.sendall(b"".join(struct.pack("!BBHI", 0x81, 0x80 | 126, len(text), 0) + text for text in texts))

    def receive(self) -> dict:
        if not self.is_open:
            if b" 101 " not in (status := self.input.readline()):
                raise ConnectionRefusedError(status)
            while self.input.readline().strip():
                pass
            self.is_open = True
        opcode, length = self.input.read(2)
        if length >= 126:
            length = int.from_bytes(self.input.read(2 if length == 126 else 8), "big")
        payload = self.input.read(length)
        assert opcode != 0x88, f"closed: {payload!r}"
        if opcode == 0x89:
            self.socket.sendall(b"\x8a\x80\0\0\0\0")
            return self.receive()
        message = json.loads(payload)
        topic = message.get("notification", {}).get("topic")
        self.position += topic not in ("hello", *SKIPPED)
        return self.receive() if topic in SKIPPED else message
