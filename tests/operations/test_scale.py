"""View changes in large clusters with the default timers."""
import time

import pytest

from local import Local
from rig import Cluster, kill, soon


def verifications(cluster, replicas):
    return sum(cluster.metrics(number)["loyal_verifications_total"] for number in replicas)


def test_cluster_up_waits_until_all_replicas_are_connected_to_each_other(tmp_path, at_end):
    cluster = Cluster(tmp_path / "cluster", at_end, "--replicas 7", up=False)
    for _ in range(10):
        cluster.loyal("cluster up")
        assert [cluster.metrics(number)["loyal_links_up"] for number in range(7)] == [6] * 7
        assert [row["links"] for row in cluster.status().values()] == [6] * 7
        cluster.loyal("cluster down")


@pytest.mark.parametrize("size", [16, 31])
def test_a_large_cluster_commits_after_f_replicas_including_the_primary_are_killed(tmp_path, at_end, size):
    cluster = Cluster(tmp_path / "cluster", at_end, f"--replicas {size}")
    for number in range(5):
        cluster.loyal(f"put before {number} --timeout 60s")
    view = max(each.get("view") or 0 for each in cluster.status().values())
    killed = {(view + step) % size for step in [1, *range(0, size - 4, 3)]}  # The next primary too.
    assert len(killed) == (size - 1) // 3
    kill(*(Local(cluster, number).pid() for number in killed))
    cluster.loyal("put after 1 --timeout 60s")
    assert cluster.loyal("get before --timeout 60s").split()[-1] == "4"
    assert max(each.get("view") or 0 for each in cluster.status().values()) >= view + 2


def test_signatures_of_retransmitted_view_change_messages_are_not_verified_again(tmp_path, at_end):
    cluster = Cluster(tmp_path / "cluster", at_end, "--replicas 7")
    cluster.loyal("put key value")
    view = max(each["view"] for each in cluster.status().values())
    order = [(view + step) % 7 for step in range(7)]
    kill(*(Local(cluster, number).pid() for number in order[:3]))
    soon(lambda: all("view change to" in Local(cluster, number).log.read_text() for number in order[3:]),
         "a VIEW-CHANGE from each survivor")

    def is_quiet():
        count = verifications(cluster, order[3:])
        time.sleep(2)  # Every VIEW-CHANGE is resent in this time, because no quorum is left.
        return verifications(cluster, order[3:]) == count
    soon(is_quiet, "a pause in the verifications")
