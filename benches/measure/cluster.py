"""P19: subscribers on a follower of three nodes, beside those of one server. All nodes share one processor."""

import contextlib
import json
import subprocess
from collections.abc import Iterator

from ..servers import HELIOS, Helios, free_port, helios, until
from .fanout import STARLING
from .loads import field, loadgen
from .rows import Figure, Row, in_turn, median, ratios


@contextlib.contextmanager
def three_nodes(binary: str = HELIOS) -> Iterator[list[Helios]]:
    """The nodes of a cluster, the leader last."""
    addresses = [f"127.0.0.1:{free_port()}" for _ in range(3)]
    peers = ",".join(f"node-{number}:{address}" for number, address in enumerate(addresses))
    with contextlib.ExitStack() as running:
        nodes = {}
        for number, address in enumerate(addresses):
            node = nodes[f"node-{number}"] = helios(binary=binary)
            node.command += ["--raft=true", f"--raft-node-id=node-{number}", f"--raft-addr={address}", f"--raft-peers={peers}"]
            # None of them is ready before all run.
            node.spawn()
            running.push(node)
        ask = [binary, "cluster", "status", "--json", "--address", addresses[0]]
        until("all nodes serve", lambda: all(node.listens() for node in nodes.values()))
        leader = json.loads(subprocess.check_output(ask))["leader"]["name"]
        yield [nodes[name] for name in sorted(nodes, key=lambda name: name == leader)]


def followers() -> Iterator[Row]:
    with helios() as alone, three_nodes() as (follower, *others):
        pids = [word for node in others for word in ("--pid", node.process.pid)]

        def compared(*load: object) -> list[list[dict]]:
            load = ("fanout", "-S", 1_000, "--warmup", 1, *STARLING, *load)
            return in_turn(lambda: loadgen(alone, *load), lambda: loadgen(follower, *load, *pids))

        for in_flight in (4, 64):
            one, three = (field("server_us_per_op", runs) for runs in compared("--inflight", in_flight, "--seconds", 2))
            what = f"fan-out to 1,000 on a follower, {in_flight} in flight: deliveries per CPU second of all nodes, to one server"
            yield Row("P19", what, [Figure(ratios(one, three), "≥ 0.8 ×")], f"{median(three)} and {median(one)} µs each")
        # 200 publications: of fewer than 100, the p99 is the slowest one.
        one, three = ([us / 1_000 for us in field("delivery_p99_us", runs)] for runs in compared("--rate", 20, "--seconds", 10))
        later = Figure([ours - theirs for ours, theirs in zip(three, one)], "≤ 2 ms")
        yield Row("P19", "the same at 20 publications a second: p99 above that of one server", [later], f"{median(three)} and {median(one)} ms")
