"""What a person sees who turns traitors on and off on a running cluster, and types reads and writes."""
import itertools

import pytest
from rig import Cluster, soon


def bans_on(cluster, replica):
    return [ban["remaining_ms"] for row in cluster.status().values() for ban in row.get("bans") or []
            if ban["id"] == replica]


def value_at(cluster, replica):
    return cluster.loyal(f"get k --consistency stale --replica {replica}", None).strip()


def write_everywhere(cluster, value):
    cluster.loyal(f"put k {value} --timeout 60s")
    soon(lambda: all(value_at(cluster, replica) == value for replica in cluster.status()), "the write at every replica")


@pytest.mark.parametrize("clear", ["fault clear", "traitor 3 none"])
def test_status_shows_a_replica_banned_for_forged_messages_until_its_injected_fault_is_cleared(cluster, clear):
    cluster.loyal("traitor 3 forge")
    soon(lambda: cluster.loyal("put k v --timeout 60s") and max(bans_on(cluster, 3), default=0) > 6_000, "a long ban")
    assert "replica 3 is banned" in " ".join(cluster.loyal("status", None).split())
    cluster.loyal(clear)
    assert max(bans_on(cluster, 3), default=0) <= 1_000, "messages in flight can earn only a first ban"


def test_get_with_the_responses_option_marks_a_replica_that_serves_stale_reads_as_outvoted(cluster):
    write_everywhere(cluster, "old")
    cluster.loyal("traitor 2 stale-reads")
    assert value_at(cluster, 2) == "old"
    cluster.loyal("put k new --timeout 60s")
    soon(lambda: cluster.json("get k --responses")["outvoted"] == [2], "the stale replica to be outvoted")


@pytest.mark.parametrize("options, traitors, correct", [
    ("--replicas 4", "1,2 collude", [0, 3]),
    ("--replicas 7", "0,1,2 collude", [3, 4, 5, 6]),
    ("--replicas 3 --fault-model crash", "primary equivocate", [0, 1, 2]),
], ids=["two-of-four", "three-of-seven", "crash-model"])
def test_too_many_byzantine_replicas_make_correct_replicas_diverge(tmp_path, at_end, options, traitors, correct):
    cluster = Cluster(tmp_path / "cluster", at_end, f"{options} --experiments")
    write_everywhere(cluster, "old")
    cluster.loyal(f"traitor {traitors}")
    numbers = itertools.count()

    def values_differ_at_one_height():
        # A further write could halt a replica that has forked, and a halted replica serves no reads.
        if len({row["state_digest"] for row in cluster.status().values()}) == 1:
            cluster.loyal(f"put k new-{next(numbers)} --timeout 10s", None)
        reads = [cluster.json(f"get k --consistency stale --replica {replica}", None) for replica in correct]
        states = [(read["state"]["sequence"], read["value"]) for read in reads if "value" in read]
        return any(a[0] == b[0] and a[1] != b[1] for a, b in itertools.combinations(states, 2))
    soon(values_differ_at_one_height, "different values at one height")


def test_clearing_all_byzantine_faults_succeeds_while_one_replica_is_down(cluster):
    cluster.loyal("traitor 2 lie-to-clients")
    cluster.loyal("traitor 3 crash-stop")
    soon(lambda: not cluster.status()[3]["reachable"], "the crash")
    assert [each["id"] for each in cluster.json("traitor all none")["faults"]] == [0, 1, 2]
    assert cluster.status()[2]["fault"] == "none"


@pytest.mark.parametrize("command, fault", [("fault set 3 silent", "byzantine silent"), ("traitor 3 none", "none"),
                                            ("fault clear", "none")])
def test_a_fault_command_takes_effect_when_a_replica_in_a_crash_loop_is_back(cluster, command, fault):
    cluster.loyal("fault set 3 crash-recovery --every 1s --down 3s")
    soon(lambda: not cluster.status()[3]["reachable"], "the crash")
    cluster.loyal(f"{command} --timeout 60s")
    assert soon(lambda: cluster.status()[3]["fault"], "the replica's status") == fault
