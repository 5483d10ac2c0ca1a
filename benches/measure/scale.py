"""Cost against size: the processor time of the server for one operation, while what it holds grows tenfold, step by step.

Nothing is flushed and no snapshot is written meanwhile, so that the cost is that of the data structures.
"""

import itertools
import random
import statistics
import time
from collections.abc import Callable, Iterator

from ..peers import Starling
from ..servers import Server, atlas, helios, simulated_sockets, until
from .builds import NO_SNAPSHOTS
from .connections import Session, open_sessions, resume
from .loads import fill, redis_benchmark
from .rows import Curve

QUIET = NO_SNAPSHOTS | {"STORE__SYNC_MODE": "none", "CONNECTIONS__PING_INTERVAL": "1h"}
INBOX = {f"TOPICS__NAMESPACES__INBOX__{action}": "everyone" for action in ("SUBSCRIBE", "PUBLISH")}
IDLE_SECONDS = 12
chance = random.Random(1)

# Does something, and returns how many operations that was.
Operation = Callable[[], int]


def curves(grows: str, server: Server, sizes: range, grow: Callable[[int, int], None], operations: dict[str, Operation]) -> Iterator[Curve]:
    """`sizes` are powers of ten. `grow` gets the size before and the one that is wanted."""
    costs, size, empty = {name: {} for name in operations}, 0, server.memory()
    for wanted in (10**power for power in sizes):
        grow(size, size := wanted)
        for name, operation in operations.items():
            # The first run also pays for what is left of the growth.
            operation()
            costs[name][size] = statistics.median(cost_us(server, operation) for _ in range(3))
    # Shows maintenance that visits everything.
    time.sleep(2)
    idle_ms = cost_us(server, lambda: time.sleep(IDLE_SECONDS) or IDLE_SECONDS) / 1_000
    note = f"{(server.memory() - empty) / size:,.0f} B each; idle: {idle_ms:.0f} ms/s"
    for name in operations:
        yield Curve(grows, name, costs[name], note)
        note = ""


def cost_us(server: Server, operation: Operation) -> float:
    before = server.cpu_seconds()
    count = operation()
    return 1e6 * (server.cpu_seconds() - before) / count


def calls(peer: Starling, method: str, payload: Callable[[], object], rounds: int = 20, depth: int = 50) -> Operation:
    return lambda: sum(len(peer.call(method, [payload() for _ in range(depth)])) for _ in range(rounds))


def with_checkpoint(operation: Operation) -> Operation:
    """Universes copy their changes to the disk once a second. Every run waits for that, so that it is part of the cost."""

    def run() -> int:
        count = operation()
        time.sleep(1.5)
        return count

    return run


def cut(sessions: list[Session]) -> list[Session]:
    for session in sessions:
        session.peer.cut()
    return sessions


def resumes(server: Server, waiting: list[Session]) -> Operation:
    def run() -> int:
        some = chance.sample(waiting, 200)
        assert all(it.peer.notification("hello")["recovery"]["recovered"] for it in [resume(server, it) for it in some])
        return len(cut(some))

    return run


def connected_sessions() -> Iterator[Curve]:
    """File descriptors end long before, so the sessions that grow have simulated sockets. Each has a token and a topic."""
    with simulated_sockets(**QUIET, **INBOX, CONNECTIONS__MAX=200_000, SESSIONS__DISCONNECTION_TTL="1h") as server:
        peer, waiting = Starling(server.port), cut(open_sessions(server, 200))
        counts = lambda: peer.call("simulate:counts", [{}])[0]

        def grow(size: int, wanted: int) -> None:
            for more in range(size + 1_000, wanted + 1, 1_000):
                peer.call("simulate:connect", [{"count": 1_000, "topic": "inbox:all"}])
                until("all have subscribed", lambda: counts()["subscribed"] == more)

        def deliver() -> int:
            before = counts()
            for _ in range(5):
                peer.call("topic:publish", [{"topic": "inbox:all", "data": "counted"}])
            until("all have them", lambda: counts()["delivered"] == before["delivered"] + 5 * before["subscribed"])
            return 5 * before["subscribed"]

        operations = {"a resume": resumes(server, waiting), "an echo": calls(peer, "demo:echo", lambda: "x", rounds=400), "a delivery": deliver}
        yield from curves("connected sessions", server, range(3, 6), grow, operations)


def disconnected_sessions() -> Iterator[Curve]:
    with helios(**QUIET, SESSIONS__DISCONNECTED_MAX=200_000, SESSIONS__DISCONNECTION_TTL="1h") as server:
        waiting = []

        def grow(size: int, wanted: int) -> None:
            for _ in range(size, wanted, 1_000):
                waiting.extend(cut(open_sessions(server, 1_000)))
            until("all are cut off", lambda: server.metric("helios_sessions_disconnected") == wanted)

        yield from curves("disconnected sessions", server, range(3, 6), grow, {"a resume": resumes(server, waiting)})


def topics() -> Iterator[Curve]:
    with helios(**QUIET, **INBOX) as server:
        subscribers, names, peer = [], [], Starling(server.port)

        def grow(size: int, wanted: int) -> None:
            for first in range(size, wanted, 1_000):
                some = [f"inbox:u{number}" for number in range(first, min(wanted, first + 1_000))]
                subscribers.append(Starling(server.port))
                subscribers[-1].call("topic:subscribe", [{"topics": some}])
                names.extend(some)

        def subscribe() -> int:
            for _ in range(10):
                some = [{"topic": name} for name in chance.sample(names, 10)]
                peer.call("topic:subscribe", some)
                peer.call("topic:unsubscribe", some)
            return 100

        # One at a time: otherwise a few subscribers get many in one write, and many subscribers do not.
        publish = calls(peer, "topic:publish", lambda: {"topic": chance.choice(names), "data": 1}, rounds=500, depth=1)
        yield from curves("topics", server, range(1, 7), grow, {"a publication": publish, "subscribe and leave": subscribe})


def keys() -> Iterator[Curve]:
    with atlas("none", **NO_SNAPSHOTS) as server:
        sizes = []

        def grow(size: int, wanted: int) -> None:
            fill(server, size, wanted)
            sizes.append(wanted)

        def run(command: str) -> Operation:
            return lambda: redis_benchmark(server, command, 100_000, clients=8, pipeline=16, keys=sizes[-1]) and 100_000

        yield from curves("keys", server, range(3, 8), grow, {"SET of any": run("set"), "GET of any": run("get")})


def lease_and_acknowledge(peer: Starling, count: int) -> None:
    leased = peer.call("jobs:lease", [{"max": count, "worker": "w"}])[0]["jobs"]
    acks = peer.call("jobs:ackEach", [{"acks": [{"id": it["id"], "leaseToken": it["leaseToken"]} for it in leased]}])
    assert [ack["status"] for ack in acks[0]["acks"]] == ["DONE"] * count


def waiting_jobs() -> Iterator[Curve]:
    with helios(**QUIET, JOBS__WAITING_MAX=2_000_000) as server:
        peer = Starling(server.port)

        def enqueue(count: int) -> None:
            batch = {"jobs": [{"type": f"type{number % 10}", "payload": number} for number in range(100)]}
            peer.call("jobs:enqueueEach", [batch] * (count // 100))

        def grow(size: int, wanted: int) -> None:
            for _ in range(size, wanted, 1_000):
                enqueue(1_000)
            assert peer.call("jobs:stats", [{}])[0]["counts"]["ready"] == wanted

        def work() -> int:
            for _ in range(20):
                enqueue(100)
                lease_and_acknowledge(peer, 100)
            return 2_000

        yield from curves("waiting jobs", server, range(3, 7), grow, {"enqueue, lease, acknowledge": work})


def job_types() -> Iterator[Curve]:
    with helios(**QUIET, JOBS__WAITING_MAX=2_000_000) as server:
        peer, numbers = Starling(server.port), itertools.count()

        def enqueue() -> None:
            """Each waiting job has a type of its own."""
            peer.call("jobs:enqueueEach", [{"jobs": [{"type": f"type{next(numbers)}", "payload": 0} for _ in range(100)]}])

        def grow(size: int, wanted: int) -> None:
            for _ in range(size, wanted, 100):
                enqueue()
            assert peer.call("jobs:stats", [{}])[0]["counts"]["ready"] == wanted

        def work() -> int:
            for _ in range(20):
                enqueue()
                lease_and_acknowledge(peer, 100)
            return 2_000

        yield from curves("types of waiting jobs", server, range(2, 6), grow, {"enqueue, lease, acknowledge": work})


def universes() -> Iterator[Curve]:
    with helios(**QUIET, UNIVERSES__UNIVERSES_MAX=200_000) as server:
        peer = Starling(server.port)
        ids = [peer.call("universe:create", [{"state": {"at": 0}}])[0]["universes"][0]["id"]]

        def grow(size: int, wanted: int) -> None:
            # Each hundred descends from the one before, and has a commit more in its history.
            for at in range(size, wanted, 100):
                peer.call("universe:update", [{"universe": ids[-1], "updates": {"at": at}}])
                ids.extend(it["id"] for it in peer.call("universe:fork", [{"universe": ids[-1], "count": 100}])[0]["universes"])

        update = calls(peer, "universe:update", lambda: {"universe": chance.choice(ids), "updates": {"at": chance.random()}})
        fork = calls(peer, "universe:fork", lambda: {"universe": chance.choice(ids)}, rounds=2)
        yield from curves("universes", server, range(3, 6), grow, {"an update of any": with_checkpoint(update), "a fork of any": with_checkpoint(fork)})


def history() -> Iterator[Curve]:
    with helios(**QUIET) as server:
        peer = Starling(server.port)
        main = peer.call("universe:create", [{}])[0]["universes"][0]["id"]
        change = lambda universe, name: {"universe": universe, "updates": {name: chance.random()}}

        def commit(count: int) -> int:
            ids = [id for _ in range(count) for id in peer.ask("universe:update", [change(main, "main")]) + peer.ask("universe:commit", [{"universe": main}])]
            assert len({answer["commitId"] for answer in peer.answers(ids)[1::2]}) == count
            return count

        def grow(size: int, wanted: int) -> None:
            for _ in range(size, wanted, 100):
                commit(100)

        def merge() -> int:
            for _ in range(20):
                fork = peer.call("universe:fork", [{"universe": main}])[0]["universes"][0]["id"]
                peer.call("universe:update", [change(fork, "fork"), change(main, "main")])
                peer.call("universe:merge", [{"target": main, "sources": [fork]}])
            return 20

        operations = {"update and commit": with_checkpoint(lambda: commit(300)), "fork, change both, merge": with_checkpoint(merge)}
        yield from curves("commits of a universe", server, range(3, 6), grow, operations)
