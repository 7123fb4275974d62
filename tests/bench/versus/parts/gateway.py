"""Sends the same gRPC load to LoyalKV's gateway and to etcd."""
import json
from collections.abc import Iterator
from contextlib import contextmanager

from versus.etcd_cluster import etcd
from versus.figures import Figures
from versus.load import KIB_4, Load, Loader, Measured
from versus.loyal_cluster import LoyalCluster, loyal_cluster
from versus.parts.against_etcd import large_values
from versus.parts.effort import Effort
from versus.systems import LOYAL, Contender, Place
from versus.turns import Point, in_turns

LISTS, WATCHED = "lists of 500 values of 4 KiB", "watched writes of 4 KiB"


class Gateway:
    def __init__(self, place: Place, cluster: LoyalCluster) -> None:
        up = cluster.run("-w", "json", "cluster", "up", "--gateway", "--gateway-listen", "127.0.0.1:0")
        started = json.loads(up)["gateway"]
        self.command = [place.tool("loyal-etcd-load"), "--ports", started["url"].rpartition(":")[2]]
        self.pids = [*cluster.pids, int(started["pid"])]
        self.loader = Loader(self.pids)

    def bench(self, load: Load) -> Measured:
        return self.loader.run(self.command, load)


def gateway_points(seconds: float) -> list[Point]:
    # Creating the watches counts toward the CPU time, so they get a longer run. They get no warm-up, whose watches
    # would still be closing during the run.
    watched = Load(1, 16, seconds=2 * seconds, keys=1, value_bytes=KIB_4, warm=False, watchers=1_000)
    return [
        Point("reads", Load(64, 64, "read", seconds)),
        *large_values("read", 64, seconds),
        Point(LISTS, Load(1, 1, "read", seconds, keys=500, value_bytes=KIB_4, lists=True)),
        Point("half reads and half writes", Load(16, 16, "50/50", seconds)),
        Point("writes", Load(1, 1, "write", seconds)),
        Point("writes", Load(64, 64, "write", seconds)),
        Point(WATCHED, watched),
    ]


def gateway(place: Place, effort: Effort) -> Figures:
    @contextmanager
    def start() -> Iterator[Gateway]:
        with loyal_cluster(place) as cluster:
            yield Gateway(place, cluster)

    return in_turns([Contender(LOYAL, start), etcd(place)], gateway_points(effort.seconds), effort.rounds)
