"""P13 to P15: the first build, what it makes, and how soon that is ready."""

import functools
import json
import subprocess
import time
from collections.abc import Iterator

from ..servers import HELIOS, ROOT, TARGET, Server, atlas, helios, until
from .loads import fill, redis_benchmark, redis_cli
from .rows import Figure, Row, in_turn, rounded

NO_SNAPSHOTS = {"STORE__SNAPSHOT_INTERVAL_TIME": "0s", "STORE__SNAPSHOT_INTERVAL_CMDS": 0, "STORE__SNAPSHOT_LOG_BYTES": "0B"}

CLIENT_SIZES = """
import { readFileSync } from 'node:fs';
import { brotliCompressSync } from 'node:zlib';
import { msgpack } from './client-js/src/codec-msgpack.js';
const size = (bundle) => brotliCompressSync(readFileSync(`client-js/dist/${bundle}`)).length / 1024;
const [id, payload] = ['e996f0d2-4115-4a64-b77f-e4ae77b0808c', 'abcdef'];
// The payload has 7 bytes. The frame of a client adds 6, that of a server 2.
const request = msgpack.encode({ type: 'request', id, method: 'demo:echo', payload }).length - 7 + 6;
const response = msgpack.encode({ type: 'response', id, data: payload }).length - 7 + 2;
console.log(JSON.stringify([size('helios-core.js'), size('helios.js'), request, response]));
"""


def cargo(*arguments: str) -> None:
    subprocess.run(["cargo", *arguments, "--release", "--quiet"], cwd=ROOT, check=True)


@functools.cache
def update() -> None:
    cargo("build")
    cargo("build", "--example", "echo_limit", "--example", "jobs_load", "--example", "simulated_sockets")


def build() -> Iterator[Row]:
    cargo("clean")
    began = time.monotonic()
    cargo("build")
    minutes = (time.monotonic() - began) / 60
    subprocess.run(["strip", "-o", stripped := TARGET / "release/helios-stripped", HELIOS], check=True)
    figures = [Figure([minutes], "≤ 5 min"), Figure([stripped.stat().st_size / 1e6], "≤ 30 MB")]
    yield Row("P15", "the first release build · its binary, stripped", figures)


def client() -> Iterator[Row]:
    core, whole, request, response = json.loads(subprocess.check_output(["node", "--input-type=module", "-e", CLIENT_SIZES], cwd=ROOT))
    yield Row("P13", "the JavaScript client, as brotli: core · all", [Figure([core], "≤ 7 KiB"), Figure([whole], "≤ 15 KiB")])
    figures = [Figure([request], "≤ 36 B"), Figure([response], "≤ 22 B")]
    yield Row("P14", "around a payload of 7 B in the compact codec: request · response", figures)


def start() -> Iterator[Row]:
    (empty,) = in_turn(lambda: seconds_to_ready(None))
    with atlas("none", **NO_SNAPSHOTS) as store:
        fill(store, 0, 1_000_000)
        store.stop()
        log = seconds_to_ready(store)
        store.start()
        until("a snapshot is written", lambda: redis_cli(store, "save") == "OK")
        store.stop()
        note = f"a million keys: {rounded(log)} s from the log, {rounded(seconds_to_ready(store))} s with a snapshot"
    with atlas("none", **NO_SNAPSHOTS) as store:
        fill(store, 0, 1_000_000)
        while sum(file.stat().st_size for file in store.directory.glob("data/*.aof")) < 10e9:
            redis_benchmark(store, "set", 500_000, clients=8, pipeline=64, keys=1_000_000, size=1_000)
        store.stop()
        note += f"; 10 GB of log: {rounded(seconds_to_ready(store))} s"
    yield Row("P15", "from the start to `/ready`, without data", [Figure(empty, "≤ 0.3 s")], note)


def seconds_to_ready(store: Server | None) -> float:
    """Of the whole server, on the million keys of a store that is stopped, or on none."""
    server = helios([], **NO_SNAPSHOTS)
    if store:
        (server.directory / "data").symlink_to(store.directory / "data")
    began = time.monotonic()
    with server:
        took = time.monotonic() - began
        assert not store or server.metric("atlas_store_keys") >= 1_000_000
        server.stop()
    return took
