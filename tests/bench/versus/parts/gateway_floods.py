"""Measures the keep-alives of one connection while others flood the same gateway (tests/floods)."""
import itertools
import os
import subprocess
from statistics import median

import gateway_arena
from gateway_floods import FLOODS
from versus import words
from versus.figures import Figures
from versus.parts.effort import Effort
from versus.progress import say
from versus.systems import LOYAL, Place

KEEP_ALIVE_TAIL = "99th percentile of keep-alives"
# The names for --only: each flood, and each group such as `json`.
FLOOD_ROWS = (*dict.fromkeys(name.split(".")[0] for name in FLOODS), *FLOODS)


def add_outcome(figures: Figures, name: str, outcome: gateway_arena.Outcome) -> None:
    figures.add("the flood's requests", name, "/s", LOYAL, outcome.per_second)
    for group, percent in (("median keep-alive", 50), (KEEP_ALIVE_TAIL, 99), ("slowest keep-alive", 100)):
        figures.add(group, name, "ms", LOYAL, outcome.percentile_ms(percent), False)
    figures.add("growth of the gateway's memory", name, "MiB", LOYAL, outcome.grown_mib, False)
    if not outcome.kept_lease:
        figures.notes.append(f"FAILED: the lease expired during {name}.")


def table_of(figures: Figures) -> str:
    groups = figures.groups()
    rows = [["Flood", *(f"{group.capitalize()}, {each[0].unit}" for group, each in groups.items())],
            ["---"] * (1 + len(groups))]
    rows += [[row[0].point, *(words.number(median(each.values[LOYAL])) for each in row)]
             for row in zip(*groups.values())]
    return "".join(f"| {' | '.join(row)} |\n" for row in rows)


def gateway_floods(place: Place, effort: Effort) -> Figures:
    figures, chosen = Figures(), effort.chosen(FLOOD_ROWS)
    names = [name for name in FLOODS if name in chosen or name.split(".")[0] in chosen]
    for _, name in itertools.product(range(effort.rounds), names):
        os.sync()  # The deletion of the previous cluster would otherwise stall this one's syncs.
        try:
            outcome = gateway_arena.measure(name, effort.seconds, place.scratch, place.programs)
        except (AssertionError, EOFError, OSError, subprocess.SubprocessError) as error:
            figures.notes.append(f"FAILED: {name} was not measured: {error!r}.")
            continue
        say(f"  {name:18} {outcome.per_second:9,.0f}/s  {KEEP_ALIVE_TAIL}: {outcome.percentile_ms(99):.0f} ms")
        add_outcome(figures, name, outcome)
    figures.table, figures.failed = table_of(figures), bool(figures.notes)
    return figures
