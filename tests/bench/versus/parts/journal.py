"""Compares journaled writes with plain ones, and times the verification of a long journal."""
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager

from versus.figures import Figures
from versus.load import Load, LoadFailed
from versus.loyal_cluster import LoyalCluster, loyal, loyal_cluster
from versus.parts.effort import Effort
from versus.parts.upkeep import add_limited
from versus.systems import Contender, Place
from versus.turns import RATE, Point, in_turns

PREFIX = "bench/"  # `loyal bench` writes below it
ENTRIES, VERIFICATION_MAX_S, THROUGHPUT_MIN = 200_000, 30, 0.5


@contextmanager
def journaled_cluster(place: Place) -> Iterator[LoyalCluster]:
    with loyal_cluster(place) as cluster:
        cluster.run("--as", "admin", "rule", "set", PREFIX, "creator-only", "--journal")
        yield cluster


def verification_s(cluster: LoyalCluster, entries: int, *options: str) -> float:
    begin = time.monotonic()
    with subprocess.Popen(cluster.command("journal", PREFIX, *options), stdout=subprocess.PIPE) as reader:
        lines = sum(1 for _ in reader.stdout or ())
    if reader.returncode != 0 or lines < entries:
        raise LoadFailed(f"`loyal journal` printed {lines} of {entries} entries, with exit code {reader.returncode}")
    return time.monotonic() - begin


def journal(place: Place, effort: Effort) -> Figures:
    writes = Point("writes", Load(seconds=effort.seconds))
    contenders = [Contender("journaled", lambda: journaled_cluster(place)), loyal(place, "plain")]
    figures = in_turns(contenders, [writes], effort.rounds)
    ratio = figures.all[writes.what + RATE, writes.label].ratio()
    if ratio is None or ratio.median < THROUGHPUT_MIN:
        figures.failed = True
        figures.notes.append(f"FAILED: journaled writes reach less than {THROUGHPUT_MIN} of the plain throughput.")

    entries = ENTRIES // effort.shrink // (20 if effort.quick else 1)
    with journaled_cluster(place) as cluster:
        # A load of reads first writes each of its keys once.
        cluster.bench(Load(callers=256, mix="read", seconds=0.1, keys=entries, timeout="60s"))
        for _ in range(effort.rounds):
            for name, options in (("with values", ()), ("without values", ("--keys-only",))):
                seconds = verification_s(cluster, entries, *options)
                add_limited(figures, f"verification of {entries:,} entries", name, "s", seconds, VERIFICATION_MAX_S)
    return figures
