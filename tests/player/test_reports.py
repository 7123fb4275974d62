"""Reports, sweeps, and runs that end before their time."""
import csv
import itertools
import json
import os
import re
import select
import signal
import subprocess

import pytest
from conftest import DESKTOP, LOYAL, PHONE, loyal, soon
from test_lessons import INSPECTION
from test_live import replicas_in

QUICK = "title = 't'\nparagraph = 'p'\ntimes = {before = 0.5, during = 0.3, after = 0.3}\n"


def open_report(page, folder, size=DESKTOP):
    page.open((folder / "report.html").as_uri(), size, player=False)
    assert page.js("return document.querySelector('iframe').getBoundingClientRect().top") < 200, "the picture is first"
    assert page.js("return document.documentElement.scrollHeight") < (3500 if size == DESKTOP else 5000)
    assert page.js("return document.documentElement.scrollWidth <= innerWidth")
    page.driver.switch_to.frame(page.find("iframe"))
    page.until("window.lab?.playback !== undefined")


@pytest.mark.parametrize("name, sentence, size", [
    ("equivocating-primary", "Replica 0 equivocates", DESKTOP), ("lossy-network", "is lost", PHONE),
    ("one-traitor-too-many", "become Byzantine", DESKTOP), ("liars-of-seven", "traitor", DESKTOP),
    ("last-write-wins", "5 s behind", PHONE), ("twins", "is partitioned", DESKTOP)])
def test_the_html_report_replays_and_narrates_the_injected_fault(page, tmp_path, name, sentence, size):
    verdict = json.loads(loyal("-w", "json", "lab", "run", name, "--sim", "--seed", 1, "--out", tmp_path).stdout)
    open_report(page, tmp_path, size)
    broken = [found["at_s"] for found in verdict["violations"] if found["property"] != "live"]
    assert page.text("#say").startswith("Safety violated") == bool(broken)
    assert all(at_s > 1.5 for at_s in broken), "nothing is marked before the fault"
    page.js("lab.move((p) => p.go(0))")
    assert sentence in " ".join(page.to_the_end())
    assert page.js(INSPECTION, 25, False) == []


def test_the_html_report_of_a_run_on_real_processes_shows_delivered_and_lost_client_messages(page, tmp_path):
    (tmp_path / "s.toml").write_text(
        QUICK + "workload.people = ['Ada']\nexpect.live = 'either'\nstep = [{at = 0.4, ask = 'ada put k v'}, "
        "{at = 0.5, net = 'clients -> all cut'}, {at = 0.8, net = 'heal'}]")
    loyal("lab", "run", tmp_path / "s.toml", "--out", tmp_path)
    open_report(page, tmp_path)
    flights = page.js("return lab.playback.show.flights.map((f) => [f.from, f.to, f.r === null])")
    assert [999, 0, True] in flights and [0, 999, False] in flights and [1004, 0, False] in flights
    before = (tmp_path / "report.html").read_text()
    loyal("lab", "report", tmp_path)
    assert (tmp_path / "report.html").read_text() == before


def test_the_report_of_a_run_on_real_processes_does_not_show_a_round_trip_probe_as_a_rejected_read(page, tmp_path):
    """A client probes the replicas once their responses show that they are distant."""
    (tmp_path / "s.toml").write_text(
        "title = 't'\nparagraph = 'p'\ncluster.geography = 'world'\nworkload = {clients = 0, people = ['Ada']}\n"
        "step = [{at = 0.1, ask = 'ada put k v'}, {at = 0.2, ask = 'ada put k w'}]")
    loyal("lab", "run", tmp_path / "s.toml", "--out", tmp_path)
    open_report(page, tmp_path)
    kinds = page.js("return lab.playback.show.flights.filter((f) => f.from >= 1000 || f.to >= 1000).map((f) => f.kind)")
    assert set(kinds) == {"SUBMIT", "REPLY"}


def test_on_real_processes_only_a_repeated_request_to_the_same_replica_is_shown_as_a_retry(page, tmp_path):
    """A real run knows only when a replica read a request, and a paused replica reads it late."""
    (tmp_path / "s.toml").write_text(
        QUICK + "workload = {clients = 0, people = ['Ada']}\nstep = [{at = 0.5, ask = 'ada get k'}]")
    loyal("lab", "run", tmp_path / "s.toml", "--sim", "--out", tmp_path)
    record = json.loads((tmp_path / "record.json").read_text())
    read = next(message for message in record["messages"] if message["kind"] == "READ")
    record["simulated"] = False
    record["messages"] = [{**read, "to": to, "sent": at, "received": at} for to, at in ((0, 0.6), (1, 0.7), (0, 0.8))]
    (tmp_path / "record.json").write_text(json.dumps(record))
    loyal("lab", "report", tmp_path)
    open_report(page, tmp_path)
    assert page.js("return lab.playback.show.flights.filter((f) => f.from === 1000).map((f) => f.plain)") == [
        "read", "read", "again"]


def test_each_finding_of_a_report_explains_its_own_result(page, tmp_path):
    loyal("lab", "run", "one-traitor-too-many", "--sim", "--seed", 1, "--out", tmp_path)
    page.open((tmp_path / "report.html").as_uri(), player=False)
    findings = page.text(".findings")
    assert "Agreement violated: correct replicas had different states at the same height" in findings
    assert "Linearizability holds: one order of all operations explains every result" in findings
    assert "Durability undecided: the run does not show whether every acknowledged write" in findings
    assert "Liveness violated: operations stopped completing" in findings


def timeline_in(page):
    return page.js("return JSON.parse(document.getElementById('data').textContent)[0].timeline")


@pytest.mark.parametrize("outage", ["one-traitor-too-many", "step = [{at = 1, kill = '0'}, {at = 1, kill = '1'}]"])
def test_the_longest_time_without_a_response_is_that_of_the_chart_and_the_history(page, tmp_path, outage):
    """Both outages last to the end. The lab then clears the faults, which repairs only the second cluster."""
    (tmp_path / "s.toml").write_text(f"title = 't'\nparagraph = 'p'\nexpect.live = false\n{outage}")
    loyal("lab", "run", tmp_path / "s.toml" if "=" in outage else outage, "--sim", "--seed", 1, "--out", tmp_path)
    page.open((tmp_path / "report.html").as_uri(), player=False)
    timeline = timeline_in(page)
    printed = float(re.search(r"([\d.]+) s\s+longest time without a response", page.text(".figures"))[1])
    history = map(json.loads, (tmp_path / "history.jsonl").read_text().splitlines())
    responses = [each["ret"] / 1e9 for each in history if each["status"] == "ok"]
    ends = sorted([0, *(at for at in responses if at < timeline["end"]), timeline["end"]])
    assert printed == pytest.approx(max(b - a for a, b in itertools.pairwise(ends)), abs=0.006)
    rates, width = timeline["series"]["rate"], timeline["series"]["bucket"]
    assert rates[-1] == 0
    assert printed == pytest.approx(width * max(len(list(run)) for rate, run in itertools.groupby(rates) if rate == 0),
                                    abs=2 * width)


def test_the_chart_marks_the_longest_wait_of_a_scripted_client_where_it_happened(page, tmp_path):
    (tmp_path / "s.toml").write_text(
        "title = 't'\nparagraph = 'p'\nworkload = {clients = 0, people = ['Ada']}\nexpect.live = false\n"
        "step = [{at = 0.5, ask = 'ada put k v'}, {at = 1, kill = '0'}, {at = 1, kill = '1'}, "
        "{at = 7, ask = 'ada put k w'}]")
    loyal("lab", "run", tmp_path / "s.toml", "--sim", "--seed", 1, "--out", tmp_path)
    page.open((tmp_path / "report.html").as_uri(), player=False)
    timeline = timeline_in(page)
    assert (timeline["gap"]["from"], timeline["gap"]["to"], timeline["end"]) == (7, 8, 8)
    assert re.search(r"1.00 s\s+longest wait for a response", page.text(".figures"))


def started(tmp_path, *words):
    (tmp_path / "temporary").mkdir()
    return subprocess.Popen([LOYAL, "lab", "run", *words, "--out", tmp_path / "out"], stdout=subprocess.PIPE, text=True,
                            stderr=subprocess.DEVNULL, env={**os.environ, "TMPDIR": str(tmp_path / "temporary")})


def test_killing_the_lab_leaves_no_replica_processes_or_temporary_files(tmp_path):
    with started(tmp_path, "paused-primary") as lab:
        soon(lambda: len(list(tmp_path.glob("temporary/*/cluster/data/*/running"))) == 4, "four replicas")
        processes = [os.pidfd_open(pid) for pid in replicas_in(tmp_path / "temporary")]
        lab.kill()
    soon(lambda: not list((tmp_path / "temporary").iterdir()), "an empty folder")

    assert len(select.select(processes, [], [], 0)[0]) == 4


def test_an_interrupted_lab_run_keeps_finished_results_and_marks_the_rest_inconclusive(tmp_path):
    (tmp_path / "s.toml").write_text(QUICK + "expect.live = 'either'\nvariant = [{name = 'first'}, "
                                     "{name = 'long', times = {after = 300}}, {name = 'third'}]")
    with started(tmp_path, tmp_path / "s.toml") as lab:
        soon(lambda: (tmp_path / "out/record-3.json").exists() and replicas_in(tmp_path / "temporary"), "the second")
        lab.send_signal(signal.SIGINT)
        said = lab.communicate(timeout=60)[0]
    assert lab.returncode == 1 and "violated" not in said and "BROKEN" not in said
    verdict = json.loads((tmp_path / "out/verdict.json").read_text())
    assert [each["verdict"] for each in verdict["variants"]] == ["as-expected", "inconclusive", "inconclusive"]
    assert all(each["violations"] == [] for each in verdict["variants"])
    assert not list((tmp_path / "temporary").iterdir())
    loyal("lab", "report", tmp_path / "out")


def test_a_scenario_variant_that_cannot_start_does_not_stop_the_other_variants(tmp_path):
    (tmp_path / "s.toml").write_text(QUICK + "expect.live = 'either'\nvariant = [{name = 'a', runners = ['sim']}, "
                                     "{name = 'b', runners = ['sim']}, {name = 'on processes'}]")
    done = loyal("-w", "json", "lab", "run", tmp_path / "s.toml", "--out", tmp_path, code=1,
                 env={**os.environ, "TMPDIR": "/proc"})
    variants = json.loads(done.stdout)["variants"]
    assert [each["verdict"] for each in variants] == ["as-expected", "as-expected", "inconclusive"]
    assert "cannot create directory" in variants[2]["reasons"][0] and (tmp_path / "report.html").exists()


def test_a_parameter_sweep_reports_the_min_median_and_max_latency_across_seeds(page, tmp_path):
    def scenario(delay, model):
        (tmp_path / "s.toml").write_text(QUICK + f"expect.live = 'either'\ncluster.fault_model = '{model}'\n"
                                         f"step = [{{at = 0.4, net = 'all -> all delay={delay} jitter=4ms'}}]")
        return tmp_path / "s.toml"

    words = ["lab", "sweep", scenario("1ms", "byzantine"), "--set", "step.delay=0..20ms/10ms", "--seeds", 3,
             "--models", "byzantine,crash", "--csv", tmp_path / "s.csv", "--plot", tmp_path / "s.html"]
    table = loyal(*words).stdout
    assert loyal(*words, "--jobs", 1).stdout == table
    rows = {(row["series"], row["value"]): row for row in csv.DictReader((tmp_path / "s.csv").open())}
    assert len(rows) == 6
    alone = sorted(json.loads(loyal("-w", "json", "lab", "run", scenario("10ms", "crash"), "--sim", "--seed", seed,
                                    "--out", tmp_path).stdout)["phases"]["during"]["p50_ms"] for seed in (1, 2, 3))
    swept = [float(rows["crash", "10ms"][f"p50_ms_{which}"]) for which in ("min", "median", "max")]
    assert swept == pytest.approx(alone)
    page.open((tmp_path / "s.html").as_uri(), PHONE, player=False)
    assert page.js("return document.querySelectorAll('figure .line').length") == 16
    assert page.js("return document.documentElement.scrollWidth <= innerWidth")


@pytest.mark.parametrize("words, remedy", [
    (["--set", "step.delay"], "step.delay=0..200ms/25ms"), (["--set", "step.dorp=1,2"], 'no matching step has "dorp"'),
    (["--set", "timers.heartbeat_ms=50,900"], "heartbeat_ms=900"),
    (["--csv", "/nowhere/s.csv"], "check that its directory exists"), (["--models", "paxos"], "byzantine")])
def test_a_parameter_sweep_with_invalid_options_is_refused_before_any_run_starts(words, remedy):
    done = loyal("lab", "sweep", "slow-network", "--seeds", 100_000, *words, code=2)
    assert remedy in done.stderr and done.stdout == ""
