"""The regression guard: instructions of ten hot paths in a real server, counted by callgrind.

    python3 -m benches.gate debug|release [PATH]...

`debug` is the binary that the tests have built: it shows more work, such as a copy or an allocation. `release` also shows what the
compiler makes of it. Fails if a path differs by more than 3 % from counts.json; UPDATE=1 writes that file, and KEEP=DIRECTORY keeps
the profiles for callgrind_annotate. Counts are those of all threads, without the kernel. Unlike times, they hardly depend on what
else the machine does. They do depend on the compiler and the system: with others than those of the file, they are only printed.
A path that differs is measured again on a second server, and fails only if it differs there too.
"""

import json
import os
import platform
import re
import shutil
import subprocess
import sys
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from ..peers import Redis, Starling
from ..servers import TARGET, Server, free_port, helios

COUNTS = Path(__file__).with_name("counts.json")
TOLERANCE = 0.03
# The rounds of one run, and the runs.
SIZES = {"debug": (16, 4), "release": (200, 3)}
DEPTH = 16
VALUE = "x" * 64
# These paths do not use the store. They have a server of their own, beside that of the others: callgrind uses one core.
WITHOUT_STORE = {"echo-64", "echo-1024", "publish", "deliver"}

# One round of a path, given its number. Returns how many operations it was.
Round = Callable[[int], int]


def paths(web: int, atlas: int) -> dict[str, Round]:
    peer, redis, subscribers = Starling(web), Redis(atlas), [Starling(web) for _ in range(50)]
    for subscriber in subscribers:
        subscriber.call("topic:subscribe", [{"topic": "demo:fan"}])
    universe = peer.call("universe:create", [{}])[0]["universes"][0]["id"]
    keys = lambda round: [f"key:{(round * DEPTH + at) % 1_000}" for at in range(DEPTH)]
    calls = lambda method, payloads: lambda round: len(peer.call(method, payloads(round)))

    def echo(payload: object) -> Round:
        def run(_: int) -> int:
            assert peer.call("demo:echo", [payload] * DEPTH) == [payload] * DEPTH
            return DEPTH

        return run

    def deliver(round: int) -> int:
        peer.call("topic:publish", [{"topic": "demo:fan", "data": round}] * 4)
        for subscriber in subscribers * 4:
            assert subscriber.receive()["notification"]["data"] == round
        return 4 * len(subscribers)

    def command(line: str, answer: bytes) -> Round:
        return lambda round: redis.run([line.format(key) for key in keys(round)], answer) or DEPTH

    # Calls that the store answers go one by one: how they fall into batches would be up to the scheduler.
    return {
        "echo-64": echo(VALUE),
        "echo-1024": echo(VALUE * 16),
        "publish": calls("topic:publish", lambda _: [{"topic": "demo:nobody", "data": VALUE}] * DEPTH),
        "deliver": deliver,
        "redis-set": command(f"SET {{}} {VALUE}", b"+OK\r\n"),
        "redis-get": command("GET {}", f"$64\r\n{VALUE}\r\n".encode()),
        "kv-get": calls("kv:get", lambda round: [{"key": key} for key in keys(round)]),
        "kv-set": calls("kv:set", lambda round: [{"key": keys(round)[0], "value": VALUE}]),
        "jobs-enqueue": calls("jobs:enqueue", lambda _: [{"type": "mail", "payload": VALUE}]),
        "universe-update": calls("universe:update", lambda round: [{"universe": universe, "updates": {"at": round}}]),
    }


def counted_server(profile: str, atlas: int) -> Server:
    callgrind = ["valgrind", "-q", "--tool=callgrind", "--instr-atstart=no", "--callgrind-out-file={dir}/out"]
    options = {"GATEWAY__WORKERS": 1, "ATLAS__WORKERS": 1, "ATLAS__LISTEN": f"127.0.0.1:{atlas}", "STORE__SYNC_MODE": "none"}
    # Timers would add more to a slow run than to a fast one, so the clock of a debug build goes fifty times slower.
    slowly = []
    if profile == "debug":
        (faketime,) = Path("/usr/lib").glob("*/faketime/libfaketimeMT.so.1")
        slowly = ["env", f"LD_PRELOAD={faketime}", "FAKETIME=+0 x0.02"]
    rarely = {"UNIVERSES__CHECKPOINT_INTERVAL": "1h", "CONNECTIONS__PING_INTERVAL": "1h"}
    return helios(slowly + callgrind, str(TARGET / profile / "helios"), AUTH__ENABLED="false", **options, **rarely)


def toolchain() -> str:
    compiler = subprocess.check_output(["rustc", "--version"], text=True).split()[1]
    return f"Rust {compiler}, {platform.machine()}, {' '.join(platform.libc_ver())}"


def control(server: Server, command: str) -> None:
    vgdb = ["vgdb", f"--pid={server.process.pid}", "--max-invoke-ms=5"]
    subprocess.run([*vgdb, *command.split()], check=True, capture_output=True)


def count(server: Server, name: str, run: Round, rounds: int, runs: int) -> int:
    """Instructions per operation: the fewest of several runs, because timers of the server add some at times."""
    counts = []
    for first in range(0, (runs + 1) * rounds, rounds):
        control(server, "zero")
        operations = sum(map(run, range(first, first + rounds)))
        control(server, "dump")
        (profile,) = server.directory.glob("out.*")
        counts.append(int(re.search(r"^totals: (\d+)", profile.read_text(), re.M)[1]) / operations)
        shutil.move(profile, Path(os.environ.get("KEEP", server.directory)) / f"{name}.callgrind")
    # The first run fills caches.
    return round(min(counts[1:]))


def measure_part(profile: str, wanted: tuple[str, ...], without_store: bool) -> dict[str, int]:
    atlas = free_port()
    with counted_server(profile, atlas) as server:
        all = paths(server.port, atlas)
        control(server, "instrumentation on")
        names = [name for name in wanted or all if (name in WITHOUT_STORE) == without_store]
        return {name: count(server, name, all[name], *SIZES[profile]) for name in names}


def measure(profile: str, wanted: tuple[str, ...], known: dict[str, int]) -> dict[str, int]:
    with ThreadPoolExecutor() as threads:
        first, second = threads.map(lambda without_store: measure_part(profile, wanted, without_store), [True, False])
    found = first | second
    for name, instructions in found.items():
        print(f"{name:16} {instructions:7} instructions, {instructions / known.get(name, instructions) - 1:+.1%}", flush=True)
    return found


def moved_from(known: dict[str, int], found: dict[str, int]) -> set[str]:
    return {name for name in found if abs(found[name] - known.get(name, 0)) > TOLERANCE * known.get(name, 0)}


def main(profile: str, *wanted: str) -> None:
    counts = json.loads(COUNTS.read_text())
    known = counts[profile]
    found = measure(profile, wanted, known)
    if os.environ.get("UPDATE"):
        COUNTS.write_text(json.dumps(counts | {"toolchain": toolchain(), profile: known | found}, indent=2) + "\n")
    elif counts["toolchain"] != toolchain():
        print(f"not compared: {COUNTS.name} is for {counts['toolchain']}, and this is {toolchain()}")
    # Random ids shape the trees differently each time, so a difference counts only if a second server shows it too.
    elif (moved := moved_from(known, found)) and (moved := moved & moved_from(known, measure(profile, wanted, known))):
        sys.exit(f"{', '.join(sorted(moved))}: more than {TOLERANCE:.0%} from {COUNTS.name}; if that is meant, run this with UPDATE=1")


main(*sys.argv[1:])
