"""Measures the gain from each fast path (base/fast_paths.h) by comparing a cluster that uses all fast paths with a
cluster that has this one disabled."""
import os
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial

from versus.figures import Figures
from versus.load import Load
from versus.loyal_cluster import LoyalCluster, loyal, loyal_cluster
from versus.parts.effort import Effort
from versus.systems import Contender, Place
from versus.turns import Point, in_turns

VARIABLE = "LOYAL_WITHOUT"


def path_names(program: str) -> list[str]:
    """As the program lists them for who names another one."""
    done = subprocess.run([program], env={VARIABLE: "?"}, capture_output=True, text=True, check=False)
    return done.stderr.partition("choose from:")[2].split()


@contextmanager
def cluster_without(place: Place, name: str) -> Iterator[LoyalCluster]:
    """Its clients leave it out as well."""
    os.environ[VARIABLE] = name
    try:
        with loyal_cluster(place) as cluster:
            yield cluster
    finally:
        del os.environ[VARIABLE]


def paths(place: Place, effort: Effort) -> Figures:
    figures = Figures()
    for name in effort.chosen(path_names(place.program("loyal"))):
        points = [
            Point("writes", Load(callers, seconds=seconds, warm=False), name)
            for callers, seconds in ((1, max(0.1, effort.seconds / 3)), (256, effort.seconds))
        ]
        contenders = [loyal(place, "with it"), Contender("without it", partial(cluster_without, place, name))]
        measured = in_turns(contenders, points, effort.rounds)
        figures.all.update(measured.all)
        figures.notes += measured.notes
    return figures
