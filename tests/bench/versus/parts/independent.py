"""Measures independent clients, each with one caller: beside etcd, beside an earlier release, and beyond saturation."""
import json
import os
import subprocess
import time
from collections.abc import Mapping
from dataclasses import replace

from versus import words
from versus.etcd_cluster import GO_LOAD, etcd
from versus.figures import Figures
from versus.history import answered, per_second
from versus.load import CLIENTS_MAX, MORE_TIME_S, Load, settle
from versus.loyal_cluster import LoyalCluster, loyal, loyal_cluster
from versus.machine import cpu_seconds_by_thread
from versus.metrics import scrape
from versus.parts.effort import Effort
from versus.progress import say
from versus.report import release_name
from versus.systems import LOYAL, Place
from versus.turns import Point, in_turns

# Each step has four times the clients of the one before, except that `loyal bench` stops at 1,000.
LADDER = (16, 64, 256, CLIENTS_MAX)
COMPARED = (64, 256)
SATURATED = 0.9  # of the peak throughput
SCALING, VERSUS = "writes per second", "writes per second, compared"
SIGNATURES, OVERLOAD = "signatures verified per write", "share of the peak throughput"
OVERLOAD_POINT = "four times the saturating number of clients"
BUSIEST_THREAD = "CPU time of the busiest thread per write, in µs"
POOL_OF_SIX = "[cpu]\nverifier_threads = 6\n"  # the default on eight cores


def label(clients: int) -> str:
    return words.counted(clients, "client")


def etcd_points(replicas: int, nodes: int, effort: Effort) -> list[Point]:
    return [
        Point(f"{mix}s", Load(64, 64, mix, effort.seconds, Load.keys // effort.shrink),
              f"{replicas} replicas / {nodes} nodes")
        for mix in ("read", "write")
    ]


def overload_share(rates: Mapping[int, float]) -> float | None:
    """Returns the throughput one step beyond saturation, divided by the peak. Returns None if only the last step
    saturates the cluster."""
    steps = [rates[clients] for clients in LADDER]
    peak = max(steps)
    return next((beyond / peak for rate, beyond in zip(steps, steps[1:]) if rate >= SATURATED * peak > 0), None)


def verifications(cluster: LoyalCluster) -> float:
    settle(cluster.pids)
    return sum(scrape(port)["loyal_verifications_total"] for port in cluster.http_ports())


def measure_writes(cluster: LoyalCluster, name: str, clients: int, seconds: float, figures: Figures) -> float:
    """Returns the throughput. It comes from the history, because `loyal bench` up to 0.4.0 has no --warm-up."""
    history = cluster.folder.parent / "history"
    load = Load(clients, clients, seconds=seconds, history=str(history), timeout="30s")
    command = cluster.command("-w", "json", "bench", *replace(load, seconds=load.warm_up_s + seconds).options())
    before = verifications(cluster) if clients in COMPARED else None
    try:
        report = json.loads(subprocess.check_output(command, timeout=seconds + MORE_TIME_S))
    except subprocess.CalledProcessError as error:  # The other steps are still worth reporting.
        figures.notes.append(f"{name}, {label(clients)}: `loyal bench` exited with code {error.returncode}.")
        figures.failed = True
        return 0
    writes = answered(history)
    begin_ns = min(write.begun_ns for write in writes) + int(load.warm_up_s * 1e9)
    rate = per_second(writes, begin_ns, begin_ns + int(seconds * 1e9))
    if before is not None:
        handshakes = clients * len(cluster.pids)
        each = (verifications(cluster) - before - handshakes) / len(writes)
        figures.add(SIGNATURES, label(clients), "", name, each, more_is_better=False)
    if report["errors"]:
        figures.notes.append(f"{name}, {label(clients)}: {report['errors']} writes failed.")
    say(f"  {name:16} {label(clients):14} {rate:9,.0f} writes/s")
    return rate


def climb(place: Place, name: str, steps: list[int], seconds: float, figures: Figures) -> dict[int, float]:
    os.sync()
    with loyal_cluster(place, clients=max(LADDER)) as cluster:  # Both builds get the same number of client keys.
        return {clients: measure_writes(cluster, name, clients, seconds, figures) for clients in steps}


def measure_busiest_thread(place: Place, name: str, seconds: float, figures: Figures) -> None:
    """The cluster is new, so that one replica is the primary throughout a run of less than its tenure."""
    clients = max(COMPARED)
    load = Load(clients, clients, seconds=seconds, timeout="30s")
    with loyal_cluster(place, clients=clients + 1, local_file=POOL_OF_SIX) as cluster, cluster.writing(load) as writes:
        samples = []
        for wait_s in (load.warm_up_s, seconds):
            time.sleep(wait_s)
            samples.append((time.monotonic_ns(), cpu_seconds_by_thread(cluster.pids)))
    (begin_ns, before), (end_ns, after) = samples
    count = per_second(writes.operations, begin_ns, end_ns) * (end_ns - begin_ns) / 1e9
    if count == 0:
        figures.notes.append(f"{name}: no write completed while its threads were measured.")
        return
    each_us = max(after[thread] - before.get(thread, 0) for thread in after) / count * 1e6
    figures.add(BUSIEST_THREAD, label(clients), "", name, each_us, more_is_better=False)
    say(f"  {name:16} {label(clients):14} {each_us:9,.0f} µs per write on the busiest thread")


def scaling_round(place: Place, seconds: float, figures: Figures) -> None:
    # The compared steps come first, so that both builds run them on an equally old cluster.
    rates = climb(place, LOYAL, sorted(LADDER, key=lambda clients: clients not in COMPARED), seconds, figures)
    for clients in LADDER:
        figures.add(SCALING, label(clients), "/s", LOYAL, rates[clients])
    if (share := overload_share(rates)) is not None:
        figures.add(OVERLOAD, OVERLOAD_POINT, "", LOYAL, share)
    else:
        figures.notes.append(f"In one round, {label(LADDER[-2])} did not saturate the cluster.")
    measure_busiest_thread(place, LOYAL, seconds, figures)
    if place.release:
        released = replace(place, programs=place.release)
        name = release_name(place.release)
        for clients, rate in climb(released, name, list(COMPARED), seconds, figures).items():
            figures.add(VERSUS, label(clients), "/s", LOYAL, rates[clients])
            figures.add(VERSUS, label(clients), "/s", name, rate)
        measure_busiest_thread(released, name, seconds, figures)


def independent(place: Place, effort: Effort) -> Figures:
    figures = Figures()
    for replicas, nodes, rounds in ((4, 3, effort.rounds), (7, 5, max(1, effort.rounds // 2))):
        contenders = [loyal(place, replicas=replicas), etcd(place, nodes, GO_LOAD)]
        measured = in_turns(contenders, etcd_points(replicas, nodes, effort), rounds)
        figures.all.update(measured.all)
        figures.notes += measured.notes
        if rounds != effort.rounds:
            figures.notes.append(f"The rows with {replicas} replicas have {words.counted(rounds, 'round')}.")
    for _ in range(effort.rounds):
        scaling_round(place, effort.seconds, figures)
    return figures
