"""loyald --check."""
import re
import shutil
import socket

from local import Local, certificate, edit
from rig import Cluster, Running, run, soon


def files_of(folder):
    return {each: (each.stat().st_mtime_ns, each.stat().st_size) for each in folder.rglob("*")}


def test_the_preflight_check_reports_every_config_error_with_its_line_number_and_changes_no_file(tmp_path, at_end):
    cluster = Cluster(tmp_path / "cluster", at_end, up=False)
    folder, check = cluster.folder, f"loyald --check --config {cluster.folder} --id 0"
    assert run(check).endswith("0 errors, 3 warnings\n")

    file = folder / "cluster.toml"
    lines = [edit(file, "window = 8", "windw = 8"), edit(file, "heartbeat_ms = 50", "heartbeat_ms = 500"),
             edit(file, f"client_port = {cluster.founder(2)['client_port']}", "client_port = 0")]
    for name in ("a", "b"):
        certificate(folder, name)
    (folder / "token").touch(0o600)
    (folder / "token").write_text("short\n")
    Local(cluster).file.write_text('[http]\ncertificate_file = "a.pem"\nkey_file = "b.key"\ntoken_file = "token"\n'
                                   '[audit]\nfile = "audit.jsonl"\nprefix = "a"\n')
    (folder / "keys/replica-0.key").chmod(0o644)
    other = Cluster(tmp_path / "other", at_end, up=False)
    shutil.copy(other.folder / "data/replica-0/birth", folder / "data/replica-0")
    at_end.enter_context(socket.create_server(("127.0.0.1", cluster.founder(0)["http_port"])))

    before = files_of(folder)
    said = run(check, 2)
    assert files_of(folder) == before
    assert re.findall(r"error: \S+cluster.toml: line (\d+)", said) == [str(line) for line in lines]
    assert sorted(re.findall(r"error: \S+local.toml: line (\d+)", said)) == ["3", "4", "7"]
    for words in ("replica-0.key", "belongs to another cluster", "cannot listen for HTTP", "9 errors"):
        assert words in said
    assert "there is no cluster" in run(f"loyald --check --config {tmp_path}/none", 2)


def test_the_preflight_check_exits_with_the_same_code_as_a_real_replica_start(tmp_path, at_end):
    Cluster(tmp_path / "cluster", at_end, up=False)
    (tmp_path / "open.toml").write_text('[http]\nlisten = "0.0.0.0"\n')
    (tmp_path / "token.toml").write_text('[http]\ntoken_file = "none"\n')
    for options, code in [("--key cluster/keys/replica-1.key", 5), ("--data cluster/data/replica-1", 66),
                          ("--local none.toml", 2), ("--local open.toml", 2), ("--local token.toml", 5),
                          ("--upgrade-without 9", 2), ("--data open.toml/data", 66),
                          ("--init --data cluster", 66), ("--init --local none.toml", 0),
                          ("--fault nonsense", 2), ("--fault 'byzantine collude=9'", 2),
                          ("--fault 'crash-recovery --every 1ms'", 2), ("--start-after soon", 2),
                          ("--data a --log-file a/b/log", 2), ("--data b/c --log-file b", 2)]:
        for check in ("--check", ""):
            run(f"loyald {check} --config cluster --id 0 {options}", code, tmp_path)
    assert "--init" in run("loyald --check --config cluster --id 0 --data new", cwd=tmp_path)
    assert not (tmp_path / "new").exists()


def test_the_preflight_check_and_startup_both_refuse_a_crashed_replica_in_crash_stop_mode(tmp_path, at_end):
    Cluster(tmp_path / "cluster", at_end, "--replicas 3 --fault-model crash --crash-mode stop", up=False)
    replica = Running("loyald --config cluster --id 0", tmp_path / "log", at_end)
    replica.says("event=start")
    assert "is in use" in run("loyald --check --config cluster --id 0", cwd=tmp_path)
    replica.kill()
    for check in ("--check", ""):
        run(f"loyald {check} --config cluster --id 0", 70, tmp_path)


def test_the_preflight_check_and_startup_both_report_a_corrupt_consensus_log_in_the_legacy_format(tmp_path, at_end):
    Cluster(tmp_path / "cluster", at_end, "--replicas 3 --fault-model crash --crash-mode stop", up=False)
    log = tmp_path / "cluster/data/replica-0/log"
    log.mkdir()
    (log / "data.mdb").write_text("x" * 16384)
    for check in ("--check", ""):
        assert "the consensus log is corrupt" in run(f"loyald {check} --config cluster --id 0", 6, tmp_path)


def test_the_preflight_check_reports_that_a_learner_that_lost_its_log_will_be_reinitialized(tmp_path, at_end):
    Cluster(tmp_path / "cluster", at_end, up=False)
    run("loyal key new heir --host 127.0.0.1 --base-port 0", cwd=tmp_path)
    options = "--config cluster --join heir.toml --key heir.key --data srv/heir/ --log-file srv/heir/loyald.log"
    run(f"loyald --check {options}", cwd=tmp_path)  # The start creates the log file's directory.
    heir = Running(f"loyald {options}", tmp_path / "log", at_end)
    soon((tmp_path / "srv/heir/running").exists, "the start")
    heir.kill()
    shutil.rmtree(tmp_path / "srv/heir/log")
    assert "initialize the directory again" in run(f"loyald --check {options}", cwd=tmp_path)


def test_a_replica_starts_recovery_from_peers_if_its_data_directory_holds_only_a_diagnostic_log(tmp_path, at_end):
    Cluster(tmp_path / "cluster", at_end, up=False)
    (tmp_path / "disk/lost+found").mkdir(parents=True)
    options = "--config cluster --id 0 --data disk --log-file disk/loyald.log"
    assert "recover from the peers" in run(f"loyald --check {options}", cwd=tmp_path)
    Running(f"loyald {options}", tmp_path / "log", at_end)
    log = tmp_path / "disk/loyald.log"
    soon(lambda: log.exists() and "the data directory was recreated" in log.read_text(), "the recovery")


def test_the_preflight_check_and_startup_both_refuse_a_data_directory_that_contains_unrelated_files(tmp_path, at_end):
    Cluster(tmp_path / "cluster", at_end, up=False)
    run("loyal key new heir --host 127.0.0.1 --base-port 0", cwd=tmp_path)
    run("loyald --init --config cluster --id 3 --data srv/replica-3", cwd=tmp_path)
    (tmp_path / "srv/monday.lkv").write_text("a backup")
    before = files_of(tmp_path)
    for who in ("--id 3", "--join heir.toml --key heir.key"):
        for check in ("--check", ""):
            assert "contains monday.lkv" in run(f"loyald {check} --config cluster {who} --data srv", 66, tmp_path)
    assert files_of(tmp_path) == before


def test_the_preflight_check_reports_which_peers_of_a_running_replica_are_reachable(cluster, tmp_path):
    said = run(f"loyald --check --config {cluster.folder} --key {cluster.folder}/keys/replica-0.key")
    assert re.findall(r"ok: replica (\d) at \S+ is reachable$", said, re.M) == ["1", "2", "3"]
    assert said.endswith("0 errors, 0 warnings\n")

    mixed = tmp_path / "mixed.toml"
    shutil.copy(cluster.folder / "cluster.toml", mixed)
    two, three = (f"peer_port = {cluster.founder(number)['peer_port']}" for number in (2, 3))
    with socket.create_server(("127.0.0.1", 0)) as silent:
        for old, new in [(three, f"peer_port = {silent.getsockname()[1]}"), (two, three)]:
            edit(mixed, old, new)
        said = run(f"loyald --check --config {mixed}")
    assert re.search(r"replica 2 at \S+ responds with a different key", said)
    assert re.search(r"replica 3 at \S+ is unreachable: the request timed out", said)
