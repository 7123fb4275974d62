"""The parts by name, in the order in which they run, with what they take."""
from collections.abc import Callable
from dataclasses import dataclass

from versus.figures import Figures
from versus.parts.against_etcd import clients, crash, values, ycsb
from versus.parts.effort import Effort
from versus.parts.gateway import gateway
from versus.parts.paths import paths
from versus.parts.pauses import pauses
from versus.parts.size import keys, replicas
from versus.parts.small_things import commands, idle, simulator
from versus.parts.traitors import traitors
from versus.systems import Place


@dataclass(frozen=True)
class Part:
    what: str
    run: Callable[[Place, Effort], Figures]
    effort: Effort
    quick: Effort
    beside_etcd: bool = False


PARTS = {
    "clients": Part(
        "writes and linearizable reads with 1 to 256 clients, beside etcd",
        clients,
        Effort(3, 5),
        Effort(2, 2, True),
        beside_etcd=True,
    ),
    "ycsb": Part("YCSB A and B, zipfian keys, beside etcd", ycsb, Effort(3, 5), Effort(1, 2, True), beside_etcd=True),
    "crash": Part(
        "3 replicas of which none may lie, beside etcd", crash, Effort(3, 5), Effort(1, 2, True), beside_etcd=True
    ),
    "gateway": Part("through the gateway, beside etcd", gateway, Effort(3, 3), Effort(1, 2, True), beside_etcd=True),
    "replicas": Part("7 replicas beside 4", replicas, Effort(3, 5), Effort(1, 2, True)),
    "values": Part("values of 16 B to 64 KiB, beside etcd", values, Effort(3, 4), Effort(1, 1, True), beside_etcd=True),
    "keys": Part("10 million keys beside 100 thousand", keys, Effort(3, 10), Effort(1, 5, True)),
    "paths": Part("each fast path beside a cluster without it", paths, Effort(3, 6), Effort(1, 3, True)),
    "traitors": Part("each lie beside a healthy run", traitors, Effort(1, 60), Effort(1, 6, True)),
    "pauses": Part("after 5 s without network, disks or primary", pauses, Effort(3, 5), Effort(1, 5, True)),
    "idle": Part(
        "processor time and memory of a replica with nothing to do, beside etcd",
        idle,
        Effort(3, 10),
        Effort(1, 3, True),
        beside_etcd=True,
    ),
    "commands": Part(
        "one whole `loyal put`, beside etcdctl", commands, Effort(1, 1), Effort(1, 1, True), beside_etcd=True
    ),
    "simulator": Part("simulated seeds a second", simulator, Effort(3, 1), Effort(1, 1, True)),
}
QUICK = ("clients", "idle", "commands", "simulator")  # under three minutes together
