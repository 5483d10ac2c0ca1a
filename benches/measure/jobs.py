"""P12: jobs that are enqueued, leased and acknowledged, each step on the disk, beside BullMQ on Redis.

One process enqueues while another one works. Each load checks that each job was done once.
"""

import os
import subprocess
from collections.abc import Callable, Iterator

from ..servers import LOAD_CORE, ROOT, SERVER_CORE, TARGET, Server, helios, redis
from .rows import Figure, Row, in_turn, median, ratios

BULLMQ = "6.7.0"
MODULES = TARGET / "bullmq"
JOBS = 40_000


def jobs() -> Iterator[Row]:
    subprocess.run(["npm", "install", "--silent", "--prefix", MODULES, f"bullmq@{BULLMQ}", "ioredis@5"], check=True)
    yield compared(
        "both with their JavaScript clients, which share one core",
        "≥ 4 ×",
        lambda: by_node(helios(), "helios", LOAD_CORE, 1),
        lambda: by_node(redis("every", SERVER_CORE), "bullmq", LOAD_CORE, 1),
    )
    yield compared(
        "the fastest client of each, in batches of 100, on all cores",
        "≥ 8 ×",
        lambda: by_rust(helios([])),
        lambda: by_node(redis("every"), "bullmq", [], 100),
    )


def compared(what: str, goal: str, *contenders: Callable[[], float]) -> Row:
    ours, theirs = in_turn(*contenders)
    return Row("P12", f"jobs per second to BullMQ: {what}", [Figure(ratios(ours, theirs), goal)], f"{median(ours)} and {median(theirs)}")


def by_node(server: Server, system: str, runner: list[str], batch: int) -> float:
    script, environment = ROOT / "benches/load/jobs.mjs", os.environ | {"BULLMQ": str(MODULES)}
    command = lambda role: [*runner, "node", script, role, system, str(server.port), str(JOBS), str(batch)]
    with server, subprocess.Popen(command("work"), stdout=subprocess.PIPE, env=environment) as worker:
        assert worker.stdout.readline() == b"ready\n"
        began_ms = int(subprocess.check_output(command("enqueue"), env=environment))
        return 1_000 * JOBS / (int(worker.stdout.readline()) - began_ms)


def by_rust(server: Server) -> float:
    with server:
        url = f"ws://127.0.0.1:{server.port}/ws"
        return float(subprocess.check_output([TARGET / "release/examples/jobs_load", url, str(3 * JOBS), "100"]))
