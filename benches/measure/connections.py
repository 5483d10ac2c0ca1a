"""P1, P2, P6 and P7: what connections cost while they are idle, when all of them resume, and after they are gone."""

import contextlib
import threading
import time
from collections.abc import Iterator
from dataclasses import dataclass, field

from ..peers import Starling
from ..servers import Server, helios, until
from .loads import ECHO, loadgen
from .rows import Figure, Row, in_turn, rounded

SESSIONS = 10_000
TOPIC = "demo:room"
MISSED = 3

# Seconds until the allocator has given back what is free.
SETTLE = 12


@dataclass
class Session:
    """A session as our JavaScript client makes it."""

    peer: Starling
    instance: str
    token: str = ""
    position: int = 0
    topics: dict[str, str] = field(default_factory=dict)


def open_sessions(server: Server, count: int, method: str = "topic:subscribe") -> list[Session]:
    """Sessions that have a token, have subscribed to a topic or to keys, and have acknowledged the answers."""
    opened = []
    while len(opened) < count:
        some = [Session(Starling(server.port, "helios-starling.v1"), f"i{n}") for n in range(min(200, count - len(opened)))]
        for session, ids in [(it, it.peer.ask("starling:state", [{"instance": it.instance}])) for it in some]:
            session.token = session.peer.answers(ids)[0]["token"]
        wanted = {"topic": TOPIC} if method == "topic:subscribe" else {"prefix": "storm:"}
        for session, ids in [(it, it.peer.ask(method, [wanted])) for it in some]:
            (answer,) = session.peer.answers(ids)
            session.topics = {TOPIC: answer["position"]} if "topic" in wanted else {}
            session.position = session.peer.position
            session.peer.notify("starling:ack", session.position)
        opened += some
    return opened


def idle() -> Iterator[Row]:
    with helios() as server:
        reports = []
        holding = threading.Thread(target=lambda: reports.append(loadgen(server, "idle", "-c", SESSIONS, "--hold", 60, "--touch", *ECHO)))
        holding.start()
        time.sleep(8)
        before = server.cpu_seconds()
        # Two pings for each.
        time.sleep(50)
        busy = (server.cpu_seconds() - before) / 50 / SESSIONS * 1e6
        holding.join()
    with helios() as server:
        before, sessions = server.memory(), open_sessions(server, SESSIONS)
        time.sleep(SETTLE)
        each = (server.memory() - before) / len(sessions) / 1_024
    figures = [Figure([reports[0]["kib_per_connection"]], "≤ 2.5 KiB"), Figure([each], "≤ 5 KiB")]
    yield Row("P1", "memory of an idle session, 10,000 of them: bare · with a token and a topic", figures)
    yield Row("P2", "CPU time per second and idle connection, pings every 25 s", [Figure([busy], "≤ 1 µs")])


def storm() -> Iterator[Row]:
    for method, what in [("topic:subscribe", "publications"), ("kv:watch", "changes of a key")]:
        (runs,) = in_turn(lambda: one_storm(method))
        seconds, peaks = map(list, zip(*runs))
        what = f"10,000 sessions are cut off, miss 3 {what} and resume: all back · peak memory"
        yield Row("P6", what, [Figure(seconds, "≤ 5 s"), Figure(peaks, "≤ 1.3 ×")], "no gap, no duplicate")


def one_storm(method: str) -> tuple[float, float]:
    with helios() as server:
        sessions, somebody = open_sessions(server, SESSIONS, method), Starling(server.port)
        before = server.memory()
        for session in sessions:
            session.peer.cut()
        until("all are cut off", lambda: server.metric("helios_sessions_disconnected") == SESSIONS)
        for number in range(MISSED):
            if method == "kv:watch":
                somebody.call("kv:set", [{"key": "storm:n", "value": number}])
            else:
                somebody.call("topic:publish", [{"topic": TOPIC, "data": number}])
        began = time.monotonic()
        away = sessions
        while away:
            away = [session for session in [resume(server, it) for it in away] if not is_back(session, method)]
        took, peak = time.monotonic() - began, server.memory("VmHWM")
        for session in sessions:
            session.peer.ask("demo:echo", ["nothing else came"])
        assert all(session.peer.receive().get("data") == "nothing else came" for session in sessions)
        return took, peak / before


def resume(server: Server, session: Session) -> Session:
    claim = {"token": session.token, "position": session.position, "instance": session.instance, "attempt": 1}
    session.peer = Starling(server.port, "helios-starling.v1, helios-starling.resume")
    # The server may have refused it already.
    with contextlib.suppress(ConnectionError):
        session.peer.notify("starling:resume", claim | {"topics": session.topics})
    return session


def is_back(session: Session, method: str) -> bool:
    """Whether it has all that it has missed, or was refused because too many wait, and must try again."""
    peer = session.peer
    try:
        assert peer.notification("hello")["recovery"]["recovered"]
    except ConnectionError:
        peer.cut()
        return False
    for number in range(MISSED):
        missed = peer.notification("kv:changes")["changes"][0]["value"] if method == "kv:watch" else peer.notification(TOPIC)
        assert missed == number
    return True


def churn() -> Iterator[Row]:
    with helios() as server:
        cycles, memory = 0, []
        for enough in (50_000, 400_000):
            while cycles < enough:
                cycles += loadgen(server, "churn", "--warmup", 0, "--seconds", 2, *ECHO)["cycles"]
            # The heartbeat keeps a part of each closed connection until its next check.
            time.sleep(25 + SETTLE)
            memory.append(server.memory("RssAnon") / 2**20)
    grown = Figure([memory[1] - memory[0]], "≤ 0 MiB")
    yield Row("P7", "growth of memory from 50,000 to 400,000 connects and closes", [grown], f"of {rounded(memory[0])} MiB")
