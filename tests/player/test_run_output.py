"""`loyal lab run` prints every step, and no figure for what did not happen."""
import json
import signal
import subprocess

import pytest
from conftest import LOYAL, loyal

SCENARIO = """title = 't'
paragraph = 'p'
times = {before = 0.5, during = 2, after = 1}
expect = {live = 'either', beyond_model = true}
workload.pause = '50ms'
"""


def run(directory, more):
    (directory / "s.toml").write_text(SCENARIO + more)
    done = loyal("lab", "run", directory / "s.toml", "--sim", "--seed", 1, "--out", directory)
    return done, json.loads((directory / "verdict.json").read_text())


def test_lab_run_reports_no_recovery_time_if_the_cluster_never_recovers(tmp_path):
    done, verdict = run(tmp_path, "step = [{at = 0.5, fault = '0,1 silent'}]")
    assert (verdict["live"], verdict["recovery_s"], verdict["phases"]["after"]["ok"]) == (False, None, 0)
    assert "first response" not in done.stdout and ", - ms" in done.stdout


def test_lab_run_reports_a_recovery_time_only_if_a_fault_was_injected(tmp_path):
    assert run(tmp_path, "")[1]["recovery_s"] is None
    assert run(tmp_path, "step = [{at = 0.5, fault = '0 silent'}]")[1]["recovery_s"] > 0


def test_lab_run_reports_lost_liveness_if_the_cluster_serves_reads_but_no_writes(tmp_path):
    _, verdict = run(tmp_path, "workload.timeout = '300ms'\nrunners = ['sim']\n"
                               "step = [{at = 0.5, split = '0 | 1 | 2 | 3 kinds=PROPOSE,BLOCKS'}]")
    assert verdict["phases"]["after"]["ok"] > 0
    assert (verdict["live"], verdict["recovery_s"]) == (False, None)


def test_lab_run_reports_no_recovery_time_with_more_than_f_byzantine_replicas(tmp_path):
    done = loyal("lab", "run", "one-traitor-too-many", "--sim", "--seed", 1, "--out", tmp_path, "-w", "json")
    assert json.loads(done.stdout)["recovery_s"] is None


@pytest.mark.parametrize("own_seed", ["", "seed = 5  # a comment\n"])
def test_the_output_directory_holds_one_run_which_its_scenario_repeats(tmp_path, own_seed):
    out, file = tmp_path / "out", tmp_path / "s.toml"
    short = SCENARIO.replace("during = 2, after = 1", "during = 0.2, after = 0.2")
    file.write_text(short + "variant = [{name = 'a'}, {name = 'b'}]")
    loyal("lab", "run", file, "--sim", "--messages", "--shiviz", "--out", out)
    (out / "notes.txt").write_text("not the lab's")
    file.write_text(short + own_seed)
    first = json.loads(loyal("lab", "run", file, "--sim", "--seed", 77, "--out", out, "-w", "json").stdout)
    assert {each.name for each in out.iterdir()} == {
        "history.jsonl", "notes.txt", "record.json", "report.html", "scenario.toml", "verdict.json"}
    again = json.loads(loyal("lab", "run", out / "scenario.toml", "--sim", "--out", out, "-w", "json").stdout)
    assert (again["seed"], again["trace_hash"]) == (77, first["trace_hash"])


@pytest.mark.parametrize("store", ["loyal", "last-write-wins"])
def test_a_simulated_run_prints_every_step_with_its_time(tmp_path, store):
    done, _ = run(tmp_path, f"cluster.store = '{store}'\nworkload.clients = 0\nworkload.people = ['Ada']\n"
                            "step = [{at = 0.61, clock = '1 offset=7ms'}, {at = 0.61, clock = '2 offset=9ms'},"
                            " {at = 0.63, ask = 'ada put x hello'}]")
    for time, word in [("0.61", "replica 1"), ("0.61", "replica 2"), ("0.63", "hello")]:
        assert any(line.split()[0] == time and word in line for line in done.stderr.splitlines()), done.stderr


def test_a_step_for_a_replica_that_is_down_in_a_crash_loop_takes_effect_when_it_is_back(tmp_path):
    # Replica 1 is down from 1 s to 4 s, which is longer than an admin command waits.
    steps = "step = [{at = 0.5, fault = '1 crash-recovery --every 500ms --down 3s'}, {at = 1.5, fault = '1 none'}]"
    (tmp_path / "s.toml").write_text(SCENARIO + steps)
    done = loyal("lab", "run", tmp_path / "s.toml", "--out", tmp_path / "run")
    assert done.returncode == 0, done.stdout


def test_an_interrupted_run_names_the_command_that_a_replica_in_a_crash_loop_had_not_confirmed(tmp_path):
    steps = "step = [{at = 0.5, fault = '1 crash-recovery --every 200ms --down 10m'}, {at = 8, fault = '1 forge'}]"
    (tmp_path / "s.toml").write_text(SCENARIO.replace("during = 2", "during = 60") + steps)
    command = [LOYAL, "lab", "run", tmp_path / "s.toml", "--out", tmp_path / "run"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as process:
        assert any("forge" in line for line in process.stderr)
        process.send_signal(signal.SIGINT)
        process.communicate(timeout=60)
    reasons = " ".join(json.loads((tmp_path / "run/verdict.json").read_text())["reasons"])
    assert 'replica 1 had not confirmed the command "fault byzantine forge" when the run ended' in reasons
    assert "the run was interrupted" in reasons
