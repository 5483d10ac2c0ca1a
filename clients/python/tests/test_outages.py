"""The client while a server stops, is silent, or is away for long."""

import asyncio
import json
import socket
import time
import unittest
from collections.abc import Awaitable, Callable
from unittest.mock import patch

import uvloop
from helios_client import HeliosError, RequestError, RequestTimeout, Starling, Worker, messages
from websockets.asyncio.server import ServerConnection, serve
from websockets.protocol import State

from .support import Proxy, Server, until

FAST = {"backoff": (0.001, 0.02)}
NOBODY = 1
"""A port on which nothing listens."""
ADMIN = {"HELIOS_ADMIN_USER": "root", "HELIOS_ADMIN_PASSWORD": "root password"}


async def say(socket: ServerConnection, message: dict) -> None:
    await socket.send(messages.encode(message))


async def greet(socket: ServerConnection) -> None:
    """Gives a client a new session and a token."""
    await say(socket, messages.notification("hello", {"session": "s"}))
    await say(socket, messages.response(json.loads(await socket.recv())["requestId"], {"token": "t", "expiresIn": 3600}))


class OutageTest(unittest.IsolatedAsyncioTestCase):
    async def start(self, *arguments: str, **environment: str) -> tuple[Server, Proxy]:
        server = await Server(*arguments, **environment).start()
        self.addAsyncCleanup(server.remove)
        return server, await self.proxy(server)

    async def proxy(self, server: Server) -> Proxy:
        proxy = await Proxy().start(server.port)
        self.addCleanup(proxy.close)
        return proxy

    async def client(self, url: str | list[str], **options: object) -> Starling:
        client = Starling(url, **(FAST | options))
        self.addAsyncCleanup(client.close)
        await asyncio.wait_for(client.connect(), 8)
        await until("it has a token", lambda: client._session.token)
        return client

    async def scripted(self, script: Callable[[ServerConnection], Awaitable[None]]) -> Starling:
        """A client whose server is played by the test."""
        server = await self.enterAsyncContext(serve(script, "127.0.0.1", 0, subprotocols=[messages.SUBPROTOCOL]))
        return await self.client(f"ws://127.0.0.1:{server.sockets[0].getsockname()[1]}/ws")

    def dead_machine(self) -> tuple[str, int]:
        """An address that drops the packets of new connections, because its backlog is full."""
        listener = self.enterContext(socket.create_server(("127.0.0.1", 0), backlog=0))
        self.enterContext(socket.create_connection(listener.getsockname()))
        return listener.getsockname()

    async def test_the_session_goes_on_at_the_next_address_that_answers(self) -> None:
        server, first = await self.start()
        dead, last, recoveries = "ws://%s:%d/ws" % self.dead_machine(), await self.proxy(server), []
        client = await self.client([first.url, dead, last.url], heartbeat=1, on_recovery=recoveries.append)
        first.freeze()
        first.server.close()
        self.assertEqual(await client.request("demo:echo", 7), 7)
        self.assertEqual((client.url, recoveries[-1].same_session), (last.url, True))

    async def test_a_dead_machine_among_the_addresses_of_a_name_is_passed_over(self) -> None:
        server, _ = await self.start()
        addresses = [self.dead_machine(), ("127.0.0.1", server.port)]
        resolved = [(socket.AF_INET, socket.SOCK_STREAM, socket.IPPROTO_TCP, "", address) for address in addresses]
        with patch("socket.getaddrinfo", return_value=resolved):
            await self.client(f"ws://localhost:{server.port}/ws")

    async def test_the_session_outlasts_its_access_token(self) -> None:
        server, proxy = await self.start("serve", HELIOS__AUTH__ACCESS_LIFETIME="3s", HELIOS__AUTH__GRACE="0s", **ADMIN)
        recoveries = []
        client = await self.client(proxy.url, on_recovery=recoveries.append)
        await client.login("root", "root password")
        proxy.target = NOBODY
        proxy.cut()
        await until("the token has expired", lambda: time.monotonic() > client.account._login.expires_at + 1)
        proxy.target = server.port
        self.assertEqual((await client.request("auth:me"))["username"], "root")
        self.assertTrue(recoveries[0].same_session)

    async def test_the_session_outlasts_an_access_token_whose_refresh_has_got_no_answer(self) -> None:
        lifetime = {"HELIOS__AUTH__ACCESS_LIFETIME": "3s", "HELIOS__AUTH__GRACE": "0s"}
        _, proxy = await self.start("serve", HELIOS__GATEWAY__TRUSTED_PROXIES='["127.0.0.1"]', **lifetime, **ADMIN)
        recoveries = []
        client = await self.client(proxy.url, on_recovery=recoveries.append)
        await client.login("root", "root password")
        client._socket.transport.pause_reading()
        await until("the new token has expired too", lambda: time.monotonic() > client.account._login.expires_at + 4)
        client._dialer._headers["x-forwarded-for"] = "192.0.2.1"
        client._socket.transport.abort()
        self.assertEqual((await client.request("auth:me"))["username"], "root")
        self.assertTrue(recoveries[0].same_session)

    async def test_a_refresh_is_repeated_without_the_key_that_an_older_server_refuses(self) -> None:
        _, proxy = await self.start("serve", HELIOS__AUTH__ACCESS_LIFETIME="3s", **ADMIN)
        client = await self.client(proxy.url)
        await client.login("root", "root password")
        login = client.account._login
        login.idempotency_key = "refused"
        await until("the tokens are new", lambda: client.account.access_token not in (None, login.access_token))

    async def test_the_client_returns_after_more_than_a_thousand_attempts(self) -> None:
        server, proxy = await self.start()
        client = await self.client(proxy.url, backoff=(0.0001, 0.0001))
        proxy.target = NOBODY
        proxy.cut()
        await until("it has tried often", lambda: proxy.accepted > 1100, patience=60)
        proxy.target = server.port
        self.assertEqual(await client.request("demo:echo", 7), 7)

    async def test_a_subscription_whose_response_was_lost_before_a_restart_gets_each_publication_once(self) -> None:
        rules = {"SUBSCRIBE": "everyone", "PUBLISH": "everyone", "DURABLE": "true"}
        server, proxy = await self.start("serve", **{f"HELIOS__TOPICS__NAMESPACES__LEDGER__{key}": it for key, it in rules.items()})
        client, other = await self.client(proxy.url), await self.client(server.url)
        since = (await other.publish("ledger:a", 0))["position"]
        await other.publish("ledger:a", 1)
        client._socket.transport.pause_reading()
        subscription = client.subscribe("ledger:a", since=since)

        async def has_begun() -> bool:
            return (await other.publish("ledger:a", None, history=False))["delivered"] == 1

        await until("the server has answered", has_begun)
        await other.close()
        proxy.target = NOBODY
        client._socket.transport.abort()
        server.process.terminate()
        await server.process.wait()
        proxy.target = (await server.start()).port
        await subscription.ready()
        await client.publish("ledger:a", 2)
        self.assertEqual([(await anext(subscription)).data for _ in range(2)], [1, 2])

    async def test_a_worker_that_starts_during_an_outage_registers_once(self) -> None:
        server, proxy = await self.start()
        client, started = await self.client(proxy.url), []
        await client.request("jobs:enqueue", {"type": "once", "maxAttempts": 1})
        await server.kill()
        await until("the client has noticed", lambda: not client.connected)
        worker = Worker(client, {"once": lambda _, job: started.append(job.id)}, name="named")
        starting = asyncio.create_task(worker.start())
        with patch.object(client, "_write", wraps=client._write) as write:
            proxy.target = (await server.start()).port
            await starting
            await until("the job is done", lambda: started and not worker._running and not client._pending)
        self.assertEqual([call.args[0].get("method") for call in write.call_args_list].count("jobs:work"), 1)
        self.assertEqual((await client.request("jobs:get", {"id": started[0]}))["status"], "DONE")

    async def test_a_worker_gets_jobs_again_when_its_permission_is_back(self) -> None:
        _, proxy = await self.start("serve", **ADMIN)
        root, ann, started = await self.client(proxy.url), await self.client(proxy.url), []
        await root.login("root", "root password")
        await root.request("roles:set", {"name": "hand", "permissions": ["job:work"]})
        await root.request("users:create", {"username": "ann", "password": "her password", "roles": ["hand"]})
        await ann.login("ann", "her password")
        await Worker(ann, {"once": lambda _, job: started.append(job.attempt)}).start()
        await root.request("users:unassignRole", {"user": "ann", "role": "hand"})
        with self.assertLogs("helios", "WARNING") as log:
            await root.request("jobs:enqueue", {"type": "once", "maxAttempts": 1})
            await until("it is refused", lambda: log.records)
        await root.request("users:assignRole", {"user": "ann", "role": "hand"})
        await until("the job has started", lambda: started == [1])

    async def test_a_request_to_subscribe_that_was_given_up_does_not_run_again_after_a_crash(self) -> None:
        rules = {"SUBSCRIBE": "method gate:may", "PUBLISH": "everyone", "DURABLE": "true"}
        gated = {f"HELIOS__TOPICS__NAMESPACES__GATED__{name}": value for name, value in rules.items()}
        server, proxy = await self.start("serve", **ADMIN, **gated)
        client, keeper = await self.client(proxy.url), await self.client(proxy.url)
        calls = []

        async def may(payload, call):
            calls.append(payload)
            return len(calls) > 1 or await asyncio.Future()

        await keeper.login("root", "root password")
        await keeper.serve("gate:may", may)
        since = (await client.publish("gated:a", 0))["position"]
        await client.publish("gated:a", 1)
        first = client.subscribe("gated:a", since=since)
        await until("the first request waits", lambda: calls)
        await first.unsubscribe()
        second = client.subscribe("gated:a")
        await second.ready()
        await server.kill()
        proxy.target = (await server.start()).port
        await client.request("system:ping")
        await until("all requests are answered", lambda: not client._pending)
        await client.publish("gated:a", 2)
        self.assertEqual((await anext(second)).data, 2)

    async def test_a_subscription_that_is_revoked_before_its_response_ends_with_an_error(self) -> None:
        async def script(socket: ServerConnection) -> None:
            await greet(socket)
            first = json.loads(await socket.recv())["requestId"]
            await say(socket, messages.notification("topic:ended", {"topic": "a:b"}))
            await say(socket, messages.response(first, {"position": "1"}))
            await say(socket, messages.failure(json.loads(await socket.recv())["requestId"], "PERMISSION_DENIED", "no"))

        with self.assertRaises(RequestError):
            await (await self.scripted(script)).subscribe("a:b").ready()

    async def test_a_subscription_that_has_begun_waits_for_the_provider_of_its_access_method(self) -> None:
        asked = []

        async def script(socket: ServerConnection) -> None:
            await greet(socket)
            for has_provider in (False, True, False, True):
                while (message := json.loads(await socket.recv())).get("method") != "topic:subscribe":
                    pass
                request = message["requestId"]
                failure = messages.failure(request, "METHOD_NOT_FOUND", "no provider")
                await say(socket, messages.response(request, {"position": "1"}) if has_provider else failure)
                asked.append(has_provider)
            await socket.wait_closed()

        client = await self.scripted(script)
        with self.assertRaises(RequestError):
            await client.subscribe("a:b").ready()
        subscription = client.subscribe("a:c")
        await subscription.ready()
        subscription.begin()
        await until("it has begun again", lambda: len(asked) == 4 and subscription.confirmed)

    async def test_a_method_that_is_served_twice_and_withdrawn_does_not_return_after_a_crash(self) -> None:
        server, proxy = await self.start("serve", **ADMIN)
        client = await self.client(proxy.url)
        await client.login("root", "root password")
        for name in ("a:gone", "a:gone", "a:kept"):
            await client.serve(name, lambda payload, call: 1)
        await client.withdraw("a:gone")
        withdrawn = asyncio.create_task(client.withdraw("a:kept"))
        await asyncio.gather(withdrawn, client.serve("a:kept", lambda payload, call: 2))
        await server.kill()
        proxy.target = (await server.start()).port
        self.assertEqual(await client.request("a:kept"), 2)
        # The server may still know the other name: it stores withdrawals in the background.
        services = (await client.request("services:list"))["services"]
        self.assertEqual([service["name"] for service in services if service["providers"]], ["a:kept"])

    async def test_a_refused_serve_leaves_the_method_as_it_was(self) -> None:
        _, proxy = await self.start("serve", **ADMIN)
        client = await self.client(proxy.url)
        await client.login("root", "root password")
        await client.serve("a:kept", lambda payload, call: 1)
        with self.assertRaises(HeliosError):
            await client.serve("a:kept", lambda payload, call: 2, timeoutMs=0)
        self.assertEqual(await client.request("a:kept"), 1)

    async def test_each_failure_of_a_handler_is_reported(self) -> None:
        async def cancelled(*_: object) -> None:
            future = asyncio.get_running_loop().create_future()
            future.cancel()
            await future

        def raises(text: str) -> Callable[..., None]:
            def handler(*_: object) -> None:
                raise ValueError(text)

            return handler

        _, proxy = await self.start("serve", **ADMIN)
        client = await self.client(proxy.url)
        await client.login("root", "root password")
        handlers = {"cancelled": cancelled, "surrogate": raises("caf\udce9"), "long": raises("x" * 2_000_000)}
        await Worker(client, handlers).start()
        await client.serve("a:cancelled", cancelled)
        with self.assertLogs("helios", "ERROR"):
            for kind in handlers:
                job = await client.request("jobs:enqueue", {"type": kind, "maxAttempts": 1})

                async def has_failed(job_id: str = job["id"]) -> bool:
                    return (await client.request("jobs:get", {"id": job_id}))["status"] == "DLQ"

                await until(f"{kind} has failed", has_failed)
            with self.assertRaises(HeliosError) as failure:
                await client.request("a:cancelled")
        self.assertEqual(failure.exception.code, "METHOD_ERROR")

    async def test_a_worker_that_was_started_twice_is_stopped_once(self) -> None:
        _, proxy = await self.start("serve", **ADMIN)
        client = await self.client(proxy.url)
        worker = Worker(client, {"a": lambda payload, job: 1})
        with self.assertRaises(HeliosError):
            await worker.start()
        await client.login("root", "root password")
        await worker.start()
        await worker.stop()
        self.assertEqual(client.registrations, [])

    async def test_a_cancelled_connect_in_a_with_statement_stops_the_client(self) -> None:
        client = Starling(f"ws://127.0.0.1:{NOBODY}/ws", **FAST)
        with self.assertRaises(TimeoutError):
            await asyncio.wait_for(client.__aenter__(), 0.05)
        self.assertIsNone(client._runner)

    async def test_a_worker_stops_without_a_server_and_gives_its_job_back_later(self) -> None:
        server, proxy = await self.start()
        client, running = await self.client(proxy.url), []

        async def work(payload, job):
            running.append(asyncio.current_task())
            await asyncio.Event().wait()

        worker = Worker(client, {"endless": work})
        await worker.start()
        job = await client.request("jobs:enqueue", {"type": "endless"})
        await until("the job runs", lambda: running)
        proxy.target = NOBODY
        proxy.cut()
        await asyncio.wait_for(worker.stop(0.1), 15)
        self.assertTrue(running[0].cancelled())
        proxy.target = server.port

        async def waits_again() -> bool:
            found = await client.request("jobs:get", {"id": job["id"]})
            return (found["status"], found["attempts"]) == ("PENDING", 0)

        await until("the job waits again", waits_again)

    async def test_a_worker_that_stops_learns_of_a_cancellation_after_a_restart(self) -> None:
        server, proxy = await self.start()
        client, running = await self.client(proxy.url), asyncio.Event()

        async def work(payload, job):
            running.set()
            await asyncio.Event().wait()

        worker = Worker(client, {"endless": work})
        await worker.start()
        job = await client.request("jobs:enqueue", {"type": "endless", "visibilityTimeout": 6})
        await until("the job runs", running.is_set)
        stopped = asyncio.create_task(worker.stop(60))
        await server.kill()
        proxy.target = (await server.start()).port
        await (await self.client(server.url)).request("jobs:cancel", {"id": job["id"]})
        await asyncio.wait_for(stopped, 15)

    async def test_a_lease_that_a_crash_has_kept_from_its_worker_is_no_attempt(self) -> None:
        # A session would replay the lease if it was written in time.
        server, proxy = await self.start(HELIOS__SESSIONS__DURABLE="false")
        client, other, attempts = await self.client(proxy.url), await self.client(server.url), []
        await Worker(client, {"once": lambda payload, job: attempts.append(job.attempt)}).start()
        proxy.freeze()
        job = await other.request("jobs:enqueue", {"type": "once", "maxAttempts": 1})

        async def is_leased() -> bool:
            return (await other.request("jobs:get", {"id": job["id"]}))["status"] == "IN_PROGRESS"

        await until("it is leased", is_leased)
        await server.kill()
        proxy.target = (await server.start()).port
        proxy.cut()
        await until("it has run", lambda: attempts)
        self.assertEqual(attempts, [1])

    async def test_a_lease_that_is_replayed_with_its_loss_does_not_start_its_handler(self) -> None:
        server, proxy = await self.start()
        client, other, started = await self.client(proxy.url), await self.client(server.url), []
        await Worker(client, {"work": lambda payload, job: started.append(job.id)}, concurrency=2).start()
        proxy.freeze()

        async def leased(payload: str) -> str:
            job = {"id": (await other.request("jobs:enqueue", {"type": "work", "payload": payload}))["id"]}

            async def is_leased() -> bool:
                return (await other.request("jobs:get", job))["status"] == "IN_PROGRESS"

            await until("it is leased", is_leased)
            return job["id"]

        # With a large one between them, the lease and its loss arrive in different reads.
        cancelled, kept = await leased(""), await leased("x" * 200_000)
        await other.request("jobs:cancel", {"id": cancelled})
        last = await leased("")
        proxy.cut()
        await until("the last one has run", lambda: last in started)
        self.assertEqual(started, [kept, last])

    async def test_a_login_survives_a_cut_right_after_its_answer(self) -> None:
        _, proxy = await self.start("serve", **ADMIN)
        client = await self.client(proxy.url)
        handle = client._handle_response

        def cut_after_login(message):
            if "accessToken" in (message.get("data") or {}):
                proxy.cut()
            handle(message)

        client._handle_response = cut_after_login
        await client.login("root", "root password")
        self.assertEqual((await client.request("auth:me"))["username"], "root")

    async def test_a_logout_without_a_server_leaves_the_session_of_the_account(self) -> None:
        server, proxy = await self.start("serve", **ADMIN)
        client = await self.client(proxy.url)
        await client.login("root", "root password")
        proxy.target, token = NOBODY, client.account.access_token
        proxy.cut()
        with self.assertRaises(TimeoutError):
            await asyncio.wait_for(client.logout(), 0.1)
        proxy.target = server.port
        with self.assertRaisesRegex(HeliosError, "UNAUTHENTICATED"):
            await client.request("auth:me")
        await client.logout()
        with self.assertRaisesRegex(RequestError, "revoked"):
            await client.request("auth:authenticate", {"accessToken": token})

    async def test_a_logout_that_reaches_only_a_new_session_revokes_the_login(self) -> None:
        _, proxy = await self.start("serve", **ADMIN)
        client = await self.client(proxy.url)
        await client.login("root", "root password")
        proxy.target, target, client._session.token = NOBODY, proxy.target, None
        proxy.cut()
        await until("it has noticed", lambda: not client.connected)
        proxy.target, token = target, client.account.access_token
        await asyncio.gather(client.logout(), client.login("root", "root password"))
        self.assertEqual((await client.request("auth:me"))["username"], "root")
        with self.assertRaisesRegex(RequestError, "revoked"):
            await client.request("auth:authenticate", {"accessToken": token})

    async def test_a_logout_that_a_crash_has_interrupted_is_sent_again(self) -> None:
        server, _ = await self.start("serve", **ADMIN)
        client = await self.client(server.url)
        await client.login("root", "root password")
        token = client.account.access_token

        def interrupted(*_: object, **__: object) -> None:
            del client.request
            raise RequestError("REQUEST_INTERRUPTED", "a crash")

        client.request = interrupted
        await client.logout()
        with self.assertRaisesRegex(RequestError, "revoked"):
            await client.request("auth:authenticate", {"accessToken": token})

    async def test_a_logout_everywhere_ends_all_logins_or_says_that_it_has_not(self) -> None:
        server, _ = await self.start("serve", HELIOS__AUTH__BCRYPT_COST="4", **ADMIN)
        client = await self.client(server.url)
        for log_out in (client.logout_all, lambda: client.request("auth:logoutAll")):
            other = await self.client(server.url)
            await other.login("root", "root password")
            await client.login("root", "root password")
            await log_out()
            self.assertIsNone(client.account.user)
            await until("the other login has ended", lambda: other.account.user is None)
        with self.assertRaisesRegex(RequestError, "UNAUTHENTICATED"):
            await client.logout_all()

    async def test_nothing_runs_anonymously_in_a_new_session_whose_login_fails_for_the_moment(self) -> None:
        _, proxy = await self.start("serve", **ADMIN)
        client = await self.client(proxy.url)
        await client.login("root", "root password")
        send_now = client.send_now

        def fail_once(*_):
            client.send_now = send_now
            raise RequestError("RATE_LIMIT_EXCEEDED", "for the moment")

        client.send_now, client._session.token = fail_once, None
        proxy.cut()
        self.assertEqual((await client.request("auth:me", idempotent=True))["username"], "root")

    async def test_a_request_that_a_stopping_server_refuses_keeps_its_place(self) -> None:
        server, proxy = await self.start()
        client, other = await self.client(proxy.url), await self.client(server.url)
        release, asked = asyncio.Event(), asyncio.Event()

        @other.method("page:wait")
        async def wait(payload, call):
            asked.set()
            await release.wait()

        def increment() -> asyncio.Task:
            return asyncio.create_task(client.request("kv:increment", {"key": "turn", "by": 1}))

        # The server refuses new requests as long as this one runs.
        other.spawn(other.request("demo:callme", {"method": "page:wait"}))
        await asked.wait()
        server.process.terminate()
        while not client._queue:
            first = increment()
            await until("it is answered or refused", lambda: first.done() or client._queue)
        proxy.freeze()
        second = increment()
        release.set()
        await server.process.wait()
        proxy.target = (await server.start()).port
        proxy.cut()
        self.assertEqual((await first)["value"] + 1, (await second)["value"])

    async def resent_after(self, recovery: dict[str, object], replays_refusal: bool) -> list[str]:
        """What a client sends again to a scripted server that has received only its first request."""
        arrived: list[dict] = []
        resent: list[str] = []

        async def script(socket: ServerConnection) -> None:
            if not arrived:
                await greet(socket)
                arrived.extend([json.loads(await socket.recv()) for _ in range(2)])
                return await socket.close(1012)
            await socket.recv()
            report = {"recovered": True, "replayed": int(replays_refusal), "position": 1, "received": 2} | recovery
            await say(socket, messages.notification("hello", {"session": "s", "recovery": report}))
            if replays_refusal:
                await say(socket, messages.failure(arrived[0]["requestId"], "SERVER_DRAINING", "later"))
            await say(socket, messages.notification("connection:recovered", {}))
            while len(resent) < 2:
                if (message := json.loads(await socket.recv()))["type"] == "request":
                    resent.append(message["payload"])

        client = await self.scripted(script)
        for payload in ("first", "second"):
            client.spawn(client.request("kv:set", payload))
        await until("both are sent again", lambda: len(resent) == 2)
        return resent

    async def test_a_request_whose_refusal_was_lost_in_a_restart_keeps_its_place(self) -> None:
        self.assertEqual(await self.resent_after({"restarted": True}, replays_refusal=False), ["first", "second"])

    async def test_a_request_whose_refusal_is_replayed_does_not_wait_for_another_connection(self) -> None:
        self.assertIn("first", await self.resent_after({"restarted": False}, replays_refusal=True))

    async def test_notifications_that_a_crash_may_have_lost_are_reported(self) -> None:
        (server, proxy), recoveries = await self.start(), []
        client = await self.client(proxy.url, on_recovery=recoveries.append)
        proxy.freeze()
        client.notify("page:typing", 7)
        await server.kill()
        proxy.target = (await server.start()).port
        proxy.cut()
        await until("it is back", lambda: recoveries)
        self.assertEqual((recoveries[0].restarted, recoveries[0].unconfirmed), (True, (("page:typing", 7),)))

    async def test_registrations_are_repeated_although_the_first_connection_after_a_restart_is_cut(self) -> None:
        client = await self.client((await self.start())[0].url)
        registered = asyncio.Event()

        async def register() -> None:
            registered.set()

        client.registrations.append(register)
        # The registration waits for the end of a replay, which never comes.
        client._lose_registrations()
        client._begin({"recovered": True, "restarted": True, "replayed": 1}, True, True)
        client._socket.transport.abort()
        await asyncio.wait_for(registered.wait(), 10)

    async def test_a_registration_that_is_repeated_ends_the_retries_of_the_previous_one(self) -> None:
        client, attempts = await self.client((await self.start())[0].url), []

        async def register() -> None:
            attempts.append(len(attempts))
            if len(attempts) == 1:
                raise RequestError("METHOD_BUSY", "busy")

        client.registrations.append(register)
        with self.assertLogs("helios"):
            await asyncio.gather(client.register_again(register), client.register_again(register))
        self.assertEqual(attempts, [0, 1])

    async def test_the_client_connects_on_uvloop_which_races_no_addresses(self) -> None:
        server, _ = await self.start()

        async def echo() -> object:
            async with Starling(server.url) as client:
                return await client.request("demo:echo", 7)

        self.assertEqual(await asyncio.to_thread(uvloop.run, echo()), 7)

    def test_a_list_of_addresses_must_not_be_empty(self) -> None:
        with self.assertRaisesRegex(ValueError, "no address"):
            Starling([])

    async def test_a_request_that_is_repeated_in_a_new_session_precedes_later_ones(self) -> None:
        server, proxy = await self.start()
        client = await self.client(proxy.url)
        first = client.subscribe("demo:a")
        await first.ready()
        proxy.freeze()
        unsubscribed = asyncio.create_task(first.unsubscribe())
        await until("it is sent", lambda: client._pending)
        proxy.target = NOBODY
        proxy.cut()
        await until("the connection is lost", lambda: not client.connected)
        second = client.subscribe("demo:a")
        await until("it is queued", lambda: client._queue)
        client._session.token, proxy.target = None, server.port
        await asyncio.gather(unsubscribed, second.ready())
        self.assertEqual((await client.publish("demo:a", 1))["delivered"], 1)

    async def test_calls_that_time_out_leave_the_queue(self) -> None:
        _, proxy = await self.start()
        client = await self.client(proxy.url, queue_max=3)
        proxy.target = NOBODY
        proxy.cut()
        await until("the connection is lost", lambda: not client.connected)
        for _ in range(4):
            with self.assertRaises(RequestTimeout):
                await client.request("demo:echo", 1, timeout=0.01)

    async def test_a_handler_can_close_its_client(self) -> None:
        server, _ = await self.start()
        client, closed = await self.client(server.url), []

        async def close(*_):
            closed.append(await client.close())

        client.on("leave")(close)
        await client.request("demo:topic", {"topic": "leave", "data": 1})
        await until("the handler goes on", lambda: closed)

    async def test_a_close_that_is_cancelled_still_stops_the_client(self) -> None:
        _, proxy = await self.start()
        client = await self.client(proxy.url)
        proxy.freeze()
        with self.assertRaises(TimeoutError):
            await asyncio.wait_for(client.close(), 0.1)
        proxy.cut()
        with self.assertRaisesRegex(HeliosError, "call connect"):
            await client.request("demo:echo", 1)

    async def test_a_client_connects_again_while_its_last_socket_is_closing(self) -> None:
        _, proxy = await self.start()
        client = await self.client(proxy.url)
        proxy.freeze()
        with self.assertRaises(TimeoutError):
            await asyncio.wait_for(client.close(), 0.1)
        await asyncio.wait_for(client.connect(), 15)
        self.assertEqual(await client.request("demo:echo", 1), 1)

    async def test_a_close_that_is_cancelled_in_the_closing_handshake_still_closes_the_socket(self) -> None:
        _, proxy = await self.start()
        client = await self.client(proxy.url, heartbeat=0)
        proxy.freeze()
        closing, socket = asyncio.create_task(client.close()), client._socket
        await until("it waits for the close frame", lambda: socket.state is not State.OPEN)
        closing.cancel()
        await until("the socket is closed", lambda: socket.state is State.CLOSED)

    async def test_the_login_outlives_a_new_password_and_a_lost_session(self) -> None:
        _, proxy = await self.start("serve", HELIOS__AUTH__BCRYPT_COST="4", **ADMIN)
        client = await self.client(proxy.url)
        await client.login("root", "root password")
        await client.request("auth:changePassword", {"currentPassword": "root password", "newPassword": "correct horse"})
        client._session.token = None
        proxy.cut()
        self.assertEqual((await client.request("auth:me", idempotent=True))["username"], "root")

    async def test_the_late_answer_to_a_login_does_not_undo_a_logout(self) -> None:
        server, _ = await self.start("serve", HELIOS__AUTH__BCRYPT_COST="4", **ADMIN)
        client, held = await self.client(server.url), []
        with patch.object(client, "_handle_response", held.append):
            login = asyncio.create_task(client.login("root", "root password"))
            await until("it is answered", lambda: held)
        asyncio.get_running_loop().call_soon(client._handle_response, *held)
        await client.logout()
        await login
        self.assertIsNone(client.account.user)

    async def test_a_login_that_has_timed_out_does_not_leave_the_session_logged_in(self) -> None:
        server, _ = await self.start("serve", HELIOS__AUTH__BCRYPT_COST="4", **ADMIN)
        client = await self.client(server.url, timeout=1)
        with patch.object(client, "_handle_response"), self.assertRaisesRegex(HeliosError, "REQUEST_TIMEOUT"):
            await client.login("root", "root password")
        with self.assertRaisesRegex(RequestError, "UNAUTHENTICATED"):
            await client.request("auth:me", timeout=30)

    async def test_a_worker_that_is_started_during_its_stop_takes_jobs(self) -> None:
        server, _ = await self.start()
        client, done = await self.client(server.url), []

        async def work(payload, job):
            done.append(payload)

        worker = Worker(client, {"again": work})
        await worker.start()
        await asyncio.gather(worker.stop(), worker.start())
        await client.request("jobs:enqueue", {"type": "again"})
        await until("the job runs", lambda: done)
