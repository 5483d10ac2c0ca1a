"""P3 and P4: requests beside their limit, a bare echo of as many bytes on the same connection actor."""

from collections.abc import Iterator

from ..servers import SERVER_CORE, TARGET, Server, helios
from .loads import ECHO, field, loadgen
from .rows import Figure, Row, in_turn, median, ratios

# The bytes of a request beside its payload.
ENVELOPE = 176


def beside_the_limit(payload: int, connections: int, depth: int) -> list[list[dict]]:
    load = ["rpc", "--warmup", 0.5, "--seconds", 2, "-c", connections, "-d", depth]
    limit = Server([*SERVER_CORE, str(TARGET / "release/examples/echo_limit"), "127.0.0.1:{port}"])
    with helios(LIMITS__ENABLED="true") as ours, limit:
        return in_turn(
            lambda: loadgen(ours, *load, *ECHO, "--payload", payload),
            lambda: loadgen(limit, *load, "--proto", "raw", "--payload", payload + ENVELOPE),
        )


def latency() -> Iterator[Row]:
    ours, limit = beside_the_limit(64, 1, 1)
    p50, limit_p50 = field("latency_p50_us", ours), field("latency_p50_us", limit)
    figures = [Figure(ratios(p50, limit_p50), "≤ 1.1 ×"), Figure(field("latency_p99_us", ours), "≤ 150 µs")]
    note = f"p50 {median(p50)} and {median(limit_p50)} µs; the limit's p99 {median(field('latency_p99_us', limit))} µs"
    yield Row("P3", "echo of 64 B, one at a time: p50 to the limit · p99", figures, note)


def echo() -> Iterator[Row]:
    for payload in (64, 1_024):
        ours, limit = (field("server_us_per_op", runs) for runs in beside_the_limit(payload, 64, 16))
        what = f"echo of {payload:,} B, 64 connections, depth 16: messages per CPU second to the limit"
        yield Row("P4", what, [Figure(ratios(limit, ours), "≥ 0.7 ×")], f"{median(ours)} and {median(limit)} µs each")
