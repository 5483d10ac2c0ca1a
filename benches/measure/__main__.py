"""Measures the goals P1 to P15, P19 and the cost of size, and writes the tables of docs/performance.md.

    LOADGEN=path/to/loadgen python3 -m benches.measure [NAME]...

Without names it runs all measurements, which takes half an hour after the builds. Helios and its peer take turns, RUNS times (5).
Run nothing else meanwhile. Needs Linux, Node, Bun, redis-server, redis-tools, nats-server and 12 GB of disk. Fails if any work
was not done, or if the page gives no reason for a goal that is missed. The measurement `build` times a cold build, so it
runs `cargo clean --release` first.
"""

import os
import resource
import shutil
import sys

from . import builds, cluster, connections, fanout, jobs, page, requests, scale, store, universes

GOALS = [
    builds.build, builds.start, builds.client, connections.idle, connections.storm, connections.churn, requests.latency,
    requests.echo, fanout.fanout, store.commands, store.million, store.watch, universes.commits, universes.forks, jobs.jobs,
    cluster.followers,
]  # fmt: skip
CURVES = [
    scale.connected_sessions, scale.disconnected_sessions, scale.topics, scale.keys, scale.waiting_jobs, scale.job_types,
    scale.universes, scale.history,
]  # fmt: skip
PROGRAMS = ["node", "bun", "redis-server", "redis-cli", "redis-benchmark", "nats-server", "taskset", "strip"]


def main(*wanted: str) -> None:
    known = {measure.__name__: measure for measure in GOALS + CURVES}
    if unknown := set(wanted) - set(known):
        sys.exit(f"unknown: {', '.join(unknown)}; there are {', '.join(known)}")
    if missing := [name for name in PROGRAMS if not shutil.which(name)]:
        sys.exit(f"not installed: {', '.join(missing)}")
    if "LOADGEN" not in os.environ:
        sys.exit("set LOADGEN to the path of the load generator")
    resource.setrlimit(resource.RLIMIT_NOFILE, [resource.getrlimit(resource.RLIMIT_NOFILE)[1]] * 2)
    for measure in map(known.get, wanted or known):
        if measure is not builds.build and "HELIOS_BIN" not in os.environ:
            builds.update()
        for row in measure():
            print(row, flush=True)
            page.write("scale" if measure in CURVES else "goals", str(row))
    if unexplained := page.unexplained():
        sys.exit(f"missed without a reason in {page.PAGE.name}: {', '.join(unexplained)}")


main(*sys.argv[1:])
