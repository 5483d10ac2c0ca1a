"""The cases of protocol-spec/conformance.json, which the clients in JavaScript and Rust pass too."""

import asyncio
import json
import unittest
from collections import defaultdict
from typing import Any

from helios_client import HeliosError, RequestError, Starling
from helios_client.errors import RETRYABLE

from .support import ROOT, Proxy, Server, until

TABLE = (ROOT / "protocol-spec/conformance.json").read_text()


class Player:
    """One client in one case."""

    def __init__(self, test: unittest.TestCase, client: Starling, other: Starling, proxy: Proxy) -> None:
        self.test, self.client, self.other, self.proxy = test, client, other, proxy
        self.heard: dict[str, list[Any]] = defaultdict(list)
        self.recoveries: list[Any] = []
        client._on_recovery = self.recoveries.append
        client.on("news:*")(lambda data, topic: self.heard[topic].append(data))

    def check(self, actual: Any, expected: Any) -> None:
        """An expected object may have fewer members."""
        if isinstance(expected, dict):
            for name, value in expected.items():
                self.check((actual or {}).get(name), value)
        else:
            self.test.assertEqual(actual, expected)

    async def request(self, method: str, payload: Any, expected: Any) -> None:
        self.check(await self.client.request(method, payload), expected)

    async def refused(self, method: str, payload: Any, code: str, details: Any) -> None:
        with self.test.assertRaises(RequestError) as refusal:
            await self.client.request(method, payload)
        self.test.assertEqual(refusal.exception.code, code)
        if details is not None:
            self.check(refusal.exception.details, details)

    async def progress(self, method: str, payload: Any, expected: list[float]) -> None:
        seen: list[float] = []
        await self.client.request(method, payload, on_progress=lambda report: seen.append(report["progress"]))
        self.test.assertEqual(seen, expected)

    async def method(self, name: str, what: str) -> None:
        def refuse(payload: Any, call: Any) -> None:
            raise HeliosError("APP_NO", "no")

        self.client.method(name)({"double": lambda payload, call: payload * 2, "refuse": refuse}[what])

    async def notify(self, topic: str, data: Any) -> None:
        self.client.notify(topic, data)

    async def notified(self, topic: str, expected: list[Any]) -> None:
        await until("all have come", lambda: len(self.heard[topic]) >= len(expected))
        self.test.assertEqual(self.heard.pop(topic), expected)

    async def subscribe(self, topic: str) -> None:
        self.subscription = self.client.subscribe(topic)
        await self.subscription.ready()

    async def publish(self, topic: str, data: Any) -> None:
        await self.other.publish(topic, data)

    async def publications(self, topic: str, expected: list[Any]) -> None:
        self.test.assertEqual([(await asyncio.wait_for(anext(self.subscription), 10)).data for _ in expected], expected)

    async def start(self, method: str, payload: Any) -> None:
        self.started = asyncio.create_task(self.client.request(method, payload))
        await asyncio.sleep(0)

    async def answer(self, expected: Any) -> None:
        self.check(await self.started, expected)

    async def cut(self) -> None:
        count = len(self.recoveries)
        self.proxy.cut()
        await until("it is back", lambda: len(self.recoveries) > count)
        self.test.assertTrue(self.recoveries[-1].recovered)


class ConformanceTest(unittest.IsolatedAsyncioTestCase):
    async def test_the_client_passes_every_case_in_both_codecs(self) -> None:
        server = await Server().start()
        self.addAsyncCleanup(server.remove)
        proxy = await Proxy().start(server.port)
        self.addCleanup(proxy.close)
        async with Starling(server.url) as other:
            for codec in ("json", "msgpack"):
                for case in json.loads(TABLE.replace("CODEC", f"{codec}:python"))["cases"]:
                    with self.subTest(case["name"], codec=codec):
                        async with Starling(proxy.url, codec=codec, backoff=(0.001, 0.02)) as client:
                            await until("there is a token", lambda: client._session.token)
                            player = Player(self, client, other, proxy)
                            for step, *parameters in case["steps"]:
                                await asyncio.wait_for(getattr(player, step)(*parameters), 20)

    def test_the_retryable_errors_are_those_of_the_protocol(self) -> None:
        errors = json.loads((ROOT / "protocol-spec/errors.json").read_text())["errors"]
        self.assertEqual(RETRYABLE | {"CONNECTION_LOST"}, {error["code"] for error in errors if error["retryable"]})
