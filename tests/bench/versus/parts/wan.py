"""Runs the cases of versus/wan/cases.py on each system, and prints the rows of a case as soon as it is measured."""
import shutil
import time
from collections.abc import Generator, Sequence
from concurrent.futures import ThreadPoolExecutor, as_completed
from contextlib import closing
from statistics import median

from versus.figures import Figures
from versus.parts.effort import Effort
from versus.progress import say
from versus.systems import ETCD, Place
from versus.wan import table
from versus.wan.cases import CASES, LONGEST
from versus.wan.network import Failed, interrupted, sleep
from versus.wan.table import Cells, Row
from versus.wan.trial import Trial

TRIALS_AT_ONCE = 5  # of the cases that need little CPU time; the longest case occupies one place per system


def run_trial(name: str, trial: Trial) -> Trial:
    begin = time.monotonic()
    shutil.rmtree(trial.logs, ignore_errors=True)
    try:
        sleep(0)  # returns unless the benchmark was interrupted
        CASES[name].measure(trial)
    except Failed as error:
        trial.failure = str(error)
    failure = [f"FAILED: {trial.failure} (logs: {trial.logs})"] if trial.failure else []
    say(f"  {name}, {trial.system}, {time.monotonic() - begin:.0f} s: {'; '.join([*failure, *trial.notes])}")
    return trial


def batches(names: Sequence[str]) -> list[tuple[list[str], int]]:
    """Returns the cases in the order in which they run, each group with its number of concurrent trials."""
    light = sorted((name for name in names if not CASES[name].alone), key=lambda name: name != LONGEST)
    return [(light, TRIALS_AT_ONCE), ([name for name in names if CASES[name].alone], 1)]


def cells_of(row: Row, trials: Sequence[Trial]) -> Cells:
    """Returns each system's median over the rounds, or FAILED if any round has no result."""
    cells: dict[str, float | str] = {}
    for system in dict.fromkeys(trial.system for trial in trials):
        rounds = [trial.values for trial in trials if trial.system == system]
        if not (row.loyal_only and system == ETCD):
            complete = all(row.key in values for values in rounds)
            cells[system] = median(values[row.key] for values in rounds) if complete else table.FAILED
    return cells


def run_batch(
    place: Place, effort: Effort, names: Sequence[str], at_once: int
) -> Generator[tuple[str, list[Trial]], None, None]:
    """Yields each case when all its trials are complete."""
    trials = {
        name: [
            Trial(system, programs, effort, place.out / "wan-logs" / f"{name}-{system}-{number}")
            for number in range(1, effort.rounds + 1)
            for system, programs in place.systems().items()
        ]
        for name in names
    }
    with ThreadPoolExecutor(at_once) as pool:
        try:
            pending = {pool.submit(run_trial, name, trial): name for name in names for trial in trials[name]}
            for future in as_completed(list(pending)):
                future.result()
                name = pending.pop(future)
                if name not in pending.values():
                    yield name, trials[name]
        except BaseException:
            interrupted.set()
            pool.shutdown(cancel_futures=True)
            raise


def wan(place: Place, effort: Effort) -> Figures:
    systems = list(place.systems())
    names = [name for name in CASES if name in effort.chosen(list(CASES))]
    done: dict[str, list[Trial]] = {}
    print(table.markdown([], systems), end="", flush=True)
    for batch, at_once in batches(names):
        with closing(run_batch(place, effort, batch, at_once)) as results:
            for name, trials in results:
                done[name] = trials
                for row in CASES[name].rows:
                    print(table.line(row, cells_of(row, trials), systems), flush=True)
    print()
    figures = Figures()
    rows = [(name, row) for name in names for row in CASES[name].rows]
    figures.table = table.markdown(((row, cells_of(row, done[name])) for name, row in rows), systems)
    for name, row in rows:
        for trial in done[name]:
            if row.key in trial.values:
                value = trial.values[row.key]
                figures.add(row.what, name, row.unit or "count", trial.system, value, row.more_is_better)
    figures.notes = [
        f"The case {name} failed for {trial.system}: {trial.failure}."
        for name in names
        for trial in done[name]
        if trial.failure
    ]
    return figures
