"""P5: one publisher and one topic, beside Bun and NATS over WebSocket."""

import itertools
from collections.abc import Iterator

from ..servers import ROOT, SERVER_CORE, Server, helios
from .loads import field, loadgen
from .rows import Figure, Row, in_turn, median, ratios

STARLING = ["--proto", "starling", "--topic", "demo:fan", "--sub-method", "topic:subscribe", "--pub-method", "topic:publish"]
NATS = 'port: -1\nmax_connections: 100000\nwrite_deadline: "60s"\nwebsocket {{ port: {port}, no_tls: true }}\n'


def fanout() -> Iterator[Row]:
    bun = Server([*SERVER_CORE, "bun", str(ROOT / "benches/load/bun_fanout.js"), "{port}"])
    nats = Server([*SERVER_CORE, "nats-server", "-c", "{dir}/nats.conf"], {"GOMAXPROCS": "1"})
    (nats.directory / "nats.conf").write_text(NATS.format(port=nats.port))
    with helios() as ours, bun, nats:
        for subscribers, in_flight in itertools.product((1_000, 10_000), (4, 16, 64)):
            load = ["fanout", "-S", subscribers, "--inflight", in_flight, "--warmup", 1, "--seconds", 2]
            runs = in_turn(
                lambda: loadgen(ours, *load, *STARLING),
                lambda: loadgen(bun, *load, "--proto", "raw"),
                lambda: loadgen(nats, *load, "--proto", "nats"),
            )
            yield row(subscribers, in_flight, *runs)


def row(subscribers: int, in_flight: int, ours: list[dict], bun: list[dict], nats: list[dict]) -> Row:
    ratio = lambda name, a, b: ratios(field(name, a), field(name, b))
    figures = [
        Figure(ratio("server_us_per_op", nats, ours), "≥ 4 × NATS"),
        Figure(ratio("server_us_per_op", bun, ours), "≥ 1 × Bun"),
        Figure(ratio("deliveries_per_s", ours, bun), "≥ 1 × Bun/s"),
        Figure(ratio("delivery_p50_us", ours, bun), "≤ 1 × p50"),
    ]
    millions = [1 / cost for cost in field("server_us_per_op", ours)]
    if (subscribers, in_flight) == (10_000, 64):
        figures.append(Figure(millions, "≥ 6 M"))
    p50, p99 = (median([us / 1_000 for us in field(f"delivery_{name}_us", ours)]) for name in ("p50", "p99"))
    what = f"fan-out to {subscribers:,}, {in_flight} in flight"
    return Row("P5", what, figures, f"{median(millions)} M; p50 {p50}, p99 {p99} ms")
