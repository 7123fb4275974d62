"""The time of leases in a cluster without writes (docs/internals/protocol/leases.md)."""
import contextlib
import os
import shutil
import time

import pytest
from rig import Cluster, run, soon


def wait_for_quiet(cluster, seconds):
    first_seen = {}

    def is_quiet():
        height = cluster.metrics(1)["loyal_executed_height"]
        return time.monotonic() - first_seen.setdefault(height, time.monotonic()) > seconds

    soon(is_quiet, f"{seconds} s without a block")


def test_a_long_lease_counts_down_while_the_cluster_is_idle(cluster):
    lease = cluster.loyal("--timeout 60s lease grant 24h").strip()

    def counts_idle_time():  # A pause of the machine is an outage, and needs another attempt.
        before = cluster.json(f"lease ttl {lease}")["left_ms"]
        wait_for_quiet(cluster, 6)
        return before - cluster.json(f"lease ttl {lease}")["left_ms"] >= 6_000

    soon(counts_idle_time, "a remaining time that includes the idle time")


def test_small_steps_of_the_clocks_do_not_shorten_a_lease(cluster):
    began = time.monotonic()
    lease = cluster.loyal("--timeout 60s lease grant 80s").strip()
    for _ in range(4):
        cluster.loyal("clock all jump 4s")
        soon(lambda: cluster.loyal("step-clocks", None) and all(
            cluster.metrics(number)["loyal_clock_behind_wall_seconds"] < 1 for number in range(4)), "the step")
        cluster.loyal("--timeout 60s put k v")
    used_ms = 80_000 - cluster.json(f"lease ttl {lease}")["left_ms"]
    assert used_ms <= (time.monotonic() - began) * 1_000 + 250


def lifetime_s(cluster, key, ttl_s, writes):
    """Returns how long a key lasts at most, from the request, and at least, from the response."""
    sent = time.monotonic()
    cluster.loyal(f"--timeout 60s put {key} v --ttl {ttl_s}s")
    granted = present = time.monotonic()

    def is_gone():
        nonlocal present
        if writes:
            cluster.loyal("--timeout 60s put k v")
        asked = time.monotonic()
        if cluster.json(f"--timeout 60s get --prefix {key} --count")["count"] == 0:
            return True
        present = asked
        return False

    soon(is_gone, "the expiry")
    return time.monotonic() - sent, present - granted


def assert_expires_on_time(cluster, delay_s=0, writes=False, before=lambda: None):
    """A pause of the machine is an outage, which may delay an expiry. Nothing may make one early."""
    for attempt in range(3):
        before()
        most_s, least_s = lifetime_s(cluster, f"leased/{attempt}", 10, writes)
        print(f"a lease of 10 s lasted for {least_s:.2f} to {most_s:.2f} s")
        assert most_s >= 10
        if least_s <= 12.4 + delay_s:
            return
    pytest.fail("every lease expired late")


def test_a_lease_expires_on_time_after_steps_of_an_hour_in_both_directions(cluster):
    logs = [cluster.folder / f"run/replica-{number}.log" for number in range(4)]
    for steps, jump in enumerate(["1h", "-1h"], 1):
        cluster.loyal("--timeout 60s put k v")
        cluster.loyal(f"clock all jump {jump}")
        assert_expires_on_time(cluster, 3)  # The replicas step after 10 s, during this lease.
        soon(lambda steps=steps: all(log.read_text().count("event=clock_stepped") == steps for log in logs), "the step")
        assert_expires_on_time(cluster)


# Replicas 0 and 2 receive the RECOVER of `usurp` and ask for the next view. Only 2 also receives the complaint that
# completes a quorum, so it leaves the view alone. A credit of 1 ms is the lowest that a report can carry.
ISOLATING_TRAITOR = """rule = [
    {kind = "recover", to = 1, drop = true},
    {kind = "pre-vote", to = [0, 1], drop = true},
    {kind = "heartbeat", set.credit_ms = 1, set.witnessed_ms = 0},
]"""


def test_a_lease_expires_on_time_while_a_traitor_keeps_a_replica_outside_the_view(cluster, tmp_path):
    (tmp_path / "isolate.toml").write_text(ISOLATING_TRAITOR)
    cluster.loyal("traitor 3 usurp isolate.toml")  # The file also filters what `usurp` sends.

    def is_alone():
        cluster.loyal("--timeout 60s put k v")  # An idle primary would not rotate.
        view = cluster.metrics(0)["loyal_promised_view"]
        return view % 4 != 2 and cluster.metrics(2)["loyal_promised_view"] > view and \
            cluster.metrics(1)["loyal_promised_view"] == view

    assert_expires_on_time(cluster, 0.5, writes=True, before=lambda: soon(is_alone, "a replica outside the view"))


@pytest.mark.skipif(not os.environ.get("LOYAL_LONG"), reason="takes 15 s for each behavior: runs with LOYAL_LONG=1")
def test_a_lease_expires_on_time_beside_each_built_in_traitor(tmp_path):
    arguments = {"censor=": "default", "clock-lie=": "+10s", "corrupt-bits=": "0.01", "mute-to=": "1,2"}
    others = ("byzantine", "crash-recovery", "crash-stop", "none")
    behaviors = [name for name in run("loyal complete -- 'loyal fault set 0 '").split() if name not in others]
    assert "usurp" in behaviors
    for name in behaviors:
        with contextlib.ExitStack() as at_end:  # Some behaviors do lasting damage to their replica.
            at_end.callback(shutil.rmtree, tmp_path / "cluster")
            cluster = Cluster(tmp_path / "cluster", at_end)
            cluster.loyal(f"fault set 0 byzantine {name}{arguments.get(name, '')}")
            print(name, end=": ")
            assert_expires_on_time(cluster, 5)
