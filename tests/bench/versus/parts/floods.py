"""Measures an honest client while a replica or a client floods the cluster (tests/floods), and compares it with the
same cluster without that party."""
import itertools
import subprocess
from collections.abc import Mapping

import arena
from versus.figures import Figures
from versus.parts.effort import Effort
from versus.progress import say
from versus.systems import Place

COLUMNS = ("Flood", "Mode", "Sent MB/s", "Sender's CPU %", "View changes", "Failures", "p99 ms", "Throughput",
           "Growth MiB", "Left MiB", "Queued MiB", "Missed goals")


def selection(effort: Effort, kinds: Mapping[str, str]) -> list[tuple[str, str]]:
    """Returns the floods and modes that --only selects. It can name floods or messages, variants, kinds of sender and
    modes. Each of these four groups that it names narrows the selection. The default mode is `one`."""
    groups = [{name: {name, name.split(".")[0]} for name in kinds}, {name: {name.split(".")[1]} for name in kinds},
              {name: {kind} for name, kind in kinds.items()}]
    effort.chosen([*sorted({word for group in groups for words in group.values() for word in words}), *arena.MODES])
    names = list(kinds)
    for group in groups:
        if named := [name for name, words in group.items() if words & set(effort.only)]:
            names = [name for name in names if name in named]
    return list(itertools.product(names, [mode for mode in arena.MODES if mode in effort.only] or ["one"]))


def cells_of(name: str, outcome: arena.Outcome) -> list[str]:
    ratio = outcome.per_second / outcome.baseline_per_second
    missed = {
        "crashed": outcome.crashed,
        "did not arrive": not outcome.arrived,
        "invalid": outcome.invalid > 0 and not name.endswith(".invalid"),
        "view changes": outcome.view_changes > outcome.planned_view_changes,
        "failures": outcome.failures > 0,
        "latency": outcome.p99_ms >= 100,
        "throughput": ratio < 0.5,
        "memory": outcome.grown_mib >= 128,
        "memory kept": outcome.left_mib > 2 * arena.RETURNED_MIB,
    }
    return [
        f"{outcome.sent_bytes_per_s / 1e6:.1f}", f"{100 * outcome.sender_cores:.0f}", str(outcome.view_changes),
        str(outcome.failures), f"{outcome.p99_ms:.0f}", f"{ratio:.2f}", f"{outcome.grown_mib:.0f}",
        f"{outcome.left_mib:.0f}", f"{outcome.queued_bytes / 2**20:.1f}" if outcome.charged_s else "",
        ", ".join(goal for goal, is_missed in missed.items() if is_missed),
    ]


def floods(place: Place, effort: Effort) -> Figures:
    figures, lines = Figures(), []

    def add_row(*cells: str) -> None:
        lines.append(f"| {' | '.join(cells + ('',) * (len(COLUMNS) - len(cells)))} |")
        say(lines[-1])

    with arena.arenas(place.scratch, place.programs, place.tools / "loyal-flood") as clusters:
        chosen = selection(effort, clusters.kinds)
        add_row(*COLUMNS)
        add_row(*["---"] * len(COLUMNS))
        for (name, mode), _ in itertools.product(chosen, range(effort.rounds)):
            try:
                outcome = clusters.measure(name, mode, effort.seconds, with_times=True)
            except (AssertionError, OSError, subprocess.SubprocessError) as error:
                figures.notes.append(f"{name}, {mode}: {error}")
                add_row(name, mode, "not measured")
                continue
            add_row(name, mode, *cells_of(name, outcome))
            for contender, rate in (("flooded", outcome.per_second), ("party absent", outcome.baseline_per_second)):
                figures.add("writes a second", f"{name}, {mode}", "/s", contender, rate)
    figures.table = "\n".join(lines) + "\n"
    return figures
