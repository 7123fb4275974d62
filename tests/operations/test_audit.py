"""The audit log."""
import base64
import json
import os
import signal
import socket
import time

import pytest
from local import Local
from rig import Cluster, Running, soon


@pytest.fixture
def audited(tmp_path, at_end):
    """Its replicas, which audit the writes below a/."""
    cluster = Cluster(tmp_path / "cluster", at_end, "--checkpoint-interval 32 --client reader=read", up=False)
    replicas = [Local(cluster, number) for number in range(4)]
    for each in replicas:
        each.file.write_text(each.audit_to_file("a/"))
    cluster.loyal("cluster up")
    return replicas


def kill(local):
    pid = local.pid()
    os.kill(pid, signal.SIGKILL)
    soon(lambda: local.cluster.status()[local.number]["reachable"] is False)


def ordered(local):
    """As docs/operate/audit.md compares them."""
    return {json.dumps({name: value for name, value in each.items() if name not in ("time", "replica")})
            for each in local.entries() if "height" in each and each["event"] != "refused"}


def test_all_replicas_write_the_same_actions_and_client_names_to_their_audit_logs(audited):
    cluster, first = audited[0].cluster, audited[0]
    for line in ("auth add-client alice --as admin", "auth grant alice rw --prefix a/ --as admin",
                 "put a/1 secret --as alice", "put b/1 other", "put a/2 v --ttl 1s", "del a/1",
                 "auth revoke alice write --prefix a/ --as admin", "auth remove-client alice --as admin",
                 "members set window=4"):
        cluster.loyal(line)
    cluster.loyal("txn", stdin="\nput a/3 x\nput b/3 x\n\n")
    for each in audited:
        each.entry("key_expired", key="a/2")
        each.entry("key_written", key="a/3", client="default")
    assert all(ordered(each) == ordered(first) for each in audited)
    assert [(each["event"], each.get("client")) for each in first.entries()
            if "height" in each and each["event"] != "key_expired"] == [
        ("client_added", "admin"), ("right_granted", "admin"), ("key_written", "alice"), ("key_written", "default"),
        ("key_deleted", "default"), ("right_revoked", "admin"), ("client_removed", "admin"),
        ("change_proposed", "admin"), ("change_decided", None), ("epoch_entered", None), ("key_written", "default")]
    first.entry("right_granted", subject="alice", prefix="a/", rights=["read", "write"])
    first.entry("epoch_entered", epoch=1, settings={"window": {"from": 8, "to": 4}},
                height=first.entry("change_decided")["last_height"])
    assert "secret" not in first.audit.read_text()
    assert [line.split("\t")[0] for line in cluster.loyal("history a/1 --authors").splitlines()] == ["default", "alice"]

    first.reload(first.audit_to_file("b/"))
    first.entry("reloaded", prefixes=["b/"])
    cluster.loyal("put a/4 x")
    cluster.loyal("put b/4 x")
    first.entry("key_written", key="b/4")
    assert not first.entries(key="a/4")


def test_a_key_rotation_is_audited_and_resets_the_key_age(audited):
    cluster, first = audited[0].cluster, audited[0]
    key = cluster.folder / "keys/replica-0.key"
    os.utime(key, (0, 0))
    assert "has expired" in first.reload(first.audit_to_file() + '[key]\nmax_age = "30d"\n')
    assert cluster.metrics(0)["loyal_key_expiry_timestamp_seconds"] == 30 * 86400
    cluster.loyal(f"key next {key}")
    cluster.loyal(f"members replace 0 {key.with_suffix('.toml')}")
    entered = first.entry("epoch_entered")
    assert [each["number"] for each in entered["leave"] + entered["join"]] == [0, 0]
    soon(lambda: cluster.metrics(0)["loyal_key_expiry_timestamp_seconds"] > time.time())
    assert not first.entries("login_refused")


def test_the_audit_log_shows_that_a_former_approver_keeps_its_permissions(audited):
    cluster, first = audited[0].cluster, audited[0]
    cluster.loyal("members set approvers=admin,default")
    cluster.loyal("members set approvers=admin --keep-permissions")
    assert first.entry("epoch_entered", epoch=2)["keeps_permissions"] is True
    assert "keeps_permissions" not in first.entry("epoch_entered", epoch=1)


def test_audit_entries_for_denied_requests_are_escaped_and_rate_limited(audited, tmp_path):
    cluster, first = audited[0].cluster, audited[0]

    def somebody_has(event, **fields):
        soon(lambda: any(each.entries(event, **fields) for each in audited), f"{event} {fields}")

    forged = 'x"}\n{"event":"client_added"}'
    cluster.loyal(f"put '{forged}' v --as reader", 5)
    first.entry("refused", client="reader", operation="put", why="denied",
                key_base64=base64.b64encode(forged.encode()).decode())
    assert not first.entries("client_added")
    cluster.loyal("auth remove-client admin --as admin", 1)
    first.entry("refused", client="admin", operation="client_remove", subject="admin")

    cluster.loyal("auth add-client bob --as admin")
    for line, operation in {"get k": "get", "watch k --rev 1": "watch", f"backup {tmp_path}/b": "snapshot"}.items():
        cluster.loyal(f"{line} --as bob", 5)
        somebody_has("refused", client="bob", operation=operation)
    cluster.loyal(f"backup {tmp_path}/b --as admin")
    somebody_has("backup", client="admin", address="127.0.0.1")
    cluster.loyal("auth remove-client bob --as admin")
    socket.create_connection(("127.0.0.1", cluster.founder(0)["client_port"])).close()
    cluster.loyal("get k --as bob", 5)
    assert first.entry("client_added")["subject_key"] in first.entry("login_refused", port="client")["why"]
    assert all("unknown client" in each["why"] for each in first.entries("login_refused")), "a probe is no login"

    for i in range(25):
        cluster.loyal(f"put {i} v --as reader", 5)
    cluster.loyal("auth add-client last --as admin")
    first.entry("client_added", subject="last")
    first.reload()
    assert first.entry("suppressed", client="reader")["entries"] == 6
    assert len(first.entries("refused", client="reader")) == 20
    assert cluster.metrics(0)["loyal_audit_suppressed_total"] >= 6


def test_a_crash_loses_no_audit_entry_and_a_state_transfer_is_logged_as_a_gap(audited):
    cluster, first, last = audited[0].cluster, audited[0], audited[3]
    cluster.loyal("put a/1 v")
    last.entry("key_written", key="a/1")
    cluster.loyal("put a/2 v")
    kill(last)
    with last.audit.open("a") as torn:
        torn.write('{"time":"20')
    cluster.loyal("cluster up")
    soon(lambda: last.audit.read_text().count('"resumed"') == 2)
    last.audit.write_text(last.audit.read_text().replace('{"time":"20\n', ""))
    last.entry("key_written", key="a/2")
    assert ordered(last) == ordered(first) and not last.entries("stopped")

    kill(last)
    cluster.loyal("auth add-client late --as admin")
    cluster.loyal("shell", stdin="".join(f"put b/{i} v\n" for i in range(200)))
    cluster.loyal("cluster down")  # what waits on their links for the last one goes with them
    cluster.loyal("cluster up")
    gap = last.entry("gap", clients_changed=["late"])
    assert gap["from_height"] <= first.entry("client_added")["height"] <= gap["to_height"]
    assert first.entries("stopped", why="signal")


def test_a_blocked_audit_log_does_not_stop_the_replica(tmp_path, at_end):
    cluster = Cluster(tmp_path / "cluster", at_end)
    first = Local(cluster)
    first.reload('[log]\nlevel = "error"\n')
    cluster.loyal("auth add-client one --as admin")
    soon(lambda: 'event=audit entry={"time"' in first.log.read_text() and '"subject":"one"' in first.log.read_text())

    first.reload('[audit]\nfile = "/dev/full"\n')
    cluster.loyal("auth add-client two --as admin")
    soon(lambda: cluster.metrics(0)["loyal_audit_lost_total"] == 2)
    soon(lambda: "event=audit_entries_lost" in first.log.read_text())
    first.reload(first.audit_to_file())
    assert first.entry("lost")["entries"] == 2

    pipe = cluster.folder / "pipe"
    os.mkfifo(pipe)
    first.reload('[audit]\nfile = "pipe"\nprefixes = [""]\n')
    cluster.loyal("import - --no-header", stdin="".join(f"k{i}\tv\n" for i in range(2000)))
    cluster.loyal("put end v")
    height = cluster.status()[1]["executed"]
    soon(lambda: cluster.status()[0]["executed"] >= height)
    assert cluster.metrics(0)["loyal_audit_entries_total"] < 2000, "it is stuck"
    Running(f"cat {pipe}", tmp_path / "read", at_end).says('"key":"end"')
    assert (tmp_path / "read").read_text().count("key_written") == 2001
