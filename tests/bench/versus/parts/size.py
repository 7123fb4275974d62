"""Measures how performance changes with more replicas and with more keys."""
import json
import os
import signal
import time

from versus.figures import Figures
from versus.history import Answered, longest_silence_s
from versus.load import Load
from versus.loyal_cluster import LoyalCluster, loyal, loyal_cluster
from versus.machine import memory_of, warm_page_cache
from versus.parts.effort import Effort
from versus.parts.state import READ_S
from versus.progress import say
from versus.systems import Place
from versus.turns import Point, add_measured, in_turns

FEW_KEYS = 100_000
MANY_KEYS = 10_000_000
MANY_KEYS_QUICKLY = 1_000_000
SMALL_VALUE = 64  # so that the four replicas' data fits into the memory of one machine
FILL_TIMEOUT = "30s"  # as of `loyal import`; docs/concepts/durability.md has the pauses under such a load
PROBE = Load(callers=1, keys=1, rate=20, timeout=FILL_TIMEOUT)
PAUSE, MEMORY, RESTART = "longest pause of another client's writes", "a replica's own memory", "time to restart"


def replicas(place: Place, effort: Effort) -> Figures:
    points = [Point("writes", Load(callers, seconds=effort.seconds)) for callers in (1, 64, 256)]
    return in_turns([loyal(place, "7 replicas", replicas=7), loyal(place, "4 replicas")], points, effort.rounds)


def longest_pause_s(probes: list[Answered], end_ns: int) -> float:
    """Returns the longest time without a response. The probe's reported latency would be wrong here: it counts from
    each write's scheduled start, so it adds up the backlog of consecutive slow writes."""
    return longest_silence_s(probes, min(probe.begun_ns for probe in probes), end_ns)


def fill(cluster: LoyalCluster, count: int) -> float:
    """Stores the keys, and returns the longest pause of another client's writes meanwhile, in seconds."""
    say(f"  storing {count:,} keys")
    with cluster.writing(PROBE) as probes:
        cluster.bench(
            Load(callers=1_000, mix="read", seconds=0.1, keys=count, value_bytes=SMALL_VALUE, timeout=FILL_TIMEOUT)
        )
    return longest_pause_s(probes.operations, probes.end_ns)


def restart_after_kill(cluster: LoyalCluster) -> float:
    """Kills a replica, and returns the seconds from its next start until it has executed what it had before."""
    executed = int(cluster.status()["replicas"][0]["executed"])
    os.kill(cluster.pids[0], signal.SIGKILL)
    while cluster.status()["replicas"][0].get("executed") is not None:
        time.sleep(0.05)
    begin = time.monotonic()
    cluster.pids[0] = int(json.loads(cluster.run("-w", "json", "cluster", "up"))["replicas"][0]["pid"])
    while (cluster.status()["replicas"][0].get("executed") or 0) < executed:
        time.sleep(0.05)
    return time.monotonic() - begin


def measure_keys(cluster: LoyalCluster, count: int, effort: Effort, figures: Figures) -> None:
    name = f"{count:,} keys"
    figures.add(PAUSE, "while the keys are stored", "s", name, fill(cluster, count), False)
    for _ in range(effort.rounds):
        # The mix "write" would begin with keys of its own.
        for what, mix, seconds in (("reads", "read", min(READ_S, effort.seconds)), ("writes", "0/100", effort.seconds)):
            warm_page_cache(cluster.pids)
            load = Load(mix=mix, seconds=seconds, keys=count, value_bytes=SMALL_VALUE)
            measured = cluster.bench(load)
            say(f"  {count:>12,} keys  {what:6}  {measured.per_second:9,.0f}/s  {measured.p50_ms:8.2f} ms")
            add_measured(figures, Point(what, load), name, measured)
    own = max(memory_of([pid]).own for pid in cluster.pids)
    figures.add(MEMORY, "after the writes", "MiB", name, own, False)
    figures.add(RESTART, "after kill -9", "s", name, restart_after_kill(cluster), False)


def keys(place: Place, effort: Effort) -> Figures:
    """Runs one cluster after the other, because the background work of the large one would slow the small one. The
    small one runs first, because deleting gigabytes stalls the file system's syncs, which would count as a pause."""
    figures = Figures()
    for count in (FEW_KEYS, MANY_KEYS_QUICKLY if effort.quick else MANY_KEYS):
        os.sync()
        with loyal_cluster(place) as cluster:
            measure_keys(cluster, count // effort.shrink, effort, figures)
    for figure in figures.all.values():  # The ratios are those of the large state to the small one.
        figure.values = dict(reversed(figure.values.items()))
    return figures
