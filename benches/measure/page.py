"""The parts of docs/performance.md that are generated: each lies between two comments with its name."""

import datetime
import functools
import os
import platform
import re
import subprocess
from pathlib import Path

from ..servers import ROOT
from .jobs import BULLMQ

PAGE = ROOT / "docs/performance.md"


def write(table: str, row: str) -> None:
    """Adds a row, or replaces the one with the same first two cells."""
    head, line, *rows = lines_of(table)
    by_key = {tuple(row.split("|")[1:3]): row for row in [*rows, row]}
    goal = lambda row: int(number[1]) if (number := re.match(r"\| P(\d+)", row)) else 0
    replace(table, [head, line, *sorted(by_key.values(), key=goal)])
    replace("machine", [machine()])


def unexplained() -> list[str]:
    """What is missed and has no paragraph that begins with its name in bold."""
    missed = {row.split("|")[1].strip() for row in lines_of("goals") + lines_of("scale") if "**missed" in row}
    return sorted(name for name in missed if not re.search(rf"^\*\*{name}\b", PAGE.read_text(), re.M | re.I))


def part(name: str) -> re.Pattern:
    return re.compile(rf"(?<=<!-- {name} -->\n\n).*?(?=\n\n<!-- /{name} -->)", re.S)


def lines_of(name: str) -> list[str]:
    return part(name).search(PAGE.read_text())[0].splitlines()


def replace(name: str, lines: list[str]) -> None:
    PAGE.write_text(part(name).sub(lambda _: "\n".join(lines), PAGE.read_text()))


@functools.cache
def machine() -> str:
    version = lambda program: re.search(r"\d+\.\d+\.\d+", subprocess.check_output([program, "--version"], text=True))[0]
    names = {"Rust": "rustc", "Redis": "redis-server", "NATS": "nats-server", "Bun": "bun", "Node": "node"}
    versions = ", ".join(f"{name} {version(program)}" for name, program in names.items())
    processor = re.search(r"model name\s*: (.*)|$", Path("/proc/cpuinfo").read_text())[1] or platform.machine()
    memory = os.sysconf("SC_PHYS_PAGES") * os.sysconf("SC_PAGE_SIZE") / 2**30
    return (
        f"Measured on {datetime.date.today()}: {os.cpu_count()} cores ({processor}), {memory:.0f} GiB, "
        f"Linux {platform.release().split('-')[0]}, loopback.\n{versions}, BullMQ {BULLMQ}."
    )
