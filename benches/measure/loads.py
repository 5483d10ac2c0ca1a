"""Programs that put load on a server. Each call fails unless all of the work was done."""

import json
import os
import re
import subprocess

from ..servers import LOAD_CORE, Server

ECHO = ["--proto", "starling", "--method", "demo:echo"]


def loadgen(server: Server, *arguments: object) -> dict:
    """The report of the load generator. Its status tells of any wrong, missing or repeated message."""
    target = ["--addr", f"127.0.0.1:{server.port}", "--pid", server.process.pid]
    command = [*LOAD_CORE, os.environ["LOADGEN"], *map(str, [*arguments, *target])]
    run = subprocess.run(command, capture_output=True, text=True)
    assert run.returncode == 0, f"{command}: {run.stderr}"
    return json.loads(run.stdout)


def field(name: str, reports: list[dict]) -> list[float]:
    return [report[name] for report in reports]


def redis_cli(server: Server, *command: str) -> str:
    return subprocess.run(["redis-cli", "-p", str(server.port), *command], capture_output=True, text=True).stdout.strip()


def redis_benchmark(server: Server, command: str, count: int, clients: int, pipeline: int, keys: int, size: int = 64) -> float:
    """Commands per second, on random ones of so many keys."""
    processed = lambda: int(re.search(r"total_commands_processed:(\d+)", redis_cli(server, "info", "stats"))[1])
    before = processed()
    flags = {"-p": server.port, "-t": command, "-n": count, "-c": clients, "-P": pipeline, "-r": keys, "-d": size}
    arguments = [str(word) for flag in flags.items() for word in flag]
    table = subprocess.run(["redis-benchmark", "--csv", *arguments], capture_output=True, text=True, check=True).stdout
    assert processed() - before >= count, f"{server.command} has not executed {count} commands"
    return float(table.splitlines()[-1].split(",")[1].strip('"'))


def fill(server: Server, first: int, end: int) -> None:
    """Writes the keys that redis-benchmark uses, with values of 64 bytes."""
    lines = f'BEGIN {{ for (n = {first}; n < {end}; n++) printf "SET key:%012d %064d\\r\\n", n, n }}'
    subprocess.run(f"awk '{lines}' | redis-cli -p {server.port} --pipe", shell=True, check=True, capture_output=True)
    assert redis_cli(server, "dbsize") == str(end)
