"""Records the costs of jobs as figures, compares them with etcd's, and finds those that grow faster than their data."""
from collections.abc import Iterator, Mapping, Sequence
from itertools import pairwise
from statistics import median

from versus import words
from versus.figures import Figures, spread_of
from versus.jobs.data import Dataset
from versus.jobs.interfaces import JOBS
from versus.jobs.timing import Cost
from versus.systems import ETCD

COMMAND_LINE, GATEWAY = "loyal", "gateway"  # this tree's contenders
COLD_LIST, COLD_LIST_DATA = "uncached list", "500 values of 4 KiB"
# The endings of the names of a job's groups.
TIME, COMMAND_MEMORY, SERVER_MEMORY = ": time", ": memory of the command", ": memory of the largest server"
SPEED = ": etcd's time divided by ours"
RATIO = "ratio"  # the only contender of a speed


def speed_point(data: str, contender: str) -> str:
    return f"{data}, {contender}"


def add_round(figures: Figures, data: str, costs: Mapping[str, Mapping[str, Cost]]) -> None:
    """`costs` has the jobs that succeeded, by contender. Only times of the same round are compared."""
    for contender, jobs in costs.items():
        for job, cost in jobs.items():
            for ending, unit, value in (
                (TIME, "ms", cost.seconds * 1000),
                (COMMAND_MEMORY, "MiB", cost.command_mib),
                (SERVER_MEMORY, "MiB", cost.server_mib),
            ):
                if value is not None:
                    figures.add(job + ending, data, unit, contender, value, more_is_better=False)
            if contender != ETCD and job in costs.get(ETCD, {}):
                speed = costs[ETCD][job].seconds / cost.seconds
                figures.add(job + SPEED, speed_point(data, contender), RATIO, RATIO, speed)


def values_of(figures: Figures, group: str, point: str, contender: str) -> list[float]:
    figure = figures.all.get((group, point))
    return figure.values.get(contender, []) if figure else []


def median_text(figures: Figures, group: str, point: str, contender: str) -> str:
    values = values_of(figures, group, point, contender)
    return words.number(median(values)) if values else ""


def faster_growth(figures: Figures, datasets: Sequence[Dataset]) -> Iterator[str]:
    """Yields a sentence for each cost of this tree that grows faster than the data, from one size to the next."""
    for small, large in neighbors(datasets):
        allowed = large.size / small.size
        for group in figures.groups():
            for contender in (COMMAND_LINE, GATEWAY):
                before, after = (values_of(figures, group, data.label, contender) for data in (small, large))
                if before and after and median(after) > allowed * median(before) > 0:
                    job, _, quantity = group.partition(": ")
                    yield (f"{words.capitalized(job)}, {contender}: the {quantity} grows "
                           f"{words.number(median(after) / median(before))} times from {small.label} to {large.label}, "
                           f"and the data only {allowed:g} times.")


def neighbors(datasets: Sequence[Dataset]) -> list[tuple[Dataset, Dataset]]:
    """Pairs each dataset with the next larger one that has values of the same size."""
    ordered = sorted(set(datasets), key=lambda data: (data.value_bytes, data.keys))
    return [(small, large) for small, large in pairwise(ordered) if small.value_bytes == large.value_bytes]


def growth_notes(figures: Figures, datasets: Sequence[Dataset]) -> list[str]:
    if not neighbors(datasets):
        return []
    return list(faster_growth(figures, datasets)) or ["No measured time or memory grows faster than its data."]


def tables(figures: Figures) -> str:
    """Returns a Markdown table of the times, and one of the memory. A job that was not measured has an empty cell."""
    def memory(job: str, data: str, contender: str) -> str:
        both = [median_text(figures, job + ending, data, contender) for ending in (COMMAND_MEMORY, SERVER_MEMORY)]
        return " / ".join(each or "-" for each in both) if any(both) else ""

    def speed(job: str, data: str, contender: str) -> str:
        values = values_of(figures, job + SPEED, speed_point(data, contender), RATIO)
        return words.ratio(spread_of(values)) if values else ""

    times = [(job, figure) for job in (*JOBS, COLD_LIST) for figure in figures.groups().get(job + TIME, [])]
    ours = list(dict.fromkeys(name for _, figure in times for name in figure.values if name != ETCD))
    time_rows, memory_rows = [], []
    for job, figure in times:
        name, data = f"{words.capitalized(job)}, {figure.point}", figure.point
        time_rows.append([name, *(median_text(figures, job + TIME, data, each) for each in (*ours, ETCD)),
                          *(speed(job, data, each) for each in ours)])
        if any(cells := [memory(job, data, each) for each in (*ours, ETCD)]):
            memory_rows.append([name, *cells])
    text = words.table(["Time, ms", *ours, ETCD, *(f"etcd / {each}" for each in ours)], time_rows)
    heading = ["Peak memory, MiB: command / largest server", *ours, ETCD]
    return f"{text}\n\n{words.table(heading, memory_rows)}" if memory_rows else text
