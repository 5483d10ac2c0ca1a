"""A connection to a Helios server that reconnects and resumes its session."""

import asyncio
import functools
import inspect
import itertools
import logging
import random
import re
import time
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, Literal, Self

from websockets.asyncio.client import ClientConnection
from websockets.exceptions import ConnectionClosed, InvalidHandshake, InvalidStatus

from . import compact, messages
from .account import Account
from .dialer import Dialer
from .errors import ConnectionLost, HeliosError, RequestError, RequestTimeout
from .handlers import run_handler
from .messages import Message
from .session import Session
from .topics import Publication, Subscription, Subscriptions

log = logging.getLogger("helios")

FINAL_CLOSE_CODES = {1000, 1002, 1007, 1008, 1009, 4011, 4013}
"""After these, the client does not reconnect: protocol-spec/close-codes.json."""

SESSION_TAKEN_OVER = 4011
CREDENTIALS_REVOKED = 4013
FRAMES_PER_TURN = 100
ACK_MESSAGES = 64
ACK_DELAY = 0.1
STABLE_AFTER = 5.0
"""A connection that lasted this long, in seconds, resets the backoff."""


@dataclass(frozen=True)
class Recovery:
    """What became of the session after a lost connection."""

    recovered: bool
    """Whether all messages have arrived. If not, ``reason`` says why."""
    same_session: bool
    replayed: int
    reason: str | None
    restarted: bool = False
    """Whether another process of the server, or another node, has the session now."""
    unconfirmed: tuple[tuple[str, Any], ...] = ()
    """The notifications of this client that may not have reached the server: topic and data."""


@dataclass(frozen=True)
class Call:
    """A call from the server, for the method that handles it."""

    method: str
    request_id: str
    notify: Callable[[str, Any], None]
    """Sends a notification that belongs to the call."""
    caller: dict[str, Any] | None = None
    """Who the server calls for, if not for itself: ``session``, ``name``, ``user``, ``roles``."""
    traceparent: str | None = None
    """The span that it is called by, and"""
    tracestate: str | None = None
    """its state: pass both on with requests that it causes."""

    def progress(self, percent: float, status: str | None = None) -> None:
        self.notify("progress", {"type": "progress", "progress": percent, "status": status})


_ordinals = itertools.count()
"""Numbers the messages, so that one which is queued again keeps its place."""


class OutdatedRegistration(Exception):
    """A pending registration was not repeated, because the server has lost the session's registrations."""


class PendingRequest:
    def __init__(self, message: Message, frame: str | bytes, idempotent: bool) -> None:
        self.message = message
        self.frame = frame
        self.ordinal = next(_ordinals)
        self.idempotent = idempotent
        self.future: asyncio.Future[Any] = asyncio.get_running_loop().create_future()
        self.on_progress: Callable[[Any], None] | None = None
        self.on_response: Callable[[Any], None] | None = None
        """Called in order with all other messages."""
        self.sent = False
        self.refused = False
        """A stopping server has refused the request. It is sent again before the messages that server did not receive."""
        self.authenticates = False
        """The request authenticates the current session, so it is not queued for the next one."""
        self.tracked = False
        """The server deduplicates it by its id."""
        self.registers = False
        """It describes the state of a worker, which is outdated once the server has lost the registrations."""

    @property
    def id(self) -> str:
        return str(self.message["requestId"])

    def fail(self, error: Exception) -> None:
        if not self.future.done():
            self.future.set_exception(error)


class Starling:
    """A client of a Helios server.

    ``url`` is the address of the server, or a list with those of the nodes of a cluster: after each failure, the next one
    is tried. The server is pinged every ``heartbeat`` seconds and has as long to answer; 0 is never.

    ``api_key`` authenticates every connection; see ``helios key create``. :meth:`login` does the same for an account.
    ``codec="msgpack"`` needs fewer bytes, and payloads may have ``bytes``. While there is no connection, calls wait. After
    a lost connection or a restart of the server, the session resumes: pending requests are answered, messages arrive
    once and in order, and nothing runs twice.
    """

    def __init__(
        self,
        url: str | Sequence[str] = "ws://127.0.0.1:8080/ws",
        *,
        api_key: str | None = None,
        codec: Literal["json", "msgpack"] = "json",
        timeout: float = 30.0,
        heartbeat: float = 20.0,
        queue_max: int = 1000,
        backoff: tuple[float, float] = (0.5, 8.0),
        on_recovery: Callable[[Recovery], None] | None = None,
    ) -> None:
        self.connected = False
        self._dialer = Dialer(url, {"X-API-Key": api_key} if api_key else {}, heartbeat)
        self._codec: Any = {"json": messages, "msgpack": compact}[codec]
        self._timeout = timeout
        self._queue_max = queue_max
        self._backoff = backoff
        self._on_recovery = on_recovery
        self._session = Session()
        self.account = Account(self)
        """Who is logged in; see :meth:`login`."""
        self._greeted = False
        self._pending: dict[str, PendingRequest] = {}
        self._queue: dict[int, Callable[[], None]] = {}
        """What waits for a connection, by its ordinal."""
        self._outbox: asyncio.Queue[str | bytes] = asyncio.Queue()
        self._methods: dict[str, Callable[..., Any]] = {}
        self._services: dict[str, Callable[[], Awaitable[None]]] = {}
        self._handlers: list[tuple[re.Pattern[str], Callable[..., Any]]] = []
        self._subscriptions = Subscriptions(self)
        self._tasks: set[asyncio.Task[Any]] = set()
        self._lifetime = object()
        """Replaced when the session is lost: responses to its calls can no longer be delivered."""
        self._token_refresh_at = 0.0
        self._connection_tasks: list[asyncio.Task[None]] = []
        """They keep the tokens valid while there is a connection."""
        self._message_bytes_max = 1_048_563
        self._ack_timer: asyncio.TimerHandle | None = None
        self._reconnect_after: float | None = None
        self._opened: asyncio.Future[None] | None = None
        self._runner: asyncio.Task[None] | None = None
        self._closing: set[asyncio.Task[None]] = set()
        """Former runners, until their sockets are closed."""
        self._socket: ClientConnection | None = None
        self._unconfirmed: list[tuple[str, Any]] = []
        self._lost_registrations = False
        self._registering: dict[Callable[[], Awaitable[None]], object] = {}
        """For each registration, the one call of `register_again` that may still retry it."""
        self.registrations: list[Callable[[], Awaitable[None]]] = []
        """Called when the server has lost what was registered in the session, such as a worker."""
        self.caught_up = asyncio.Event()
        """Set unless the server still has missed messages to replay."""

    # Connection

    @property
    def url(self) -> str:
        """The address in use."""
        return self._dialer.url

    async def __aenter__(self) -> Self:
        try:
            await self.connect()
        except BaseException:
            # Nobody else can close it, and it would go on trying.
            await self.close()
            raise
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def connect(self) -> None:
        """Connects, and retries until it succeeds. Raises if the server refuses the client.

        If this call is cancelled, the client goes on trying until `close`.
        """
        if self._runner is None or self._runner.done():
            self._opened = asyncio.get_running_loop().create_future()
            self._runner = asyncio.create_task(self._run())
        if self._opened:
            await asyncio.shield(self._opened)

    async def close(self) -> None:
        """Ends the session and disconnects."""
        try:
            if self.connected:
                with suppress(HeliosError):
                    await self.request("starling:end", timeout=2)
        finally:
            # Also if this call is cancelled, or the client would reconnect.
            runner, self._runner = self._runner, None
            for task in filter(None, [runner, *(self._tasks - {asyncio.current_task()})]):
                task.cancel()
            if runner:
                self._closing.add(runner)
                runner.add_done_callback(self._closing.discard)
            self._stop(ConnectionLost("the client was closed"))
        await self._wait_for_closing()

    async def _wait_for_closing(self) -> None:
        # Unlike `gather`, this passes no cancellation on: a second one would leave the socket open.
        if self._closing:
            await asyncio.wait(self._closing)

    def _stop(self, error: Exception) -> None:
        self.connected = False
        for pending in list(self._pending.values()):
            pending.fail(error)
        self._queue.clear()
        self._subscriptions.stop(error)
        if self._opened and not self._opened.done():
            self._opened.set_exception(error)
            # Its caller may have been cancelled.
            self._opened.exception()

    async def _run(self) -> None:
        await self._wait_for_closing()
        limit = self._backoff[0]
        while True:
            started = time.monotonic()
            try:
                code = await self._serve_connection()
            except InvalidStatus as error:
                if error.response.status_code in (401, 403):
                    return self._stop(ConnectionLost(f"the server refuses the credentials: {error}"))
                code = None
            except (OSError, TimeoutError, InvalidHandshake, ConnectionClosed, RequestError) as error:
                log.debug("cannot connect to %s: %s", self.url, error)
                code = None
            except Exception as error:
                # The URL is invalid, or the client has a defect. Nobody must wait for it.
                log.exception("the connection to %s has failed", self.url)
                return self._stop(ConnectionLost(f"cannot connect to {self.url}: {error}"))
            finally:
                self.connected = self._greeted = False
            if code == SESSION_TAKEN_OVER and self._session.token:
                # Another client has the session. The next connection starts a new one.
                self._session.token = None
            elif code in FINAL_CLOSE_CODES:
                if code == CREDENTIALS_REVOKED:
                    self.account.forget()
                return self._stop(ConnectionLost(f"the server closed the connection ({code})"))
            if time.monotonic() - started > STABLE_AFTER:
                limit = self._backoff[0]
            limit = min(limit, self._backoff[1])
            self._dialer.advance(was_connected=code is not None)
            delay, self._reconnect_after = self._reconnect_after, None
            await asyncio.sleep(random.random() * limit if delay is None else delay)
            limit *= 2

    async def _serve_connection(self) -> int | None:
        """Returns the close code."""
        protocols = [self._codec.SUBPROTOCOL]
        if resuming := self._session.token is not None:
            protocols.append("helios-starling.resume")
            await self.account.renew_expired(self._dialer.request)
        async with self._dialer.open(*protocols) as socket:
            if resuming and not self._session.token:
                # A logout has given the session up meanwhile, and the server would wait for its token.
                return None
            self._socket, self._outbox = socket, asyncio.Queue()
            writer = asyncio.create_task(self._write_frames(socket))
            try:
                if self._session.token:
                    positions, credentials = self._subscriptions.positions(), self.account.credentials()
                    self._write(self._session.resume_request(positions, credentials))
                frames = 0
                async for frame in socket:
                    self._handle_frame(frame)
                    frames += 1
                    # Buffered frames come without a suspension, and would overflow the queues of iterators.
                    if frames % FRAMES_PER_TURN == 0:
                        await asyncio.sleep(0)
            except ConnectionClosed:
                pass
            finally:
                writer.cancel()
                for task in self._connection_tasks:
                    task.cancel()
                self._connection_tasks.clear()
            return socket.close_code

    async def _write_frames(self, socket: ClientConnection) -> None:
        outbox = self._outbox
        while True:
            await socket.send(await outbox.get())

    # Requests and notifications

    async def request(
        self,
        method: str,
        payload: Any = None,
        *,
        timeout: float | None = None,
        idempotent: bool = False,
        on_progress: Callable[[Any], None] | None = None,
        traceparent: str | None = None,
        tracestate: str | None = None,
    ) -> Any:
        """Calls a method of the server and returns its answer.

        ``timeout`` is in seconds; 0 is no limit. An ``idempotent`` request is sent again if the session is lost. The server
        continues the trace of ``traceparent`` and ``tracestate``, as W3C Trace Context writes them.
        """
        if not self.connected and len(self._queue) >= self._queue_max:
            raise ConnectionLost(f"the queue is full ({self._queue_max} calls)")
        trace = {"traceparent": traceparent, "tracestate": tracestate}
        trace = {name: text for name, text in trace.items() if text is not None}
        replaces_login = method == "auth:changePassword" and self.account.user is not None
        accept = self.account.accept_unless_logged_out() if replaces_login else None
        if method in ("auth:logout", "auth:logoutAll"):
            accept = lambda _: self.account.forget()
        answer = await self.call(method, payload, timeout, idempotent, on_progress, accept, trace)
        if method in ("auth:login", "auth:authenticate", "auth:changePassword", "auth:logout", "auth:logoutAll"):
            await self._replace_token()
        return answer

    async def _replace_token(self) -> None:
        """Requests a session token that names the new owner. If that fails, the access token proves the owner."""
        with suppress(HeliosError):
            await self._request_token(self._timeout)

    async def call(
        self,
        method: str,
        payload: Any,
        timeout: float | None = 0,
        idempotent: bool = True,
        on_progress: Callable[[Any], None] | None = None,
        on_response: Callable[[Any], None] | None = None,
        trace: dict[str, str] | None = None,
        registers: bool = False,
    ) -> Any:
        """Like :meth:`request`, for internal requests: without a limit of the queue, and by default without a timeout."""
        if self._runner is None or self._runner.done():
            raise ConnectionLost("the client is not connected: call connect()")
        message = messages.request(messages.new_id(), method, payload, trace)
        pending = PendingRequest(message, self._encode(message), idempotent)
        pending.on_progress, pending.on_response, pending.registers = on_progress, on_response, registers
        self._pending[pending.id] = pending
        seconds = self._timeout if timeout is None else timeout
        try:
            self._submit(pending)
            async with asyncio.timeout(seconds or None):
                return await pending.future
        except TimeoutError:
            raise RequestTimeout(seconds) from None
        finally:
            self._pending.pop(pending.id, None)
            self._queue.pop(pending.ordinal, None)

    async def send_now(self, method: str, payload: Any) -> Any:
        """Calls a method ahead of all that is queued. For the login of a new session."""
        message = messages.request(messages.new_id(), method, payload)
        pending = PendingRequest(message, self._encode(message), False)
        pending.authenticates = True
        self._pending[pending.id] = pending
        try:
            self._send_request(pending)
            return await pending.future
        finally:
            self._pending.pop(pending.id, None)

    async def login(self, username: str, password: str) -> dict[str, Any]:
        """Logs in: this session and all later ones belong to the account, and its tokens are renewed."""
        credentials = {"username": username, "password": password}
        # The tokens are kept at once: if the connection is lost right after the answer, only they resume the session.
        accept = self.account.accept_unless_logged_out()
        async with self.account.logging_out:
            pass  # An earlier logout must not end this login.
        try:
            await self.call("auth:login", credentials, self._timeout, idempotent=False, on_response=accept)
        except RequestTimeout:
            if self.account.user is None:
                # The server may have logged the session in all the same.
                with suppress(HeliosError):
                    await self.logout()
            raise
        await self._replace_token()
        return self.account.user or {}

    async def logout(self) -> None:
        """Revokes the tokens of the login. If that fails it raises, and the client goes on in a new session.

        Call it again then.
        """
        await self._end_login("auth:logout")

    async def logout_all(self) -> None:
        """Like `logout`, for all logins of the user. After UNAUTHENTICATED, only this one has surely ended: log in to end the others."""
        if not await self._end_login("auth:logoutAll"):
            raise RequestError("UNAUTHENTICATED", "the session has no login, so the other logins may not have ended")

    async def _end_login(self, method: str) -> bool:
        """Returns whether the method has succeeded. Otherwise the login was revoked by its token."""
        self.account.log_out()
        async with self.account.logging_out:
            has_succeeded = await self._log_session_out(method)
            if not has_succeeded and self.account.unrevoked:
                await self.request("auth:revoke", {"token": self.account.unrevoked}, idempotent=True)
            self.account.unrevoked = None
            return has_succeeded

    async def _log_session_out(self, method: str) -> bool:
        """Returns False if the session has no login: that has ended, or the session is a new one, as in a retry."""
        try:
            await self.request(method, {}, idempotent=True)
            return True
        except BaseException as error:
            code = error.code if isinstance(error, RequestError) else None
            if code == "REQUEST_INTERRUPTED":
                # A crash of the server must not leave the login valid.
                return await self._log_session_out(method)
            # The second is the answer to an API key.
            if code == "UNAUTHENTICATED" or (code == "PERMISSION_DENIED" and self.account.unrevoked):
                return False
            # On the server, the session still belongs to the account.
            self._session.token, self.connected = None, False
            if self._socket:
                self._socket.transport.abort()
            raise

    def _submit(self, pending: PendingRequest) -> None:
        pending.sent = False
        self._send_or_queue(lambda: self._send_request(pending), pending.ordinal)

    def _send_request(self, pending: PendingRequest) -> None:
        if not pending.sent and not pending.future.done() and pending.id in self._pending:
            self._write(pending.message, pending.frame)
            pending.sent, pending.refused, pending.tracked = True, False, self._session.token is not None

    def notify(self, topic: str, data: Any = None) -> None:
        """Sends a notification to the server."""
        if not self.connected and len(self._queue) >= self._queue_max:
            raise ConnectionLost(f"the queue is full ({self._queue_max} calls)")
        self._send_message(messages.notification(topic, data))

    def _encode(self, message: Message) -> str | bytes:
        frame: str | bytes = self._codec.encode(message)
        if len(frame) > self._message_bytes_max:
            text = f"the message has {len(frame)} bytes, the limit is {self._message_bytes_max}"
            raise HeliosError("PROTOCOL_VIOLATION", text)
        return frame

    def _send_message(self, message: Message) -> None:
        frame = self._encode(message)
        self._send_or_queue(lambda: self._write(message, frame))

    def _send_or_queue(self, send: Callable[[], None], ordinal: int | None = None) -> None:
        if self.connected:
            send()
        else:
            self._queue[next(_ordinals) if ordinal is None else ordinal] = send

    def _write(self, message: Message, frame: str | bytes | None = None) -> None:
        frame = frame or self._codec.encode(message)
        self._session.record_sent(message, frame)
        self._outbox.put_nowait(frame)

    # Methods and handlers

    async def serve(
        self, method: str, handler: Callable[..., Any], *, concurrency: int = 16, idempotent: bool = False, **about: Any
    ) -> None:
        """Provides a method for all clients of the server: ``handler(payload, call)``.

        The server passes each call to the provider with the fewest; an ``idempotent`` one runs again elsewhere if this
        client disconnects. Needs the permission ``service:provide:NAMESPACE``. ``about`` may have ``description``,
        ``timeoutMs``, ``schema`` and ``permission``. Calls that run when the server restarts or fails over go on to
        their end, and no longer count for ``concurrency``.
        """
        service = {"name": method, "idempotent": idempotent, **about}

        async def register() -> None:
            await self.call("services:provide", {"methods": [service], "concurrency": concurrency})

        # A new object each time, so that `withdraw` can tell it from a later one.
        previous = self._methods.get(method)
        self._methods[method] = functools.partial(handler)
        try:
            await register()
        except BaseException:
            if previous is None:
                self._methods.pop(method, None)
            else:
                self._methods[method] = previous
            raise
        if method in self._services:
            self.registrations.remove(self._services[method])
        self._services[method] = register
        self.registrations.append(register)

    async def withdraw(self, method: str) -> None:
        """Ends :meth:`serve`. Running calls are finished."""
        self.registrations.remove(self._services.pop(method))
        handler = self._methods.get(method)
        await self.call("services:withdraw", {"methods": [method]})
        if self._methods.get(method) is handler:
            self._methods.pop(method, None)

    def method(self, name: str) -> Callable[[Callable[..., Any]], Callable[..., Any]]:
        """Registers a method that the server can call: ``handler(payload, call)``, a function or a coroutine."""

        def register(handler: Callable[..., Any]) -> Callable[..., Any]:
            self._methods[name] = handler
            return handler

        return register

    def on(self, pattern: str) -> Callable[[Callable[..., Any]], Callable[..., Any]]:
        """Handles notifications: ``handler(data, topic)``. ``*`` is one segment of the topic, ``**`` is one or more."""
        parts = [{"*": "[^:]+", "**": ".+"}.get(segment) or re.escape(segment) for segment in pattern.split(":")]

        def register(handler: Callable[..., Any]) -> Callable[..., Any]:
            self._handlers.append((re.compile(":".join(parts)), handler))
            return handler

        return register

    def remove_handler(self, handler: Callable[..., Any]) -> None:
        """Removes a handler of notifications."""
        self._handlers = [entry for entry in self._handlers if entry[1] != handler]

    def subscribe(
        self,
        topic: str,
        *,
        since: str | None = None,
        filter: dict[str, Any] | None = None,
        on_gap: Callable[[str], None] | None = None,
    ) -> Subscription:
        """Subscribes to a topic; iterate over the subscription with ``async for``.

        Each publication arrives once and in order, or ``on_gap`` is called with the reason why some are missing.
        """
        return self._subscriptions.add(Subscription(self, topic, since, filter, on_gap))

    async def publish(
        self, topic: str, data: Any, *, tags: dict[str, str] | None = None, history: bool = True, echo: bool = True
    ) -> Any:
        """Publishes on a topic. Returns ``{"position", "delivered"}``.

        ``history=False``: only for those who are subscribed now. ``echo=False``: not for this client itself.
        """
        options = ({"tags": tags} if tags else {}) | {"history": history, "echo": echo}
        return await self.request("topic:publish", {"topic": topic, "data": data} | options)

    def spawn(self, work: Awaitable[Any]) -> asyncio.Task[Any]:
        """Runs a coroutine until the client is closed. Its errors are logged."""

        async def run() -> None:
            try:
                await work
            except HeliosError as error:
                log.debug("%s", error)
            except Exception:
                log.exception("a handler has failed")

        task = asyncio.create_task(run())
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)
        return task

    def invoke(self, handler: Callable[..., Any], *arguments: Any) -> list[asyncio.Task[Any]]:
        """Calls a function or a coroutine of the application. Its errors are logged."""
        try:
            result = handler(*arguments)
        except Exception:
            log.exception("a handler has failed")
            return []
        return [self.spawn(result)] if inspect.isawaitable(result) else []

    # Received messages

    def _handle_frame(self, frame: str | bytes) -> None:
        message = self._codec.decode(frame) if isinstance(frame, str) == (self._codec is messages) else None
        if message is None:
            return
        number = self._session.record_received(message)
        if number == 0:
            return
        epoch = self._session.epoch
        running = self._route(message)
        if number is None:
            return
        # The position advances when the application has handled the message, not when it arrives.
        if running:
            done = asyncio.gather(*running, return_exceptions=True)
            done.add_done_callback(lambda _: self._complete(number, epoch))
        else:
            self._complete(number, epoch)

    def _complete(self, number: int, epoch: int) -> None:
        session = self._session
        session.complete(number, epoch)
        if session.token is None or not self.connected:
            return
        if session.position - session.acked >= ACK_MESSAGES:
            self._send_ack()
        elif self._ack_timer is None:
            self._ack_timer = asyncio.get_running_loop().call_later(ACK_DELAY, self._send_ack)

    def _send_ack(self) -> None:
        if self._ack_timer:
            self._ack_timer.cancel()
            self._ack_timer = None
        if self.connected and self._session.acked < self._session.position:
            self._session.acked = self._session.position
            self._write(messages.notification("starling:ack", self._session.position))

    def _route(self, message: Message) -> list[asyncio.Task[Any]]:
        match message["type"]:
            case "response":
                self._handle_response(message)
            case "request":
                return [self.spawn(self._answer(message))]
            case "notification":
                return self._handle_notification(message)
            case "error":
                log.warning("the server reports an error: %s", message.get("error"))
        return []

    def _handle_response(self, message: Message) -> None:
        pending = self._pending.get(message["requestId"])
        if pending is None or pending.future.done():
            return
        if message["success"]:
            if pending.on_response:
                pending.on_response(message.get("data"))
            pending.future.set_result(message.get("data"))
            return
        error = message["error"]
        if error["code"] == "SERVER_DRAINING" and not pending.authenticates:
            # It has not run. The next server can take it.
            pending.sent, pending.refused = False, True
            if self.caught_up.is_set():
                self._queue[pending.ordinal] = lambda: self._send_request(pending)
            else:
                # A replayed refusal was meant for an earlier connection.
                self._send_request(pending)
        else:
            pending.fail(RequestError(error["code"], error["message"], error.get("details")))

    def _handle_notification(self, message: Message) -> list[asyncio.Task[Any]]:
        content = message["notification"]
        topic, data = content["topic"], content.get("data")
        if message.get("requestId"):
            pending = self._pending.get(message["requestId"])
            return self.invoke(pending.on_progress, data) if pending and pending.on_progress else []
        if content.get("position"):
            self._subscriptions.receive(content)
            return []
        if topic == "starling:withheld":
            return []
        if topic == "hello" and not self._greeted:
            self._handle_hello(data)
        elif topic == "starling:ack":
            self._session.handle_ack(int(data))
        elif topic == "connection:recovered":
            self.caught_up.set()
            self._register()
        elif topic == "system:draining":
            self._reconnect_after = max(0, data["reconnect_after_ms"]) / 1000
        elif topic in ("topic:gap", "topic:ended"):
            self._subscriptions.handle_event(topic, data)
        handlers = [handler for pattern, handler in self._handlers if pattern.fullmatch(topic)]
        return [task for handler in handlers for task in self.invoke(handler, data, topic)]

    async def _answer(self, request: Message) -> None:
        method, request_id, lifetime = request["method"], request["requestId"], self._lifetime

        def send(message: Message) -> None:
            frame = self._encode(message)
            # After the loss of the session, nobody waits for the response.
            self._send_or_queue(lambda: self._write(message, frame) if lifetime is self._lifetime else None)

        handler = self._methods.get(method)
        if handler is None:
            return send(messages.failure(request_id, "METHOD_NOT_FOUND", f"Method {method} not found"))

        def notify(topic: str, data: Any) -> None:
            send(messages.notification(topic, data, request_id, progress=topic == "progress"))

        try:
            trace = (request.get("traceparent"), request.get("tracestate"))
            call = Call(method, request_id, notify, request.get("peer"), *trace)
            answer = messages.response(request_id, await run_handler(handler, request.get("payload"), call))
        except HeliosError as error:
            answer = messages.failure(request_id, error.code, error.message, error.details)
        except Exception:
            log.exception("the method %s has failed", method)
            answer = messages.failure(request_id, "METHOD_ERROR", "Method execution failed")
        try:
            send(answer)
        except Exception:
            log.exception("the response of the method %s cannot be sent", method)
            send(messages.failure(request_id, "INTERNAL_ERROR", "The response cannot be sent"))

    # Sessions

    def _handle_hello(self, hello: Any) -> None:
        self._greeted = True
        self._message_bytes_max = (hello.get("limits") or {}).get("messageBytes") or self._message_bytes_max
        resuming = self._session.token is not None
        recovery = hello.get("recovery")
        if resuming and recovery is None:
            recovery = {"recovered": False, "replayed": 0, "position": 0, "received": None, "restarted": False}
        had_session = self._session.id is not None
        same = self._session.greet(hello.get("session"), recovery)
        if not same:
            self._lifetime = object()
        if not same or not recovery or recovery["restarted"] or not recovery["recovered"]:
            self._lose_registrations()
        self._resend(recovery, same)
        if same or self.account.user is None:
            self._begin(recovery, same, had_session)
        else:
            # Nothing of this client must run as somebody else.
            self.spawn(self._authenticate(recovery, had_session))

    async def _authenticate(self, recovery: dict[str, Any] | None, had_session: bool) -> None:
        outbox = self._outbox

        def is_current() -> bool:
            return outbox is self._outbox and self._greeted

        while is_current() and not await self.account.authenticate():
            await asyncio.sleep(1)
        if is_current():
            self._begin(recovery, False, had_session)

    def _begin(self, recovery: dict[str, Any] | None, same: bool, had_session: bool) -> None:
        """The session is as it must be: sends what has waited for it."""
        report = recovery or {}
        self._subscriptions.connected(report.get("topics") or {} if same else None, bool(report.get("restarted")))
        self.connected = True
        keep = [self._refresh_token(), self.account.keep()]
        self._connection_tasks = [asyncio.create_task(work) for work in keep]
        queue, self._queue = self._queue, {}
        for _, send in sorted(queue.items()):
            send()
        if self._opened and not self._opened.done():
            self._opened.set_result(None)
        unconfirmed, self._unconfirmed = tuple(self._unconfirmed), []
        if had_session and self._on_recovery:
            told = recovery or {"recovered": False, "replayed": 0, "reason": "expired", "restarted": False}
            event = Recovery(told["recovered"], same, told["replayed"], told.get("reason"), told["restarted"], unconfirmed)
            self.invoke(self._on_recovery, event)
        # Replayed messages belong to the previous registrations. `connection:recovered` follows them.
        if same and recovery and recovery["replayed"]:
            self.caught_up.clear()
        else:
            self.caught_up.set()
            self._register()

    def _lose_registrations(self) -> None:
        """Withdraws those that are pending: repeated, they would run beside the next ones."""
        self._lost_registrations = True
        self._registering.clear()
        for pending in [pending for pending in self._pending.values() if pending.registers]:
            del self._pending[pending.id]
            pending.fail(OutdatedRegistration())

    async def wait_for_replay(self) -> None:
        """Waits for :attr:`caught_up`, or until the client has stopped."""
        if self._runner:
            await asyncio.wait([self._runner, self.spawn(self.caught_up.wait())], return_when=asyncio.FIRST_COMPLETED)

    def _register(self) -> None:
        if self._lost_registrations:
            self._lost_registrations = False
            for register in self.registrations:
                self.spawn(self.register_again(register))

    async def register_again(self, register: Callable[[], Awaitable[None]]) -> None:
        """Repeats one of :attr:`registrations` until it succeeds: the server may be busy just after its start."""
        attempts = self._registering[register] = object()
        delay = 1.0
        while self._registering.get(register) is attempts and register in self.registrations:
            try:
                return await register()
            except HeliosError as error:
                log.warning("registering has failed: %s", error)
                await asyncio.sleep(delay)
                delay = min(60.0, delay * 2)

    def _resend(self, recovery: dict[str, Any] | None, same: bool) -> None:
        """Sends again what the server has not received, and decides what becomes of pending requests."""
        session = self._session
        received = recovery["received"] if recovery and same else None
        if received is not None:
            session.handle_ack(received)
        unacked, session.unacked = session.unacked, []
        session.sent = received or 0
        unreceived = set() if received is None else {sent.request_id for sent in unacked}
        # The same server process is still working on the requests that it has received.
        is_working = received is not None and recovery and recovery["recovered"] and not recovery["restarted"]
        # In their original order: these precede the messages that the server has not received.
        for pending in list(self._pending.values()):
            if same and pending.refused:
                self._send_request(pending)
            elif is_working or not pending.sent or pending.id in unreceived:
                continue
            elif same and (pending.tracked or pending.idempotent):
                # The server knows the requests of the session by their ids, and runs none of them twice.
                self._write(pending.message, pending.frame)
                session.unacked[-1].resent = True
            elif pending.idempotent:
                self._submit(pending)
            else:
                pending.fail(ConnectionLost("the session was lost"))
        for sent in unacked:
            if received is not None and (sent.request_id is None or sent.request_id in self._pending):
                self._write(sent.message, sent.frame)
            elif sent.message["type"] == "notification" and not sent.message.get("requestId"):
                content = sent.message["notification"]
                self._unconfirmed.append((content["topic"], content.get("data")))

    async def _refresh_token(self) -> None:
        """Keeps the token of the session valid, while there is a connection."""
        while True:
            if self._session.token:
                await asyncio.sleep(max(0, self._token_refresh_at - time.monotonic()))
            try:
                await self._request_token()
            except HeliosError as error:
                if error.code == "METHOD_NOT_FOUND":
                    return
                await asyncio.sleep(1)

    async def _request_token(self, timeout: float = 0) -> None:
        answer = await self.call("starling:state", {"instance": self._session.instance}, timeout)
        self._session.token = answer["token"]
        self._token_refresh_at = time.monotonic() + answer["expiresIn"] * 0.8


__all__ = ["Call", "Publication", "Recovery", "Starling"]
