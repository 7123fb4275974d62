"""Stalls the network, the disks or the primary for five seconds, and measures how soon latency returns to normal."""
import subprocess
import time
from collections.abc import Callable
from pathlib import Path
from statistics import median

from versus.figures import Figures
from versus.history import Answered, answered, longest_silence_s
from versus.load import Load
from versus.loyal_cluster import LoyalCluster, loyal_cluster
from versus.parts.effort import Effort
from versus.progress import say
from versus.systems import Place

BEFORE_S = 4.0
PAUSE_S = 5.0
AFTER_S = 8.0
WINDOW_MS = 50
CALM_WINDOWS = 6  # in a row: then it is as before


def network(cluster: LoyalCluster) -> None:
    cluster.run("net", "partition", *" / ".join(str(replica["id"]) for replica in cluster.replicas).split())
    time.sleep(PAUSE_S)
    cluster.run("net", "heal")


def disks(cluster: LoyalCluster) -> None:
    """Each sync that begins now takes five seconds more."""
    cluster.run("disk", "all", "slow", f"{PAUSE_S:.0f}s")
    time.sleep(0.2)
    cluster.run("disk", "all", "mend")
    time.sleep(PAUSE_S)


def primary(cluster: LoyalCluster) -> None:
    cluster.run("pause", str(cluster.primary()), f"{PAUSE_S:.0f}s")
    time.sleep(PAUSE_S)


PAUSES: dict[str, Callable[[LoyalCluster], None]] = {"network": network, "disks": disks, "primary": primary}


def latencies(operations: list[Answered]) -> dict[int, list[float]]:
    """By window of the clock in which the operation began; milliseconds."""
    windows: dict[int, list[float]] = {}
    for operation in operations:
        window = operation.begun_ns // (WINDOW_MS * 1_000_000)
        windows.setdefault(window, []).append(operation.latency_ms)
    return windows


def recovery_s(windows: dict[int, list[float]], begin_ns: int, end_ns: int) -> float | None:
    """From the end of the pause to the first window since which medians are what they were at most before it."""
    first_bad, end = begin_ns // (WINDOW_MS * 1_000_000), end_ns // (WINDOW_MS * 1_000_000)
    before = sorted(median(values) for window, values in windows.items() if window < first_bad - 1)
    if not before:
        return None
    usual = before[int(len(before) * 0.95)]
    calm = 0
    for window in range(end, max(windows) + 1):
        calm = calm + 1 if window in windows and median(windows[window]) <= usual else 0
        if calm == CALM_WINDOWS:
            return max(0.0, (window + 1 - CALM_WINDOWS - end) * WINDOW_MS / 1000)
    return None


def measure(cluster: LoyalCluster, pause: Callable[[LoyalCluster], None], history: Path) -> tuple[float, float]:
    """Seconds without an answer, and from the end of the pause until latency was as before."""
    load = Load(seconds=BEFORE_S + PAUSE_S + AFTER_S, history=str(history))
    with subprocess.Popen(
        cluster.command("-w", "json", "bench", *load.options()), stdout=subprocess.DEVNULL
    ) as bench:
        time.sleep(BEFORE_S)
        begin = time.monotonic_ns()
        pause(cluster)
        end = time.monotonic_ns()
        bench.wait()
    operations = answered(history)
    recovered = recovery_s(latencies(operations), begin, end)
    return longest_silence_s(operations, begin), AFTER_S if recovered is None else recovered


def pauses(place: Place, effort: Effort) -> Figures:
    figures = Figures()
    for _ in range(effort.rounds):
        for name, pause in PAUSES.items():
            with loyal_cluster(place, experiments=True) as cluster:
                silence, recovery = measure(cluster, pause, cluster.folder.parent / "history")
            say(f"  {name:8} no response for {silence:.2f} s; latency normal {recovery:.2f} s after the outage")
            figures.add(
                "until latency is as before, from the end of the pause", name, "s", "LoyalKV", recovery, False
            )
            figures.add("longest time without an answer", name, "s", "LoyalKV", silence, False)
    return figures
