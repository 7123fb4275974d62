"""`loyal lab rules`, and the changes to the protocol in scenarios and sweeps."""
import json
import re

import pytest
from conftest import ROOT, loyal

HEAD = 'title = "t"\nparagraph = "p"\n'
WRITES = HEAD + "times = {before = 1, during = 1, after = 0.2}\nworkload = {clients = 2, reads = 0, cas = 0}\n"
SIMULATED = WRITES + 'runners = ["sim"]\n'
HALVES = """times = {before = 0.2, during = 2, after = 0.2}
workload = {clients = 0, people = ["Ada", "Ben"], timeout = "1500ms"}
step = [{at = 0.2, split = "0,1,ada | 2,3,ben"}, {at = 0.3, ask = "ada put x 1"}, {at = 0.3, ask = "ben put x 2"}]
runners = ["sim"]
timers = {heartbeat_ms = 10, order_latency_ms = 10, progress_min_ms = 80}
"""


def scenario(directory, text):
    (directory / "s.toml").write_text(text)
    return directory / "s.toml"


def run(directory, text, *words, code=0):
    done = loyal("lab", "run", scenario(directory, text), "--seed", 1, "--out", directory / "out", *words, code=code)
    return done, json.loads((directory / "out/verdict.json").read_text())


def test_the_listing_gives_every_switch_one_sentence():
    listed = json.loads(loyal("lab", "rules", "-w", "json").stdout)
    switches = re.findall(r'"([\w-]+)"', (ROOT / "consensus/rules.cpp").read_text())
    groups = {group: [rule["name"] for rule in listed if rule["group"] == group]
              for group in ["exercise", "size", "safety", "liveness", "speed"]}
    assert sorted(groups["safety"] + groups["liveness"] + groups["speed"]) == sorted(switches)
    assert groups["exercise"] == ["quorum", "second-round", "sync", "deduplication", "fencing", "availability"]
    assert groups["size"] == ["quorum=N"] and "V4-fast" in groups["safety"] and "N6-fast" in groups["speed"]
    lines = [line.split(None, 1) for line in loyal("lab", "rules").stdout.splitlines()]
    for rule in listed:
        assert re.fullmatch(r"[A-Z][^.]{30,170}\.", rule["sentence"]), rule
        assert [rule["name"], rule["sentence"]] in lines and set(rule["switches"]) <= set(switches)
    assert len({rule["sentence"] for rule in listed if rule["name"] in switches}) == len(switches)


def test_without_fast_commits_a_write_takes_one_more_message_delay(tmp_path):
    file = scenario(tmp_path, WRITES.replace("clients = 2", "clients = 1") + 'cluster.delay = "20ms"')
    done = loyal("lab", "sweep", file, "--set", "cluster.fast_commits=true,false", "--seeds", 1, "-w", "json")
    fast, slow = (point["p50_ms"]["median"] for point in json.loads(done.stdout)["points"])
    assert (fast // 20, slow // 20) == (4, 5)  # Request, proposal, one or two rounds of votes, and reply.


def test_real_replicas_commit_no_write_in_one_round_without_fast_commits(tmp_path):
    text = HEAD + """times = {before = 0.5, during = 3, after = 0.2}
workload = {clients = 1, reads = 0, cas = 0}
cluster.fast_commits = false
step = [{at = 0.5, net = "all -> all delay=40ms"}]
"""
    _, verdict = run(tmp_path, text)
    assert not verdict["simulated"] and verdict["protocol"] == {"without": [], "quorum": 3, "fast_commits": False}
    assert verdict["phases"]["during"]["p50_ms"] >= 3 * 40


@pytest.mark.parametrize("change, quorum, forks", [("quorum = 2", 2, True), ("quorum = 3", 3, False),
                                                   ('without = "quorum-overlap"', 2, True)])
def test_the_halves_of_a_cluster_fork_only_if_each_is_a_quorum(tmp_path, change, quorum, forks):
    _, verdict = run(tmp_path, HEAD + HALVES + f"cluster.{change}", "--set", "cluster.replicas=4", code=int(forks))
    assert (verdict["protocol"]["quorum"], verdict["agreement"]) == (quorum, not forks)


def test_a_sweep_varies_the_quorum_size_of_a_scenario_that_also_runs_on_real_processes(tmp_path):
    file = scenario(tmp_path, WRITES + "step = [{at = 1, kill = 3}]")
    done = loyal("lab", "sweep", file, "--set", "cluster.quorum=3,4", "--seeds", 1, "-w", "json")
    three, four = (point["ops_per_s"]["median"] for point in json.loads(done.stdout)["points"])
    assert three > 50 and four <= 2
    assert "omit --real" in loyal("lab", "sweep", file, "--set", "cluster.quorum=3,4", "--real", code=2).stderr


def test_the_reports_name_the_changes(tmp_path):
    words = "without V4-fast and R2-vote, with a quorum of 4, fast commits off"
    done, verdict = run(tmp_path, SIMULATED + '[cluster]\nwithout = ["V4-fast", "R2-vote"]\nquorum = 4\n'
                                              'fast_commits = false')
    assert verdict["protocol"] == {"without": ["V4-fast", "R2-vote"], "quorum": 4, "fast_commits": False}
    assert words in done.stdout and words in (tmp_path / "out/report.html").read_text()

    settings = ["--set", "cluster.without=V4-fast+R2-vote", "--set", "cluster.quorum=4",
                "--set", "cluster.fast_commits=false"]
    assert run(tmp_path, WRITES, *settings)[1]["trace_hash"] == verdict["trace_hash"]
    loyal("lab", "sweep", tmp_path / "s.toml", "--set", "workload.keys=1,2", *settings, "--seeds", 1,
          "--plot", tmp_path / "plot.html")
    assert words in (tmp_path / "plot.html").read_text()

    done, unchanged = run(tmp_path, SIMULATED)
    assert unchanged["protocol"] == {"without": [], "quorum": 3, "fast_commits": True}
    assert "protocol" not in done.stdout and unchanged["trace_hash"] != verdict["trace_hash"]


@pytest.mark.parametrize("text, words", [
    (WRITES + 'cluster.without = "V4-fast"', "a real replica cannot switch a rule off"),
    (WRITES + "cluster.quorum = 2", "a real replica cannot switch a rule off or change the quorum size"),
    (SIMULATED + 'cluster.without = "v4-FAST"', 'did you mean "V4-fast"'),
    (SIMULATED + 'cluster.without = ["D1", "D9"]', 'unknown rule "D9"'),
    (SIMULATED + 'cluster.without = ""', "`loyal lab rules`"),
    (SIMULATED + "cluster.quorum = 5", "2 to 4"),
    (SIMULATED + "cluster.quorum = 1", "2 to 4"),
    (SIMULATED + 'cluster.without = "quorum=two"', "invalid quorum size"),
    (SIMULATED + 'cluster = {quorum = 2, without = "availability"}', "more than one of these changes"),
    (SIMULATED + 'cluster.fast_commits = "no"', "fast_commits"),
    (SIMULATED + 'cluster.without = "D1"\nexercise = {goal = "g", solution = [{at = 1, kill = 0}]}',
     "one of the rules of the exercises"),
])
def test_an_invalid_change_is_refused_with_its_reason(tmp_path, text, words):
    assert words in loyal("lab", "run", scenario(tmp_path, text), "--out", tmp_path / "out", code=2).stderr
