"""Recomputes the measurements that `loyal lab run` prints from history.jsonl and messages.jsonl.

This file follows the definitions in docs/experiments, and shares no code with the lab. It takes from record.json only
the times of the phases and the IDs of the traitors. The exports do not show CPU time or a traitor's actions.
"""
import collections
import json
import math
import re
import subprocess
import tomllib
from fractions import Fraction

import pytest
from conftest import LOYAL, ROOT

SECOND, MS = 10**9, 10**6
PHASES = ("before", "during", "after")
SHIPPED = sorted((ROOT / "lab/scenarios").glob("*.toml"))
# No shipped scenario has a rate that the cluster fails to deliver.
OVERLOAD = """title = 't'
paragraph = 'p'
workload = {clients = 3, rate = 300, reads = 20, timeout = '400ms'}
times = {before = 0.5, during = 1.5, after = 0.5}
step = [{at = 0.5, pause = 'all 300ms'}, {at = 1.5, net = 'all -> all cut'}]
expect.live = 'either'
"""


def nanoseconds(duration):
    number, unit = re.fullmatch(r"([\d.]+)(ms|s)", duration).groups()
    return round(float(number) * (MS if unit == "ms" else SECOND))


def nearest_rank(values, percent):
    return sorted(values)[math.ceil(Fraction(percent, 100) * len(values)) - 1]


def close(printed, exact, decimals):
    return abs(float(printed) - exact) <= 0.5001 * 10**-decimals


class Run:
    """One variant of a scenario. Times are nanoseconds since the start of the run."""

    def __init__(self, directory, index, scenario, verdict, text):
        def file(stem, extension):
            return directory / f"{stem}{f'-{index + 1}' if index else ''}.{extension}"

        self.verdict, self.text = verdict, text
        variant = scenario["variant"][index] if "variant" in scenario else {}
        self.workload = {"clients": 4, "timeout": "3s"} | scenario.get("workload", {}) | variant.get("workload", {})
        self.steps = variant.get("step", scenario.get("step", []))
        times = {"before": 1.5, "after": 2.5} | scenario.get("times", {}) | variant.get("times", {})
        record = json.loads(file("record", "json").read_text())
        begin, end, self.end, load_end = (round(record[name] * SECOND)
                                          for name in ("during_from", "during_to", "end", "load_until"))
        self.total = end + round(times["after"] * SECOND)
        self.load_end = max(self.total, load_end)
        self.postponed = begin - round(times["before"] * SECOND)
        self.phases = dict(zip(PHASES, [(0, begin), (begin, end), (end, self.total)]))
        self.traitors = {f"{copy}{number}" for number in record["traitors"] for copy in "rt"}
        self.history = [json.loads(line) for line in file("history", "jsonl").open()]
        for each in self.history:
            for name in each.keys() & {"due", "call", "ret"}:
                each[name] -= record["start_ns"]
        self.successes = sorted(each["ret"] for each in self.history if each["status"] == "ok")
        export = file("messages", "jsonl")
        self.events = [json.loads(line) for line in export.open()] if export.exists() else None

    def line(self, label):
        found = re.search(rf"^  {label} +(.*)", self.text, re.M)
        return found[1] if found else ""

    def requests(self):
        """Yields when each request was due, how long it took or waited, and whether it ended."""
        timeout, latest = nanoseconds(self.workload["timeout"]), {}
        for each in self.history:
            due = each.get("due", each["call"])
            end = min(each["call"] + timeout, self.end) if each["status"] == "unknown" else each["ret"]
            if each["status"] != "fail" or end - each["call"] >= timeout - MS:
                yield due, end - due, each["status"] == "ok"
            if "due" in each:
                latest[each["client"] % (self.workload["clients"] + len(self.workload.get("people", [])))] = due, end
        for due, end in latest.values():
            interval = round(self.workload["clients"] * SECOND / self.workload["rate"])
            while (due := due + interval) < min(end, self.total):
                yield due, self.total - due, False


def check_throughput_and_latency(run):
    requests, rates, tails, unanswered = list(run.requests()), [], [], []
    for name, (begin, end) in run.phases.items():
        printed = run.verdict["phases"][name]
        succeeded = sum(begin <= at < end for at in run.successes)
        rates.append(succeeded * SECOND / (end - begin) if end > begin else 0)
        assert printed["ok"] == succeeded and close(run.verdict["ops_per_s"][name], rates[-1], 3), name
        waits = [wait / MS for due, wait, _ in requests if begin <= due < end]
        for field, percent in (("p50_ms", 50), ("p99_ms", 99), ("max_ms", 100)):
            assert close(printed[field], nearest_rank(waits, percent) if waits else 0, 3), (name, field)
        for field, status in (("failed", "fail"), ("unknown", "unknown")):
            assert printed[field] == sum(each["status"] == status and begin <= each.get("due", each["call"]) < end
                                         for each in run.history), (name, field)
        never = [wait / MS for due, wait, has_ended in requests if begin <= due < end and not has_ended]
        assert (printed["requests"], printed["unanswered"]) == (len(waits), len(never)), name
        tails.append((nearest_rank(waits, 99), min(never, default=math.inf)) if waits else None)
        unanswered += [f"{len(never)} of {len(waits)} due {name} the faults"] * bool(never)
    count, *shown = re.fullmatch(r"(\d+) completed; (\d+)/s before, (\d+)/s during, (\d+)/s after; "
                                 r"p99 (\S+), (\S+), (\S+) ms", run.line("operations")).groups()
    assert int(count) == run.verdict["ops"] == len(run.successes)
    assert all(close(text, rate, 0) for text, rate in zip(shown, rates))
    for text, tail in zip(shown[3:], tails):
        assert text == "-" if tail is None else \
            close(text.lstrip(">"), tail[0], 1) and text.startswith(">") == (tail[0] >= tail[1])
    assert run.line("never ended") == ", ".join(unanswered)


def check_gap_and_recovery(run):
    ends = [0, *(at for at in run.successes if at < run.load_end), run.load_end]
    gap = max(later - earlier for earlier, later in zip(ends, ends[1:])) / SECOND
    assert close(run.verdict["longest_gap_s"], gap, 3)
    assert close(re.search(r"longest gap (\S+) s", run.line("live"))[1], gap, 2)
    if run.verdict["recovery_s"] is None:
        return

    def end_of(step):
        pause = step.get("pause", step.get("pause-holder", "0s")).split()[-1]
        at = round((step["at"] + (step.get("repeat", 1) - 1) * step.get("every", 0)) * SECOND)
        return at + run.postponed + nanoseconds(pause)

    last = max(end_of(step) for step in run.steps if "ask" not in step)
    first = min(each["ret"] for each in run.history if each["status"] == "ok" and each["call"] >= last)
    assert close(run.verdict["recovery_s"], (first - last) / SECOND, 3)
    assert close(re.search(r"first response (\S+) s", run.line("live"))[1], (first - last) / SECOND, 2)


def is_cost(event):
    """A replica counts what it sends, except for greetings, and what it receives from clients."""
    return event["event"] == "receive" if event["from"].startswith("c") else \
        event["event"] == "send" and event["kind"] != "WELCOME"


def check_costs(run):
    begin, end = (at // 1000 for at in run.phases["during"])
    printed, commits = run.verdict["per_commit"], run.verdict["per_commit"]["commits"]
    # An event in the same microsecond as a bound of the phase may be on either side of it.
    least, most = collections.Counter(), collections.Counter()
    for event in run.events:
        if begin <= event["time_us"] <= end and is_cost(event):
            for sums in (least, most) if begin < event["time_us"] < end else (most,):
                for kind in (event["kind"], "all"):
                    sums[kind, "messages"] += 1
                    sums[kind, "bytes"] += event["bytes"]

    def agrees(figure, key, divisor, decimals=3):
        return least[key] / divisor - 0.5001 * 10**-decimals <= float(figure) <= \
            most[key] / divisor + 0.5001 * 10**-decimals

    succeeded = run.verdict["phases"]["during"]["ok"]
    per_op = run.verdict["messages_per_op"]
    assert agrees(per_op, ("all", "messages"), succeeded) if succeeded else per_op is None
    if commits == 0:
        assert (printed["messages"], printed["bytes"], run.line("per commit")) == (None, None, "")
        return
    figures = printed["by_kind"] | {"all": printed}
    assert figures.keys() >= {kind for kind, _ in least}
    for kind, each in figures.items():
        for unit in ("messages", "bytes"):
            assert agrees(each[unit], (kind, unit), commits), (kind, unit)
    total, kinds, size = re.match(r"(\S+) messages \((.*)\), (\d+) bytes", run.line("per commit")).groups()
    assert agrees(total, ("all", "messages"), commits, 1) and agrees(size, ("all", "bytes"), commits, 0)
    for count, kind in re.findall(r"([\d.]+) ([A-Z][A-Z_-]+)", kinds):
        assert agrees(count, (kind, "messages"), commits, 1), kind


def check_commits_and_views(run):
    """No message says when a replica executes a block or enters a view, so the messages only bound these figures."""
    sends = [each for each in run.events if each["event"] == "send" and not each["from"].startswith("c")]
    correct = [each for each in sends if each["from"] not in run.traitors]

    def highest(events, field, kinds, until=math.inf):
        return max((each[field] for each in events if each["kind"] in kinds and each["time_us"] * 1000 < until),
                   default=0)

    def view_changes(events, kinds, until=math.inf):  # The views of epoch e start at e * 10**9.
        return sum(highest([each for each in events if each["view"] // 10**9 == epoch], "view", kinds, until) % 10**9
                   for epoch in {each["view"] // 10**9 for each in events})

    def executed_by(at):  # The block was proposed before, and has been executed soon after a heartbeat names it.
        return (max(highest(correct, "height", {"READ_REPLY"}, at), highest(correct, "height", {"HEARTBEAT"},
                                                                            at - 100 * MS)),
                highest(sends, "height", {"PROPOSE"}, at))

    (first_min, first_max), (last_min, last_max) = map(executed_by, run.phases["during"])
    assert last_min - first_max <= run.verdict["per_commit"]["commits"] <= last_max - first_min
    views = run.verdict["view_changes"]
    assert view_changes(correct, {"HEARTBEAT", "VOTE"}, run.end - 100 * MS) <= views
    assert views <= view_changes(sends, {"NEW-VIEW"}) and run.line("view changes") == str(views)


def check_runs_of(file, directory):
    """Prefers the simulator, and exports the messages if it can. Returns the runs."""
    for options in (["--sim", "--messages"], ["--sim"], []):
        done = subprocess.run([LOYAL, "lab", "run", file, "--seed", "1", "--out", directory, *options],
                              capture_output=True, text=True, timeout=600)
        if done.returncode != 2:
            break
        assert re.search("last-write-wins|only on real|real processes", done.stderr), done.stderr
    assert done.returncode in (0, 1), done.stderr
    scenario, verdict = tomllib.loads(file.read_text()), json.loads((directory / "verdict.json").read_text())
    texts = re.split(rf"^(?={file.stem}\b)", done.stdout, flags=re.M)[1:]
    runs = [Run(directory, index, scenario, *each)
            for index, each in enumerate(zip(verdict.get("variants", [verdict]), texts, strict=True))]
    for run in runs:
        check_throughput_and_latency(run)
        if run.workload["clients"] > 0:  # The gap of a scripted client includes operations on locks.
            check_gap_and_recovery(run)
        if "--messages" in options:
            check_costs(run)
            check_commits_and_views(run)
    return runs


@pytest.mark.parametrize("file", SHIPPED, ids=lambda file: file.stem)
def test_the_measurements_of_a_shipped_scenario_follow_from_its_exports(file, tmp_path):
    for run in check_runs_of(file, tmp_path):
        assert all(run.verdict["actions"].values()), "a traitor never acted"
    for export in tmp_path.glob("messages*.jsonl"):  # pytest would keep gigabytes of them.
        export.unlink()


def test_the_measurements_of_a_run_that_misses_its_rate_follow_from_its_exports(tmp_path):
    (tmp_path / "overload.toml").write_text(OVERLOAD)
    (run,) = check_runs_of(tmp_path / "overload.toml", tmp_path)
    # Whatever became of them, the rate made this many requests due.
    assert [run.verdict["phases"][name]["requests"] for name in PHASES] == [150, 450, 150]
    assert run.verdict["phases"]["after"]["unanswered"] > 100
