"""The messages that `loyal lab run` and `loyal-sim run` export, checked against the run's own counts."""
import collections
import json
import re
import subprocess

import pytest
from conftest import LOYAL, loyal

SCENARIO = """title = "t"
paragraph = "p"
runners = ["sim"]
times = {before = 0.3, during = 0.4, after = 0.2}
workload = {clients = 2, people = ["Ada"]}
step = [{at = 0.1, ask = 'ada put x "a\\é}'}, {at = 0.3, net = "all -> all drop=0.1 duplicate=0.2 reorder=0.2"},
        {at = 0.4, kill = 3}, {at = 0.5, restart = 3}, {at = 0.7, heal = true}]
"""


def simulate(*words, code=0):
    done = subprocess.run([LOYAL.with_name("loyal-sim"), "run", *map(str, words)], capture_output=True, text=True,
                          timeout=300)
    assert done.returncode == code, done.stdout + done.stderr
    return done


def events_in(file):
    return [json.loads(line) for line in file.read_text().splitlines()]


def process_of(event):
    return event["from" if event["event"] == "send" else "to"]


def check_clocks(events):
    """Computes each event's causal past as a set of events, which its clock must count process by process."""
    past, at_send, events_of = collections.defaultdict(int), {}, collections.defaultdict(int)
    for index, event in enumerate(events):
        process = process_of(event)
        events_of[process] |= 1 << index
        past[process] |= 1 << index
        if event["event"] == "send":
            assert event["message"] not in at_send
            at_send[event["message"]] = (past[process], event)
        else:
            senders_past, sent = at_send.pop(event["message"])
            assert all(sent[field] == event[field] for field in ["from", "to", "kind", "detail"])
            past[process] |= senders_past
        counts = {other: (past[process] & own).bit_count() for other, own in events_of.items()}
        assert event["clock"] == {other: count for other, count in counts.items() if count > 0}
    assert [event["time_us"] for event in events] == sorted(event["time_us"] for event in events)


def check_shiviz(file, events):
    """Reads the file as ShiViz reads an upload, and expects the same events."""
    pattern, delimiter, log = file.read_text().split("\n", 2)
    assert delimiter == ""
    found = list(re.finditer("^" + pattern.replace("(?<", "(?P<") + "$", log, re.MULTILINE))
    assert len(found) == log.count("\n") == len(events)
    for match, event in zip(found, events):
        assert (match["host"], json.loads(match["clock"])) == (process_of(event), event["clock"])
        assert match["event"].startswith(f"{event['event']} {event['kind']} #{event['message']} ")


@pytest.mark.parametrize("seed", [1, 2, 9])
def test_the_simulator_exports_as_many_messages_as_its_network_counts(tmp_path, seed):
    options = ["--seed", seed, "--basic", "--timing", "partial", "--geography", "none"]
    done = simulate(*options, "--messages-file", tmp_path / "m.jsonl", "--shiviz-file", tmp_path / "s.log")
    assert done.stdout == simulate(*options).stdout, "the same counts and trace hash"
    events = events_in(tmp_path / "m.jsonl")
    counted = int(re.search(r"(\d+) messages", done.stdout)[1])
    assert [event["message"] for event in events if event["event"] == "send"] == list(range(1, counted + 1))
    check_clocks(events)
    check_shiviz(tmp_path / "s.log", events)


def test_the_requests_of_a_malicious_client_are_exported(tmp_path):
    simulate("--seed", 1, "--mix", "hostile-client", "--messages-file", tmp_path / "m.jsonl")
    events = events_in(tmp_path / "m.jsonl")
    assert {event["event"] for event in events if event["from"] == "malicious"} == {"send", "receive"}
    check_clocks(events)


def test_the_lab_exports_the_messages_that_its_record_leaves_out(tmp_path):
    (tmp_path / "s.toml").write_text(SCENARIO)
    for name, options in [("plain", []), ("out", ["--messages", "--shiviz"])]:
        loyal("lab", "run", tmp_path / "s.toml", "--seed", 1, "--out", tmp_path / name, *options)
    text = (tmp_path / "out/record.json").read_text()
    assert text == (tmp_path / "plain/record.json").read_text() and not (tmp_path / "plain/messages.jsonl").exists()
    record, events = json.loads(text), events_in(tmp_path / "out/messages.jsonl")
    sent = [event for event in events if event["event"] == "send" and event["kind"] != "PROBE"]
    assert len(sent) == len(record["messages"]) + record["messages_left_out"] > 2 * len(record["messages"])
    assert len(events) < 2 * events[-1]["message"], "some messages were lost"
    assert {event["from"] for event in sent if event["kind"] == "SUBMIT" and event["content"] == '"a\\é}'} == {"c2"}
    check_clocks(events)
    check_shiviz(tmp_path / "out/shiviz.log", events)


def test_each_variant_gets_its_own_file_and_a_twin_its_own_clock(tmp_path):
    (tmp_path / "s.toml").write_text(SCENARIO.split("step =")[0] +
                                     'variant = [{name = "a"}, {name = "b", cluster.twins = [3]}]')
    loyal("lab", "run", tmp_path / "s.toml", "--seed", 1, "--out", tmp_path, "--messages")
    plain, twins = events_in(tmp_path / "messages.jsonl"), events_in(tmp_path / "messages-2.jsonl")
    assert set(map(process_of, twins)) - set(map(process_of, plain)) == {"t3"}
    check_clocks(twins)


def test_an_export_that_cannot_work_fails_with_the_reason(tmp_path):
    assert "No such file" in simulate("--seed", 1, "--messages-file", tmp_path / "no/m.jsonl", code=2).stderr
    assert "No space left" in simulate("--seed", 1, "--operations", 1, "--messages-file", "/dev/full", code=2).stderr
    same = tmp_path / "m"
    assert "name two files" in simulate("--seed", 1, "--messages-file", same, "--shiviz-file", same, code=2).stderr
    assert "add --sim" in loyal("lab", "run", "steady-load", "--messages", "--out", tmp_path, code=2).stderr
    (tmp_path / "s.toml").write_text('title = "t"\nparagraph = "p"\ncluster.store = "last-write-wins"')
    assert "no network" in loyal("lab", "run", tmp_path / "s.toml", "--shiviz", "--out", tmp_path, code=2).stderr
    (tmp_path / "shiviz.log").mkdir()
    done = loyal("lab", "run", "steady-load", "--sim", "--shiviz", "--out", tmp_path, code=1)
    assert "cannot write the messages" in done.stdout
