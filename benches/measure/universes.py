"""P10 and P11: commits and forks of universes."""

import json
import statistics
import time
from collections.abc import Iterator
from http.client import HTTPConnection

from ..peers import Starling
from ..servers import helios
from .connections import SETTLE
from .rows import Figure, Row, in_turn

FORKS = 50_000


def commits() -> Iterator[Row]:
    def benchmark() -> dict[int, float]:
        with helios([]) as server:
            cases = Starling(server.port).call("universe:benchmark", [{}])[0]["vstPerformance"]["cases"]
        return {case["files"]: case["p50Us"] for case in cases if case["dirty"] == 1}

    (runs,) = in_turn(benchmark)
    figures = [Figure([run[100] for run in runs], "≤ 4 µs"), Figure([run[10_000] for run in runs], "≤ 6 µs")]
    yield Row("P10", "a commit in memory, one file of 1 KiB changed, p50: of 100 · of 10,000", figures)


def forks() -> Iterator[Row]:
    state = {f"key{number}": "x" * 100 for number in range(10)}
    with helios([], UNIVERSES__UNIVERSES_MAX=100_000) as server:
        http, body = HTTPConnection("127.0.0.1", server.port), json.dumps({"count": 100, "state": state})

        def create_ms(_: int) -> float:
            began = time.perf_counter()
            http.request("POST", "/api/v1/rpc/universe:create", body, {"content-type": "application/json"})
            answer = http.getresponse().read()
            took = time.perf_counter() - began
            assert answer.count(b'"id"') >= 100, answer[:200]
            return 1_000 * took

        (p95,) = in_turn(lambda: statistics.quantiles(map(create_ms, range(60)), n=20)[18])
    with helios([], UNIVERSES__UNIVERSES_MAX=100_000) as server:
        peer = Starling(server.port)
        base, before = peer.call("universe:create", [{"state": state}])[0]["universes"][0]["id"], server.memory()
        for _ in range(FORKS // 500):
            peer.call("universe:fork", [{"universe": base, "count": 500}])
        assert peer.call("universe:list", [{"limit": 1}])[0]["total"] == FORKS + 1
        time.sleep(SETTLE)
        each = (server.memory() - before) / FORKS / 1_024
    what = "100 universes by one HTTP request, p95 · memory of a fork, 50,000 of them"
    yield Row("P11", what, [Figure(p95, "≤ 3 ms"), Figure([each], "≤ 1 KiB")])
