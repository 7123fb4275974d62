"""The command line tells the two crash fault models apart."""
import json
import subprocess

import pytest
from local import Local, edit
from rig import Cluster, environment, kill, run, soon


@pytest.mark.parametrize("model", ["crash-stop", "crash-recovery"])
def test_the_text_output_names_the_crash_model_and_the_json_fields_keep_their_values(tmp_path, at_end, model):
    assert f"{model} fault model" in run(f"loyal cluster init {tmp_path}/new --replicas 3 --fault-model {model}")
    cluster = Cluster(tmp_path / "cluster", at_end, f"--replicas 3 --fault-model {model}")
    assert f"{model} fault model" in cluster.loyal("status", None).splitlines()[-1]
    status = cluster.json("status", None)
    assert (status["fault_model"], status["failure_model"]) == ("crash", model)
    assert status["verdict"] == status["summary"].replace(model, "crash")


def test_three_replicas_that_tolerate_no_byzantine_fault_need_an_option(tmp_path, cluster):
    cluster.loyal(f"backup {tmp_path}/old.lkv")
    for command in "cluster init", "cluster up", f"restore {tmp_path}/old.lkv":
        assert "--fewer-faults" in cluster.loyal(f"{command} {tmp_path}/new --replicas 3", 2)
        assert not (tmp_path / "new").exists()
    assert "tolerates 0 faulty" in run(f"loyal cluster init {tmp_path}/new --replicas 3 --fewer-faults")


@pytest.mark.parametrize("remedy", ["replace", "edit"])
def test_a_crash_stop_replica_refuses_to_restart_in_one_sentence_whose_remedies_work(tmp_path, at_end, remedy):
    cluster = Cluster(tmp_path / "cluster", at_end, "--replicas 3 --fault-model crash-stop")
    kill(Local(cluster, 2).pid())

    def up(*options):
        done = subprocess.run(["loyal", "cluster", "up", cluster.folder, "--only", "2", *options], capture_output=True,
                              text=True, env=environment())
        assert done.returncode == 1
        return done.stdout, done.stderr.splitlines()

    table, (sentence,) = up()
    assert table.endswith("  stopped for good\n")
    assert sentence.startswith("replica 2 cannot restart: ") and "crash-stop" in sentence
    document, errors = up("-w", "json")
    (row,) = json.loads(document)["replicas"]
    assert (row["state"], row["stopped_for_good"]) == ("died: exit code 70", True)
    assert json.loads(errors[-1])["error"]["code"] == "replica_died"

    if remedy == "replace":
        assert "`loyal members replace 2`" in sentence
        cluster.loyal("members replace 2")
    else:
        edit(cluster.folder / "cluster.toml", 'crash_mode = "stop"', 'crash_mode = "recovery"')
        cluster.loyal("cluster up")
    soon(lambda: cluster.json("status", None)["condition"] == "healthy")
