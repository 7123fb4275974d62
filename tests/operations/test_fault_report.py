"""What `loyal fault report` shows for each Byzantine behaviour, on real processes."""
import itertools
import re

import pytest
import rig

VALUES = (f"v{number}" for number in itertools.count())


def write(cluster, _traitor=None):
    value = next(VALUES)
    cluster.loyal(f"--timeout 5s put k {value}", None)
    return value


def idle(cluster, traitor):
    pass


def write_and_read(cluster, traitor):
    write(cluster)
    cluster.loyal("get k", None)
    cluster.loyal("get k --responses", None)


def write_concurrently(cluster, traitor):
    cluster.loyal("bench --clients 16 --rate 200 --seconds 1", None)


def restart(cluster, traitor):
    write(cluster)
    cluster.loyal(f"cluster down --only {traitor}")
    cluster.loyal(f"cluster up --only {traitor}")


def make_a_peer_fetch(cluster, traitor):
    """A peer misses some writes, and can then reach only the traitor."""
    peer = (traitor - 1) % 4
    cluster.loyal(f"net isolate {peer}")
    for _ in range(12):
        write(cluster)
    cluster.loyal(f"net heal {peer} {traitor}")
    write(cluster)


def isolate_a_peer(cluster, traitor):
    cluster.loyal(f"net isolate {(traitor - 1) % 4}")
    write(cluster)


# The fault, the role of its replica, what provokes it, a pattern for its action, and a kind in `stopped_by`.
CASES = [
    ("silent", "primary", write, r"withheld \d+ HEARTBEAT", "replaced"),
    ("silent", "backup", write, r"withheld \d+ VOTE", "quorum"),
    ("mute-to={peer}", "backup", write, r"withheld \d+ VOTE messages? from replica {peer} ", None),
    ("equivocate", "primary", write, r"sent block A .* and block B ", "votes"),
    ("double-vote", "backup", write, r"altered \d+ VOTE|extra VOTE", "evidence"),
    ("lie-to-clients", "backup", write, r"answered a write with mismatch \S+ instead of ok", "replies"),
    ("stale-reads", "backup", write_and_read, r'answered a read with "v\d+" \S+ instead of "v\d+"', "replies"),
    ("forge", "backup", idle, r"extra NEW-VIEW", "banned"),
    ("replay", "backup", write, r"extra VOTE", None),
    ("slow-primary", "primary", write, r"delayed \d+ PROPOSE .* by up to \d\d\d+ ms", None),
    ("censor=key:k", "primary", write, r"withheld \d+ client write", "replaced"),
    ("reorder", "primary", write_concurrently, r"reordered \d+ client write", None),
    ("bad-view-change", "backup", idle, r"extra VIEW-CHANGE", "rejected"),
    ("view-change-spam", "backup", idle, r"extra VIEW-CHANGE", "stayed"),
    ("bad-checkpoint", "primary", write, r"altered \d+ PROPOSE .*checkpoint root", "votes"),
    ("bad-state-transfer=corrupt", "backup", make_a_peer_fetch, r"altered \d+ BLOCKS", None),
    ("clock-lie=+10s", "backup", idle, r"clock readings? .*10000 ms ahead", "clock"),
    ("flood", "backup", idle, r"sent \d\d\d+ extra VOTE", "banned"),
    ("corrupt-bits=0.01", "backup", idle, r"corrupted \d+ encoded message", "rejected"),
    ("amnesia", "backup", restart, r"altered 1 voting record", None),
    ("collude={peer}", "primary", write, r"sent block A .* and block B ", None),
    ("wrong-execution", "backup", write, r"answered a write with mismatch", "replies"),
    ("bad-memory", "backup", write, r"altered 1 execution digest", "diverged"),
    ("feed-slowly", "backup", make_a_peer_fetch, r"extra BLOCKS|delayed \d+ BLOCKS", None),
    ("plant-blocks", "backup", write, r"altered \d+ VOTE .*prepare vote for", None),
    ("hoard-lock", "primary", write, r"(?s)sent block A .* and block B .*withheld \d+ VOTE", "votes"),
    ("last-minute", "backup", write, r"delayed \d+ VOTE", None),
    ("fair-weather", "backup", isolate_a_peer, r"withheld \d+ VOTE", None),
    ("play-dead", "backup", idle, r"altered \d+ HEARTBEAT .*inactive instead of active", None),
    ("mutate", "backup", write, r"altered \d+|extra", None),
    ("train-estimates", "backup", idle, r"delayed \d+ CLOCK-ANSWER", None),
    ("announce-blocks", "primary", write, r"(?s)extra HEARTBEAT.*(delayed|withheld) \d+ PROPOSE", None),
    ("usurp", "backup", idle, r"extra PRE-VOTE", "stayed"),
    ("vote-ahead", "primary", write, r"extra PROPOSE", None),
    (f"script={rig.ROOT}/faults/examples/two-blocks.toml", "primary", write, r"sent block A .* block B ", "evidence"),
]


def primary(cluster):
    return rig.soon(lambda: [n for n, row in cluster.status().items() if row["role"] == "primary"], "a primary")[0]


def section(cluster, traitor):
    return next((each for each in cluster.json("fault report")["traitors"] if each["id"] == traitor), None)


def texts(items):
    return "\n".join(each["text"] for each in items)


def kinds(items):
    return {each["kind"] for each in items}


def provoked(cluster, role, inject, provoke, holds):
    """The traitor's section, once `holds`. The fault moves if a view change takes the role of primary from it."""
    cluster.loyal("--timeout 60s put k first")
    traitor = None

    def attempt():
        nonlocal traitor
        if traitor is None:
            traitor = (primary(cluster) - (role == "backup")) % len(cluster.status())
            cluster.loyal("fault clear")
            inject(traitor)
        provoke(cluster, traitor)
        lost_role = role == "primary" and cluster.status()[traitor]["role"] == "backup"
        found = section(cluster, traitor)
        print(cluster.loyal("fault report"))
        if lost_role:
            traitor = None
        return found and holds(found) and found

    return rig.soon(attempt, "the expected report")


def test_every_byzantine_behavior_has_a_fault_report_test_case():
    listed = rig.run("loyal fault set --help").split("of which there are:\n")[1].split("\n\n")[0]
    assert {"script", *re.findall(r"^    ([a-z-]+)", listed, re.M)} == {case[0].split("=")[0] for case in CASES}


@pytest.mark.parametrize("case", CASES, ids=lambda case: f"{case[0].split('=')[0]}-{case[1]}")
def test_the_fault_report_shows_what_a_replica_did_for_each_injected_byzantine_behavior(cluster, case):
    fault, role, provoke, action, defense = case

    def inject(traitor):
        cluster.loyal(f"traitor {traitor} {fault.format(peer=(traitor + 1) % 4)}")

    def holds(found):
        return (re.search(action.format(peer=(found["id"] + 1) % 4), texts(found["actions"]))
                and defense in {None, *kinds(found["stopped_by"])})

    found = provoked(cluster, role, inject, provoke, holds)
    assert found["waiting_for"] == found["not_stopped"] == []
    assert all(each["observers"] for each in found["stopped_by"])
    assert len(found["story"]) == 3 and found["story"][0].startswith(f"Replica {found['id']} ")
    assert not re.search(r"\b[0-9a-f]{8}\b", re.sub(r'"[^"]*"', "", " ".join(found["story"])))


def test_the_fault_report_does_not_attribute_effects_of_earlier_faults_to_a_newly_injected_fault(cluster):
    assert "No replica reports" in cluster.loyal("fault report")
    traitor = provoked(cluster, "backup", lambda n: cluster.loyal(f"traitor {n} forge"), idle,
                       lambda found: "rejected" in kinds(found["stopped_by"]))["id"]
    cluster.loyal(f"traitor {traitor} censor=key:other amnesia")
    write_and_read(cluster, traitor)
    found = section(cluster, traitor)
    assert found["actions"] == found["stopped_by"] == []
    assert "a restart" in found["waiting_for"][1] and "has not acted yet" in cluster.loyal("fault report")

    cluster.loyal(f"traitor {traitor} play-dead")
    rig.soon(lambda: section(cluster, traitor)["actions"], "an action")
    assert not {"rejected", "banned"} & kinds(section(cluster, traitor)["stopped_by"])
    cluster.loyal("fault clear")
    assert cluster.json("fault report")["traitors"] == []


def test_the_fault_report_quotes_only_values_that_a_client_wrote(cluster):
    def inject(traitor):
        cluster.loyal(f"traitor {traitor} collude={(traitor + 1) % 4}")

    # The other block holds a read that the traitor made up.
    found = provoked(cluster, "primary", inject, write,
                     lambda found: re.search(r"block [AB] .*read", texts(found["actions"])))
    quoted = re.findall(r'"([^"]*)"', texts(found["actions"]))
    assert quoted and all(re.fullmatch(r"v\d+", each) for each in quoted)
    assert not re.search(r"\b1 (envelope|block|outcome)s", texts(found["actions"]))


def test_the_fault_report_does_not_call_the_replicas_that_changed_views_the_new_primary(cluster):
    found = provoked(cluster, "primary", lambda n: cluster.loyal(f"traitor {n} silent"), write,
                     lambda found: "replaced" in kinds(found["stopped_by"]))
    text = next(each["text"] for each in found["stopped_by"] if each["kind"] == "replaced")
    view = int(re.search(r"changed to a view with another primary .*entered view (\d+)", text)[1])
    assert view % 4 != found["id"]


def test_an_equivocation_is_still_reported_after_the_message_trace_overflows(cluster):
    found = provoked(cluster, "primary", lambda n: cluster.loyal(f"traitor {n} equivocate"), write,
                     lambda found: "votes" in kinds(found["stopped_by"]))
    assert re.search(r"got [12] of 3 votes", texts(found["stopped_by"]))
    other = (found["id"] + 1) % 4
    cluster.loyal(f"traitor {other} view-change-spam flood")
    rig.soon(lambda: sum(each["count"] for each in section(cluster, other)["actions"]) > 3 * 8192, "many messages")
    cluster.loyal(f"traitor {other} none")
    assert found["actions"][0] in section(cluster, found["id"])["actions"]
    details = cluster.loyal("fault report --details")
    assert max(map(len, details.splitlines())) <= 80
    assert "What it did" in details and "What it did" not in cluster.loyal("fault report")


@pytest.mark.parametrize("model", ["byzantine", "crash"])
def test_a_fork_is_reported_as_a_successful_attack(tmp_path, at_end, model):
    replicas = 4 if model == "byzantine" else 3
    cluster = rig.Cluster(tmp_path / "cluster", at_end, f"--replicas {replicas} --fault-model {model} --experiments")

    def inject(traitor):
        if model == "crash":
            cluster.loyal(f"traitor {traitor} equivocate")
        else:
            cluster.loyal(f"traitor {traitor} collude={(traitor + 1) % 4}")
            cluster.loyal(f"traitor {(traitor + 1) % 4} collude={traitor}")

    found = provoked(cluster, "primary", inject, write, lambda found: "disagreement" in kinds(found["not_stopped"]))
    assert found["stopped_by"] == [] and "What stopped it" not in cluster.loyal("fault report --details")
    assert found["story"][2].startswith("The log forked")
    rig.soon(lambda: len({row["state_digest"] for row in cluster.status().values() if row["fault"] == "none"}) == 2,
             "two states")


def test_a_wrong_reply_that_the_client_accepts_is_reported_as_a_successful_attack(cluster):
    cluster.loyal("--timeout 60s put k first")
    cluster.loyal("traitor 1,2 wrong-execution")
    cluster.loyal("net drop 0,3 clients 100%")
    assert "wrong" in cluster.loyal("--timeout 60s get k")
    found = section(cluster, 1)
    assert [each["observers"] for each in found["not_stopped"]][:1] == [[1, 2]] and found["stopped_by"] == []
    assert found["story"][2] == "A client may have accepted the false result."


def test_the_fault_report_lists_a_stopped_replica_as_missing(cluster):
    cluster.loyal("traitor 1 silent")
    cluster.loyal("cluster down --only 2")
    write(cluster)
    report = cluster.json("fault report")
    assert report["missing"] == [2] and report["traitors"][0]["actions"] and report["traitors"][0]["stopped_by"] == []


def test_the_fault_report_is_refused_for_non_admins_or_if_fault_injection_is_disabled(cluster, tmp_path, at_end):
    cluster.loyal("--timeout 60s auth add-client reader --rights r")
    rig.soon(lambda: "admin permission" in cluster.loyal("--as reader fault report", 5), "the refusal")
    plain = rig.Cluster(tmp_path / "plain", at_end, "--replicas 4", up=False)
    assert "does not allow injected faults" in plain.loyal("fault report", 5)
