"""Collects the results of all parts of a run, and formats them as JSON and as text."""
import subprocess
import time
from dataclasses import dataclass, field
from pathlib import Path
from statistics import median
from typing import Any

from versus import words
from versus.figures import Figure, Figures
from versus.machine import description, others_load
from versus.parts.effort import Effort


@dataclass
class PartReport:
    name: str
    what: str
    effort: Effort
    seconds: float  # that it took
    figures: Figures


@dataclass
class Report:
    command: str
    build: str  # commit
    etcd: str  # version
    machine: str = field(default_factory=description)
    begun: str = field(default_factory=lambda: time.strftime("%Y-%m-%d %H:%M %Z"))
    load_before: float = field(default_factory=others_load)
    parts: list[PartReport] = field(default_factory=list)

    def document(self) -> dict[str, Any]:
        return {
            "command": self.command,
            "build": self.build,
            "etcd": self.etcd,
            "machine": self.machine,
            "begun": self.begun,
            "load_before": self.load_before,
            "parts": [
                {
                    "name": part.name,
                    "what": part.what,
                    "rounds": part.effort.rounds,
                    "seconds": round(part.seconds, 1),
                    "figures": [figure.document() for figure in part.figures.all.values()],
                    "notes": part.figures.notes,
                    **({"table": part.figures.table} if part.figures.table else {}),
                }
                for part in self.parts
            ],
        }


def first_line(command: list[str], folder: Path) -> str:
    try:
        done = subprocess.run(
            command, cwd=folder, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True, check=False
        )
    except OSError:
        return "unknown"
    return (done.stdout.splitlines() or ["unknown"])[0]


def etcd_version() -> str:
    return first_line(["etcd", "--version"], Path.cwd()).removeprefix("etcd Version: ")


def release_name(programs: Path) -> str:
    return "release " + first_line([str(programs / "loyal"), "--version"], programs).split()[-1]


def new_report(command: str, tree: Path) -> Report:
    return Report(command, first_line(["git", "describe", "--always", "--dirty"], tree), etcd_version())


def row_of(figure: Figure) -> list[str]:
    medians = [words.number(median(values)) for values in figure.values.values()]
    return [figure.point, *medians, words.ratio(figure.ratio())]


def part_text(part: PartReport) -> str:
    """One table a group: a row a point, a column a contender, and the ratio of the first two."""
    lines = [f"{part.name}: {part.what}, {part.effort.words()}, {part.seconds:.0f} s", *part.figures.notes]
    if part.figures.table:
        return "\n".join([*lines, "", part.figures.table])
    for group, figures in part.figures.groups().items():
        names = list(figures[0].values)
        rows = [[f"{group} ({figures[0].unit})", *names, "ratio" if len(names) == 2 else ""], *map(row_of, figures)]
        widths = [max(len(row[column]) for row in rows) for column in range(len(rows[0]))]
        lines.append("")
        lines += [
            "  "
            + "  ".join(
                [
                    row[0].ljust(widths[0]),
                    *(cell.rjust(width) for cell, width in zip(row[1:-1], widths[1:])),
                    row[-1],
                ]
            ).rstrip()
            for row in rows
        ]
    return "\n".join(lines) + "\n"
