"""The client against the real server: over cuts, kills and refusals."""

import asyncio
import os
import random
import subprocess
import unittest

from helios_client import compact, messages, msgpack
from helios_client import HeliosError, RequestError, RequestTimeout, Starling, Worker

from .support import BINARY, Proxy, Server, until

FAST = {"backoff": (0.001, 0.02)}


class ClientTest(unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self) -> None:
        self.server = await Server().start()
        self.addAsyncCleanup(self.server.remove)

    async def client(self, url: str | None = None, **options: object) -> Starling:
        client = Starling(url or self.server.url, **FAST, **options)
        self.addAsyncCleanup(client.close)
        await client.connect()
        return client

    async def test_requests_are_answered_with_data_progress_and_errors(self) -> None:
        client = await self.client()
        self.assertEqual(await client.request("demo:echo", {"text": "häh", "n": 2**60}), {"text": "häh", "n": 2**60})
        progress = []
        await client.request("demo:progress", {"steps": 3, "stepMs": 1}, on_progress=progress.append)
        self.assertEqual(progress[-1]["progress"], 100)
        with self.assertRaises(RequestError) as refused:
            await client.request("no:such")
        self.assertEqual(refused.exception.code, "METHOD_NOT_FOUND")
        with self.assertRaises(RequestTimeout):
            await client.request("demo:slow", {"ms": 5000}, timeout=0.05)

    async def test_the_server_calls_methods(self) -> None:
        client = await self.client()

        @client.method("page:double")
        async def double(payload, call):
            call.progress(50)
            return payload * 2

        @client.method("page:refuse")
        def refuse(payload, call):
            raise HeliosError("APP_NO", "not today", {"payload": payload})

        self.assertEqual(await client.request("demo:callme", {"method": "page:double", "payload": 21}), 42)
        with self.assertRaisesRegex(HeliosError, "not today"):
            await client.request("demo:callme", {"method": "page:refuse", "payload": 1})

    async def test_the_trace_of_a_call_goes_on(self) -> None:
        trace = "0af7651916cd43dd8448eb211c80319c"
        for codec in ("json", "msgpack"):
            client = await self.client(codec=codec)
            seen = []
            client.method("page:look")(lambda payload, call: seen.append((call.traceparent, call.tracestate)))
            caused = {"traceparent": f"00-{trace}-b7ad6b7169203331-01", "tracestate": "vendor=1"}
            await client.request("demo:callme", {"method": "page:look"}, **caused)
            self.assertIn(trace, seen[0][0], codec)
            self.assertEqual(seen[0][1], "vendor=1", codec)

    async def test_a_method_is_provided_for_everybody_also_after_a_cut(self) -> None:
        proxy = await Proxy().start(self.server.port)
        self.addCleanup(proxy.close)
        provider, caller = await self.client(proxy.url), await self.client()

        async def add(payload, call):
            call.progress(50)
            return {"sum": sum(payload), "known": call.caller["session"] is not None}

        await provider.serve("math:add", add, idempotent=True)
        progress = []
        answer = await caller.request("math:add", [1, 2], on_progress=progress.append)
        self.assertEqual((answer, len(progress)), ({"sum": 3, "known": True}, 1))
        await until("there is a token", lambda: provider._session.token)
        proxy.cut()
        self.assertEqual((await caller.request("math:add", [3, 4]))["sum"], 7)
        with self.assertRaisesRegex(HeliosError, "VALIDATION_ERROR"):
            await provider.serve("kv:get", add)
        await provider.withdraw("math:add")
        with self.assertRaisesRegex(HeliosError, "not found"):
            await caller.request("math:add", [1])

    async def test_publications_arrive_and_subscriptions_end(self) -> None:
        ann, bob = await self.client(), await self.client()
        subscription = bob.subscribe("demo:room")
        await subscription.ready()
        await ann.publish("demo:room", "hello", tags={"a": "b"})
        async for publication in subscription:
            self.assertEqual((publication.data, publication.tags), ("hello", {"a": "b"}))
            await subscription.unsubscribe()
        self.assertEqual((await ann.publish("demo:room", "anybody?"))["delivered"], 0)
        with self.assertRaises(RequestError):
            await bob.subscribe("closed:room").ready()

    async def test_a_second_unsubscribe_leaves_a_newer_subscription_alone(self) -> None:
        client = await self.client()
        old = client.subscribe("demo:again")
        await old.ready()
        await old.unsubscribe()
        await client.subscribe("demo:again").ready()
        await old.unsubscribe()
        self.assertEqual((await client.publish("demo:again", 1))["delivered"], 1)

    async def test_a_burst_of_publications_is_no_gap_for_a_fast_consumer(self) -> None:
        subscription = (await self.client()).subscribe("demo:burst")
        await subscription.ready()
        lines = "".join(f"{number}\n" for number in range(3000)).encode()
        # It blocks the event loop, so all of them arrive in one read.
        subprocess.run([BINARY, "pub", "--url", self.server.url, "demo:burst"], input=lines, check=True, capture_output=True)
        received = []
        async for publication in subscription:
            received.append(publication.data)
            if publication.data == 2999:
                break
        self.assertEqual(len(received), 3000)

    async def test_a_subscription_may_precede_the_connection(self) -> None:
        client = Starling(self.server.url)
        subscription = client.subscribe("demo:early")
        await asyncio.sleep(0)
        async with client:
            await asyncio.wait_for(subscription.ready(), 10)

    async def test_jobs_run_with_effects_and_retries(self) -> None:
        client = await self.client()

        async def convert(payload, job):
            await job.progress(50, "half")
            if job.attempt < 2:
                raise ValueError("not yet")
            job.effects.append({"op": "increment", "key": "converted"})
            return payload["n"] * 2

        worker = Worker(client, {"convert": convert}, concurrency=2)
        with self.assertLogs("helios", "ERROR"):
            await worker.start()
            job = await client.request("jobs:enqueue", {"type": "convert", "payload": {"n": 21}, "backoffMs": 1})

            async def done() -> bool:
                return (await client.request("jobs:get", {"id": job["id"]}))["status"] == "DONE"

            await until("the job is done", done)
        self.assertEqual((await client.request("jobs:get", {"id": job["id"]}))["result"], 42)
        self.assertEqual((await client.request("kv:get", {"key": "converted"}))["value"], 1)
        await worker.stop()

    async def test_an_interrupted_log_or_acknowledgement_does_not_fail_a_job(self) -> None:
        client = await self.client()
        call, interrupted = client.call, [("jobs:log", "REQUEST_INTERRUPTED")]
        interrupted += [("jobs:ack", code) for code in ("REQUEST_INTERRUPTED", "RATE_LIMIT_EXCEEDED", "DISK_FULL")]

        def interrupt_once(method, *args, **options):
            if interrupted and interrupted[0][0] == method:
                raise RequestError(interrupted.pop(0)[1], "for the moment")
            return call(method, *args, **options)

        client.call = interrupt_once
        await Worker(client, {"noted": lambda payload, job: job.log("a line")}).start()
        job = await client.request("jobs:enqueue", {"type": "noted", "maxAttempts": 1})

        async def done() -> bool:
            return (await client.request("jobs:get", {"id": job["id"]}))["status"] == "DONE"

        await until("the job is done", done)
        self.assertFalse(interrupted)
        log = (await client.request("jobs:get", {"id": job["id"]}))["log"]
        self.assertEqual([line["text"] for line in log], ["a line"])

    async def test_an_interrupted_failure_is_reported_again(self) -> None:
        client = await self.client()
        call, interrupted = client.call, ["jobs:nack"]

        def interrupt_once(method, *args, **options):
            if method in interrupted:
                interrupted.clear()
                raise RequestError("REQUEST_INTERRUPTED", "for the moment")
            return call(method, *args, **options)

        client.call = interrupt_once
        await Worker(client, {"broken": lambda payload, job: 1 / 0}).start()
        job = await client.request("jobs:enqueue", {"type": "broken", "maxAttempts": 1})

        async def failed() -> bool:
            return (await client.request("jobs:get", {"id": job["id"]}))["status"] == "DLQ"

        await until("the job has failed", failed)
        self.assertFalse(interrupted)

    async def test_a_killed_server_loses_and_repeats_nothing(self) -> None:
        proxy = await Proxy().start(self.server.port)
        self.addCleanup(proxy.close)
        recoveries = []
        client = await self.client(proxy.url, on_recovery=recoveries.append)
        await until("there is a token", lambda: client._session.token)

        def increments() -> list[asyncio.Task]:
            return [asyncio.create_task(client.request("kv:increment", {"key": "n"})) for _ in range(25)]

        # The first half loses its responses, and the second half never reaches the server.
        proxy.withheld = bytearray()
        calls = increments()
        await until("the server has answered", lambda: proxy.withheld.count(b"value") == 25)
        proxy.freeze()
        calls += increments()
        await self.server.kill()
        await self.server.start()
        proxy.cut()
        proxy.target, proxy.withheld = self.server.port, None
        values = sorted([answer["value"] for answer in await asyncio.gather(*calls)])
        self.assertEqual(values, list(range(1, 51)))
        self.assertTrue(recoveries[-1].recovered and recoveries[-1].same_session)

    async def test_a_worker_that_starts_again_under_its_name_runs_each_job_once(self) -> None:
        client = await self.client()
        runs = []
        for generation in ("old", "new"):
            worker = Worker(client, {"once": lambda payload, job: runs.append(generation)}, name="mailer-1")
            await worker.start()
            if generation == "old":
                await worker.stop()
        await client.request("jobs:enqueue", {"type": "once"})
        await until("it has run", lambda: runs)
        await worker.stop()
        self.assertEqual(runs, ["new"])

    async def test_a_session_after_a_lost_one_resumes_too_and_so_does_its_worker(self) -> None:
        proxy = await Proxy().start(self.server.port)
        self.addCleanup(proxy.close)
        recoveries = []
        client = await self.client(proxy.url, on_recovery=recoveries.append)
        await Worker(client, {"echo.python": lambda payload, job: payload}).start()
        for lost in (True, False):
            await until("there is a token", lambda: client.connected and client._session.token)
            if lost:
                client._session.token = None
            count = len(recoveries)
            proxy.cut()
            await until("it is back", lambda: len(recoveries) > count)
            self.assertEqual(recoveries[-1].recovered, not lost)
        job = await client.request("jobs:enqueue", {"type": "echo.python", "payload": 7})

        async def done() -> bool:
            return (await client.request("jobs:get", {"id": job["id"]})).get("result") == 7

        await until("the job is done", done)

    async def test_what_cannot_be_sent_or_used_is_an_error_and_nothing_hangs(self) -> None:
        with self.assertLogs("helios", "ERROR"):
            for url in ("http://127.0.0.1:1/ws", "ws://127.0.0.1:99999/ws"):
                with self.assertRaisesRegex(HeliosError, "cannot connect"):
                    await asyncio.wait_for(Starling(url).connect(), 5)
            client = await self.client()
            client.method("page:set")(lambda payload, call: {1, 2})
            client.method("page:large")(lambda payload, call: "x" * 2_000_000)
            for method in ("page:set", "page:large"):
                with self.assertRaisesRegex(HeliosError, "cannot be sent"):
                    await client.request("demo:callme", {"method": method})
        client.notify("demo:said", "caf\udce9.txt")
        self.assertEqual(await client.request("demo:echo", 1), 1)
        subscription = client.subscribe("demo:room")
        await subscription.ready()
        await client.close()
        await asyncio.wait_for(subscription.unsubscribe(), 5)
        with self.assertRaisesRegex(HeliosError, "call connect"):
            await client.request("demo:echo", 1)

    async def test_whatever_is_cut_everything_arrives_once_and_in_order(self) -> None:
        ann = await self.client()
        first = int(os.environ.get("HELIOS_SEED", "1"))
        for seed in range(first, first + int(os.environ.get("HELIOS_RUNS", "40"))):
            with self.subTest(seed=seed):
                await asyncio.wait_for(self.simulate(seed, ann), 30)

    async def simulate(self, seed: int, ann: Starling) -> None:
        chance = random.Random(seed)
        proxy = await Proxy().start(self.server.port)
        gaps, news, recoveries = [], [], []
        client = Starling(proxy.url, **FAST, on_recovery=recoveries.append)
        await client.connect()
        await until("there is a token", lambda: client._session.token)
        client.method("page:double")(lambda payload, _: payload * 2)
        client.on("news")(lambda data, _: news.append(data))
        topic = f"demo:python{seed}"
        subscription = client.subscribe(topic, on_gap=gaps.append)
        await subscription.ready()
        counts, asked, told, published, said = [], [], [], [], 0
        for _ in range(40):
            match chance.randrange(7):
                case 0:
                    counts.append(asyncio.create_task(client.request("kv:increment", {"key": f"python:{seed}"})))
                case 1:
                    call = {"method": "page:double", "payload": len(asked)}
                    asked.append(asyncio.create_task(client.request("demo:callme", call)))
                case 2:
                    payload = {"topic": "news", "data": len(told)}
                    told.append(asyncio.create_task(client.request("demo:topic", payload)))
                case 3:
                    published.append(await ann.publish(topic, len(published)))
                case 4:
                    client.notify("demo:said", said)
                    said += 1
                case 5:
                    proxy.cut()
                case _:
                    await asyncio.sleep(chance.random() / 100)
        values = sorted([answer["value"] for answer in await asyncio.gather(*counts)])
        self.assertEqual(values, list(range(1, len(counts) + 1)), "every call ran once")
        self.assertEqual(await asyncio.gather(*asked), [n * 2 for n in range(len(asked))])
        await asyncio.gather(*told)
        await until("all notifications have come", lambda: len(news) >= len(told))
        self.assertEqual(news, list(range(len(told))))
        self.assertEqual(await client.request("demo:received", {"topic": "demo:said"}) or [], list(range(said)))
        received = []
        while len(received) < len(published):
            received.append((await asyncio.wait_for(anext(subscription), 10)).data)
        self.assertEqual(received, list(range(len(published))))
        self.assertEqual(gaps, [])
        self.assertTrue(all(event.recovered for event in recoveries), recoveries)
        await client.close()
        proxy.close()


class CodecTest(unittest.TestCase):
    def test_messagepack_carries_what_json_does_and_refuses_the_rest(self) -> None:
        value = {"text": "häh 😀" * 50, "n": [0, -1, -33, 2**40, -(2**40), 1.5, None, True], "bytes": b"1" * 70_000, "m": {}}
        self.assertEqual(msgpack.unpack(msgpack.pack(value)), value)
        self.assertEqual(msgpack.unpack(msgpack.pack({None: 1, True: 2, 3: 4})), {"null": 1, "true": 2, "3": 4})
        for unknown in ({1, 2}, {(1, 2): 3}, 2**70, "\ud83d"):
            with self.assertRaises((TypeError, ValueError)):
                msgpack.pack(unknown)
        # [0, id, "a:b", {[]: 1}], and parts of messages: nothing ends the client.
        whole = compact.encode({"type": "request", "requestId": messages.new_id(), "method": "a:b", "payload": [1]})
        for frame in (whole[:-2] + b"\x81\x90\x01", b"\x93\x00\xc4\x01\x01\xa1a", *(whole[:end] for end in range(1, len(whole)))):
            self.assertEqual(compact.decode(frame), {"type": "unreadable"})


class AccountTest(unittest.IsolatedAsyncioTestCase):
    async def test_an_api_key_authenticates_every_connection_and_a_bad_one_is_an_error(self) -> None:
        os.environ |= {"HELIOS_ADMIN_USER": "root", "HELIOS_ADMIN_PASSWORD": "root password"}
        server = await Server("serve").start()
        self.addAsyncCleanup(server.remove)
        async with Starling(server.url) as root:
            await root.request("auth:login", {"username": "root", "password": "root password"})
            key = (await root.request("auth:createKey", {"name": "python", "scopes": ["kv:get"]}))["key"]
        async with Starling(server.url, api_key=key) as client:
            self.assertIsNone(await client.request("kv:get", {"key": "a"}))
        proxy = await Proxy().start(server.port)
        self.addCleanup(proxy.close)
        recoveries = []
        async with Starling(proxy.url, on_recovery=recoveries.append, **FAST) as root:
            await root.request("auth:login", {"username": "root", "password": "root password"})
            proxy.cut()
            await until("it is back", lambda: recoveries)
            self.assertEqual((await root.request("auth:me"))["username"], "root")
        async with Starling(proxy.url, on_recovery=recoveries.append, codec="msgpack", **FAST) as root:
            self.assertEqual((await root.login("root", "root password"))["username"], "root")
            for session_lost in (False, True):
                await until("there is a token", lambda: root.connected and root._session.token)
                if session_lost:
                    root._session.token = None
                count = len(recoveries)
                proxy.cut()
                self.assertEqual((await root.request("auth:me", idempotent=True))["username"], "root")
                self.assertEqual(recoveries[count].same_session, not session_lost)
            await root.logout()
            with self.assertRaisesRegex(HeliosError, "UNAUTHENTICATED"):
                await root.request("auth:me")
            self.assertIsNone(root.account.user)
        with self.assertRaisesRegex(HeliosError, "refuses the credentials"):
            await Starling(server.url, api_key="hk_wrong").connect()


if __name__ == "__main__":
    unittest.main()
