"""A figure holds repeated measurements of one quantity for one or more systems, with their medians and ratio."""
from dataclasses import dataclass, field
from statistics import median
from typing import Any


@dataclass(frozen=True)
class Spread:
    median: float
    low: float
    high: float


def spread_of(values: list[float]) -> Spread:
    return Spread(median(values), min(values), max(values))


@dataclass
class Figure:
    """Values of one round stand at the same place of each list. The first contender is compared with the second."""

    group: str  # a plot: "writes a second"
    point: str  # a place on its axis: "64 callers in 1 client"
    unit: str
    more_is_better: bool = True
    values: dict[str, list[float]] = field(default_factory=dict)

    def add(self, contender: str, value: float) -> None:
        self.values.setdefault(contender, []).append(value)

    def ratio(self) -> Spread | None:
        """Of each round by itself, so that a busy minute hits both sides of it."""
        if len(self.values) != 2:
            return None
        first, second = self.values.values()
        ratios = [a / b for a, b in zip(first, second) if b > 0]
        return spread_of(ratios) if ratios else None

    def document(self) -> dict[str, Any]:
        ratio = self.ratio()
        return {
            "group": self.group,
            "point": self.point,
            "unit": self.unit,
            "more_is_better": self.more_is_better,
            "values": self.values,
            "median": {name: median(values) for name, values in self.values.items()},
            "ratio": None if ratio is None else vars(ratio),
        }


class Figures:
    """Those of one part, in the order in which they were first heard of."""

    def __init__(self) -> None:
        self.all: dict[tuple[str, str], Figure] = {}
        self.table = ""  # if set, the text report shows this instead of one table per group
        self.notes: list[str] = []  # sentences about failures, which are shown with the figures
        self.failed = False  # a figure exceeds a limit that the part enforces

    def add(
        self, group: str, point: str, unit: str, contender: str, value: float, more_is_better: bool = True
    ) -> None:
        figure = self.all.setdefault((group, point), Figure(group, point, unit, more_is_better))
        figure.add(contender, value)

    def groups(self) -> dict[str, list[Figure]]:
        groups: dict[str, list[Figure]] = {}
        for figure in self.all.values():
            groups.setdefault(figure.group, []).append(figure)
        return groups
