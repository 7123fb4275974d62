"""Log files, SIGHUP, logrotate and the journal."""
import os
import socket
import subprocess

from local import Local, edit
from rig import PATIENCE_S, ROOT, Cluster, Running, environment, run, soon


def test_sighup_reopens_the_log_and_applies_new_settings_atomically(cluster):
    local = Local(cluster)
    old = local.log.rename(local.log.with_suffix(".1"))
    assert "settings=new" in local.reload('[log]\nlevel = "debug"\n')
    assert all(os.readlink(fd) != str(old) for fd in (f"/proc/{local.pid()}/fd/1", f"/proc/{local.pid()}/fd/2"))
    cluster.loyal("status")
    soon(lambda: "level=debug" in local.log.read_text())

    local.log.rename(local.log.with_suffix(".2"))
    said = local.reload('[log]\nlevel = "error"\nfile = "no/folder.log"\nsize = 1\n')
    assert "settings=kept" in said and "line 3: [log] file: cannot write" in said and "line 4: [log] size" in said
    assert cluster.metrics(0)["loyal_reload_failed"] == 1
    cluster.loyal("status")
    soon(lambda: "level=debug" in local.log.read_text()[len(said):])
    local.file.unlink()
    assert "settings=kept" in local.reload()

    edit(cluster.folder / "cluster.toml", "tenure_ms = 30000", "tenure_ms = 20000")
    said = local.reload('[http]\nlisten = "::1"\n')
    assert 'event=restart_needed fields="[timers] tenure_ms, [http] listen"' in said and "settings=new" in said
    assert cluster.metrics(0)["loyal_reload_failed"] == 0
    edit(cluster.folder / "cluster.toml", "tenure_ms", "tenure")
    said = local.reload()
    edit(cluster.folder / "cluster.toml", "tenure =", "tenure_ms =")
    assert "event=next_start_fails" in said


def test_the_packaged_logrotate_rules_rotate_the_log_and_the_audit_log(tmp_path, at_end):
    cluster = Cluster(tmp_path / "cluster", at_end, up=False)
    logs = tmp_path / "logs"
    logs.mkdir(0o750)
    log, audit = logs / "a.log", logs / "a.audit.jsonl"
    Local(cluster).file.write_text(f'[audit]\nfile = "{audit}"\n')
    replica = Running(f"loyald --config {cluster.folder} --id 0 --log-file {log}", tmp_path / "out", at_end)
    soon(lambda: log.exists() and "event=start" in log.read_text() and "started" in audit.read_text())

    rules = (ROOT / "script/debian/loyalkv-server.logrotate").read_text()
    for old, new in {"/var/log/loyalkv": logs, "su loyalkv loyalkv": "", "/run/systemd/system": logs,
                     "systemctl reload 'loyald@*'": f"kill -HUP {replica.process.pid}"}.items():
        assert old in rules
        rules = rules.replace(old, str(new))
    (tmp_path / "rules").write_text(rules)
    (tmp_path / "rules").chmod(0o644)
    run("logrotate --force --state state rules", cwd=tmp_path)
    soon(lambda: log.exists() and "event=hangup" in log.read_text() and audit.exists() and audit.read_text())
    assert replica.stop() == 0
    assert "event=start" in (logs / "a.log.1").read_text() and "event=stopped" in log.read_text()
    assert ["started" in each.read_text() for each in logs.glob("a.audit.jsonl-*")] == [True]
    assert '"event":"stopped"' in audit.read_text() and replica.log.read_text() == ""

    with socket.create_server(("127.0.0.1", cluster.founder(0)["peer_port"])):
        run(f"loyald --config {cluster.folder} --id 0 --log-file {log}", 64)
    assert "fatal: port_in_use" in log.read_text()


def test_log_lines_have_level_prefixes_only_for_the_systemd_journal(tmp_path, at_end):
    cluster = Cluster(tmp_path / "cluster", at_end, up=False)
    Local(cluster).file.write_text('[key]\nmax_age = "1s"\n')
    at_end.enter_context(socket.create_server(("127.0.0.1", cluster.founder(0)["peer_port"])))

    def said(is_journal):
        ours, theirs = socket.socketpair()
        with ours, theirs:
            stream = os.fstat((theirs if is_journal else ours).fileno())
            subprocess.run(["loyald", "--config", cluster.folder, "--id", "0"], stderr=theirs, timeout=PATIENCE_S,
                           env=environment() | {"JOURNAL_STREAM": f"{stream.st_dev}:{stream.st_ino}"})
            theirs.close()
            return {(line.split("time=")[0], line.split()[1]) for line in ours.makefile()}

    assert said(True) == {("<6>", "level=info"), ("<4>", "level=warning"), ("<2>", "fatal:")}
    assert {prefix for prefix, _ in said(False)} == {""}
