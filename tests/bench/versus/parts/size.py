"""Measures how performance changes with more replicas and with more keys."""
import json
import os
import signal
import subprocess
import time

from versus.figures import Figures
from versus.load import Load
from versus.loyal_cluster import LoyalCluster, loyal, loyal_cluster
from versus.machine import memory_of, warm_page_cache
from versus.parts.against_etcd import clients_word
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


def replicas(place: Place, effort: Effort) -> Figures:
    points = [
        Point("writes", clients_word(count), Load(clients=count, seconds=effort.seconds)) for count in (1, 64, 256)
    ]
    return in_turns([loyal(place, "7 replicas", replicas=7), loyal(place, "4 replicas")], points, effort.rounds)


def fill(cluster: LoyalCluster, count: int) -> float:
    """Stores the keys, and returns the longest time in seconds that another client's write took meanwhile."""
    say(f"  storing {count:,} keys")
    probe = Load(clients=1, keys=1, rate=20, seconds=86_400, timeout=FILL_TIMEOUT)
    with subprocess.Popen(cluster.command("-w", "json", "bench", *probe.options()), stdout=subprocess.PIPE) as client:
        try:
            cluster.bench(
                Load(clients=1_000, mix="read", seconds=0.5, keys=count, value_bytes=SMALL_VALUE, timeout=FILL_TIMEOUT)
            )
        finally:
            client.terminate()
        return float(json.loads(client.communicate()[0])["max_ms"]) / 1_000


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


def keys(place: Place, effort: Effort) -> Figures:
    """Runs one cluster after the other, because the background work of the large one would slow the small one."""
    figures = Figures()
    for count in (MANY_KEYS_QUICKLY if effort.quick else MANY_KEYS, FEW_KEYS):
        name = f"{count:,} keys"
        with loyal_cluster(place) as cluster:
            figures.add("longest write during the load", "1 client", "s", name, fill(cluster, count), False)
            for _ in range(effort.rounds):
                # The mix "write" would begin with keys of its own.
                for what, mix, seconds in (("reads", "read", READ_S), ("writes", "0/100", effort.seconds)):
                    warm_page_cache(cluster.pids)
                    measured = cluster.bench(Load(mix=mix, seconds=seconds, keys=count, value_bytes=SMALL_VALUE))
                    say(f"  {count:>12,} keys  {what:6}  {measured.per_second:9,.0f}/s  {measured.p50_ms:8.2f} ms")
                    add_measured(figures, what, "64 clients", name, measured)
            own = max(memory_of([pid]).own for pid in cluster.pids)
            figures.add("a replica's own memory", "after the writes", "MiB", name, own, False)
            figures.add("restart", "after kill -9", "s", name, restart_after_kill(cluster), False)
    return figures
