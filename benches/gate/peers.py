"""The smallest clients of Helios-Starling and RESP. Each sends a batch in one write and checks every answer."""

import itertools
import json
import socket
import struct


class Peer:
    def __init__(self, port: int) -> None:
        self.socket = socket.create_connection(("127.0.0.1", port), timeout=60)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.input = self.socket.makefile("rb")


class Redis(Peer):
    def run(self, commands: list[str], answer: bytes) -> None:
        bulk = lambda word: f"${len(word)}\r\n{word}\r\n"
        resp = lambda words: f"*{len(words)}\r\n" + "".join(map(bulk, words))
        self.socket.sendall("".join(resp(command.split()) for command in commands).encode())
        assert self.input.read(len(answer) * len(commands)) == answer * len(commands), commands[0]


class Starling(Peer):
    numbers = itertools.count()

    def __init__(self, port: int) -> None:
        super().__init__(port)
        self.socket.sendall(
            f"GET /ws HTTP/1.1\r\nHost: 127.0.0.1:{port}\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"
            "Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n".encode()
        )
        assert b" 101 " in self.input.readline()
        while self.input.readline().strip():
            pass

    def call(self, method: str, payloads: list[object]) -> list[object]:
        self.socket.sendall(b"".join(self.request(method, payload) for payload in payloads))
        answers = [self.receive() for _ in payloads]
        assert all(answer.get("success") for answer in answers), answers
        return [answer.get("data") for answer in answers]

    def request(self, method: str, payload: object) -> bytes:
        message = {
            "protocol": "helios-starling",
            "version": "1.0.0",
            "timestamp": 1_800_000_000_000,
            "type": "request",
            "requestId": f"e996f0d2-4115-4a64-b77f-{next(self.numbers):012x}",
            "method": method,
            "payload": payload,
        }
        text = json.dumps(message, separators=(",", ":")).encode()
        # Always longer than 125 bytes. A mask of zeros costs the server as much as any other.
        return struct.pack("!BBHI", 0x81, 0x80 | 126, len(text), 0) + text

    def receive(self) -> dict:
        opcode, length = self.input.read(2)
        if length == 126:
            (length,) = struct.unpack("!H", self.input.read(2))
        payload = self.input.read(length)
        return json.loads(payload) if opcode == 0x81 else self.receive()
