"""P8 and P9: the store beside Redis. Servers and clients share the processors."""

import itertools
import statistics
import time
from collections.abc import Iterator

from ..peers import Starling
from ..servers import Server, atlas, helios, redis
from .connections import SETTLE
from .loads import fill, redis_benchmark
from .rows import Figure, Row, in_turn, median, ratios, rounded

KEYS = 100_000

# Clients, and the length of their pipelines.
CELLS = list(itertools.product((8, 64), (1, 16)))


def commands() -> Iterator[Row]:
    for mode in ("every", "interval", "none"):
        with atlas(mode) as ours, redis(mode) as theirs:
            fill(ours, 0, KEYS)
            fill(theirs, 0, KEYS)
            yield cells(f"SET, `{mode}`", "set", ours, theirs)
            # Reads do the same in each mode.
            if mode == "none":
                yield cells("GET", "get", ours, theirs)


def cells(what: str, command: str, ours: Server, theirs: Server) -> Row:
    figures, rates = [], []
    for clients, pipeline in CELLS:
        run = lambda server, count: redis_benchmark(server, command, count, clients, pipeline, KEYS)
        # About a second of work.
        count = int(run(theirs, 5_000 * pipeline))
        helios_rates, redis_rates = in_turn(lambda: run(ours, count), lambda: run(theirs, count))
        figures.append(Figure(ratios(helios_rates, redis_rates), "≥ 1 ×"))
        rates.append(median([rate / 1_000 for rate in helios_rates]))
    what = f"{what}, to Redis: 8 clients · with pipelines of 16 · 64 clients · with pipelines"
    return Row("P8", what, figures, f"{' · '.join(rates)} thousand/s")


def million() -> Iterator[Row]:
    def memory(server: Server) -> float:
        with server:
            before = server.memory()
            fill(server, 0, 1_000_000)
            time.sleep(SETTLE)
            return (server.memory() - before) / 2**20

    ours, theirs = memory(atlas("none")), memory(redis("none"))
    what = "memory for a million keys of 16 B with values of 64 B, to Redis"
    yield Row("P8", what, [Figure([ours / theirs], "≤ 1 ×")], f"{rounded(ours)} and {rounded(theirs)} MiB")


def watch() -> Iterator[Row]:
    with helios([], STORE__SYNC_MODE="none") as unflushed, helios([]) as flushed:
        bare, durable = in_turn(lambda: watch_p99_ms(unflushed), lambda: watch_p99_ms(flushed))
    what = "from the request of a write to a watcher on another socket, without a flush: p99"
    yield Row("P9", what, [Figure(bare, "≤ 1 ms")], f"with the flush before the commit: {median(durable)} ms")


def watch_p99_ms(server: Server) -> float:
    writer, watcher, delays = Starling(server.port), Starling(server.port), []
    watcher.call("kv:watch", [{"prefix": "watched"}])
    for number in range(2_000):
        began = time.perf_counter()
        ids = writer.ask("kv:set", [{"key": "watched", "value": number}])
        assert watcher.notification("kv:changes")["changes"][0]["value"] == number
        delays.append(1_000 * (time.perf_counter() - began))
        writer.answers(ids)
    writer.cut()
    watcher.cut()
    return statistics.quantiles(delays, n=100)[98]
