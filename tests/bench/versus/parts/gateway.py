"""Sends the same gRPC load to LoyalKV's gateway and to etcd or the gateway of another build."""
import json
import os
import select
import signal
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from functools import partial

from versus.etcd_cluster import etcd
from versus.figures import Figures
from versus.load import KIB_4, KIB_16, LARGE_KEYS, Load, Loader, Measured
from versus.loyal_cluster import START_S, LoyalCluster, loyal_cluster
from versus.metrics import scrape
from versus.parts.against_etcd import chosen_points
from versus.parts.effort import Effort
from versus.systems import ETCD, Contender, Place
from versus.turns import Point, in_turns

LISTS, WATCHED = "lists of 500 values of 4 KiB", "watched writes of 4 KiB"
LIST_KEYS = 500
# With a timeout, a run waits for its last operations. Those of a warm-up could otherwise delay a short pass, or change
# a key after the next run has read its revision.
DRAIN = "10s"
# By value size. Storing more would take longer than the measurement.
COLD_KEYS = {256: 20_000, KIB_4: 10_000, KIB_16: 4_000}
FILL_RUNS_MAX, FILL_S = 20, 0.5  # the runs that fill the read cache


def kill_and_wait(pid: int) -> None:
    process = os.pidfd_open(pid)
    try:
        signal.pidfd_send_signal(process, signal.SIGKILL)
        if not select.select([process], [], [], START_S)[0]:
            raise TimeoutError(f"process {pid} is still running after SIGKILL")
    finally:
        os.close(process)


class Gateway:
    """Runs each workload through a new gateway process, so that it inherits no cached values or watches."""

    def __init__(self, place: Place, cluster: LoyalCluster) -> None:
        self.generator = place.tool("loyal-etcd-load")
        self.cluster = cluster
        self.pids = list(cluster.pids)  # shared with the loader; a running gateway is the last entry
        self.loader = Loader(self.pids)
        self.port = 0

    def restart(self) -> list[str]:
        """Returns the command that sends load to the new gateway."""
        if len(self.pids) > len(self.cluster.pids):
            kill_and_wait(self.pids.pop())
        up = self.cluster.run("-w", "json", "cluster", "up", "--gateway", "--gateway-listen", "127.0.0.1:0")
        started = json.loads(up)["gateway"]
        self.pids.append(int(started["pid"]))
        self.port = int(started["url"].rpartition(":")[2])
        return [self.generator, "--ports", str(self.port)]

    def hit_share_since(self, before: dict[str, float]) -> float:
        """Returns the fraction of reads that the cache has served since these metrics were taken."""
        reads = {name.split('"')[1]: value - before.get(name, 0) for name, value in scrape(self.port).items()
                 if name.startswith("loyal_gateway_cache_reads_total")}
        return reads.get("hit", 0) / max(1, sum(reads.values()))

    def run_cached(self, command: list[str], load: Load) -> Measured:
        """Repeats the load until the cache serves all its reads, and then measures it."""
        for _ in range(FILL_RUNS_MAX):
            before = scrape(self.port)
            self.loader.warm_up(command, load, FILL_S)
            if self.hit_share_since(before) == 1:
                break
        before = scrape(self.port)
        return replace(self.loader.run(command, load), hit_share=self.hit_share_since(before))

    def bench(self, load: Load) -> Measured:
        if load.cached:
            return self.run_cached(self.restart(), load)
        return self.loader.run_cold(self.restart, load) if load.cold else self.loader.run(self.restart(), load)


@contextmanager
def gateway_cluster(place: Place) -> Iterator[Gateway]:
    with loyal_cluster(place) as cluster:
        yield Gateway(place, cluster)


def cold(what: str, load: Load) -> Point:
    keys = COLD_KEYS[load.value_bytes]
    return Point(f"cold {what}", replace(load, keys=keys, cold=True, timeout=DRAIN))


def cached(what: str, load: Load) -> Point:
    return Point(f"cached {what}", replace(load, cached=True))


def gateway_points(seconds: float) -> dict[str, Point]:
    """Returns the rows by their names for --only. The cold rows come last, because they store the most data."""
    reads = {
        "read": ("reads", Load(64, 64, "read", seconds, LARGE_KEYS)),
        "list": (LISTS, Load(1, 1, "read", seconds, LIST_KEYS, KIB_4, list_keys=LIST_KEYS)),
        "read-4k": ("reads of 4 KiB", Load(64, 64, "read", seconds, LARGE_KEYS, KIB_4)),
        "read-16k": ("reads of 16 KiB", Load(64, 64, "read", seconds, LARGE_KEYS, KIB_16)),
    }
    watched = Load(1, 16, seconds=seconds, keys=1, value_bytes=KIB_4, watchers=1_000)
    return {
        "read-64-in-64": Point("reads", Load(64, 64, "read", seconds)),
        **{f"{name}-repeated": cached(*read) for name, read in reads.items()},
        "mixed": Point("half reads and half writes", Load(16, 16, "50/50", seconds)),
        "write-1-in-1": Point("writes", Load(1, 1, "write", seconds)),
        "update-4k": Point("guarded updates of 4 KiB", Load(1, 1, "cas", seconds, LARGE_KEYS, KIB_4, timeout=DRAIN)),
        "write-64-in-64": Point("writes", Load(64, 64, "write", seconds)),
        "watch": Point(WATCHED, watched),
        **{f"{name}-cold": cold(*read) for name, read in reads.items()},
    }


def gateway(place: Place, effort: Effort) -> Figures:
    contenders = [
        etcd(place) if name == ETCD else Contender(name, partial(gateway_cluster, programs))
        for name, programs in place.systems().items()
    ]
    return in_turns(contenders, chosen_points(gateway_points(effort.seconds), effort), effort.rounds)
