"""Compares our solvers with SciPy (quadratic assignment) and OR-Tools (tours). See compare.sh."""

import random
import re
import statistics
import subprocess
import sys
import time
from pathlib import Path

import numpy
from ortools.constraint_solver import pywrapcp, routing_enums_pb2
from scipy.optimize import quadratic_assignment

RUNS, SECONDS = 10, 1.0
# Published best costs: https://qaplib.mgi.polymtl.ca
BEST = {"nug30": 6124, "tai30a": 1818146, "sko49": 23386}
TAI100A = 21052466


def ours(solve: str, file: Path, problem: str, algorithm: str, seconds: float = SECONDS) -> list[float]:
    output = subprocess.run([solve, file, problem, algorithm, str(int(seconds * 1000))], capture_output=True, check=True)
    return [float(cost) for cost in re.findall(r"^seed \d+: ([\d.]+)", output.stdout.decode(), re.M)]


def scipy_qap(file: Path) -> list[float]:
    numbers = [int(word) for word in file.read_text().split()]
    size = numbers[0]
    flows, distances = numpy.array(numbers[1 : 1 + 2 * size * size], dtype=float).reshape(2, size, size)
    costs = []
    for seed in range(RUNS):
        generator, best, end = numpy.random.default_rng(seed), float("inf"), time.perf_counter() + SECONDS
        while time.perf_counter() < end:
            start = quadratic_assignment(flows, distances, method="faq", options={"rng": generator, "P0": "randomized"})
            guess = numpy.column_stack([numpy.arange(size), start.col_ind])
            better = quadratic_assignment(flows, distances, method="2opt", options={"rng": generator, "partial_guess": guess})
            best = min(best, better.fun)
        costs.append(best)
    return costs


def write_tour(file: Path, cities: int) -> list[list[int]]:
    """Cities at random places in the form of TSPLIB."""
    places = random.Random(cities)
    points = [(places.randrange(10_000), places.randrange(10_000)) for _ in range(cities)]
    between = [[round(((x - u) ** 2 + (y - v) ** 2) ** 0.5) for u, v in points] for x, y in points]
    rows = "\n".join(" ".join(map(str, row)) for row in between)
    head = f"NAME: random{cities}\nTYPE: TSP\nDIMENSION: {cities}\nEDGE_WEIGHT_TYPE: EXPLICIT\nEDGE_WEIGHT_FORMAT: FULL_MATRIX"
    file.write_text(f"{head}\nEDGE_WEIGHT_SECTION\n{rows}\nEOF\n")
    return between


def ortools_tour(between: list[list[int]]) -> list[float]:
    """Guided local search has no seed, so all runs are alike: one is enough."""
    manager = pywrapcp.RoutingIndexManager(len(between), 1, 0)
    routing = pywrapcp.RoutingModel(manager)
    cost = routing.RegisterTransitMatrix(between)
    routing.SetArcCostEvaluatorOfAllVehicles(cost)
    settings = pywrapcp.DefaultRoutingSearchParameters()
    settings.first_solution_strategy = routing_enums_pb2.FirstSolutionStrategy.PATH_CHEAPEST_ARC
    settings.local_search_metaheuristic = routing_enums_pb2.LocalSearchMetaheuristic.GUIDED_LOCAL_SEARCH
    settings.time_limit.FromMilliseconds(int(SECONDS * 1000))
    return [float(routing.SolveWithParameters(settings).ObjectiveValue())]


def row(instance: str, who: str, costs: list[float], best: float) -> None:
    gaps = sorted(100 * (cost / best - 1) for cost in costs)
    print(f"| {instance} | {who} | {statistics.median(gaps):.2f} % | {gaps[0]:.2f}–{gaps[-1]:.2f} % |", flush=True)


def main() -> None:
    work, solve = Path(sys.argv[1]), sys.argv[2]
    print("| instance | solver | median above the best known | range |\n|---|---|---|---|")
    for name, best in BEST.items():
        file = work / f"{name}.dat"
        row(name, "Helios, tabu_search", ours(solve, file, "qap", "tabu_search"), best)
        row(name, "Helios, memetic", ours(solve, file, "qap", "memetic"), best)
        row(name, "SciPy, faq and 2opt", scipy_qap(file), best)
    # Goal P21 gives the large instance ten seconds.
    row("tai100a, 10 s", "Helios, tabu_search", ours(solve, work / "tai100a.dat", "qap", "tabu_search", 10), TAI100A)
    for cities in (100, 400):
        file = work / f"random{cities}.tsp"
        between = write_tour(file, cities)
        found = {
            "Helios, memetic": ours(solve, file, "tsp", "memetic"),
            "Helios, simulated_annealing": ours(solve, file, "tsp", "simulated_annealing"),
            "OR-Tools, guided local search": ortools_tour(between),
        }
        # Nobody has published a best tour: the shortest that any of them has found.
        best = min(min(costs) for costs in found.values())
        for who, costs in found.items():
            row(f"{cities} random cities", who, costs, best)


if __name__ == "__main__":
    main()
