"""Measures how soon the cluster replaces a primary that was killed, and one that delays its proposals."""
import os
import signal
import time

from versus.figures import Figures
from versus.history import longest_silence_s
from versus.load import Load, LoadFailed
from versus.loyal_cluster import LoyalCluster, loyal_cluster
from versus.metrics import scrape
from versus.parts.effort import Effort
from versus.progress import say
from versus.systems import LOYAL, Place

LOAD = Load(callers=32)
KILLED, SLOW = "longest pause of writes after kill -9 of the primary", "time until a slow primary is replaced"
REPLACED_S = 20  # the longest wait; shorter than a turn, so that a planned rotation cannot count
POLL_S = 0.05


def seconds_until_new_view(cluster: LoyalCluster, replica: int, view: float, begin: float) -> float:
    """Waits until `replica` has left `view`, and returns the time since `begin`."""
    port = cluster.http_ports()[replica]
    while scrape(port).get("loyal_view", view) <= view:
        if time.monotonic() - begin > REPLACED_S:
            raise LoadFailed(f"the primary was not replaced within {REPLACED_S} s")
        time.sleep(POLL_S)
    return time.monotonic() - begin


def measure(place: Place, event: str, seconds: float, figures: Figures) -> None:
    """The load runs for `seconds` before the event. After a kill, it runs as long again in the new view."""
    os.sync()
    with loyal_cluster(place, experiments=event == SLOW) as cluster:
        with cluster.writing(LOAD) as writes:
            time.sleep(seconds)
            primary = cluster.primary()
            witness = (primary + 2) % len(cluster.pids)
            view = scrape(cluster.http_ports()[witness])["loyal_view"]
            begin = time.monotonic()
            if event == KILLED:
                os.kill(cluster.pids[primary], signal.SIGKILL)
            else:
                cluster.run("traitor", str(primary), "slow-primary")
            took = seconds_until_new_view(cluster, witness, view, begin)
            time.sleep(seconds if event == KILLED else 0)
        if event == KILLED:
            took = longest_silence_s(writes.operations, int(begin * 1e9), writes.end_ns)
    say(f"  {event}: {took:.2f} s")
    figures.add(event, LOAD.who(), "s", LOYAL, took, more_is_better=False)
    if writes.errors > 0:
        figures.notes.append(f"{writes.errors} writes failed while measuring the {event}.")


def failover(place: Place, effort: Effort) -> Figures:
    figures = Figures()
    for _ in range(effort.rounds):
        for event in (KILLED, SLOW):
            measure(place, event, effort.seconds, figures)
    return figures
