"""The time of leases in a cluster without writes (docs/internals/protocol/leases.md)."""
import time

from rig import soon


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
    assert used_ms <= (time.monotonic() - began) * 1_020
