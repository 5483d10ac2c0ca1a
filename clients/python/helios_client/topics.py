"""Subscriptions, which outlive connections and sessions."""

import asyncio
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Self

from .errors import RETRYABLE, ConnectionLost, HeliosError

if TYPE_CHECKING:
    from .client import Starling

QUEUE_MAX = 1000
"""Publications that wait for ``async for``. Beyond it the oldest are dropped, and reported as a gap."""


@dataclass(frozen=True)
class Publication:
    data: Any
    topic: str
    position: str
    tags: dict[str, str] = field(default_factory=dict)
    sender: dict[str, str] = field(default_factory=dict)
    """Who has published it, as the server says: ``{"user": "ann"}``."""
    at: int | None = None
    """When it was published, in milliseconds since 1970."""


class Subscription:
    """The publications of a topic. Iterate over it with ``async for``."""

    def __init__(
        self,
        client: "Starling",
        topic: str,
        since: str | None,
        filter: dict[str, Any] | None,
        on_gap: Callable[[str], None] | None,
    ) -> None:
        self.topic = topic
        self.position = since
        """The position of the last publication that the loop has handled, to resume from in another session."""
        self.confirmed = False
        """The server has confirmed the subscription in this session."""
        self.seen = since
        self._client = client
        self._filter = filter
        self._on_gap = on_gap
        self._queue: deque[Publication] = deque()
        self._current: Publication | None = None
        self._wake = asyncio.Event()
        self._subscribing = False
        self._attempt = 0
        self._request: asyncio.Task[None] | None = None
        self._missed: str | None = None
        self._error: Exception | None = None
        self._ended = False
        self._ready: asyncio.Future[None] = asyncio.get_running_loop().create_future()

    async def ready(self) -> None:
        """Waits until the subscription has begun. Raises if the server refuses it."""
        await asyncio.shield(self._ready)

    async def unsubscribe(self) -> None:
        # The topic may have another subscription by now.
        if self._ended:
            return
        self.end(None)
        try:
            await self._client.call("topic:unsubscribe", {"topic": self.topic})
        except ConnectionLost:
            pass

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> Publication:
        if self._current:
            self.position = self._current.position
            self._current = None
        while not self._queue:
            if self._ended:
                if self._error:
                    raise self._error
                raise StopAsyncIteration
            self._wake.clear()
            await self._wake.wait()
        self._current = self._queue.popleft()
        return self._current

    # Called by Subscriptions

    def begin(self) -> None:
        self._subscribing, self.confirmed, self._missed = True, False, None
        self._attempt += 1
        self._cancel_request()
        self._client.spawn(self._subscribe(self._attempt))

    def _cancel_request(self) -> None:
        """If a pending request were sent again after a restart, it would replace a later one."""
        if self._request:
            self._request.cancel()

    async def _subscribe(self, attempt: int) -> None:
        def is_current() -> bool:
            return attempt == self._attempt and not self._ended

        query = {"topic": self.topic, "since": self.seen, "filter": self._filter}
        given = {name: value for name, value in query.items() if value is not None}
        delay = 0.5
        while is_current():
            self._request = asyncio.current_task()
            try:
                await self._client.call("topic:subscribe", given, on_response=lambda it: is_current() and self.subscribed(it))
                return
            except ConnectionLost:
                # The client does not run. It subscribes when it connects.
                if is_current():
                    self._subscribing = False
                return
            except HeliosError as error:
                # The method that grants access may have lost its provider.
                temporary = error.code in RETRYABLE or (self._ready.done() and error.code == "METHOD_NOT_FOUND")
                if is_current() and not temporary:
                    self.end(error)
                    return
                await asyncio.sleep(delay)
                delay = min(20, delay * 2)

    def subscribed(self, result: Any) -> None:
        reason = self._missed or (result.get("reason") if result.get("recovered") is False else None)
        self._subscribing, self.confirmed, self._missed = False, True, None
        self.seen = result.get("position")
        if reason or self.position is None:
            self.position = self.seen
        if not self._ready.done():
            self._ready.set_result(None)
        if reason:
            self.report_gap(reason)

    def connected(self, result: Any, new_session: bool, restarted: bool) -> None:
        if self._subscribing and restarted:
            # Its response may be replayed, and the request then runs again: only a later one is reliable.
            self.begin()
        elif self._subscribing:
            # The pending request is sent again by itself.
            if result and result.get("recovered") is False:
                self._missed = result["reason"]
        elif new_session or not result or not self.confirmed:
            self.begin()
        else:
            self.subscribed(result)

    def receive(self, publication: Publication) -> None:
        # Publications before the response belong to an earlier subscription, and are replayed after it.
        if self._subscribing or self._ended:
            return
        self.seen = publication.position
        self._queue.append(publication)
        if len(self._queue) > QUEUE_MAX:
            self._queue.popleft()
            self.report_gap("slow")
        self._wake.set()

    def report_gap(self, reason: str) -> None:
        if self._on_gap:
            self._client.invoke(self._on_gap, reason)

    def end(self, error: Exception | None) -> None:
        if self._ended:
            return
        self._ended, self._error = True, error
        self._cancel_request()
        self._client._subscriptions.by_topic.pop(self.topic, None)
        if not self._ready.done():
            self._ready.set_exception(error or ConnectionLost("unsubscribed"))
            # Nobody has to wait for it.
            self._ready.exception()
        self._wake.set()


class Subscriptions:
    """The subscriptions of a client, by topic or pattern."""

    def __init__(self, client: "Starling") -> None:
        self.by_topic: dict[str, Subscription] = {}
        self._client = client

    def add(self, subscription: Subscription) -> Subscription:
        if subscription.topic in self.by_topic:
            raise ValueError(f'there is already a subscription to "{subscription.topic}"')
        self.by_topic[subscription.topic] = subscription
        subscription.begin()
        return subscription

    def positions(self) -> dict[str, str]:
        """The positions from which a resumed session continues, also those of subscriptions with a pending request."""
        return {topic: one.seen for topic, one in self.by_topic.items() if one.seen}

    def connected(self, resumed: dict[str, Any] | None, restarted: bool) -> None:
        """``resumed`` has the server's report on each topic of a resumed session, and is None in a new one."""
        for topic, subscription in list(self.by_topic.items()):
            subscription.connected((resumed or {}).get(topic), resumed is None, restarted)
        for topic in resumed or {}:
            if topic not in self.by_topic:
                self._client.spawn(self._client.call("topic:unsubscribe", {"topic": topic}))

    def receive(self, content: dict[str, Any]) -> None:
        subscription = self.by_topic.get(content.get("pattern") or content["topic"])
        if subscription:
            tags, sender = content.get("tags") or {}, content.get("from") or {}
            subscription.receive(Publication(content.get("data"), content["topic"], content["position"], tags, sender, content.get("at")))

    def handle_event(self, topic: str, data: dict[str, Any]) -> None:
        subscription = self.by_topic.get(data.get("pattern") or data.get("topic") or "")
        if subscription and topic == "topic:gap":
            subscription.report_gap(data["reason"])
        elif subscription and subscription._subscribing:
            # This may be the end of the previous subscription, or of the one whose response is still to come.
            subscription.begin()
        elif subscription:
            subscription.end(HeliosError("PERMISSION_DENIED", f'the subscription to "{subscription.topic}" was revoked'))

    def stop(self, error: Exception) -> None:
        for subscription in list(self.by_topic.values()):
            subscription.end(error)
