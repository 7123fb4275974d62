"""The cases of `script/bench wan`. Each one starts a new cluster, so its first primary is always at site 0."""
import time
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import dataclass, replace
from functools import partial
from statistics import mean, median

from versus.history import longest_silence_s, per_second
from versus.load import KIB_16, Load
from versus.systems import ETCD
from versus.wan.clusters import Cluster, Outcome
from versus.wan.network import OUTSIDE, Failed, Geography, geography, sleep, wait_until
from versus.wan.table import Row
from versus.wan.trial import Trial

# Approximate round trips between cloud regions, in ms. Tokyo has no member.
VIRGINIA, OREGON, FRANKFURT, SINGAPORE, TOKYO = range(5)
WORLD = Geography(
    {
        (VIRGINIA, OREGON): 65,
        (VIRGINIA, FRANKFURT): 90,
        (VIRGINIA, SINGAPORE): 220,
        (VIRGINIA, TOKYO): 145,
        (OREGON, FRANKFURT): 145,
        (OREGON, SINGAPORE): 165,
        (OREGON, TOKYO): 97,
        (FRANKFURT, SINGAPORE): 160,
        (FRANKFURT, TOKYO): 225,
        (SINGAPORE, TOKYO): 70,
    },
    mbit=50,
)
APPLICATION, NEIGHBOR, LAST = 1, 2, 3  # the sites of the main load, of a second load, and of the last member to lead

TIMEOUT = "60s"  # of one operation
WARM_UP_S = 3.0
START_ROUND_TRIPS = 10  # for connecting, and for TCP's slow start
RECOVERY_S = 240  # the longest wait for a member to catch up
LAG_MAX = 8  # the blocks or revisions by which a member may lag under load once it has caught up
TENURE_MS = 30_000  # LoyalKV's default
SMALL_WRITES = Load(callers=1_000, keys=1_000, timeout=TIMEOUT)  # for a target rate; most callers are idle
LARGE_PUT = Load(callers=1, rate=1, seconds=0.5, keys=1, value_bytes=1_000_000, timeout=TIMEOUT)


@dataclass(frozen=True)
class Case:
    measure: Callable[[Trial], None]
    rows: tuple[Row, ...]
    alone: bool = False  # it needs so much CPU time that no other cluster may run


@dataclass(frozen=True)
class Steady:
    """The results of a closed-loop load after its warm-up."""

    per_second: float
    median_ms: float


def steady(trial: Trial, cluster: Cluster, site: int, load: Load, native: bool = False, least_s: float = 0) -> Steady:
    """Runs a load for a warm-up of at least `least_s`, and then for `load.seconds`."""
    warm_up_s = max(least_s, min(WARM_UP_S, load.seconds))
    start = cluster.native_load if native else cluster.load
    outcome = start(site, replace(load, seconds=warm_up_s + load.seconds, timeout=TIMEOUT)).finish()
    note_errors(trial, outcome)
    begin_ns = outcome.begin_ns + int(warm_up_s * 1e9)
    latencies = [each.latency_ms for each in outcome.operations if each.ended_ns > begin_ns]
    if not latencies:
        raise Failed("no operation succeeded after the warm-up")
    return Steady(per_second(outcome.operations, begin_ns, begin_ns + int(load.seconds * 1e9)), median(latencies))


def note_errors(trial: Trial, outcome: Outcome) -> None:
    if outcome.errors > 0:
        trial.notes.append(f"{outcome.errors} operations failed")


def large_put(trial: Trial, cluster: Cluster, other_load: Load, least_s: float) -> Outcome:
    """Writes one value of 1 MB while another site runs `other_load`, for at least `least_s`."""
    cluster.serve(APPLICATION)
    running = cluster.load(NEIGHBOR, replace(other_load, seconds=3_600))
    end = time.monotonic() + least_s
    sleep(WARM_UP_S)
    try:
        trial.values["put"] = cluster.load(APPLICATION, LARGE_PUT).finish().operations[0].latency_ms / 1000
    except Failed as error:
        trial.failure = f"the put of 1 MB: {error}"
    sleep(max(WARM_UP_S, end - time.monotonic()))
    outcome = running.stop()
    # The first write of a new cluster also waits for connections, so the first second does not count.
    trial.values["pause"] = longest_silence_s(outcome.operations, outcome.begin_ns + 10**9, outcome.end_ns)
    trial.values["changes"] = cluster.unplanned_changes()
    return outcome


def large(trial: Trial) -> None:
    with trial.cluster(geography(lambda _: 80, mbit=20)) as cluster:
        note_errors(trial, large_put(trial, cluster, replace(SMALL_WRITES, rate=5), trial.effort.seconds))


def corner(trial: Trial) -> None:
    """At the default duration, this includes a planned rotation."""
    with trial.cluster(geography(lambda _: 300, mbit=10)) as cluster:
        load = Load(callers=64, keys=1_000, timeout=TIMEOUT)
        outcome = large_put(trial, cluster, load, 4 * trial.effort.seconds)
        trial.values["rate"] = per_second(outcome.operations, outcome.begin_ns, outcome.end_ns)
        trial.values["errors"] = outcome.errors + ("put" not in trial.values)


def recover(trial: Trial, cluster: Cluster, site: int, begin: Callable[[], None], blocks_min: int = 0) -> None:
    """Stores data while member LAST is down. Then measures, during ten writes per second, the time from `begin` until
    the member at `site` has caught up."""
    keys = 1_280 if trial.effort.quick else 6_400
    cluster.kill(LAST)
    with cluster.net.without_limits():
        cluster.store(APPLICATION, keys, KIB_16)
        while cluster.position(0) < blocks_min:
            cluster.load(APPLICATION, Load(callers=1, seconds=0.3, keys=1, timeout=TIMEOUT)).finish()
    writes = cluster.load(APPLICATION, replace(SMALL_WRITES, rate=10, seconds=3_600))
    sleep(WARM_UP_S)
    stored = cluster.position(0)
    received, started = cluster.net.bytes_received(site), time.monotonic()
    begin()
    try:
        if site == OUTSIDE:
            wait_until(cluster.has_replaced, RECOVERY_S, "the membership change")
        wait_until(
            lambda: cluster.position(site) >= max(stored, cluster.position(0) - LAG_MAX),
            RECOVERY_S,
            "the member to catch up",
        )
        trial.values["seconds"] = time.monotonic() - started
        trial.values["received"] = (cluster.net.bytes_received(site) - received) / (keys * KIB_16)
    finally:
        megabytes = (cluster.net.bytes_received(site) - received) / 1e6
        trial.notes.append(f"received {megabytes:.0f} MB for {keys * KIB_16 / 1e6:.0f} MB of values")
    note_errors(trial, writes.stop())


def catch_up(trial: Trial) -> None:
    with trial.cluster(WORLD) as cluster:
        recover(trial, cluster, LAST, partial(cluster.start, LAST))


def replace_member(trial: Trial) -> None:
    """After two checkpoints the peers have truncated their logs, so the new member needs a state transfer."""
    interval = 512
    with trial.cluster(WORLD, options=["--checkpoint-interval", str(interval)]) as cluster:
        recover(trial, cluster, OUTSIDE, partial(cluster.replace, LAST), blocks_min=2 * interval + 32)


def reads(round_trip_ms: float, trial: Trial) -> None:
    """The members are close to each other, and only the reader is far away."""
    with trial.cluster(geography(lambda pair: round_trip_ms if OUTSIDE in pair else 2)) as cluster:
        cluster.load(0, Load(callers=1, seconds=0.1, keys=1, timeout=TIMEOUT)).finish()
        load = Load(callers=256, mix="read", seconds=trial.effort.seconds, keys=1)
        start_s = START_ROUND_TRIPS * round_trip_ms / 1000
        trial.values["native"] = steady(trial, cluster, OUTSIDE, load, True, start_s).median_ms / round_trip_ms
        if not trial.is_etcd:
            trial.values["gateway"] = steady(trial, cluster, OUTSIDE, load, False, start_s).median_ms / round_trip_ms


def client_bytes(trial: Trial) -> None:
    """The client is alone at its site, so everything that the site sends is the client's."""
    with trial.cluster(geography(lambda _: 160)) as cluster:
        cluster.serve(OUTSIDE)
        before = cluster.net.bytes_sent(OUTSIDE)
        load = Load(callers=4, seconds=2 * trial.effort.seconds, keys=100, value_bytes=KIB_16, timeout=TIMEOUT)
        outcome = cluster.load(OUTSIDE, load).finish()
        note_errors(trial, outcome)
        trial.values["sent"] = (cluster.net.bytes_sent(OUTSIDE) - before) / (len(outcome.operations) * KIB_16)


def world_64(trial: Trial) -> None:
    with trial.cluster(WORLD) as cluster:
        lone = steady(trial, cluster, APPLICATION, Load(callers=1, seconds=max(1, trial.effort.seconds / 3)))
        trial.values["lone"] = lone.median_ms
        view = cluster.view()
        trial.values["rate"] = steady(trial, cluster, APPLICATION, Load(seconds=trial.effort.seconds)).per_second
        if cluster.view() == view:
            trial.values["share"] = 100 * trial.values["rate"] / (64 * 1000 / lone.median_ms)
        else:
            trial.failure = "the primary changed, so the two loads cannot be compared"


def world(load: Load, trial: Trial) -> None:
    with trial.cluster(WORLD) as cluster:
        load = replace(load, seconds=trial.effort.seconds)
        trial.values["rate"] = steady(trial, cluster, APPLICATION, load).per_second
        trial.values["changes"] = cluster.unplanned_changes()


def far_member(trial: Trial) -> None:
    """The client is equally far from the three near members, so the reference may keep any of them as its primary. A
    run that is shorter than ten default turns shortens the turns in proportion."""
    shape = geography(lambda pair: 250 if LAST in pair else 20)
    load = replace(SMALL_WRITES, rate=20, seconds=30 * trial.effort.seconds)
    tenure_ms = min(TENURE_MS, max(1_000, int(load.seconds * 100)))
    with ExitStack() as stack:
        clusters = [stack.enter_context(trial.cluster(shape, {"tenure_ms": tenure_ms}))]
        if not trial.is_etcd:
            clusters.append(stack.enter_context(trial.cluster(shape, {"tenure_ms": 0}, name="reference")))
        loads = [cluster.load(OUTSIDE, load) for cluster in clusters]
        leads: list[list[bool]] = [[] for _ in clusters]
        while loads[0].process.poll() is None:
            for cluster, samples in zip(clusters, leads):
                samples.append(cluster.is_primary(LAST))
            sleep(0.5)
        outcomes = [running.finish() for running in loads]
        for outcome in outcomes:
            note_errors(trial, outcome)
        means = [mean(each.latency_ms for each in outcome.operations) for outcome in outcomes]
        trial.values |= {"mean": means[0], "leads": 100 * mean(leads[0])}
        if not trial.is_etcd:
            if any(leads[1]):
                raise Failed("the far member became the primary of the reference cluster")
            trial.values["relative"] = means[0] / means[1]


def median_run_ms(cluster: Cluster, *command: str) -> float:
    times_ms = []
    for _ in range(9):
        begin = time.monotonic()
        cluster.net.run(APPLICATION, *command)
        times_ms.append((time.monotonic() - begin) * 1000)
    return median(times_ms)


def put_command(trial: Trial) -> None:
    """The time that `true` takes is that of entering the site's network namespace, and is deducted."""
    round_trip_ms = 80
    with trial.cluster(geography(lambda _: round_trip_ms)) as cluster:
        put_ms = median_run_ms(cluster, *cluster.client(APPLICATION), "put", "greeting", "hello")
        trial.values["trips"] = (put_ms - median_run_ms(cluster, "true")) / round_trip_ms


def recovery_rows(what: str) -> tuple[Row, ...]:
    return (
        Row("seconds", f"{what}: time", "s", ETCD),
        Row("received", f"{what}: bytes received per byte of data", "times", 1.3),
    )


def read_rows(distance: str) -> tuple[Row, ...]:
    return (
        Row("native", f"Reads at {distance}: median latency", "round trips", 1.1),
        Row("gateway", f"Reads at {distance}: the same through the gateway", "round trips", loyal_only=True),
    )


def rate_row(what: str, goal: str | None = None) -> Row:
    return Row("rate", f"{what}: throughput", "writes/s", goal, more_is_better=True)


def changes_row(what: str) -> Row:
    return Row("changes", f"{what}: unplanned view changes", "", 0)


LARGE, CORNER, FAR = "1 MB put at 80 ms, 20 Mbit/s", "300 ms, 10 Mbit/s", "One member 250 ms away"
LONE_ROW = Row("lone", f"World, {Load(1).who()}: median write latency", "ms")
SMALL_ROW, LARGE_ROW = rate_row(f"World, {Load().who()}"), rate_row(f"World, 16 KiB values, {Load().who()}", ETCD)
CASES = {
    "large": Case(
        large,
        (
            changes_row(LARGE),
            Row("pause", f"{LARGE}: longest pause of small writes", "s", ETCD),
            Row("put", f"{LARGE}: time of the put", "s"),
        ),
    ),
    "catch-up": Case(catch_up, recovery_rows("Catching up"), alone=True),
    "replace": Case(replace_member, recovery_rows("Replacing a member"), alone=True),
    "reads-320": Case(partial(reads, 320), read_rows("320 ms")),
    "reads-1000": Case(partial(reads, 1000), read_rows("1 s")),
    "client-bytes": Case(client_bytes, (Row("sent", "Bytes that a client sends per byte of values", "times", 1.3),)),
    "world-64": Case(
        world_64,
        (
            LONE_ROW,
            SMALL_ROW,
            Row("share", "World, 64 callers: share of 64 / the latency of 1 caller", "%", 95, more_is_better=True),
        ),
        alone=True,
    ),
    "world-512": Case(partial(world, Load(512)), (rate_row(f"World, {Load(512).who()}", ETCD),), alone=True),
    "world-16k": Case(
        partial(world, Load(keys=100, value_bytes=KIB_16)),
        (LARGE_ROW, changes_row("World, 16 KiB values")),
        alone=True,
    ),
    "far": Case(
        far_member,
        (
            Row("mean", f"{FAR}: mean write latency", "ms"),
            Row("relative", f"{FAR}: relative to a cluster that it never leads", "times", 1.15, loyal_only=True),
            Row("leads", f"{FAR}: share of the time that it leads", "%"),
        ),
    ),
    "put": Case(put_command, (Row("trips", "A complete put command at 80 ms", "round trips", 4.5),), alone=True),
    "corner": Case(
        corner,
        (
            changes_row(CORNER),
            Row("errors", f"{CORNER}: failed writes", "", 0),
            rate_row(f"{CORNER}, {Load().who()}"),
            Row("put", f"{CORNER}: time of a 1 MB put", "s"),
        ),
    ),
}
LONGEST = "far"  # starts first
