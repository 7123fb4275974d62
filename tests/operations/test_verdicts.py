"""The verdict of `loyal status`, and the warning of the commands that inject faults."""
import contextlib
import os
import pty
import shlex
import socket
import subprocess
import termios

import rig


def verdict_when(cluster, **fields):
    def matching():
        status = cluster.json("status", None)
        return fields.items() <= status.items() and status
    return rig.soon(matching, f"a status with {fields}")


def warning_of(cluster, line):
    done = subprocess.run(shlex.split(f"{cluster.command} {line}"), capture_output=True, text=True, check=True,
                          env=rig.environment())
    return "".join(each for each in done.stderr.splitlines() if each.startswith("warning"))


def write_until_forked(cluster):
    def forked():
        cluster.loyal("--timeout 3s put k new", None)
        status = cluster.json("status", None)
        return status["condition"] == "forked" and status
    return rig.soon(forked, "a fork")


def test_status_reports_a_fork_in_the_crash_fault_model(tmp_path, at_end):
    cluster = rig.Cluster(tmp_path / "cluster", at_end, "--replicas 3 --fault-model crash --experiments")
    cluster.loyal("--timeout 60s put k old")
    assert "tolerates only crashes" in warning_of(cluster, "traitor all equivocate")
    status = write_until_forked(cluster)
    height, groups = status["disagreement"]["height"], status["disagreement"]["groups"]
    digests = {status["replicas"][group[0]]["recent_digests"][str(height)] for group in groups}
    assert len(digests) == len(groups) > 1
    assert status["verdict"].startswith("FORKED") and f"at height {height}" in status["verdict"]
    cluster.loyal("status", 1)


def test_commit_certificates_prove_the_fork_of_two_colluders(cluster):
    cluster.loyal("--timeout 60s put k old")
    cluster.loyal("traitor 0 collude=1")
    cluster.loyal("traitor 1 collude=0")
    disagreement = write_until_forked(cluster)["disagreement"]
    assert disagreement["fork_proof"] == "certificates"
    assert not any({2, 3} <= set(group) for group in disagreement["groups"])


def test_new_clients_cannot_put_while_two_of_four_disks_are_full(cluster):
    cluster.loyal("--timeout 60s put first 1")
    cluster.loyal("disk 1,2 full")

    def rows_that_refuse():
        return sum(any(reason["name"] == "room" for reason in row.get("reasons", []))
                   for row in cluster.json("status", None)["replicas"])
    rig.soon(lambda: rows_that_refuse() == 4, "the refusal")
    for number in range(5):
        assert "disk_full" in cluster.loyal(f"put new/{number} value", 3)
    cluster.loyal("--timeout 60s del first")
    cluster.loyal("disk 2 mend")
    rig.soon(lambda: rows_that_refuse() == 0, "the end of the refusal")
    cluster.loyal("--timeout 60s put new/last value")
    assert cluster.loyal("get --prefix '' --keys-only").split() == ["new/last"]


def test_faults_of_every_kind_count_toward_the_same_fault_tolerance_limit(cluster):
    verdict_when(cluster, condition="healthy")
    assert warning_of(cluster, "traitor 1 stale-reads") == ""
    assert warning_of(cluster, "net delay all all 1ms") == ""
    for fault in ("traitor 2 stale-reads", "disk 2 full", "net partition 2 / 0,1,3", "pause 2 100ms",
                  "clock 2 offset -2s"):
        verdict_when(cluster, condition="degraded", tolerates=0, taking_part=4)
        assert "2 of 4 replicas are now faulty" in warning_of(cluster, fault), fault
        if fault.startswith("traitor"):
            assert cluster.loyal("status", 1).splitlines()[-1].startswith("UNSAFE")
        cluster.loyal("fault clear 2")
        cluster.loyal("net heal")
    cluster.loyal("fault clear")
    verdict_when(cluster, condition="healthy")
    cluster.loyal("traitor 3 crash-stop")
    verdict_when(cluster, faulty=[{"id": 3, "kind": "missing"}])
    assert "replica 3 is down or cut off" in warning_of(cluster, "traitor 2 stale-reads")
    verdict_when(cluster, condition="too_many_faults")


def test_a_replica_unreachable_only_from_this_client_is_not_reported_as_down(cluster, at_end):
    cluster.loyal("traitor 3 crash-stop")
    verdict_when(cluster, writes="commit", taking_part=3)
    silent = at_end.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1]
    direct = cluster.command

    def hide(*numbers):
        routes = (f"{n}@127.0.0.1:{cluster.founder(n)['client_port']}=127.0.0.1:{silent}" for n in numbers)
        cluster.command = f"env LOYAL_CONNECT_TO={','.join(routes)} {direct}"

    hide(2)
    status = verdict_when(cluster, healthy=True, taking_part=3, faulty=[{"id": 3, "kind": "missing"}])
    assert "cannot reach replica 2, but replicas 0 and 1 report a working quorum" in status["verdict"]
    hide(1, 2)
    assert cluster.loyal("status", 1).splitlines()[-1].startswith("UNKNOWN from here")


def test_the_status_of_seven_replicas_fits_80_columns(tmp_path, at_end):
    cluster = rig.Cluster(tmp_path / "cluster", at_end, "--replicas 7 --experiments")
    for fault in ("traitor 1,2 lie-to-clients stale-reads", "disk 3 full", "traitor 6 crash-stop"):
        cluster.loyal(fault)
    rig.soon(lambda: (rows := cluster.status())[3]["alarms"] and not rows[6]["reachable"], "an alarm and a crash")
    screen, terminal = pty.openpty()
    at_end.callback(os.close, screen)
    termios.tcsetwinsize(terminal, (24, 80))
    output = b""
    with subprocess.Popen(shlex.split(f"{cluster.command} status"), stdout=terminal, stderr=terminal,
                          env=rig.environment()), contextlib.suppress(OSError):
        os.close(terminal)
        while part := os.read(screen, 4096):
            output += part
    text = output.decode()
    print(text)
    assert max(map(len, text.splitlines())) <= 80
    for words in ("FAULT", "replica 3: alarm", "replicas 1 and 2 are set to be Byzantine", "quorum 5"):
        assert words in " ".join(text.split())


def test_an_experiment_with_too_many_byzantine_replicas_reports_the_cluster_as_unsafe_or_forked(tmp_path):
    rig.run(f"loyal lab run one-traitor-too-many --out {tmp_path}/run", None, tmp_path)
    report = next(tmp_path.rglob("report.html")).read_text()
    assert "status: UNSAFE" in report or "status: FORKED" in report
