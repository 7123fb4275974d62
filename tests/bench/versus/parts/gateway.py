"""Runs the etcd workload through the gateway, and compares the results with etcd and with LoyalKV's native client."""
import json
from collections.abc import Iterator
from contextlib import contextmanager

from versus.etcd_cluster import etcd
from versus.figures import Figures
from versus.load import Load, Loader, Measured
from versus.loyal_cluster import LoyalCluster, loyal, loyal_cluster
from versus.parts.against_etcd import CLIENTS, clients_word
from versus.parts.effort import Effort
from versus.systems import Contender, Place
from versus.turns import Point, in_turns


class Gateway:
    def __init__(self, place: Place, cluster: LoyalCluster) -> None:
        up = cluster.run("-w", "json", "cluster", "up", "--gateway", "--gateway-listen", "127.0.0.1:0")
        started = json.loads(up)["gateway"]
        self.command = [place.tool("loyal-etcd-load"), "--ports", started["url"].rpartition(":")[2]]
        self.pids = [*cluster.pids, int(started["pid"])]
        self.loader = Loader(self.pids)

    def bench(self, load: Load) -> Measured:
        return self.loader.run(self.command, load)


def gateway(place: Place, effort: Effort) -> Figures:
    @contextmanager
    def start() -> Iterator[Gateway]:
        with loyal_cluster(place) as cluster:
            yield Gateway(place, cluster)

    points = [
        Point(name, clients_word(count), Load(clients=count, mix=mix, seconds=effort.seconds))
        for name, mix in (("writes", "write"), ("reads", "read"), ("half and half", "50/50"))
        for count in CLIENTS
    ]
    return in_turns([Contender("gateway", start), etcd(place), loyal(place)], points, effort.rounds)
