"""Converting the state to format 3: `loyal members set state_format=3`.

With LOYAL_LONG=1, the cluster under load has a million keys.
"""
import os
import random
import signal

import pytest
from load import Load
from rig import SEED, Cluster, Running, run, soon

WAIT = "--timeout 300s"
KEYS = 1_000_000 if os.environ.get("LOYAL_LONG") else 30_000


def formats_of(cluster):
    return {row.get("settings", {}).get("state_format") for row in cluster.status().values()}


@pytest.mark.parametrize("command", ["cluster init new", "cluster up new", "cluster assemble new a.toml --ungoverned",
                                     "restore b.lkv new"])
def test_no_command_creates_a_cluster_in_state_format_2(tmp_path, command):
    assert "--state-format" in run(f"loyal {command} --state-format 2", 2, tmp_path)
    assert not (tmp_path / "new").exists()


def test_a_state_format_upgrade_keeps_revisions_history_leases_and_fencing_tokens(tmp_path, at_end):
    cluster = Cluster(tmp_path / "cluster", at_end, "--checkpoint-interval 32", state_format=2)
    lease = cluster.json("lease grant 1h")["lease"]
    for line in ("put a 1", "put a 2", "del a", "put a 3", f"put b 1 --lease {lease}", "lock l -- true"):
        cluster.loyal(line)
    before = [cluster.json("get --prefix ''")["items"], cluster.loyal("history a"), cluster.loyal("get a --rev 2")]
    assert formats_of(cluster) == {2}
    assert "the formats are 2 and 3" in cluster.loyal("members set state_format=4", 2)
    assert "make two changes" in cluster.loyal("members set state_format=3 heartbeat_ms=60", 2)

    assert "converted to format 3" in cluster.loyal(f"members set state_format=3 {WAIT}")
    soon(lambda: formats_of(cluster) == {3}, "format 3 on all replicas")
    assert before == [cluster.json("get --prefix ''")["items"], cluster.loyal("history a"),
                      cluster.loyal("get a --rev 2")]
    assert cluster.loyal("lock l -- printenv LOYAL_FENCING_TOKEN").strip() == "2"
    cluster.loyal(f"lease revoke {lease}")
    cluster.loyal("get b", 1)
    assert "nothing to change" in cluster.loyal("members set state_format=3")
    assert "cannot be converted back" in cluster.loyal("members set state_format=2", 2)

    cluster.loyal(f"members replace 2 {WAIT}")
    assert cluster.json("members")["settings"]["state_format"] == 3
    soon(lambda: formats_of(cluster) == {3}, "format 3 on the new member")


def test_a_state_format_upgrade_under_load_loses_no_data_despite_a_byzantine_replica_and_crashes(tmp_path, at_end):
    cluster = Cluster(tmp_path / "cluster", at_end, "--experiments --checkpoint-interval 256", state_format=2)
    keys = tmp_path / "keys.tsv"
    keys.write_text("".join(f"key/{number:08}\t{number:0256}\n" for number in range(KEYS)))
    cluster.loyal(f"{WAIT} import {keys}")
    cluster.loyal("traitor 3 bad-state-transfer")
    load = Load(tmp_path / "load", f"loyal --cluster {cluster.folder}", at_end, timeout_s=300)
    begin = load.goes_on()

    change = Running(f"loyal --cluster {cluster.folder} members set state_format=3 {WAIT}", tmp_path / "change", at_end)
    for number in random.Random(SEED).sample(range(3), 2):
        log = cluster.folder / "run" / f"replica-{number}.log"
        soon(lambda: "event=state_conversion" in log.read_text(), "the start of the conversion")
        os.kill(int((cluster.folder / "run" / f"replica-{number}.pid").read_text()), signal.SIGKILL)
    soon(lambda: cluster.loyal("cluster up", None) and formats_of(cluster) == {3}, "format 3 on all replicas")
    assert change.wait() == 0, change.log.read_text()
    converted = min(row["executed"] for row in cluster.status().values())
    soon(lambda: all(row.get("stable_checkpoint", 0) > converted for row in cluster.status().values()),
         "a stable checkpoint of format 3")
    end = load.goes_on()
    history = load.finish()
    print(f"{KEYS} keys: the longest pause was {history.longest_pause(begin, end):.1f} s")
    cluster.loyal(f"{WAIT} export --prefix key/ {tmp_path}/exported.tsv")
    assert (tmp_path / "exported.tsv").read_text() == keys.read_text()
    assert all(cluster.metrics(number)["loyal_state_repairs_total"] == 0 for number in range(3))
