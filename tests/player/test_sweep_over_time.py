"""Sweeps over time, sweeps of a traitor file's parameter, and the axes and error bars of their figures."""
import csv
import json
import re
import shlex
import statistics
from xml.etree import ElementTree

import pytest
from conftest import loyal

SVG = "{http://www.w3.org/2000/svg}"
HEAD = "title = 't'\nparagraph = 'p'\ntimes = {before = 0.4, during = 0.8, after = 0.4}\n"
SLOW_PRIMARY = """[[rule]]
kind = "heartbeat"
delay = "1ms"  # A comment.

[[rule]]
kind = "propose"
delay = "5ms"
"""


def sweep(directory, scenario, *words, **options):
    (directory / "s.toml").write_text(HEAD + scenario)
    return loyal("lab", "sweep", "s.toml", *words, cwd=directory, **options)


def rows_of(path):
    return list(csv.DictReader(path.open()))


def charts_of(path):
    return {chart.findtext(SVG + "text"): chart for chart in ElementTree.parse(path).iterfind("*[@class='chart']")}


def paths_in(chart, style):
    return [path.get("d") for path in chart.iterfind(f".//*[@class='{style}']")]


def test_the_points_over_time_are_the_medians_and_quartiles_of_the_histories(page, tmp_path):
    sweep(tmp_path, "step = [{at = 0.4, fault = '0 silent'}, {at = 1.2, fault = '0 none'}]", "--replicas", "4,7",
          "--seeds", 3, "--interval", "200ms", "--time-csv", "time.csv", "--time-plot", "time.svg",
          "--runs-csv", "r.csv")
    histories = []
    for run in rows_of(tmp_path / "r.csv"):
        if run["replicas"] == "4":
            loyal(*shlex.split(run["replay"])[1:], "--out", "out", cwd=tmp_path)
            histories.append([json.loads(line) for line in (tmp_path / "out/history.jsonl").open()])
    rows = rows_of(tmp_path / "time.csv")
    assert [row["series"] for row in rows] == ["s, cluster.replicas=4"] * 8 + ["s, cluster.replicas=7"] * 8
    for i, row in enumerate(rows[:8]):
        assert (float(row["from_s"]), float(row["to_s"])) == pytest.approx((i / 5, (i + 1) / 5))
        rates = [5 * sum(each["ret"] // 200_000_000 == i for each in history) for history in histories]
        assert [float(row[f"ops_per_s_{each}"]) for each in ("q1", "median", "q3")] == \
            statistics.quantiles(rates, method="inclusive")
        due = [[(each["ret"] - each["call"]) / 1e6 for each in history if each["call"] // 200_000_000 == i]
               for history in histories]
        slowest = [max(latencies) for latencies in due if latencies]
        assert max(map(len, due)) <= 100 and int(row["latency_runs"]) == len(slowest)
        assert not slowest or float(row["p99_ms_median"]) == pytest.approx(statistics.median(slowest), rel=1e-5)
    assert float(rows[2]["p99_ms_median"]) > 20 * float(rows[1]["p99_ms_median"]), "the stall counts where it began"
    assert ["silent" in row["steps"] for row in rows[:8]] == [i == 2 for i in range(8)]

    charts = charts_of(tmp_path / "time.svg")
    assert len(charts) == 3 and "(1) At 0.4 s, replica 0: byzantine silent" in (tmp_path / "time.svg").read_text()
    throughput = charts["Throughput (operations/s)"]
    assert len(paths_in(throughput, "limit")) == 2
    assert sum(each.count("V") for each in paths_in(throughput, "whisker")) == \
        sum(row["ops_per_s_q1"] != row["ops_per_s_q3"] for row in rows) > 0
    page.open((tmp_path / "time.svg").as_uri(), player=False)
    assert page.js("const svg = document.documentElement, box = svg.getBBox();"
                   "return [box.x, box.y, box.width - svg.width.baseVal.value, box.height - svg.height.baseVal.value]"
                   ) == [0, 0, 0, 0], "nothing is drawn outside the image"


def test_requests_that_never_end_are_shown_in_the_interval_in_which_they_were_due(tmp_path):
    sweep(tmp_path, "workload = {rate = 100, reads = 0, timeout = '100ms'}\nstep = [{at = 0.4, kill = '1,2'}]",
          "--seeds", 1, "--interval", "400ms", "--time-csv", "time.csv", "--time-plot", "time.svg")
    before, stalled = rows_of(tmp_path / "time.csv")[0:3:2]
    assert before["lower_bound"] == "" and stalled["lower_bound"] == "p50_ms p99_ms"
    assert float(stalled["ops_per_s_median"]) == 0 and float(stalled["p50_ms_median"]) >= 100
    assert float(stalled["unanswered_median"]) == pytest.approx(40, abs=4)
    charts = charts_of(tmp_path / "time.svg")
    assert "Requests that never got a response" in charts
    assert all(paths_in(chart, "thin") != [""] for caption, chart in charts.items() if "latency" in caption)


def test_a_sweep_varies_a_field_of_a_traitor_file_and_each_run_can_be_replayed(tmp_path):
    (tmp_path / "slow.toml").write_text(SLOW_PRIMARY)
    for scenario, words in [("step = [{at = 0.4, fault = '0 script=slow.toml'}]", []),
                            ("", ["--traitors", "f", "--behaviors", "script=slow.toml"])]:
        sweep(tmp_path, "workload = {clients = 1, reads = 0}\n" + scenario, "--set", "rule.2.delay=10..30ms/20ms",
              *words, "--seeds", 1, "--runs-csv", "runs.csv", "--plot", "plot.svg")
        short, long = rows_of(tmp_path / "runs.csv")
        assert float(long["p50_ms"]) - float(short["p50_ms"]) == pytest.approx(20, abs=1)
        assert "Delay that the traitor adds in rule 2 (ms)" in (tmp_path / "plot.svg").read_text()
        again = json.loads(loyal(*shlex.split(long["replay"])[1:], "-w", "json", cwd=tmp_path).stdout)
        assert again["trace_hash"] == long["trace_hash"]


def test_all_numbers_of_an_axis_have_one_format(tmp_path):
    sweep(tmp_path, "workload = {clients = 1, reads = 0, pause = '100ms', value_bytes = 65536}\ncluster.replicas = 16\n"
          "step = [{at = 0.4, net = '1 -> 2 drop=0.1'}]", "--set", "step.drop=0,0.25,1", "--seeds", 1,
          "--plot", "p.svg")
    charts = charts_of(tmp_path / "p.svg")
    for chart in charts.values():
        labels = [text.text for text in chart.iterfind(SVG + "text[@class='y']")]
        assert all(re.fullmatch(r"[\d,.]+", each) for each in labels)
        assert len({len(each.partition(".")[2]) for each in labels}) == 1
        assert [text.text for text in chart.iterfind(SVG + "text[@class='x']")][:3] == ["0.00", "0.25", "1.00"]
    assert "1,000,000" in [text.text for text in charts["Bytes per commit"].iter(SVG + "text")]


@pytest.mark.parametrize("words, remedy", [
    ("--set workload.keys=1..9/1 --time-plot a.svg", "write only the CSV file"), ("--time-plot a.png", ".svg"),
    ("--interval 1s", "without --time-plot"), ("--time-csv a.csv --interval=0s", "such as 250ms"),
    ("--time-csv a.csv --set times.after=5 --interval 1ms", "a longer --interval"),
    ("--time-csv missing/a.csv", "check that its directory exists"),
    ("--set rule.delay=1ms,2ms", "name the file in a step"),
    ("--behaviors script=slow.toml --set rule.3.delay=1ms,2ms", "add it to a rule"),
    ("--behaviors script=slow.toml --set rule.delay=1ms,2h", "expected a duration")])
def test_invalid_options_are_refused_before_any_run(tmp_path, words, remedy):
    (tmp_path / "slow.toml").write_text(SLOW_PRIMARY)
    done = sweep(tmp_path, "", *words.split(), code=2)
    assert remedy in done.stderr and done.stdout == ""
