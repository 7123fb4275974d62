"""Timers as cluster settings: `loyal members set`."""
import tomllib

from local import Local, edit
from rig import run, soon

WAIT = "--timeout 90s"


def await_timers(cluster, timers, agreed):
    soon(lambda: all((row.get("timers"), row.get("timers_agreed")) == (timers, agreed)
                     for row in cluster.status().values()), "the timers on all replicas")


def test_timers_set_by_consensus_override_cluster_toml_until_they_are_reset(cluster, tmp_path):
    file = cluster.folder / "cluster.toml"
    in_file = tomllib.loads(file.read_text())["timers"]
    assert cluster.json("members")["timers"] == in_file
    assert "from 10 to 2000" in cluster.loyal("members set heartbeat_ms=0", 2)
    assert "more than progress_min_ms" in cluster.loyal("members set heartbeat_ms=500", 2)
    assert "at most 2300" in cluster.loyal("members set precision_ms=700", 2)

    local = Local(cluster)
    local.reload(local.audit_to_file())
    change = f"members set detector=fixed progress_min_ms=1500 phi_threshold=6.5 {WAIT}"
    assert "progress_min_ms becomes 1500 instead of 400" in cluster.loyal(change)
    assert "nothing to change" in cluster.loyal(change)
    agreed = in_file | {"detector": "fixed", "progress_min_ms": 1500, "phi_threshold": 6.5}
    await_timers(cluster, agreed, True)
    assert all(row["detector"]["progress_timeout_ms"] >= 1500 for row in cluster.status().values())
    assert "do not use these values of the local cluster.toml: progress_min_ms = 400" in cluster.loyal("members")
    assert "progress_min_ms: 1500" in cluster.loyal("members export -")

    local.entry("change_proposed", timers=agreed)
    assert "event=timers_overridden" in local.log.read_text()
    edit(file, "tenure_ms = 30000", "tenure_ms = 20000")
    said = local.reload()
    assert "event=timers_ignored" in said and "restart_needed" not in said

    cluster.loyal(f"members replace 2 {WAIT}")
    cluster.loyal("cluster down")
    cluster.loyal("cluster up")
    await_timers(cluster, agreed, True)
    cluster.loyal(f"{WAIT} backup {tmp_path}/backup")
    run(f"loyal restore {tmp_path}/backup {tmp_path}/new --base-port 0", cwd=tmp_path)
    assert tomllib.loads((tmp_path / "new/cluster.toml").read_text())["timers"] == agreed

    cluster.loyal(f"members set timers=file {WAIT}")
    await_timers(cluster, in_file | {"tenure_ms": 20000}, False)
    local.entry("epoch_entered", timers="file")
