"""Tests the checks, measurements and tables of `script/bench jobs`. These tests start no servers."""
import sys

import pytest
from versus import __main__ as command_line
from versus.figures import Figures
from versus.jobs import etcd_load, timing
from versus.jobs.data import DATASETS, Dataset, JobFailed
from versus.jobs.interfaces import BACKUP, LIST, RESTART, Files
from versus.jobs.tables import COMMAND_LINE, GATEWAY, add_round, growth_notes, tables
from versus.jobs.timing import Cost
from versus.parts.jobs import run_jobs
from versus.systems import ETCD

DATA = Dataset(300)
needs_gnu_time = pytest.mark.skipif(timing.missing_prerequisite() is not None, reason="GNU time is not installed")


def test_both_input_files_hold_the_same_records(tmp_path):
    files = Files(tmp_path, DATA)
    files.table.rename(files.output)
    records = list(files.records(2))
    DATA.check(records)
    assert sum(len(key) + len(value) for key, value in records) == DATA.size
    requests = list(etcd_load.read_requests(files.requests))
    # A PutRequest has 2 + 64 + 3 + 256 = 325 bytes, and its RequestOp 328.
    puts = [b"\x12\xc8\x02\x12\xc5\x02\x0a\x40%s\x12\x80\x02%s" % record for record in records]
    assert [request[5:] for request in requests] == [b"".join(puts[at:at + 128]) for at in (0, 128, 256)]


@pytest.mark.parametrize("spoil", [
    lambda records: records[:-1],
    lambda records: [*records, (b"other", b"")],
    lambda records: [records[1], *records[1:]],
    lambda records: [(records[0][0], records[1][1]), (records[1][0], records[0][1][::-1]), *records[2:]],
], ids=["missing", "extra", "repeated", "changed"])
@pytest.mark.parametrize("in_key_order", [True, False])
def test_a_wrong_result_fails_its_job(spoil, in_key_order):
    with pytest.raises(JobFailed):
        DATA.check(spoil(list(DATA.records())), in_key_order)


def test_only_a_watch_may_deliver_the_keys_in_another_order():
    backwards = list(DATA.records())[::-1]
    DATA.check(backwards, in_key_order=False)
    with pytest.raises(JobFailed, match="out of order"):
        DATA.check(backwards)


@needs_gnu_time
def test_the_peak_memory_is_that_of_the_command_and_not_of_the_benchmark(tmp_path):
    ballast = b"x" * (200 << 20)
    assert 64 < timing.run([sys.executable, "-c", "b'x' * (64 << 20)"], tmp_path / "output") < len(ballast) >> 20


@needs_gnu_time
def test_a_failed_command_fails_its_job_with_its_message(tmp_path):
    with pytest.raises(JobFailed, match="sh exited with code 3: no quorum"):
        timing.run(["sh", "-c", "echo no quorum >&2; exit 3"], tmp_path / "output")


@needs_gnu_time
def test_an_endless_command_is_stopped_when_its_output_is_complete(tmp_path):
    program = "import signal as s; s.signal(s.SIGINT, s.SIG_DFL); print('event', flush=True); s.pause()"
    assert timing.run([sys.executable, "-c", program], tmp_path / "output", until_bytes=6) > 0


def test_a_failed_job_fails_the_part_and_has_no_time_but_later_jobs_run():
    figures = Figures()
    jobs = (each for each in [(LIST, lambda: DATA.check([])), (BACKUP, lambda: Cost(1))])
    assert run_jobs(figures, GATEWAY, DATA, jobs) == {BACKUP: Cost(1)}
    assert figures.failed
    assert figures.notes == ["gateway, 300 keys, list failed: the number of keys is 0, and should be 300."]


@pytest.mark.parametrize("contender, fails", [(ETCD, False), (GATEWAY, True)])
def test_a_request_that_etcd_gives_up_is_noted_once_and_does_not_fail_the_part(contender, fails):
    def give_up():
        raise JobFailed("etcdserver: request timed out")

    figures = Figures()
    for _ in range(2):
        assert not run_jobs(figures, contender, DATA, (each for each in [(LIST, give_up)]))
    assert figures.failed == fails and len(figures.notes) == 1


def test_the_tables_compare_times_of_the_same_round_and_have_columns_for_a_release():
    figures, old = Figures(), "loyal of release 0.7.0"
    for ours, etcd in ((1, 2), (None, 100), (4, 2)):
        add_round(figures, "9 keys", {
            COMMAND_LINE: {LIST: Cost(ours, 10, 20)} if ours else {},
            old: {LIST: Cost(8, 30, 40)},
            ETCD: {LIST: Cost(etcd, 50, 60), RESTART: Cost(1, server_mib=70)},
        })
    assert [line for line in tables(figures).splitlines() if "---" not in line] == [
        f"| Time, ms | loyal | {old} | etcd | etcd / loyal | etcd / {old} |",
        "| List, 9 keys | 2,500 | 8,000 | 2,000 | 1.25 (0.50 to 2.00) | 0.25 (0.25 to 12.5) |",
        "| Restart, 9 keys |  |  | 1,000 |  |  |",
        "",
        f"| Peak memory, MiB: command / largest server | loyal | {old} | etcd |",
        "| List, 9 keys | 10.0 / 20.0 | 30.0 / 40.0 | 50.0 / 60.0 |",
        "| Restart, 9 keys |  |  | - / 70.0 |",
    ]


def growth(contender, **costs):
    figures, datasets = Figures(), [DATASETS[name.lstrip("_")] for name in costs]
    for data, cost in zip(datasets, costs.values()):
        add_round(figures, data.label, {contender: {LIST: cost}})
    return growth_notes(figures, datasets)


def test_a_time_or_memory_that_grows_faster_than_the_data_is_reported_for_each_step():
    assert growth(GATEWAY, _10k=Cost(1, 1, 1), _100k=Cost(12, 10, 1), _1m=Cost(100, 10, 11)) == [
        "List, gateway: the time grows 12.0 times from 10,000 keys to 100,000 keys, and the data only 10 times.",
        "List, gateway: the memory of the largest server grows 11.0 times from 100,000 keys to 1,000,000 keys, "
        "and the data only 10 times.",
    ]


def test_growth_is_judged_only_for_this_tree_and_between_sizes_with_equal_values():
    linear = ["No measured time or memory grows faster than its data."]
    assert growth(COMMAND_LINE, _10k=Cost(1), _1m=Cost(100), _4k=Cost(999)) == linear
    assert growth(ETCD, _10k=Cost(1), _100k=Cost(99)) == linear
    assert growth(COMMAND_LINE, _10k=Cost(1), _4k=Cost(999)) == []


def test_the_sizes_and_rounds_of_published_jobs_can_be_chosen():
    effort = command_line.effort_of("jobs", command_line.arguments("published jobs --only 10k 100k --rounds 1".split()))
    assert (effort.only, effort.rounds) == (("10k", "100k"), 1)
