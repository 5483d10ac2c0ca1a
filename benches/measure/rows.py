"""Results: figures with their goals and their spread, as rows of a table."""

import math
import os
import statistics
from collections.abc import Callable
from dataclasses import dataclass
from typing import TypeVar

RUNS = int(os.environ.get("RUNS", 5))

# A cost that grows with log n has a slope of about 0.1 over three decades, and one that grows with n has 1. Caches that no
# longer hold the data add a little.
SLOPE_MAX = 0.25

T = TypeVar("T")


def in_turn(*contenders: Callable[[], T]) -> list[list[T]]:
    """Runs each contender RUNS times, in turn. Returns the results of each."""
    return list(map(list, zip(*[[run() for run in contenders] for _ in range(RUNS)])))


def ratios(ours: list[float], theirs: list[float]) -> list[float]:
    """Of the runs that followed each other, so that a slow minute of the machine is in both."""
    return [a / b for a, b in zip(ours, theirs, strict=True)]


def rounded(number: float) -> str:
    """Three significant digits, or two decimals."""
    decimals = min(2, 2 - math.floor(math.log10(abs(number) or 1)))
    return f"{round(number, decimals):,.{max(decimals, 0)}f}"


def median(samples: list[float]) -> str:
    return rounded(statistics.median(samples))


@dataclass
class Figure:
    """What was measured, against a goal such as `≥ 0.7 ×`."""

    samples: list[float]
    goal: str

    def __str__(self) -> str:
        relation, bound, *unit = self.goal.split()
        middle, bound = statistics.median(self.samples), float(bound.replace(",", ""))
        text = " ".join([rounded(middle), *unit])
        is_met = middle >= bound if relation == "≥" else middle <= bound
        spread = f" ({rounded(min(self.samples))}–{rounded(max(self.samples))})" if len(self.samples) > 1 else ""
        return (text if is_met else f"**missed: {text}**") + spread


@dataclass
class Row:
    goal: str
    what: str
    figures: list[Figure]
    note: str = ""

    def __str__(self) -> str:
        goals, figures = (figure.goal for figure in self.figures), map(str, self.figures)
        return f"| {self.goal} | {self.what} | {' · '.join(goals)} | {' · '.join(figures)} | {self.note} |"


@dataclass
class Curve:
    """The cost of one operation in microseconds, by size. The slope is that of log cost against log size."""

    grows: str
    operation: str
    costs: dict[int, float]
    note: str = ""

    def __str__(self) -> str:
        logs = ([math.log(number) for number in numbers] for numbers in (self.costs, self.costs.values()))
        slope = statistics.linear_regression(*logs).slope
        judged = f"{slope:.2f}" if slope <= SLOPE_MAX else f"**missed: {slope:.2f}**"
        sizes, costs = f"{min(self.costs):,} … {max(self.costs):,}", " · ".join(map(rounded, self.costs.values()))
        return f"| {self.grows} | {self.operation} | {sizes} | {costs} | {judged} | {self.note} |"
