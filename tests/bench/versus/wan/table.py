"""The rows of the wide-area table, their goals, and the table as Markdown."""
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass

from versus import words
from versus.systems import ETCD, LOYAL

FAILED = "failed"
# The results of one row by system: a number, or FAILED. A system to which the row does not apply is absent.
Cells = Mapping[str, float | str]


@dataclass(frozen=True)
class Row:
    key: str  # in Trial.values
    what: str
    unit: str  # empty for a count
    goal: float | str | None = None  # a bound, or ETCD for etcd's result in the same run
    more_is_better: bool = False
    loyal_only: bool = False

    def text(self, value: float | str) -> str:
        if isinstance(value, str):
            return value
        return f"{words.number(value)} {self.unit}" if self.unit else f"{value:g}"

    def goal_text(self) -> str:
        if self.goal is None:
            return ""
        if self.goal == 0:
            return "0"
        bound = "etcd's" if isinstance(self.goal, str) else f"{self.goal:g} {self.unit}"
        return f"{'at least' if self.more_is_better else 'at most'} {bound}"

    def is_met(self, cells: Cells) -> bool | None:
        """Returns None if the row has no goal, or if its goal is a result of etcd that is missing."""
        if self.goal is None:
            return None
        value = cells[LOYAL]
        if isinstance(value, str):
            return False
        bound = cells.get(ETCD) if isinstance(self.goal, str) else self.goal
        if bound is None or isinstance(bound, str):
            return None
        return value >= bound if self.more_is_better else value <= bound


def line(row: Row, cells: Cells, systems: Sequence[str]) -> str:
    results = [row.text(cells.get(system, "")) for system in systems]
    goal = row.goal_text() + (" (not met)" if row.is_met(cells) is False else "")
    return f"| {' | '.join([row.what, *results, goal])} |"


def markdown(rows: Iterable[tuple[Row, Cells]], systems: Sequence[str]) -> str:
    heading = [f"| {' | '.join(['Case', *systems, 'Goal'])} |", "|---" * (len(systems) + 2) + "|"]
    return "\n".join([*heading, *(line(row, cells, systems) for row, cells in rows)]) + "\n"
