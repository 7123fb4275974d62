"""Sweeps over traitors: their results, their rows and replays, and their grid."""
import csv
import json
import os
import shlex
from xml.etree import ElementTree

import pytest
from conftest import PHONE, loyal

SVG = "{http://www.w3.org/2000/svg}"
SCENARIO = """title = 'Short'
paragraph = 'p'
times = {before = 0.3, during = 3, after = 0.2}
workload.pause = '80ms'
"""


def sweep(directory, *words, more="", **options):
    (directory / "it's.toml").write_text(SCENARIO + more)
    done = loyal("lab", "sweep", "it's.toml", *words, "--runs-csv", "runs.csv", cwd=directory, **options)
    return done, list(csv.DictReader((directory / "runs.csv").open()))


def replay(directory, row):
    code = int(row["result"] in ("forked", "wrong"))
    return json.loads(loyal(*shlex.split(row["replay"])[1:], "-w", "json", cwd=directory, code=code).stdout)


def test_a_sweep_shows_failures_only_beyond_f_byzantine_replicas_and_is_reproducible(tmp_path):
    done, rows = sweep(tmp_path, "--behaviors", "silent,lie-to-clients,collude", "--seed", 5, "--plot", "grid.svg")
    beyond = {"silent": "stalled", "lie-to-clients": "wrong", "collude": "forked"}
    assert [(row["behavior"], row["traitors"], row["result"]) for row in rows] == [("", "0", "safe")] + [
        cell for name, result in beyond.items() for cell in [(name, "1", "safe"), (name, "2", result)]]
    version = json.loads(loyal("version", "-w", "json").stdout)["version"]
    for row in rows:
        assert (row["seed"], row["version"], row["runner"]) == ("5", version, "sim")
        again = replay(tmp_path, row)
        assert (again["trace_hash"], again["result"]) == (row["trace_hash"], row["result"])

    lines = {}
    for text in ElementTree.parse(tmp_path / "grid.svg").iterfind(f"*[@class='results']/{SVG}text"):
        lines.setdefault(text.get("y"), []).append(text.text)
    drawn = {line[0]: line[1:] for line in lines.values()}
    for name, result in beyond.items():
        (printed,) = [line.split()[1:] for line in done.stdout.splitlines() if line.startswith(name + " ")]
        assert printed[::3] == ["safe", "safe", result]
        figures = [row[each] for row in rows if row["behavior"] in ("", name) for each in ("ops_per_s", "p99_ms")]
        assert [float(cell.strip("*>=-").replace(",", "") or 0) for i, cell in enumerate(printed) if i % 3] == \
            pytest.approx([float(each or 0) for each in figures], rel=0.01)
        assert drawn[name][:3] == ["safe", "safe", result]
        rates = [float(row["ops_per_s"]) for row in rows if row["behavior"] in ("", name)]
        assert [float(cell) for cell in drawn[name][3:6]] == pytest.approx(rates, abs=0.51)


def test_a_sweep_computes_the_fault_threshold_f_from_the_cluster_size_and_the_fault_model(page, tmp_path):
    _, rows = sweep(tmp_path, "--traitors", "f..f+1", "--behaviors", "silent", "--replicas", "4,5",
                    "--models", "byzantine,crash", "--plot", "grid.html")
    assert [(row["fault_model"], row["replicas"], row["traitors"]) for row in rows[1::2]] == [
        ("byzantine", "4", "2"), ("byzantine", "5", "2"), ("crash-recovery", "4", "2"), ("crash-recovery", "5", "3")]
    assert [row["result"] == "stalled" for row in rows[:4]] == [False, True, False, True]
    page.open((tmp_path / "grid.html").as_uri(), PHONE, player=False)
    assert page.js("return document.documentElement.scrollWidth <= innerWidth")


def test_a_sweep_accepts_crash_stop_and_crash_recovery_as_fault_models(tmp_path):
    models = ["byzantine", "crash-stop", "crash-recovery"]
    _, rows = sweep(tmp_path, "--traitors", 1, "--behaviors", "lie-to-clients", "--models", ",".join(models),
                    more="cluster = {fault_model = 'crash', crash_mode = 'stop'}")
    assert [(row["fault_model"], row["result"]) for row in rows] == [
        ("byzantine", "safe"), ("crash-stop", "wrong"), ("crash-recovery", "wrong")]


def test_a_sweep_can_run_every_byzantine_behavior_with_its_default_parameters(tmp_path):
    _, rows = sweep(tmp_path, "--traitors", 1, "--set", "times.during=0.2")
    assert len({row["behavior"] for row in rows}) >= 33
    assert {row["result"] for row in rows} <= {"safe", "stalled"}


def test_a_sweep_runs_every_combination_of_the_given_faults_and_the_scenario_variants(tmp_path):
    _, rows = sweep(tmp_path, "--set", "step.1.fault=3 forge;2,3 silent", "--seeds", 1,
                    more="step = [{at = 0.3, fault = '0 equivocate'}]\n"
                         "variant = [{name = 'of four'}, {name = 'of seven', cluster.replicas = 7}]")
    assert [(row["variant"], row["traitors"], row["behavior"], row["result"]) for row in rows] == [
        ("of four", "1", "forge", "safe"), ("of four", "2", "silent", "stalled"),
        ("of seven", "1", "forge", "safe"), ("of seven", "2", "silent", "safe")]
    assert replay(tmp_path, rows[3])["trace_hash"] == rows[3]["trace_hash"]


def test_a_sweep_runs_on_real_processes_and_shows_its_progress(tmp_path):
    done, (row,) = sweep(tmp_path, "--traitors", 2, "--behaviors", "silent", "--real")
    assert (row["runner"], row["result"], row["recovery_s"], row["trace_hash"]) == ("real", "stalled", "", "")
    assert "--sim" not in row["replay"] and "1 of 1 runs" in done.stderr


def test_a_sweep_reports_an_unknown_result_and_no_measurements_for_a_run_that_cannot_start(tmp_path):
    done, (row,) = sweep(tmp_path, "--traitors", 0, "--real", code=1, env={**os.environ, "TMPDIR": "/proc"})
    assert (row["result"], row["ops_per_s"], row["operations"]) == ("unknown", "", "")
    assert "1 of 1 runs failed" in done.stderr and "interrupted" not in done.stderr


@pytest.mark.parametrize("words, remedy", [
    ("sweep", "--traitors 0..f+1"), ("sweep --traitors 4", "use 0 to 3"), ("sweep --traitors many", "f or f+1"),
    ("sweep --traitors 2..f", "is empty"), ("sweep --behaviors lazy", "equivocate"),
    ("sweep equivocating-primary --traitors 1", "steady-load"), ("sweep twins --real", "omit --real"),
    ("sweep --replicas 4 --set cluster.replicas=7", "varied twice"),
    ("sweep --traitors 1 --real --jobs 2", "omit --jobs"),
    ("sweep --traitors 1 --runs-csv missing/runs.csv", "check that its directory exists"),
    ("run steady-load --set traitors.count=1", "traitors.behavior="), ("run steady-load --set x", "SETTING=VALUE"),
    ("run last-write-wins --set cluster.replicas=7", "--variant")])
def test_invalid_sweep_options_are_refused_with_advice_on_how_to_fix_them(tmp_path, words, remedy):
    done = loyal("lab", *words.split(), code=2, cwd=tmp_path)
    assert remedy in done.stderr and done.stdout == ""
