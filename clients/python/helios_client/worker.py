"""A worker that runs background jobs."""

import asyncio
import logging
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any

from . import messages
from .client import OutdatedRegistration, Starling
from .errors import RETRYABLE, HeliosError
from .handlers import run_handler

log = logging.getLogger("helios")

# Errors of the server that are no failure of the job, and the seconds until the next attempt.
TEMPORARY = RETRYABLE | {"REQUEST_INTERRUPTED"}
RETRY_DELAY = 0.5

REASON_MAX = 4096
"""The characters of an error that are sent. The server keeps fewer."""

RELEASE_TIMEOUT = 5.0
"""How long a worker that stops waits for the server to take its unfinished jobs back, in seconds."""


@dataclass
class Job:
    """A leased job, for the handler that runs it."""

    id: str
    type: str
    attempt: int
    """Starts at 1."""
    details: dict[str, Any]
    _client: Starling
    _lease: dict[str, Any]
    effects: list[dict[str, Any]] = field(default_factory=list)
    """Operations as in ``kv:commit``, committed together with the acknowledgement: exactly once, however often the job
    runs."""

    async def progress(self, percent: float, message: str | None = None, data: Any = None) -> None:
        report = {"progress": percent, "message": message, "data": data}
        await self._note("jobs:progress", {k: v for k, v in report.items() if v is not None})

    async def log(self, text: str) -> None:
        """Adds a line to the log of the job, which is kept as long as the job."""
        await self._note("jobs:log", {"text": text})

    async def _note(self, method: str, payload: dict[str, Any]) -> None:
        try:
            await self._client.call(method, self._lease | payload)
        except HeliosError as error:
            if error.code == "REQUEST_INTERRUPTED":
                # Better a line twice than not at all.
                await self._note(method, payload)
            elif error.code not in TEMPORARY:
                raise


class Worker:
    """Leases jobs and runs their handlers: ``handler(payload, job)``, functions or coroutines.

    The return value is the result. After an exception the job is retried, unless the exception has ``permanent = True``.
    A job whose lease is lost, because it was cancelled for example, is cancelled like any other task.
    """

    def __init__(
        self,
        client: Starling,
        handlers: dict[str, Callable[..., Any]],
        *,
        concurrency: int = 1,
        name: str | None = None,
    ) -> None:
        self.name = name or f"python-{messages.new_id()}"
        self._client = client
        self._handlers = handlers
        self._concurrency = concurrency
        self._running: dict[str, tuple[str, asyncio.Task[None]]] = {}
        # Whether `_running` has each live lease that a worker of this name has received. A generated name has no predecessor.
        self._knows_all_leases = not name
        # The calls of `start` that wait for their registration.
        self._starts = 0
        self._stop_requests: list[asyncio.Task[None]] = []
        self._stopping = asyncio.Lock()

    async def start(self) -> None:
        """Registers the worker. It stays registered over lost connections and restarts of the server."""
        # The end of a running stop would remove this registration.
        async with self._stopping:
            while self._stop_requests:
                self._stop_requests.pop().cancel()
                self._knows_all_leases = False
        # An earlier start may have failed, or been cancelled.
        if self._register_again not in self._client.registrations:
            self._client.on("jobs:leases")(self._lease)
            self._client.on("jobs:lost")(self._lost)
            self._client.on("jobs:ended")(self._ended)
            self._client.registrations.append(self._register_again)
        await self._register_first()

    async def stop(self, grace: float = 30.0) -> None:
        """Takes no more jobs, and waits for running ones for ``grace`` seconds. The others return to the queue."""
        if self._register_again not in self._client.registrations:
            return
        self._client.registrations.remove(self._register_again)
        async with self._stopping:
            await self._drain(grace)

    async def _drain(self, grace: float) -> None:
        deadline = time.monotonic() + grace
        await self._rest(finish=True, timeout=grace)
        if self._running:
            await asyncio.wait([task for _, task in self._running.values()], timeout=deadline - time.monotonic())
        # The server takes back the leases that are still on their way, too.
        self._client.remove_handler(self._lease)
        self._client.remove_handler(self._lost)
        self._client.remove_handler(self._ended)
        for _, task in self._running.values():
            task.cancel()
        await self._rest(finish=False, timeout=RELEASE_TIMEOUT)

    async def _rest(self, finish: bool, timeout: float) -> None:
        """Sends ``jobs:rest``. After the timeout it stays queued: a session that is resumed may still have the worker."""
        request = self._client.spawn(self._insist("jobs:rest", {"worker": self.name, "finish": finish}))
        self._stop_requests.append(request)
        await asyncio.wait([request], timeout=timeout)

    async def _register_first(self) -> None:
        self._starts += 1
        try:
            while self._register_again in self._client.registrations:
                try:
                    return await self._register()
                except OutdatedRegistration:
                    await self._client.wait_for_replay()
        finally:
            self._starts -= 1

    async def _register_again(self) -> None:
        # Beside a start, it would return the leases that the start has just got.
        if not self._starts:
            with suppress(OutdatedRegistration):
                await self._register()

    async def _register(self) -> None:
        held = [{"id": job_id, "leaseToken": token} for job_id, (token, _) in self._running.items()]
        registration = {"worker": self.name, "types": list(self._handlers), "concurrency": self._concurrency}

        def handle_lost(answer: Any) -> None:
            self._knows_all_leases = True
            # In order with new leases: one of the same job may follow at once.
            for job_id in answer["lost"]:
                self._lost({"id": job_id}, "")

        registration |= {"held": held, "resumed": self._knows_all_leases, "together": True}
        await self._client.call("jobs:work", registration, on_response=handle_lost, registers=True)

    def _lease(self, data: Any, _: str) -> None:
        if data["workerId"] != self.name:
            return
        for job in data["jobs"]:
            # A new lease replaces the previous attempt.
            self._lost(job, "")
            task = self._client.spawn(self._work(job))
            self._running[job["id"]] = (job["leaseToken"], task)

    def _lost(self, data: Any, _: str) -> None:
        if data["id"] in self._running:
            _, task = self._running.pop(data["id"])
            task.cancel()

    def _ended(self, data: Any, _: str) -> None:
        if data["worker"] == self.name:
            self._client.spawn(self._client.register_again(self._register_again))

    def _is_current(self, lease: dict[str, Any]) -> bool:
        return self._running.get(lease["id"], (None,))[0] == lease["leaseToken"]

    async def _work(self, leased: dict[str, Any]) -> None:
        lease = {"id": leased["id"], "leaseToken": leased["leaseToken"]}
        job = Job(leased["id"], leased["type"], leased["attempts"], leased, self._client, lease)
        extending = asyncio.create_task(self._extend(lease, leased["visibilityTimeout"] / 3))
        try:
            # The loss of a replayed lease may follow in the replay.
            await self._client.caught_up.wait()
            result = await run_handler(self._handlers[job.type], leased.get("payload"), job)
            # The work is done, and must not be done again. The queue recognizes a repeat by its lease.
            await self._insist("jobs:ack", lease | {"result": result, "effects": job.effects})
        except asyncio.CancelledError:
            # A lease that is lost has left `_running` before.
            self._knows_all_leases &= not self._is_current(lease)
            raise
        except HeliosError as error:
            if error.code != "LEASE_LOST":
                await self._reject(lease, error)
        except Exception as error:
            log.exception("the job %s has failed", job.id)
            await self._reject(lease, error)
        finally:
            extending.cancel()
            if self._is_current(lease):
                del self._running[job.id]

    async def _insist(self, method: str, payload: dict[str, Any]) -> None:
        """Calls a method, again after each temporary error."""
        while True:
            try:
                await self._client.call(method, payload)
                return
            except HeliosError as error:
                if error.code not in TEMPORARY:
                    raise
            await asyncio.sleep(RETRY_DELAY)

    async def _reject(self, lease: dict[str, Any], error: Exception) -> None:
        # A lone surrogate, as in the name of a file, cannot be sent; nor can a text beyond the size of a message.
        reason = str(error)[:REASON_MAX].encode(errors="replace").decode()
        failure = {"reason": reason or type(error).__name__, "permanent": getattr(error, "permanent", False)}
        try:
            await self._insist("jobs:nack", lease | failure)
        except HeliosError as problem:
            # The lease expires.
            log.debug("%s", problem)
            self._knows_all_leases &= problem.code == "LEASE_LOST"

    async def _extend(self, lease: dict[str, Any], every: float) -> None:
        while True:
            await asyncio.sleep(every)
            try:
                await self._client.call("jobs:extend", lease)
            except HeliosError as error:
                log.debug("%s", error)
                # A worker that stops does not register with the next server, and gets no `jobs:lost`.
                if error.code == "LEASE_LOST" and self._stop_requests and self._is_current(lease):
                    self._lost(lease, "")
