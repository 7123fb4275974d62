"""The scenario step that replaces a member, in the simulator and on real processes."""
import json

import pytest
from conftest import loyal
from test_reports import open_report

HEAD = "title = 't'\nparagraph = 'p'\n"
VIEWS_PER_EPOCH = 10 ** 9


def run(directory, scenario, *words, code=0):
    if "\n" in scenario:
        (directory / "s.toml").write_text(HEAD + scenario)
        scenario = "s.toml"
    done = loyal("lab", "run", scenario, "--seed", 1, "--out", "out", *words, cwd=directory, code=code)
    if code == 2:
        return done.stderr
    return (json.loads((directory / "out" / name).read_text()) for name in ("verdict.json", "record.json"))


def replacements(record):
    return [fact for fact in record["facts"] if fact["what"] == "replaced"]


@pytest.mark.parametrize("runner", [["--sim"], []], ids=["sim", "real"])
def test_one_run_shows_an_attack_its_evidence_and_the_replacement(tmp_path, runner):
    verdict, record = run(tmp_path, "replace-traitor", *runner)
    (replaced,) = replacements(record)
    assert replaced["who"] == 0 and min(found["at"] for found in record["evidence"]) < replaced["at"]
    assert not [event for event in record["events"] if event["kind"] in ("crash", "restart")]
    last = {sample["replica"]: sample for sample in record["samples"] if sample["up"]}
    assert sorted(last) == [0, 1, 2, 3] and {each["view"] // VIEWS_PER_EPOCH for each in last.values()} == {1}
    assert last[0]["role"] in ("primary", "backup") and last[0]["fault"] == "none"
    assert 0 < verdict["view_changes"] < 100
    assert "a new machine with a new key replaced replica 0" in (tmp_path / "out/report.html").read_text()


def test_the_player_narrates_a_replacement(page, tmp_path):
    run(tmp_path, "workload = {clients = 0, people = ['Ada']}\ntimes = {before = 0.2, during = 1, after = 0.5}\n"
        "step = [{at = 0.2, replace = 0}, {at = 1.2, ask = 'ada put seat 1'}]\n", "--sim")
    open_report(page, tmp_path / "out")
    page.js("lab.move((playback) => playback.go(0))")
    assert "A new machine with a new key replaces replica 0" in " ".join(page.to_the_end())


def test_the_state_of_the_machine_that_replaces_a_traitor_is_checked(tmp_path):
    _, record = run(tmp_path, "replace-traitor", "--sim")
    text = (tmp_path / "out/record.json").read_text()
    digest = [sample["digest"] for sample in record["samples"] if sample["replica"] == 0][-1]
    assert text.count(f'"0":"{digest}"') == 1
    (tmp_path / "out/record.json").write_text(text.replace(f'"0":"{digest}"', f'"0":"{digest[::-1]}"'))
    loyal("lab", "report", tmp_path / "out")
    assert f"{digest[::-1][:8]}" in (tmp_path / "out/report.html").read_text().split("at replica 0")[0][-40:]


def test_the_new_member_votes_so_that_the_cluster_tolerates_another_fault(tmp_path):
    steps = "times = {{before = 0.3, during = 2.2, after = 1.5}}\nworkload.timeout = '500ms'\n" \
            "step = [{{at = 0.3, fault = '2 silent'}}, {}{{at = 2, kill = 1}}]\n"
    assert next(run(tmp_path, steps.format(""), "--sim", code=1))["result"] == "stalled"
    assert next(run(tmp_path, steps.format("{at = 0.5, replace = 2}, "), "--sim"))["result"] == "safe"


@pytest.mark.parametrize("runner", [["--sim"], []], ids=["sim", "real"])
def test_replacements_follow_each_other_and_the_old_member_may_be_down(tmp_path, runner):
    _, record = run(tmp_path, "times = {before = 0.5, during = 1, after = 0.5}\n"
                    "step = [{at = 0.5, kill = 3}, {at = 0.5, replace = 3}, {at = 0.5, replace = 1}]\n", *runner)
    assert [fact["who"] for fact in replacements(record)] == [3, 1]


@pytest.mark.parametrize("runner", [["--sim"], []], ids=["sim", "real"])
def test_a_network_fault_outlasts_the_start_of_an_epoch(tmp_path, runner):
    _, record = run(tmp_path, "times = {before = 0.5, during = 2.5, after = 0.5}\nworkload = {clients = 1, reads = 0}\n"
                    "step = [{at = 0.5, net = 'all -> clients delay=100ms'}, {at = 0.5, replace = 3}]\n", *runner)
    (replaced,) = replacements(record)
    history = [json.loads(line) for line in (tmp_path / "out/history.jsonl").open()]
    late_ms = [(each["ret"] - each["call"]) / 1e6 for each in history
               if each["status"] == "ok" and each["call"] > record["start_ns"] + (replaced["at"] + 0.5) * 1e9]
    assert late_ms or not runner, "only a busy machine may finish the replacement after the workload"
    assert max(late_ms, default=100) >= 100


def test_a_replacement_without_a_quorum_makes_the_run_inconclusive(tmp_path):
    verdict, record = run(tmp_path, "cluster.fault_model = 'crash-stop'\n"
                          "times = {before = 0.3, during = 0.3, after = 0.2}\n"
                          "step = [{at = 0.3, kill = '1,2'}, {at = 0.4, replace = 1}]\n", "--sim", code=1)
    assert verdict["verdict"] == "inconclusive" and "replica 1 had not been replaced" in " ".join(verdict["reasons"])
    assert not replacements(record)


@pytest.mark.parametrize("scenario, error", [
    ("step = [{at = 1, replace = 'primary'}]", "one replica ID"), ("step = [{at = 1, replace = 4}]", "4"),
    ("step = [{at = 1, replace = 0}, {at = 2, kill = 0}]", "the old or the new machine"),
    ("step = [{at = 1, replace = 0, repeat = 2, every = 1}]", "the old or the new machine"),
    ("runners = ['sim']\ncluster.twins = [0]\nstep = [{at = 1, replace = 0}]", "remove twins")])
def test_an_invalid_replacement_is_refused_before_the_run(tmp_path, scenario, error):
    assert error in run(tmp_path, scenario + "\n", code=2)
