"""Replaces a member, takes a backup and restarts a cluster that holds 2 GiB under load. Fails if a replica needs too
much memory, or if a pause exceeds its published limit."""
import json
import shlex
import subprocess
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress
from dataclasses import replace
from functools import partial

import footprint
import load as probing
import rig

from versus.figures import Figures
from versus.load import KIB_4, Load, LoadFailed
from versus.loyal_cluster import LoyalCluster, loyal_cluster
from versus.parts.effort import Effort
from versus.progress import say
from versus.systems import LOYAL, Place

LIVE_BYTES, MEMORY_MAX_MIB = 2 << 30, 512
RATE = 500  # reads and overwrites of the live data per second
EVENT_S = 1_800


def run_long(cluster: LoyalCluster, *arguments: str) -> None:
    subprocess.run(cluster.command(*arguments), stdout=subprocess.DEVNULL, timeout=EVENT_S, check=True)


def start_all(cluster: LoyalCluster) -> None:
    """Starts the members that are down, and waits until all have caught up."""
    started = json.loads(cluster.run("-w", "json", "cluster", "up"))["replicas"]
    for replica in started:
        cluster.pids[replica["id"]] = replica["pid"]
    height = max(replica.get("executed") or 0 for replica in cluster.status()["replicas"])
    deadline = time.monotonic() + EVENT_S
    while time.monotonic() < deadline:
        status = cluster.status()
        if status["taking_part"] == len(cluster.pids) and min(r["executed"] for r in status["replicas"]) >= height:
            return
        time.sleep(0.5)
    raise TimeoutError(f"the replicas did not catch up: {cluster.status()['verdict']}")


def replace_primary(cluster: LoyalCluster) -> None:
    primary = cluster.primary()
    rig.kill(cluster.pids[primary])
    run_long(cluster, "members", "replace", str(primary))
    start_all(cluster)


def back_up(cluster: LoyalCluster) -> None:
    run_long(cluster, "backup", str(cluster.folder.parent / "backup.lkv"))


def restart_in_turn(cluster: LoyalCluster) -> None:
    for replica in range(len(cluster.pids)):
        run_long(cluster, "cluster", "down", "--only", str(replica))
        start_all(cluster)


def kill_all(cluster: LoyalCluster) -> None:
    rig.kill(*cluster.pids)
    start_all(cluster)


# Each event with its row in the table of pauses.
EVENTS: dict[str, tuple[Callable[[LoyalCluster], None], str]] = {
    "load only": (lambda _: None, "nothing happens"),
    "replace the primary": (replace_primary, "a machine dies and is replaced"),
    "backup": (back_up, "nothing happens"),
    "rolling restart": (restart_in_turn, "a rolling upgrade"),
    "kill -9 of all": (kill_all, "`kill -9` of all"),
}


def peak_memory_mib(cluster: LoyalCluster, action: Callable[[], object]) -> float:
    """Runs `action`, and returns the most memory that a replica or learner had meanwhile."""
    is_done = False

    def sample() -> float:
        peak = 0.0
        while not is_done:
            for file in cluster.folder.glob("run/replica-*.pid"):
                with suppress(OSError, ValueError):  # The replica is starting or has exited.
                    peak = max(peak, footprint.memory_mib(int(file.read_text())))
            time.sleep(0.05)
        return peak

    with ThreadPoolExecutor(1) as thread:
        sampled = thread.submit(sample)
        try:
            action()
        finally:
            is_done = True
    return sampled.result()


def add_limited(figures: Figures, group: str, event: str, unit: str, value: float, limit: float) -> None:
    figures.add(group, event, unit, LOYAL, value, False)
    say(f"  {event}: {group} {value:.2f} {unit}, limit {limit:g}")
    if value > limit:
        figures.failed = True
        figures.notes.append(f"FAILED: {event}: {group} is {value:.2f} {unit}, above the limit of {limit:g} {unit}.")


def measure(cluster: LoyalCluster, effort: Effort, figures: Figures, at_end: ExitStack) -> None:
    def run_event(name: str, action: Callable[[], object]) -> None:
        begin = time.monotonic()
        peak = peak_memory_mib(cluster, action)
        figures.add("duration", name, "s", LOYAL, time.monotonic() - begin, False)
        peak = max(peak, peak_memory_mib(cluster, partial(time.sleep, effort.seconds)))
        add_limited(figures, "a replica's own memory", name, "MiB", peak, MEMORY_MAX_MIB)
        disk_mib = max(map(footprint.disk_mib, cluster.folder.glob("data/replica-*")))
        figures.add("largest data directory afterwards", name, "MiB", LOYAL, disk_mib, False)

    keys = LIVE_BYTES // KIB_4 // effort.shrink // (16 if effort.quick else 1)
    stored = Load(callers=256, mix="read", seconds=0.1, keys=keys, value_bytes=KIB_4, timeout="60s")
    run_event(f"store {keys * KIB_4 >> 20} MiB", partial(cluster.bench, stored))
    options = replace(stored, callers=64, mix="50/50", rate=RATE, seconds=86_400).options()
    command = cluster.command("--as", "bench1", "bench", "--prefix", cluster.loader.prefixes[keys, KIB_4], *options)
    traffic = rig.Running(shlex.join(command), cluster.folder.parent / "traffic.log", at_end)
    probes = probing.Load(cluster.folder.parent / "probes", shlex.join(cluster.command()), at_end)
    periods = {}
    for name, (event, _) in EVENTS.items():
        begin = probes.goes_on()
        run_event(name, partial(event, cluster))
        periods[name] = begin, probes.goes_on()
    if traffic.process.poll() is not None:
        raise LoadFailed(f"the load exited early: {traffic.log.read_text()}")
    history, allowed = probes.stop(), probing.allowed_pauses()
    for name, (_, row) in EVENTS.items():
        add_limited(figures, "longest pause", name, "s", history.longest_pause(*periods[name]), allowed[row])


def upkeep(place: Place, effort: Effort) -> Figures:
    figures = Figures()
    for _ in range(effort.rounds):
        with loyal_cluster(place) as cluster, ExitStack() as at_end:
            measure(cluster, effort, figures, at_end)
    return figures
