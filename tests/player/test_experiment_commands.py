"""Follows the help and the advice of the experiment commands, as a new user would, on real clusters."""
import json
import os
import re
import subprocess

import pytest
from conftest import LOYAL, loyal, running, soon

ENVIRONMENT = {name: value for name, value in os.environ.items() if name not in ("LOYAL_CLUSTER", "LOYAL_KEY")}
ENVIRONMENT["PATH"] = f"{LOYAL.parent}:{os.environ['PATH']}"


@pytest.fixture
def shell(tmp_path):
    """Runs a script in an empty directory, and stops the clusters in that directory after the test."""
    def run(script, code=0):
        done = subprocess.run(["bash", "-ec", script], cwd=tmp_path, env=ENVIRONMENT, capture_output=True, text=True,
                              timeout=120)
        assert done.returncode == code, done.stdout + done.stderr
        return done

    yield run
    for file in tmp_path.glob("*/cluster.toml"):
        loyal("cluster", "down", file.parent)


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    directory = tmp_path_factory.mktemp("experiments") / "cluster"
    try:
        loyal("cluster", "up", directory, "--base-port", 0, "--experiments")
        yield lambda *words, code=0: loyal("--cluster", directory, *words, code=code)
    finally:
        loyal("cluster", "down", directory)


def suggested_commands(text):
    return re.findall(r"^ +((?:loyal|export) .*)$", text, re.M)


def test_the_example_in_the_help_of_loyal_traitor_runs_and_shows_a_byzantine_replica_outvoted(shell):
    recipe = loyal("traitor", "--help").stdout.partition("A first experiment")[2].partition("\n\n")[0]
    output = shell("\n".join(suggested_commands(recipe))).stdout
    rows = re.findall(r"^ *(\d) +([a-z-]+) +\d+ +(\w+)$", output, re.M)
    assert rows[:4] == [(replica, "agrees", "hello") for replica in "0123"]
    assert rows[4:] == [("0", "agrees", "goodbye"), ("1", "agrees", "goodbye"), ("2", "outvoted", "hello"),
                        ("3", "agrees", "goodbye")]
    assert "accepted: goodbye" in output


def test_both_remedies_in_the_error_about_disabled_fault_injection_enable_it(shell, tmp_path):
    shell("loyal cluster up --base-port 0 && loyal put kept yes")
    separate, restart = suggested_commands(shell("loyal traitor 1 silent", code=5).stderr)
    assert "byzantine silent" in shell(f"{separate}\nloyal traitor 1 silent --cluster lab-cluster").stdout
    file = tmp_path / "loyal-cluster/cluster.toml"
    file.write_text(file.read_text().replace("experiments = false", "experiments = true"))
    output = shell(f"{restart}\nloyal get kept --timeout 60s\nloyal traitor 1 silent").stdout
    assert output.endswith("yesreplica 1: byzantine silent\n")


def test_without_a_cluster_loyal_traitor_suggests_a_command_that_starts_one_with_fault_injection_enabled(shell):
    advice = re.search(r"`(loyal cluster up .*)`", shell("loyal traitor 1 silent", code=2).stderr)[1]
    assert "byzantine silent" in shell(f"{advice}\nloyal traitor 1 silent").stdout


def test_the_loyal_traitor_command_accepts_the_crash_timing_options_listed_in_its_help(cluster):
    assert set(re.findall(r"^  (--\w+)", loyal("traitor", "--help").stdout, re.M)) == {"--after", "--every", "--down"}
    assert "crash-stop --after" in cluster("traitor", 3, "crash-stop", "--after", "10m").stdout
    assert "crash-recovery --every" in cluster("traitor", 3, "crash-recovery", "--every", "10m", "--down", "1s").stdout
    cluster("traitor", 3, "none")


def test_get_with_the_responses_option_lists_the_reply_of_every_replica_and_exits_as_a_plain_get_does(cluster):
    cluster("put", "key", "old", "--timeout", "60s")
    cluster("traitor", 3, "stale-reads")
    soon(lambda: cluster("get", "key", "--responses").stdout.count("agrees") == 4, "all replicas to execute the put")
    cluster("put", "key", "new", "--timeout", "60s")

    def caught_up():
        result = json.loads(cluster("get", "key", "--responses", "-w", "json").stdout)
        return all(each["verdict"] != "behind" for each in result["responses"]) and result

    result = soon(caught_up, "all replicas to execute the put")
    assert (result["value"], result["outvoted"]) == ("new", [3])
    assert [each["item"]["value"] for each in result["responses"]] == ["new", "new", "new", "old"]
    cluster("traitor", 3, "silent")
    missing = cluster("get", "absent", "--responses", "--timeout", "1s", code=1)
    assert re.search(r"3 +no-result", missing.stdout) and "key not found" in missing.stderr
    cluster("traitor", 3, "none")


@pytest.mark.parametrize("words", [["--prefix", "k"], ["k", "--count"], ["k", "--consistency", "stale"]])
def test_the_option_to_list_all_replica_responses_requires_a_linearizable_get_of_one_key(words):
    assert "single key" in loyal("get", *words, "--responses", code=2).stderr


def test_fault_injection_can_target_the_current_primary_and_warns_if_a_backup_gets_a_primary_only_fault(cluster):
    def primary():
        return [row["id"] for row in json.loads(cluster("status", "-w", "json").stdout)["replicas"]
                if row["role"] == "primary"]

    before = soon(primary, "a primary")[0]
    backup = (before + 2) % 4
    as_primary = re.findall(r"^  ([a-z-]+)\S* +as primary,", loyal("traitor", "--help").stdout, re.M)
    assert "equivocate" in as_primary
    note = cluster("traitor", backup, *as_primary, "double-vote").stderr.splitlines()[0]
    assert all(name in note for name in as_primary) and "double-vote" not in note
    assert f"until replica {backup} becomes the primary; the primary is now replica {before}" in note
    assert cluster("traitor", backup, "double-vote").stderr == ""
    cluster("traitor", backup, "none")

    done = cluster("traitor", "primary", "silent")
    assert (done.stdout, done.stderr) == (f"replica {before}: byzantine silent\n", "")
    cluster("put", "key", "after the view change", "--timeout", "60s")
    done = cluster("traitor", "primary", "none")
    assert not done.stdout.startswith(f"replica {before}:") and f"loyal fault clear {before}" in done.stderr
    cluster("fault", "clear")


def test_injecting_a_fault_into_the_current_primary_fails_if_the_cluster_is_stopped(shell):
    shell("loyal cluster init --base-port 0 --experiments")
    assert "cannot determine the primary" in shell("loyal traitor primary silent --timeout 200ms", code=3).stderr


def test_the_lab_live_command_refuses_an_existing_cluster_and_suggests_loyal_console_instead(shell):
    for line in "loyal --cluster 'my cluster' lab live --real", "loyal lab live --real --cluster 'my cluster'":
        done = shell(line + " --no-open", code=2)
        assert "`loyal console --cluster 'my cluster'`" in done.stderr and done.stdout == ""
    with running("lab", "live", "--real", "--no-open", env={**ENVIRONMENT, "LOYAL_CLUSTER": "mine"}) as lab:
        assert "ignores LOYAL_CLUSTER" in lab.process.stderr.readline()
