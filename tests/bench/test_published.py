"""Tests the calculations behind the published figures, and the way in which they reach the pages."""
import shutil
import sys
from contextlib import nullcontext
from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import patch

import pytest
from gateway_arena import Outcome
from load import allowed_pauses
from versus import __main__ as command_line
from versus import published
from versus.figures import Figures
from versus.headlines import rows
from versus.history import Answered
from versus.jobs import tables
from versus.jobs.data import DATASETS
from versus.jobs.interfaces import JOBS
from versus.jobs.timing import Cost
from versus.load import Load, Loader, Measured, combined, interpolated, measured_of, run_once
from versus.parts import failover, gateway_floods, independent, size, upkeep
from versus.parts.against_etcd import native_points
from versus.parts.catalogue import PARTS, PUBLISHED
from versus.parts.effort import Effort
from versus.parts.gateway import Gateway, gateway_points
from versus.parts.state import SHAPES, point_of
from versus.published import BLOCKS, PERFORMANCE, README, README_ROWS
from versus.report import PartReport, Report
from versus.systems import ETCD, LOYAL, TREE, Contender, Place
from versus.turns import Point, add_measured, in_turns
from versus.wan.cases import CASES

MS = 10**6
NATIVE, GATEWAY = list(native_points(1).values()), list(gateway_points(1).values())
REPORT = {"ops": 1_000, "ops_per_s": 500, "p50_ms": 2, "p99_ms": 9, "errors": 0, "prefix": "p/", "seconds": 2}


def measured(per_second, errors=0):
    return Measured(per_second, 2, 9, busiest_cpu_us=30, total_cpu_us=120, errors=errors, prefix="p/", seconds=1)


def compared(points, loyal=(100,), etcd=(200,)):
    figures = Figures()
    for point in points:
        for name, rates in ((LOYAL, loyal), (ETCD, etcd)):
            for rate in rates:
                add_measured(figures, point, name, measured(rate))
    return figures


def sample(name):
    """Returns figures with the names that the part gives them."""
    points = {"clients": NATIVE, "gateway": GATEWAY, "state": [point_of("writes", SHAPES["100k"])]}
    figures = compared(points.get(name, []))
    if name == "independent":
        def climb(place, build, steps, seconds, _):
            figures.add(independent.SIGNATURES, independent.label(256), "", build, 4)
            return dict.fromkeys(steps, 100)

        def threads(place, build, *_):
            figures.add(independent.BUSIEST_THREAD, independent.label(256), "", build, 50)

        figures = compared(independent.etcd_points(4, 3, Effort(1, 1)))
        stubs = {"climb": climb, "measure_busiest_thread": threads, "release_name": lambda _: "release 0.7.0"}
        with patch.multiple(independent, **stubs):
            independent.scaling_round(Place(TREE, TREE, release=TREE), 1, figures)
    if name == "keys":
        for count, value in (("20 keys", 2), ("10 keys", 1)):
            for what in ("reads", "writes"):
                add_measured(figures, Point(what, Load()), count, measured(value))
            for group in (size.PAUSE, size.MEMORY, size.RESTART):
                figures.add(group, "then", "s", count, value)
    if name == "jobs":
        seconds = {tables.COMMAND_LINE: 4, tables.GATEWAY: 8, ETCD: 2}
        costs = {who: dict.fromkeys((*JOBS, tables.COLD_LIST), Cost(each, 10, 20)) for who, each in seconds.items()}
        for data in (DATASETS["10k"].label, DATASETS["100k"].label, tables.COLD_LIST_DATA):
            tables.add_round(figures, data, costs)
    if name == "failover":
        for event in (failover.KILLED, failover.SLOW):
            figures.add(event, "", "s", LOYAL, 1)
    if name == "gateway-floods":
        gateway_floods.add_outcome(figures, "json.lists", Outcome(1, True, [1], 1))
    if name == "wan":
        for case in PARTS["wan"].published.only:
            for row in CASES[case].rows:
                for system, value in ((LOYAL, 1), (ETCD, 2)):
                    figures.add(row.what, case, row.unit or "count", system, value)
    return figures


def test_a_benchmark_workload_puts_its_concurrency_and_client_count_in_its_label_and_command_line():
    load = Load(callers=64, clients=16)
    options = dict(zip(load.options()[::2], load.options()[1::2]))
    assert (options["--clients"], options["--identities"]) == ("64", "16")
    assert load.who() == "64 callers in 16 clients"
    assert Load(1, 16, watchers=1_000).who() == "1 caller and 1,000 watchers in 16 clients"


@pytest.mark.parametrize("callers, clients", [(1, 2), (2_000, 1_001), (1, 0)])
def test_a_benchmark_workload_with_an_unsupported_number_of_clients_is_rejected(callers, clients):
    with pytest.raises(ValueError):
        Load(callers, clients)


@pytest.mark.parametrize("points", [NATIVE, GATEWAY])
def test_the_benchmark_gives_etcd_and_loyalkv_the_same_workloads_and_reports_one_row_per_workload(points, monkeypatch):
    monkeypatch.setattr("os.sync", lambda: None)

    class Recorder:
        def __init__(self):
            self.loads = []

        def bench(self, load):
            self.loads.append(load)
            return measured(1)

    systems = {LOYAL: Recorder(), ETCD: Recorder()}
    contenders = [Contender(name, lambda each=system: nullcontext(each)) for name, system in systems.items()]
    figures = in_turns(contenders, points, 1)
    assert systems[LOYAL].loads == systems[ETCD].loads == [point.load for point in points]
    assert [rate.point for _, rate in published.rates(figures)] == [point.load.who() for point in points]


def test_load_generator_cpu_time_is_included_in_the_benchmark_total_but_not_in_the_busiest_server_figure():
    result = measured_of(REPORT, [0.1, 0.4, 0.2], generator_cpu_s=0.5)
    assert (result.busiest_cpu_us, result.total_cpu_us) == pytest.approx((400, 1_200))


def test_benchmark_cpu_time_excludes_cpu_time_used_before_the_run(monkeypatch):
    clocks = {1: iter([100.0, 100.1]), 2: iter([5.0, 5.3])}
    monkeypatch.setattr("versus.load.cpu_seconds", lambda pids: next(clocks[pids[0]]))
    monkeypatch.setattr("versus.load.children_cpu_seconds", iter([7.0, 7.2]).__next__)
    generator = [sys.executable, "-c", f"import json; print(json.dumps({REPORT}))"]
    result = run_once(generator, Load(), [1, 2], "")
    assert (result.busiest_cpu_us, result.total_cpu_us) == pytest.approx((300, 600))


def test_benchmark_cpu_time_excludes_the_warm_up(monkeypatch):
    # The server uses one core from second 0 to second 100, of which the generator reports two as measured.
    clock = SimpleNamespace(now=0, monotonic=lambda: clock.now)

    def children_cpu_seconds():  # first called after the first sample
        clock.now = 100
        return 0

    monkeypatch.setattr("versus.load.time", clock)
    monkeypatch.setattr("versus.load.cpu_seconds", lambda _: clock.now)
    monkeypatch.setattr("versus.load.children_cpu_seconds", children_cpu_seconds)
    program = f"import json, sys; assert '--warm-up' in sys.argv; print(json.dumps(dict({REPORT}, begin_ns=50e9)))"
    assert Loader([1]).run([sys.executable, "-c", program], Load()).busiest_cpu_us == pytest.approx(2_000)
    assert interpolated({0: [0], 1: [90], 3: [100], 4: [500]}, 2) == [95]


@pytest.mark.parametrize(
    "rates, share", [((50, 95, 100, 10), 1), ((50, 100, 70, 60), 0.7), ((20, 80, 100, 40), 0.4), ((1, 2, 3, 4), None)]
)
def test_the_benchmark_measures_overload_throughput_at_the_first_request_rate_above_saturation(rates, share):
    assert independent.overload_share(dict(zip(independent.LADDER, rates))) == share


def test_every_published_throughput_is_measured_for_ten_seconds():
    assert all(PARTS[name].published.seconds >= 10 for name in PUBLISHED if name != "failover")


@pytest.mark.parametrize("row", ["read-cold", "list-cold", "read-4k-cold", "read-16k-cold"])
def test_the_cold_cache_benchmark_reads_only_keys_that_the_gateway_has_not_read_since_its_restart(row, monkeypatch):
    load = gateway_points(1)[row].load
    gateways = []  # for each process, the prefixes of its runs

    def restart():
        gateways.append([])
        return gateways[-1]

    def run(gateway, each, _, prefix, warm_up_s=0):
        assert "--once" in each.options() and not warm_up_s
        gateway.append(prefix or ("cold/" if each.keys == load.keys else "other/"))
        return replace(measured(100), prefix=gateway[-1], seconds=0.25)

    monkeypatch.setattr("versus.load.run_once", run)
    monkeypatch.setattr("versus.load.settle", lambda _: None)
    result = Loader([]).run_cold(restart, load)
    assert (result.prefix, result.seconds) == ("cold/", 1)
    assert gateways == [["other/", "cold/"]] * 5  # The first gateway stores the keys, and is not measured.


@pytest.mark.parametrize("runs_with_misses, notes", [(3, 0), (1_000, 1)])
def test_the_cached_read_benchmark_warms_the_cache_or_notes_that_it_could_not(monkeypatch, runs_with_misses, notes):
    def run(*_):
        reads.update(hit=reads["hit"] + 9, miss=min(reads["miss"] + 1, runs_with_misses))
        return measured(1)

    reads, figures, point = {"hit": 0, "miss": 0}, Figures(), gateway_points(1)["read-repeated"]
    monkeypatch.setattr("versus.load.run_once", run)
    monkeypatch.setattr(Gateway, "restart", lambda _: [])
    monkeypatch.setattr("versus.parts.gateway.scrape", lambda _: {
        f'loyal_gateway_cache_reads_total{{result="{result}"}}': count for result, count in reads.items()})
    add_measured(figures, point, LOYAL, Gateway(Place(TREE, TREE), SimpleNamespace(pids=[])).bench(point.load))
    assert len(figures.notes) == notes


def test_the_gateway_benchmark_table_lists_cold_cache_results_first_and_warm_cache_results_last():
    kinds = [line.split()[1] for line in BLOCKS["gateway"](sample("gateway")).splitlines()[2:]]
    assert kinds[:4] == ["Cold"] * 4 and kinds[-4:] == ["Cached"] * 4


def test_combined_benchmark_passes_are_weighted_by_duration_and_operation_count():
    result = combined([measured(600, errors=1), replace(measured(100, errors=2), seconds=3, total_cpu_us=420)])
    assert (result.per_second, result.total_cpu_us, result.errors) == (225, 220, 3)


def test_the_longest_pause_in_a_benchmark_is_the_gap_between_responses_and_excludes_queueing_delay():
    # Writes are due every 50 ms, but take 200 ms, so the last of them ends 15 s after it was due.
    probes = [Answered((1_000 + 200 * i) * MS, (1_200 + 200 * i) * MS) for i in range(100)]
    assert size.longest_pause_s(probes, probes[-1].ended_ns) == 0.2
    assert size.longest_pause_s(probes, probes[-1].ended_ns + 3_000 * MS) == 3


def test_the_key_count_benchmark_runs_first_and_starts_with_the_smaller_state(tmp_path, monkeypatch):
    def measure_keys(_, count, effort, figures):
        counts.append(count)
        figures.add("writes", "", "/s", str(count), 1 / count)

    counts = []
    monkeypatch.setattr("os.sync", lambda: None)
    monkeypatch.setattr(size, "loyal_cluster", nullcontext)
    monkeypatch.setattr(size, "measure_keys", measure_keys)
    figures = size.keys(Place(tmp_path, tmp_path), Effort(1, 1))
    assert counts == [100_000, 10_000_000]
    assert figures.all["writes", ""].ratio().median == pytest.approx(0.01)
    assert command_line.parts_to_run(command_line.arguments(["state", "values", "keys"]))[0] == "keys"


def test_the_etcd_comparison_table_shows_medians_and_the_range_of_throughput_ratios_across_rounds():
    figures = compared([Point("writes", Load(64, 16))], loyal=(100, 400, 900), etcd=(200, 100, 300))
    assert published.comparison(figures).splitlines()[2] == (
        "| Writes, 64 callers in 16 clients | 400 / 200 | 3.00 (0.50 to 4.00) | 2.00 / 2.00 | 30.0 / 30.0 | 120 / 120 |"
    )


def test_the_readme_performance_section_lists_all_published_benchmark_rows_in_a_single_table():
    section = (TREE / README).read_text().split("## Performance\n")[1].split("\n## ")[0]
    (lines,) = [paragraph.splitlines() for paragraph in section.split("\n\n") if "|" in paragraph]
    assert all(line.count("|") == 5 for line in lines)
    assert [line.split("|")[1].strip() for line in lines[2:]] == [row for part in README_ROWS.values() for row in part]


@pytest.mark.parametrize(
    "name, cells",
    [("wan", ["1.00/s | 2.00/s | 0.50 |", "1.00 ms | 2.00 ms |  |"]), ("failover", ["1.00 s | not measured |  |"])],
)
def test_readme_rows_have_units_and_only_throughputs_have_a_ratio(name, cells):
    found = published.readme_rows(PartReport(name, "", Effort(1, 1), 1, sample(name)))
    assert [row.split(" | ", 1)[1] for row in found.values()] == cells


@pytest.mark.parametrize("result, note", [(measured(5, errors=3), "3 operations"), (measured(0), "no operation")])
def test_a_published_benchmark_table_reports_failures_next_to_the_results(result, note):
    figures = Figures()
    add_measured(figures, Point("writes", Load()), LOYAL, result)
    text = published.block(Report("", "", ""), PartReport("clients", "", Effort(1, 1), 1, figures))
    assert note in text and " / failed |" in text


@pytest.mark.parametrize("name, goals", [("clients", 8), ("independent", 4), ("gateway", 17), ("state", 1),
                                         ("jobs", 9)])
def test_each_performance_goal_has_a_matching_measurement_in_the_benchmark_results(name, goals):
    assert len(rows([PartReport(name, "", Effort(1, 1), 1, sample(name))])) == goals


def test_the_watch_benchmark_report_marks_a_goal_as_missed_if_cpu_time_relative_to_etcd_is_too_high():
    figures, point = Figures(), gateway_points(1)["watch"]
    add_measured(figures, point, LOYAL, replace(measured(1), total_cpu_us=40, busiest_cpu_us=31))
    add_measured(figures, point, ETCD, measured(1))
    found = rows([PartReport("gateway", "", Effort(1, 1), 1, figures)])
    assert [(row.goal, row.met) for row in found] == [("at most 0.4", True), ("at most 1", False)]


@pytest.mark.parametrize("slow, kept_lease, is_met", [(1, True, True), (2, True, False), (2, False, False)])
def test_the_flood_benchmark_reports_the_worst_case_and_fails_if_a_lease_is_lost(monkeypatch, slow, kept_lease, is_met):
    def measure(name, *_):
        return Outcome(1, kept_lease, [900] * slow + [9] * (100 - slow) if name == "json.lists" else [5], 1)

    monkeypatch.setattr("gateway_arena.measure", measure)
    figures = gateway_floods.gateway_floods(Place(TREE, TREE), Effort(1, 1, only=("json", "resume.grpc")))
    assert figures.failed != kept_lease
    assert [row.met for row in rows([PartReport("gateway-floods", "", Effort(1, 1), 1, figures)])] == [is_met]
    assert published.flooded_gateway(figures).split("`")[1::2] == ["json.lists", "resume.grpc"]


def test_publishing_replaces_only_the_named_section_of_a_page():
    page = "a\n<!-- bench: one -->\nold\n<!-- /bench -->\nb\n<!-- bench: two -->\n<!-- /bench -->\n"
    once = published.with_block(page, "one", r"new \1")
    assert once == page.replace("old\n", "\nnew \\1\n\n")
    assert published.with_block(once, "one", r"new \1") == once
    with pytest.raises(ValueError):
        published.with_block(page, "three", "new")


@pytest.fixture
def tree(tmp_path):
    """Returns a directory with copies of the real pages."""
    (tmp_path / PERFORMANCE).parent.mkdir(parents=True)
    for page in (PERFORMANCE, README):
        shutil.copy(TREE / page, tmp_path / page)
    return tmp_path


def other_text(root, names):
    """Returns both pages without the blocks and rows of the named parts, and without the README's etcd version."""
    performance, readme = (root / PERFORMANCE).read_text(), (root / README).read_text()
    readme = published.with_block(readme, "etcd", "")
    for name in names:
        performance = published.with_block(performance, name, "")
        for row in README_ROWS.get(name, {}):
            readme = published.with_row(readme, row, "")
    return performance, readme


@pytest.mark.parametrize("name", PUBLISHED)
def test_publishing_a_benchmark_changes_only_its_own_section_and_readme_rows(name, tree):
    part = PartReport(name, "", PARTS[name].published, 1, sample(name))
    published.publish(Report("", "", "9.9.9"), part, tree, tree)
    text = (tree / PERFORMANCE).read_text()
    assert (tree / f"performance-{name}.md").read_text() in text and text.count("etcd 9.9.9") == 1
    if name in README_ROWS:
        assert (tree / f"README-{name}.md").read_text() in (tree / README).read_text()
    assert other_text(tree, [name]) == other_text(TREE, [name])


def test_publishing_gateway_benchmarks_from_another_machine_leaves_other_results_unchanged(tree, monkeypatch):
    figures = sample("gateway")
    for rate, row in enumerate(("read-4k-cold", "list-cold", "write-1-in-1", "write-64-in-64"), 2):
        figures.all.update(compared([gateway_points(1)[row]], loyal=(100 * rate,)).all)
    for name, result in (("gateway", figures), ("gateway-floods", sample("gateway-floods"))):
        monkeypatch.setitem(PARTS, name, replace(PARTS[name], run=lambda *_, each=result: each))
    monkeypatch.setattr(command_line, "TREE", tree)
    words = "published gateway gateway-floods --rounds 2 --write-docs --out".split()
    chosen = command_line.arguments([*words, str(tree)])
    report = replace(Report("", "", "9.9.9"), machine="99 cores")
    assert command_line.run_parts(command_line.parts_to_run(chosen), Place(tree, tree), chosen, report) == []
    assert (
        "| etcd clients: 64 readers, uncached, 4 KiB values | 200/s | 200/s | 1.00 |\n"
        "| etcd client: 1 reader, uncached lists of 500 × 4 KiB | 300/s | 200/s | 1.50 |\n"
        "| etcd client: 1 writer | 400/s | 200/s | 2.00 |\n"
        "| etcd clients: 64 writers | 500/s | 200/s | 2.50 |\n"
    ) in (tree / README).read_text()
    text = (tree / PERFORMANCE).read_text()
    assert "| Writes, 1 caller in 1 client | 400 / 200 | 2.00 |" in text and "| `json.lists` | 1.00 |" in text
    assert text.count("Medians of 2 rounds of 10 s. Setup: 99 cores, etcd 9.9.9.") == 2
    assert other_text(tree, ["gateway", "gateway-floods"]) == other_text(TREE, ["gateway", "gateway-floods"])


def test_publishing_benchmark_results_fails_without_editing_the_docs_if_the_readme_lacks_their_table_row(tree):
    (tree / README).write_text("no table\n")
    with pytest.raises(ValueError, match="Three continents"):
        published.publish(Report("", "", ""), PartReport("wan", "", Effort(1, 1), 1, sample("wan")), tree, tree)
    assert (tree / PERFORMANCE).read_text() == (TREE / PERFORMANCE).read_text()


def test_the_readme_names_the_etcd_versions_of_the_performance_page():
    readme = (TREE / README).read_text()
    assert published.with_block(readme, "etcd", published.etcd_versions((TREE / PERFORMANCE).read_text())) == readme


def test_the_readme_names_the_version_of_etcd_for_each_of_its_rows(tree):
    def publish(version, *names):
        for name in names:
            published.publish(Report("", "", version), PartReport(name, "", Effort(1, 1), 1, sample(name)), tree, tree)
        return (tree / README).read_text().split("<!-- bench: etcd -->")[1].split("<!-- /bench -->")[0].strip()

    assert publish("3.5.16", *README_ROWS) == "These figures are against etcd 3.5.16."
    mixed = publish("3.6.4", "jobs", "wan")
    assert mixed.endswith("client) and etcd 3.6.4 (the jobs on 100,000 keys, three continents).")


@pytest.mark.parametrize("version, is_refused", [("3.4.23", True), ("unknown", True), ("3.5.0", False),
                                                 ("3.10.1", False), ("4.0.0-rc.1", False)])
def test_only_publishing_refuses_an_etcd_older_than_3_5(version, is_refused, monkeypatch):
    monkeypatch.setattr(command_line, "etcd_version", lambda: version)
    monkeypatch.setattr("shutil.which", lambda program: program)
    monkeypatch.setattr("signal.signal", lambda *_: None)
    monkeypatch.setattr("sys.argv", "bench --check clients".split())
    assert command_line.main() == 0
    monkeypatch.setattr("sys.argv", "bench --check published clients".split())
    with pytest.raises(SystemExit, match=f"{version}. Put .* first in PATH") if is_refused else nullcontext():
        command_line.main()


def test_the_readme_rows_of_jobs_divide_etcds_time_by_ours_and_admit_a_size_that_was_not_measured():
    found = published.readme_rows(PartReport("jobs", "", Effort(1, 1), 1, sample("jobs")))
    assert list(found.values())[:2] == ["| etcd client: list 100,000 keys | 8,000 ms | 2,000 ms | 0.25 |",
                                        "| `loyal`: list 100,000 keys | 4,000 ms | 2,000 ms | 0.50 |"]
    found = published.readme_rows(PartReport("jobs", "", Effort(1, 1), 1, Figures()))
    assert all(row.endswith("| not measured | not measured |  |") for row in found.values())


def test_a_failing_benchmark_does_not_discard_the_results_of_the_other_benchmarks(tmp_path, monkeypatch):
    monkeypatch.setitem(PARTS, "clients", replace(PARTS["clients"], run=lambda *_: 1 / 0))
    monkeypatch.setitem(PARTS, "gateway", replace(PARTS["gateway"], run=lambda *_: sample("gateway")))
    chosen = command_line.arguments(["published", "--out", str(tmp_path)])
    place, report = Place(tmp_path, tmp_path), Report("", "", "")
    assert command_line.run_parts(["clients", "gateway"], place, chosen, report) == ["clients"]
    assert sorted(path.name for path in tmp_path.glob("*.md")) == ["README-gateway.md", "performance-gateway.md"]


def test_the_benchmark_script_accepts_parts_after_an_option():
    assert command_line.arguments("published --write-docs keys wan".split()).part == ["published", "keys", "wan"]


@pytest.mark.parametrize(
    "words", ["published --no-etcd", "published --only 1m", "published jobs state --only 1m", "clients --write-docs"]
)
def test_the_benchmark_script_refuses_to_publish_results_with_custom_settings_or_a_subset_of_cases(words):
    with pytest.raises(SystemExit):
        command_line.arguments(words.split())


@pytest.mark.parametrize("mib, failed", [(512, []), (513, ["upkeep"])])
def test_a_benchmark_over_its_memory_limit_fails_but_still_saves_its_results(tmp_path, monkeypatch, mib, failed):
    figures = Figures()
    upkeep.add_limited(figures, "memory", "backup", "MiB", mib, upkeep.MEMORY_MAX_MIB)
    monkeypatch.setitem(PARTS, "upkeep", replace(PARTS["upkeep"], run=lambda *_: figures))
    chosen = command_line.arguments(["upkeep", "--out", str(tmp_path)])
    assert command_line.run_parts(["upkeep"], Place(tmp_path, tmp_path), chosen, Report("", "", "")) == failed
    assert str(mib) in (tmp_path / "bench.json").read_text()


def test_every_maintenance_event_has_a_published_pause_limit():
    assert {row for _, row in upkeep.EVENTS.values()} <= allowed_pauses().keys()
