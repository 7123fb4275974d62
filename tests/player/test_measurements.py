"""The figures of runs and sweeps: traitors' actions, the rate, the costs per commit and the CPU model."""
import collections
import csv
import json
import re

import pytest
from conftest import ROOT, loyal

HEAD = "title = 't'\nparagraph = 'p'\ntimes = {before = 0.3, during = 0.5, after = 0.2}\n"
WRITER = "workload = {clients = 1, reads = 0, cas = 0, pause = '0ms'}\n"
OLD_RUN_COLUMNS = ("scenario,variant,settings,fault_model,replicas,f,traitors,behavior,result,ops_per_s,p50_ms,p99_ms,"
                   "longest_gap_s,recovery_s,view_changes,messages_per_op,operations,detail,runner,seed,version,"
                   "trace_hash,replay,")


def run(directory, text, *words, code=0):
    """Returns the output and the verdict of one run."""
    (directory / "s.toml").write_text(HEAD + text)
    done = loyal("lab", "run", "s.toml", "--seed", 1, "--out", ".", *words, code=code, cwd=directory)
    return done.stdout, json.loads((directory / "verdict.json").read_text())


def sweep(directory, *words, text=None):
    if text is not None:
        (directory / "s.toml").write_text(HEAD + text)
        words = ("s.toml", *words)
    done = loyal("lab", "sweep", *words, "--seeds", 1, "--runs-csv", "runs.csv", cwd=directory)
    return done, list(csv.DictReader((directory / "runs.csv").open()))


def write_idle_traitor(directory):
    (directory / "late.toml").write_text("[[rule]]\nkind = 'vote'\nview = 999\ndrop = true\n")


@pytest.mark.parametrize("runner", [["--sim"], []], ids=["sim", "real"])
def test_a_run_counts_the_actions_of_each_traitor_even_after_its_fault_is_cleared(tmp_path, runner):
    write_idle_traitor(tmp_path)
    output, verdict = run(tmp_path, "expect = {live = 'either', beyond_model = true}\n"
                          "step = [{at = 0, fault = '2 script=late.toml'}, {at = 0, fault = '3 silent'},"
                          "{at = 0.7, fault = '3 none'}]", "--set", "times.after=0.2", *runner)
    assert verdict["result"] == "safe" and verdict["actions"].keys() == {"2", "3"}
    assert verdict["actions"]["2"] == 0 and verdict["actions"]["3"] > 0
    assert "safe, 1/2 never acted" in output and "replica 2 never acted; replica 3 acted" in output
    loyal("lab", "report", tmp_path)
    assert "replica 2 never acted" in (tmp_path / "report.html").read_text()


def test_a_run_whose_traitor_never_acts_is_not_as_expected_unless_the_scenario_allows_it(tmp_path):
    write_idle_traitor(tmp_path)
    text = "step = [{at = 0.3, fault = '2 script=late.toml'}]\n"
    output, verdict = run(tmp_path, text, "--sim", code=1)
    assert verdict["verdict"] == "violated" and "replica 2 never acted; give it" in output
    run(tmp_path, text + "expect.traitors_act = false", "--sim")


def test_the_delay_of_a_traitor_file_is_exact_in_the_simulator(tmp_path):
    for ms in (1, 10, 11):
        (tmp_path / f"{ms}.toml").write_text(f"[[rule]]\nkind = 'propose'\ndelay = '{ms}ms'\n")
    _, rows = sweep(tmp_path, "--traitors", "0,1", "--behaviors", "script=1.toml,script=10.toml,script=11.toml",
                    text=WRITER.replace("0ms", "23ms") + "cluster.delay = '2ms'")
    base, *delayed = [float(row["p50_ms"]) for row in rows]
    assert [each - base for each in delayed] == pytest.approx([1, 10, 11], abs=0.5)


def test_a_request_that_never_ends_is_shown_and_fails_a_bound_on_latency(tmp_path):
    text = ("workload = {reads = 0, timeout = '200ms'}\nstep = [{at = 0.7, net = 'all -> all cut'}]\n"
            "expect = {live = 'either', p50_ms = {max = 1000}}")
    output, verdict = run(tmp_path, text, "--sim", code=1)
    during = verdict["phases"]["during"]
    assert (during["unanswered"], during["p99_ms"]) == (4, 200) and during["p50_ms"] < 20
    assert f"4 of {during['requests']} due during" in output and ">200.0" in output
    assert [reason.endswith("requests never ended") for reason in verdict["reasons"]] == [True]
    assert "Requests that never ended" in (tmp_path / "report.html").read_text()
    done, (row,) = sweep(tmp_path, text=text)
    assert row["unanswered"] == "4" and ">=200" in done.stdout and "lower bound" in done.stderr


@pytest.mark.parametrize("runner", [["--sim"], []], ids=["sim", "real"])
def test_at_a_fixed_rate_a_stall_delays_every_request_that_was_due_during_it(tmp_path, runner):
    text = ("workload = {clients = 2, rate = 200, reads = 0}\nstep = [{at = 0.3, pause = 'all 500ms'}]\n"
            "expect.live = 'either'")
    during = run(tmp_path, text, *runner)[1]["phases"]["during"]
    assert during["requests"] == pytest.approx(100, abs=2) and during["p50_ms"] > 200


def test_a_sweep_marks_an_idle_traitor_and_counts_its_messages(tmp_path):
    write_idle_traitor(tmp_path)
    done, (none, idle, liar) = sweep(tmp_path, "--traitors", "0,1", "--behaviors", "script=late.toml,lie-to-clients",
                                     "--plot", "grid.svg", text=WRITER)
    assert (tmp_path / "runs.csv").read_text().startswith(OLD_RUN_COLUMNS)
    assert (none["actions"], idle["actions"], idle["actions_by_traitor"], idle["result"]) == ("", "0", "0=0", "safe")
    assert int(liar["actions"]) > 0
    assert done.stdout.count("safe, never acted") == (tmp_path / "grid.svg").read_text().count("never acted") == 1
    assert float(idle["messages_per_commit"]) == pytest.approx(float(none["messages_per_commit"]), rel=0.03)
    assert float(idle["messages_per_op"]) == pytest.approx(float(none["messages_per_op"]), rel=0.03)


def test_a_sweep_gives_a_straggler_to_the_behaviors_that_need_one(tmp_path):
    _, rows = sweep(tmp_path, "--traitors", 1, "--behaviors", "feed-slowly,bad-state-transfer")
    assert [int(row["actions"]) > 0 for row in rows] == [True, True]


def test_the_costs_per_commit_agree_with_the_recorded_messages(tmp_path):
    text = ("workload = {clients = 0, people = ['Ada']}\n"
            "step = [{at = 0.4, ask = 'ada put a 1'}, {at = 0.6, ask = 'ada put b 2'}]")
    cost = run(tmp_path, text, "--sim")[1]["per_commit"]
    messages = json.loads((tmp_path / "record.json").read_text())["messages"]
    sent = collections.Counter(each["kind"] for each in messages if 0.3 <= each["sent"] < 0.8)
    assert cost["commits"] == 2 and sent["PROPOSE"] == 6
    for kind in ("SUBMIT", "PROPOSE", "VOTE", "REPLY"):
        assert cost["by_kind"][kind]["messages"] == sent[kind] / 2 > 0
    for unit in ("messages", "bytes"):
        assert cost[unit] == pytest.approx(sum(each[unit] for each in cost["by_kind"].values()))


def test_the_simulator_delivers_the_rate_or_says_what_limits_it(tmp_path):
    done, rows = sweep(tmp_path, "--set", "workload.rate=400,1000,5000", text="workload.clients = 2")
    assert [float(row["ops_per_s"]) for row in rows[:2]] == pytest.approx([400, 1000], rel=0.01)
    assert [row["rate_limit"] for row in rows[:2]] == ["", ""]
    assert f"{float(rows[2]['ops_per_s']):.0f} of the requested 5000" in rows[2]["rate_limit"]
    assert "raise workload.clients" in done.stderr
    _, verdict = run(tmp_path, "workload.rate = 1000\ncluster.message_us = 500", "--sim")
    assert "of a core" in verdict["rate_limit"] and "raise" not in verdict["rate_limit"]


def test_a_simulated_client_pauses_for_exactly_the_given_time(tmp_path):
    run(tmp_path, "workload = {clients = 1, pause = '3ms'}", "--sim")
    history = [json.loads(line) for line in (tmp_path / "history.jsonl").open()]
    assert {later["call"] - earlier["ret"] for earlier, later in zip(history, history[1:])} == {3_000_000}


def test_cpu_time_is_free_by_default_and_otherwise_makes_large_clusters_slower(tmp_path):
    _, rows = sweep(tmp_path, "--set", "cluster.replicas=4,10", "--set", "cluster.cpu=free,measured",
                    text=WRITER.replace("0ms", "10ms"))
    free_4, free_10, charged_4, charged_10 = [float(row["p50_ms"]) for row in rows]
    assert free_10 < 1.2 * free_4 < charged_4 < charged_10 / 1.3
    output, verdict = run(tmp_path, "", "--sim")
    assert "not charged" in output and verdict["cpu_costs"] is None and verdict["per_commit"]["cpu_ms"] is None


def test_each_cpu_cost_is_charged_for_its_own_kind_of_work(tmp_path):
    def cpu_ms(cost):
        output, verdict = run(tmp_path, WRITER.replace("0ms", "10ms") + f"cluster.{cost}", "--sim")
        assert "charged: " in output and "charged: " in (tmp_path / "report.html").read_text()
        return verdict["per_commit"]["cpu_ms"]

    assert cpu_ms("block_us = 1000") == pytest.approx(1, rel=0.05)
    assert cpu_ms("sign_us = 500") == pytest.approx(1, rel=0.05), "the primary signs a block and a vote"
    assert cpu_ms("verify_us = 100") > 0.1 and cpu_ms("byte_ns = 100") > 0.1


@pytest.mark.parametrize("setting, remedy", [("cpu=fast", "free, measured"), ("sign_us=-1", "100000")])
def test_invalid_cpu_costs_are_refused(tmp_path, setting, remedy):
    assert remedy in loyal("lab", "run", "steady-load", "--set", f"cluster.{setting}", code=2, cwd=tmp_path).stderr


def test_the_simulator_counts_the_messages_per_commit_of_real_processes_within_ten_percent(tmp_path):
    # With the same rate, both kinds of run have the same share of heartbeats and clock probes. The probes are more
    # frequent in the first two seconds.
    text = (ROOT / "lab/scenarios/cluster-sizes.toml").read_text()
    (tmp_path / "sizes.toml").write_text(text.replace('pause = "0ms"', "rate = 20"))
    words = ["sizes.toml", "--set", "cluster.replicas=4,7", "--set", "times.before=3", "--set", "times.during=3"]
    simulated, real = sweep(tmp_path, *words)[1], sweep(tmp_path, *words, "--real")[1]
    assert len(real) == 6
    if any(row["rate_limit"] or float(row["p99_ms"]) > 25 for row in real):
        pytest.skip("the machine is too busy for a measurement")
    for ours, theirs in zip(simulated, real):
        # If the kernel delays one vote, a fast commit takes a second round of votes.
        second_rounds = 0
        if ours["variant"] == "fast commits":
            one_round, votes = (float(re.search("VOTE=([^;]+)", row["messages_by_kind"])[1]) for row in (ours, theirs))
            assert 0.9 * one_round <= votes <= 2.2 * one_round
            second_rounds = votes - one_round
        assert float(ours["messages_per_commit"]) == pytest.approx(
            float(theirs["messages_per_commit"]) - second_rounds, rel=0.1)
