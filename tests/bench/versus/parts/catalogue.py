"""Lists the parts of the benchmark in the order in which they run, with their default rounds and durations."""
from collections.abc import Callable
from dataclasses import dataclass

from versus.etcd_cluster import GO_LOAD, MINIMAL_LOAD
from versus.figures import Figures
from versus.jobs import timing
from versus.parts.against_etcd import clients, crash, native_points, values, ycsb
from versus.parts.effort import Effort
from versus.parts.failover import failover
from versus.parts.floods import floods
from versus.parts.gateway import gateway, gateway_points
from versus.parts.gateway_floods import FLOOD_ROWS, gateway_floods
from versus.parts.independent import independent
from versus.parts.jobs import jobs
from versus.parts.journal import journal
from versus.parts.paths import paths
from versus.parts.pauses import pauses
from versus.parts.size import keys, replicas
from versus.parts.small_things import commands, idle, simulator
from versus.parts.state import state
from versus.parts.traitors import traitors
from versus.parts.upkeep import upkeep
from versus.parts.wan import wan
from versus.systems import Place
from versus.wan.network import missing_prerequisite


@dataclass(frozen=True)
class Part:
    what: str
    run: Callable[[Place, Effort], Figures]
    effort: Effort
    quick: Effort
    beside_etcd: bool = False
    etcd_load: str = MINIMAL_LOAD  # the program that sends the load to etcd
    needs_etcd: bool = False  # it cannot run with --no-etcd or --against
    missing: Callable[[], str | None] = lambda: None  # returns what this machine lacks to run it
    tools: tuple[str, ...] = ()  # the test programs that it needs even without etcd
    published: Effort | None = None  # set if the README or the performance page shows its results
    rows: tuple[str, ...] = ()  # names for --only, which may be mixed with the rows of another part


PARTS = {
    # This part is first, because it measures pauses, and the others delete gigabytes when they stop a cluster.
    "keys": Part(
        "10 million keys (quick and published: 1 million), compared with 100,000",
        keys,
        Effort(1, 60),
        Effort(1, 5, True),
        published=Effort(1, 10, True),
    ),
    "failover": Part(
        "time to replace a killed or slow primary", failover, Effort(5, 3), Effort(1, 2, True), published=Effort(3, 1.5)
    ),
    "clients": Part(
        "writes and linearizable reads by 1 to 64 callers in 1 to 64 clients, compared with etcd",
        clients,
        Effort(3, 10),
        Effort(2, 1, True),
        beside_etcd=True,
        published=Effort(3, 10),
        rows=tuple(native_points(1)),
        etcd_load=GO_LOAD,
    ),
    "independent": Part(
        "16 to 1,000 independent clients, and 7 replicas, compared with etcd and with --release",
        independent,
        Effort(2, 10),
        Effort(1, 1, True),
        beside_etcd=True,
        needs_etcd=True,
        published=Effort(2, 10),
        etcd_load=GO_LOAD,
    ),
    "ycsb": Part(
        "YCSB A and B with Zipfian keys, compared with etcd", ycsb, Effort(3, 10), Effort(1, 2, True), beside_etcd=True
    ),
    "crash": Part(
        "3 crash-tolerant replicas, compared with etcd", crash, Effort(3, 10), Effort(1, 2, True), beside_etcd=True
    ),
    "gateway": Part(
        "reads, writes, lists and watches through the gateway, compared with etcd",
        gateway,
        Effort(3, 10),
        Effort(1, 2, True),
        beside_etcd=True,
        tools=("loyal-etcd-load",),
        published=Effort(3, 10),
        rows=tuple(gateway_points(1)),
    ),
    "replicas": Part("7 replicas, compared with 4", replicas, Effort(3, 10), Effort(1, 2, True)),
    "values": Part(
        "values of 16 B to 64 KiB, compared with etcd", values, Effort(3, 10), Effort(1, 1, True), beside_etcd=True
    ),
    "state": Part(
        "overwrites and reads of up to a million keys and of large values, compared with etcd",
        state,
        Effort(1, 180),  # several checkpoint intervals
        Effort(1, 5, True),
        beside_etcd=True,
        published=Effort(1, 10, only=("100k",)),
    ),
    "jobs": Part(
        "time and memory of whole commands, from a load to a restore, compared with etcd and with --release",
        jobs,
        Effort(3, 10),
        Effort(1, 1, True, only=("10k", "100k", "lists")),
        beside_etcd=True,
        needs_etcd=True,
        missing=timing.missing_prerequisite,
        published=Effort(2, 10, only=("10k", "100k", "1m", "4k", "lists")),
    ),
    "upkeep": Part(
        "memory and pauses during a replacement, a backup and restarts with 2 GiB (quick: 128 MiB)",
        upkeep,
        Effort(1, 20),
        Effort(1, 2, True),
    ),
    "journal": Part(
        "journaled writes, compared with plain ones, and the verification of 200,000 entries (quick: 10,000)",
        journal,
        Effort(3, 10),
        Effort(1, 2, True),
    ),
    "paths": Part("write performance with and without each fast path", paths, Effort(3, 6), Effort(1, 3, True)),
    "traitors": Part(
        "each Byzantine behavior, compared with that replica switched off", traitors, Effort(1, 120), Effort(1, 6, True)
    ),
    "floods": Part(
        "an honest client during a flood of each message, compared with the sender absent",
        floods,
        Effort(1, 1.5),
        Effort(1, 0.5, True),
        tools=("loyal-flood",),
    ),
    "gateway-floods": Part(
        "the keep-alives of one connection while others flood the gateway, or 1,000 watchers resume",
        gateway_floods,
        Effort(1, 5),
        Effort(1, 1, True),
        published=Effort(1, 10),
        rows=FLOOD_ROWS,
    ),
    "wan": Part(
        "members on different continents, compared with etcd",
        wan,
        Effort(1, 10),
        Effort(1, 2, True),
        beside_etcd=True,
        missing=missing_prerequisite,
        tools=("loyal-etcd-load", "loyal-wan-relay"),
        published=Effort(1, 10, only=("world-64", "world-16k", "corner")),
    ),
    "pauses": Part(
        "recovery from a 5 s outage of the network, disks or primary", pauses, Effort(3, 5), Effort(1, 5, True)
    ),
    "idle": Part(
        "CPU and memory usage of an idle replica, compared with etcd",
        idle,
        Effort(3, 10),
        Effort(1, 3, True),
        beside_etcd=True,
        needs_etcd=True,
    ),
    "commands": Part(
        "time of one `loyal put`, compared with etcdctl",
        commands,
        Effort(1, 1),
        Effort(1, 1, True),
        beside_etcd=True,
        needs_etcd=True,
    ),
    "simulator": Part("simulator seeds per second", simulator, Effort(3, 1), Effort(1, 1, True)),
}
PUBLISHED = tuple(name for name, part in PARTS.items() if part.published)  # over an hour together
QUICK = ("clients", "idle", "commands", "simulator")  # under three minutes together
