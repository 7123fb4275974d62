"""Tests the calculations and the option handling of script/bench. These tests start no servers and need no root."""
import json
import threading
from dataclasses import replace
from pathlib import Path

import pytest
from versus import __main__ as command_line
from versus.figures import Figures
from versus.headlines import rows
from versus.history import Answered, answered, longest_silence_s, per_second
from versus.parts import floods, gateway, wan
from versus.parts.catalogue import PARTS
from versus.parts.effort import Effort
from versus.parts.traitors import selection, worst_window
from versus.report import PartReport
from versus.systems import ETCD, LOYAL, OTHER_BUILD, Place
from versus.wan.cases import CASES, Case
from versus.wan.clusters import unplanned_changes, with_settings
from versus.wan.network import Failed
from versus.wan.table import FAILED, Row

SECOND = 10**9


def test_the_history_parser_returns_only_successful_operations(tmp_path):
    entries = [{"status": status, "call": 1, "ret": 2} for status in ("ok", "fail", "unknown")]
    (tmp_path / "history").write_text("".join(json.dumps(entry) + "\n" for entry in entries))
    assert answered(tmp_path / "history") == [Answered(1, 2)]


def test_the_longest_pause_in_a_benchmark_includes_the_gap_between_the_last_response_and_the_end_of_the_run():
    operations = [Answered(0, seconds * SECOND) for seconds in (1, 2, 5)]
    assert longest_silence_s(operations, 0) == 3
    assert longest_silence_s(operations, 0, 12 * SECOND) == 7


@pytest.mark.parametrize("begin_ms", [0, 100, 299])
def test_measured_throughput_of_bursty_responses_is_the_same_wherever_the_measurement_interval_starts(begin_ms):
    bursts = [Answered(ms * 10**6, (ms + 300) * 10**6) for ms in range(0, 3000, 300)] * 60
    assert per_second(bursts, begin_ms * 10**6, begin_ms * 10**6 + SECOND) == pytest.approx(200)


def test_the_benchmark_finds_the_time_window_with_the_lowest_throughput_wherever_it_starts():
    stalled = [(second, 100 * (second - min(4, max(0, second - 3)))) for second in range(21)]  # from 3 s to 7 s
    assert worst_window(stalled) == 20
    assert worst_window([(0, 50), (2, 250)]) == 100


def test_the_view_change_count_excludes_planned_primary_rotations():
    assert unplanned_changes(view=1, deposed=0, seconds=45, tenure_s=30) == 0
    assert unplanned_changes(view=1, deposed=1, seconds=45, tenure_s=30) == 1
    assert unplanned_changes(view=2, deposed=0, seconds=20, tenure_s=30) == 2
    assert unplanned_changes(view=1, deposed=0, seconds=45, tenure_s=0) == 1


def test_changing_an_unknown_setting_fails():
    assert with_settings("tenure_ms = 30000  # ms\n", {"tenure_ms": 0}) == "tenure_ms = 0  # ms\n"
    with pytest.raises(Failed):
        with_settings("window = 8\n", {"tenure_ms": 0})


@pytest.mark.parametrize(
    "goal, more_is_better, cells, met",
    [
        (0, False, {LOYAL: 0}, True),
        (0, False, {LOYAL: 1}, False),
        (95, True, {LOYAL: 94}, False),
        (ETCD, True, {LOYAL: 2, ETCD: 1}, True),
        (ETCD, False, {LOYAL: 2, ETCD: 1}, False),
        (ETCD, False, {LOYAL: 2}, None),
        (ETCD, False, {LOYAL: 2, ETCD: FAILED}, None),
        (ETCD, False, {LOYAL: FAILED}, False),
    ],
)
def test_a_benchmark_result_row_reports_whether_its_performance_goal_is_met(goal, more_is_better, cells, met):
    assert Row("key", "what", "s", goal, more_is_better).is_met(cells) is met


def test_light_wan_benchmarks_run_concurrently_and_a_failed_case_keeps_other_results(tmp_path, monkeypatch):
    both_systems = threading.Barrier(2, timeout=60)

    def light(trial):
        both_systems.wait()
        trial.values["time"] = 2 if trial.is_etcd else 1

    def heavy(trial):
        if not trial.is_etcd:
            raise Failed("on purpose")
        trial.values["time"] = 3

    cases = {
        "heavy": Case(heavy, (Row("time", "Heavy", "s", ETCD),), alone=True),
        "light": Case(light, (Row("time", "Light", "s", ETCD),)),
        "omitted": Case(None, (Row("time", "Omitted", "s"),)),
    }
    monkeypatch.setattr(wan, "CASES", cases)
    figures = wan.wan(Place(tmp_path, tmp_path, out=tmp_path), Effort(1, 1, only=("light", "heavy")))
    assert figures.table.splitlines()[2:] == [
        "| Heavy | failed | 3.00 s | at most etcd's (not met) |",
        "| Light | 1.00 s | 2.00 s | at most etcd's |",
    ]


def test_the_wan_benchmark_schedules_every_case_once_and_starts_with_the_longest():
    (light, _), (heavy, at_once) = wan.batches(list(CASES))
    assert sorted(light + heavy) == sorted(CASES)
    assert light[0] == "far" and at_once == 1


def test_the_benchmark_filter_selects_cases_by_replica_role_or_byzantine_behavior():
    known = ["silent", "flood"]
    assert selection(Effort(1, 1, only=("flood",)), known) == (["primary", "backup"], ["flood"])
    assert selection(Effort(1, 1, only=("backup",)), known) == (["backup"], known)
    with pytest.raises(SystemExit):
        selection(Effort(1, 1, only=("unknown",)), known)


def test_the_benchmark_filter_selects_only_the_flood_cases_that_match_all_given_categories():
    def chosen(*only):
        kinds = {"vote.small": "replica", "vote.large": "replica", "read.small": "client"}
        return [" ".join(each) for each in floods.selection(Effort(1, 1, only=only), kinds)]

    assert chosen() == ["vote.small one", "vote.large one", "read.small one"]
    assert chosen("small", "replica", "many", "deaf") == ["vote.small many", "vote.small deaf"]
    assert chosen("vote.large", "read") == ["vote.large one", "read.small one"]
    with pytest.raises(SystemExit):
        chosen("unknown")


def test_the_benchmark_filter_option_accepts_comma_or_space_separated_cases_followed_by_a_benchmark_name():
    chosen = command_line.arguments(["--only", "far,put", "large", "wan"])
    assert (chosen.part, chosen.only) == (["wan"], ["far", "put", "large"])


def test_the_benchmark_filter_passes_each_benchmark_only_the_case_names_that_it_defines():
    chosen = command_line.arguments("clients gateway --only write-4k mixed write-1-in-1".split())
    assert command_line.effort_of("clients", chosen).only == ("write-4k", "write-1-in-1")
    assert command_line.effort_of("gateway", chosen).only == ("mixed", "write-1-in-1")
    with pytest.raises(SystemExit, match="clients has no row"):
        command_line.parts_to_run(command_line.arguments("clients --only mixed".split()))


def test_the_gateway_benchmark_can_compare_two_builds_on_a_single_selected_workload(monkeypatch):
    chosen = command_line.arguments("gateway --against old --only update-4k".split())
    assert command_line.tools_of(command_line.parts_to_run(chosen), chosen) == ["loyal-etcd-load"]
    monkeypatch.setattr(gateway, "gateway_cluster", lambda place: place.programs.name)
    monkeypatch.setattr(gateway, "in_turns", lambda *arguments: arguments)
    place = Place(Path("new"), Path("scratch"), against=chosen.against, with_etcd=chosen.with_etcd)
    contenders, points, _ = gateway.gateway(place, command_line.effort_of("gateway", chosen))
    assert {each.name: each.start() for each in contenders} == {LOYAL: "new", OTHER_BUILD: "old"}
    assert [point.load.mix for point in points] == ["cas"]


def test_a_benchmark_with_a_missing_prerequisite_is_skipped_by_default_but_fails_if_requested(monkeypatch, capsys):
    monkeypatch.setitem(PARTS, "wan", replace(PARTS["wan"], missing=lambda: "root"))
    assert command_line.parts_to_run(command_line.arguments([])) == [name for name in PARTS if name != "wan"]
    assert "skipping the part wan, which needs root" in capsys.readouterr().err
    with pytest.raises(SystemExit, match="needs root"):
        command_line.parts_to_run(command_line.arguments(["wan"]))


def test_a_benchmark_against_another_loyalkv_build_is_not_reported_as_a_comparison_with_etcd():
    place = Place(Path("new"), Path("scratch"), against=Path("old"), with_etcd=False)
    assert {name: each.programs.name for name, each in place.systems().items()} == {LOYAL: "new", OTHER_BUILD: "old"}
    for other, headlines in ((OTHER_BUILD, 0), (ETCD, 1)):
        figures = Figures()
        for system in (LOYAL, other):
            figures.add("writes a second", "64 callers in 1 client", "/s", system, 1)
        assert len(rows([PartReport("clients", "", Effort(1, 1), 1, figures)])) == headlines
