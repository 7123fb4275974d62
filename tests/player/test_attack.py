"""`loyal lab attack` finds attacks, and every statement of its stories is true of the run."""
import json
import os
import re
import subprocess

import pytest
from conftest import LOYAL, PHONE, ROOT, loyal
from test_lessons import INSPECTION

GUARANTEES = {"quorum": "agreement", "second-round": "agreement", "V4-fast": "agreement", "R2-vote": "linearizability"}
FIRST_CLIENT = 1000
LIAR = """[[rule]]
kind = "propose"
add.block.header.hlc = "+10s"
"""


class Attack:
    """A saved attack. The player's data and the simulator's trace are recorded independently of the story."""

    def __init__(self, directory, *words):
        self.directory = directory
        done = loyal("lab", "attack", *words, "--out", directory, "-w", "json", timeout=None)  # --time limits it.
        self.json = json.loads(done.stdout)
        self.story = (directory / "story.txt").read_text()
        self.trace = (directory / "trace.txt").read_text()
        data = re.search(r'<script [^>]*id="data">(.*?)</script>', (directory / "player.html").read_text(), re.S)[1]
        self.broken, *self.sound = json.loads(data)["chapters"][0]["runs"]
        self.blocks = {}

    def messages(self, kind, **fields):
        return [each for each in self.broken["messages"]
                if each["kind"] == kind and all(each[name] == value for name, value in fields.items())]

    def received(self, kind, by, until, **fields):
        return [each for each in self.messages(kind, to=by, **fields) if each["r"] is not None and each["r"] <= until]

    def parties(self, text):
        """Returns the replicas in a phrase such as "replicas 0, 1 and traitor 3", and checks their labels."""
        named = {int(number) for number in re.findall(r"\d+", text)}
        traitors = {int(number) for number in re.findall(r"(?i)traitor (\d+)", text)}
        assert traitors == named & set(self.broken["traitors"])
        return named

    def sender(self, text):
        (only,) = self.parties(text)
        return only


def check_proposal(attack, at, view, primary, name, value, height, reached):
    first = attack.messages("PROPOSE", t=at, view=int(view), height=int(height), says=value)[0]
    assert first["from"] == attack.sender(primary)
    attack.blocks[name] = {"block": first["block"], "height": int(height)}
    assert attack.parties(reached) == {each["to"] for each in attack.messages("PROPOSE", block=first["block"])
                                       if each["r"] is not None}


def check_commit(attack, at, who, name, kind, voters):
    replica, block = attack.sender(who), attack.blocks[name]
    votes = attack.received("VOTE", replica, at)
    prepares = {each["from"] for each in votes if each["block"] == block["block"]} | {replica}
    commits = {each["from"] for each in votes if each.get("sure") == block}
    if kind == "commit":
        assert attack.parties(voters) - {replica} == commits and len(attack.parties(voters)) >= attack.broken["need"]
    else:
        assert prepares == (set(range(attack.broken["n"])) if voters.startswith("all") else attack.parties(voters))
        assert len(commits) < attack.broken["need"]


def check_lock(attack, at, who, sender, name, view):
    replica, block = attack.sender(who), attack.blocks[name]
    assert attack.received("VOTE", replica, at, block=block["block"], view=int(view), **{"from": attack.sender(sender)})
    assert attack.messages("VOTE", sure=block, view=int(view), **{"from": replica})[0]["t"] >= at


def check_reports(attack, at, count, view, clauses):
    reporters = set()
    for who, what in re.findall(r"([^;]+?) reports? ([^;]+)", clauses):
        for replica in attack.parties(who):
            reporters.add(replica)
            sent = attack.messages("VIEW-CHANGE", view=int(view), **{"from": replica})[0]
            assert sent["t"] <= at and what.startswith("no lock") == (sent["height"] == 0)
            if earlier := re.match(r"a lock on a block before (\w)", what):
                assert sent["height"] < attack.blocks[earlier[1]]["height"]
            if (vote := re.search(r"a vote for (\w)$", what)) and replica not in attack.broken["traitors"]:
                assert attack.messages("VOTE", block=attack.blocks[vote[1]]["block"], **{"from": replica})
    assert len(reporters) == int(count) == attack.broken["need"]


def check_new_view(attack, at, who, receivers, view, dropped):
    sent = attack.messages("NEW-VIEW", t=at, view=int(view), **{"from": attack.sender(who)})
    assert sent and sent[0]["height"] < attack.blocks[dropped]["height"]
    assert receivers == "its peers" or attack.parties(receivers) == {each["to"] for each in sent}


def check_acknowledgment(attack, at, client, value):
    assert re.search(rf"{at:.3f} ms  return {client} ", attack.trace)
    assert len({each["from"] for each in attack.received("REPLY", FIRST_CLIENT + int(client), at)}) >= 2
    assert any(fact["what"] == "wrote" and fact.get("value") == value and fact["t"] <= at
               for fact in attack.broken["facts"])


def check_read(attack, at, client, clauses):
    responses = attack.received("READ_REPLY", FIRST_CLIENT + int(client), at)
    for who, value, rest in re.findall(r'([^;]+?) responds? with "(.*?)"([^;]*)', clauses):
        for replica in attack.parties(who):
            said = [each["says"] for each in responses if each["from"] == replica]
            assert value in (said if replica in attack.broken["traitors"] else said[-1:])  # A traitor sends several.
            if "having voted for A" in rest:
                votes = attack.messages("VOTE", block=attack.blocks["A"]["block"], **{"from": replica})
                assert votes and all(each.get("sure") != attack.blocks["A"] for each in votes)


STATEMENTS = {
    r'In view (\d+), (.+) proposes block (\w) \(write "(.*)"\) at height (\d+); it reaches (.+)': check_proposal,
    r"(.+) commits (\w) (?:in one round, )?with (commit|prepare) votes from (.+?)(?:, but no quorum.*)?": check_commit,
    r"(.+) receives from (.+) a vote for (\w) in view (\d+), and locks \3 in view \4": check_lock,
    r"In the (\d+) VIEW-CHANGE messages for view (\d+), (.+)": check_reports,
    r"(.+) sends (.+) a NEW-VIEW that starts view (\d+) from .+, which drops (\w)": check_new_view,
    r'Client (\d+) learns that its write of "(.*)" to \w+ has succeeded': check_acknowledgment,
    r"Client (\d+) starts a read: (.+)": check_read,
}


@pytest.fixture(scope="module")
def attacks(tmp_path_factory):
    found = {}

    def attack_on(rule):
        if rule not in found:
            found[rule] = Attack(tmp_path_factory.mktemp("attack"), rule, "--time", "5m")
        return found[rule]

    return attack_on


def assert_is_a_story(attack):
    lines = attack.story.splitlines()
    assert lines == attack.json["story"] and len(lines) <= 15 and max(map(len, lines)) <= 120
    assert attack.json["with_rule"]["passed"] and attack.sound[0]["breach"] is None
    assert attack.broken["hash"] == attack.json["trace_hash"] != attack.sound[0]["hash"] or \
        "the same messages" in attack.json["with_rule"]["text"]
    assert "VIOLATION " + attack.json["violation"] in attack.trace


@pytest.mark.parametrize("rule", GUARANTEES)
def test_every_step_of_a_story_is_in_the_recorded_run(attacks, rule):
    attack = attacks(rule)
    assert_is_a_story(attack)
    assert attack.json["guarantee"] == GUARANTEES[rule] and len(attack.json["steps"]) >= 4
    for step in attack.json["steps"]:
        matches = [(check, match) for pattern, check in STATEMENTS.items()
                   if (match := re.fullmatch(pattern + r"\.", step["text"]))]
        assert len(matches) == 1, f"no check for: {step['text']}"
        matches[0][0](attack, step["at_ms"], *matches[0][1].groups())
    if GUARANTEES[rule] == "agreement":
        height, *pairs = re.search(r"at height (\d+), replica (\d+) has committed (\w) and replica (\d+) has committed "
                                   r"(\w)", attack.story).groups()
        wrote = {(fact["who"], fact["block"]) for fact in attack.broken["facts"]
                 if fact["what"] == "wrote" and fact["height"] == int(height)}
        for replica, name in zip(pairs[::2], pairs[1::2]):
            assert (int(replica), attack.blocks[name]["block"]) in wrote
        assert attack.blocks[pairs[1]] != attack.blocks[pairs[3]] and "AGREEMENT" in attack.json["violation"]
    else:
        value = re.search(r'reads "(.*?)" from', attack.story)[1]
        assert f'with "{value}"' in attack.json["steps"][-1]["text"] and "STALE READ" in attack.json["violation"]


def test_a_step_shows_the_acceptance_that_the_failed_check_names(attacks):
    story = attacks("H2").story
    blamed = re.search(r"check fails: replica (\d+) accepted block A", story)[1]
    assert re.search(rf"\d\. Replica {blamed} .*accepts A", story)


def test_the_player_keeps_the_response_to_the_last_read_although_it_repeats_an_earlier_one(tmp_path):
    attack = Attack(tmp_path, "R2-vote", "--seed", 7, "--jobs", 1, "--time", "5m")
    traitor, value = re.search(r'traitor (\d+) responds with "(.*?)"', " ".join(attack.story.split())).groups()
    stale = {each["block"] for each in attack.messages("READ_REPLY", says=value)}
    start = max(each["t"] for each in attack.messages("READ"))
    assert stale & {each["block"] for each in attack.messages("READ_REPLY", **{"from": int(traitor)})
                    if each["t"] >= start}


def test_the_replay_with_the_rule_lacks_the_commit_that_the_story_names(attacks):
    attack = attacks("second-round")
    step, replica = map(int, re.search(r"until step (\d+), where replica (\d+) does not commit",
                                       attack.json["with_rule"]["text"]).groups())
    at = attack.json["steps"][step - 1]["at_ms"]

    def before(run):
        return [(each["t"], each["from"], each["to"], each["block"]) for each in run["messages"] if each["t"] < at]

    def executes(run):
        return any(fact["what"] == "wrote" and fact["who"] == replica and at <= fact["t"] < at + 1
                   for fact in run["facts"])

    assert before(attack.broken) == before(attack.sound[0]) != []
    assert executes(attack.broken) and not executes(attack.sound[0])


def test_a_saved_attack_replays_and_an_edited_one_says_so(attacks, tmp_path):
    attack = attacks("second-round")
    done = loyal("lab", "attack", "--replay", attack.directory / "attack.json", "--out", tmp_path)
    assert done.stdout == attack.story and "differs" not in done.stderr
    assert (tmp_path / "trace.txt").read_text() == attack.trace
    saved = json.loads((tmp_path / "attack.json").read_text())
    (tmp_path / "attack.json").write_text(json.dumps({**saved, "change": []}))
    done = loyal("lab", "attack", "--replay", tmp_path / "attack.json", code=1)
    assert "breaks no guarantee with all rules on" in done.stdout and "differs" in done.stderr


def test_an_attack_exports_the_messages_of_both_runs_and_a_later_one_removes_them(attacks, tmp_path):
    attack = attacks("R2-vote")
    replay = ["lab", "attack", "--replay", attack.directory / "attack.json", "--out", tmp_path]
    assert loyal(*replay, "--messages", "--shiviz").stdout == attack.story
    for number, run in [("", attack.broken), ("-2", attack.sound[0])]:
        events = [json.loads(line) for line in (tmp_path / f"messages{number}.jsonl").open()]
        votes = {(each["time_us"], each["from"], each["to"]) for each in events
                 if each["event"] == "send" and each["kind"] == "VOTE"}
        played = {(round(each["t"] * 1000), f"r{each['from']}", f"r{each['to']}") for each in run["messages"]
                  if each["kind"] == "VOTE" and max(each["from"], each["to"]) < run["n"]}
        assert played and played <= votes
        assert len((tmp_path / f"shiviz{number}.log").read_text().splitlines()) == len(events) + 2
    assert (tmp_path / "messages.jsonl").read_text() != (tmp_path / "messages-2.jsonl").read_text()
    loyal(*replay)
    assert {file.name for file in tmp_path.iterdir()} == {"attack.json", "player.html", "story.txt", "trace.txt"}


def test_a_story_says_if_it_ends_at_a_warning_and_no_user_was_harmed(attacks):
    for rule, is_warning in [("H2", True), ("R2-vote", False)]:
        attack = attacks(rule)
        assert attack.json["ends_at_warning"] == is_warning
        assert ("before a fork or a wrong result has harmed any user" in " ".join(attack.story.split())) == is_warning


def test_the_story_does_not_depend_on_the_number_of_jobs(attacks, tmp_path):
    assert Attack(tmp_path, "R2-vote", "--jobs", 5, "--time", "5m").story == attacks("R2-vote").story


@pytest.mark.parametrize("rule", ["second-round", "R2-vote"])
def test_the_player_narrates_the_story_and_then_plays_the_run_with_the_rule(attacks, page, rule):
    attack = attacks(rule)
    page.open((attack.directory / "player.html").as_uri())
    page.js("lab.move((playback) => playback.go(0))")
    said = " ".join(page.to_the_end())
    assert all(step["text"] in said for step in attack.json["steps"])
    assert "Safety violated" in page.text("#say") and " is broken: " in page.text("#say")
    page.press("variant")
    page.until("lab.variant === 1")
    page.js("lab.move((playback) => playback.go(Infinity))")
    assert page.text("#say").startswith("Safe") and attack.json["with_rule"]["text"] in page.text("#say")


# Plays the page in steps of 100 ms. Returns each sentence with its duration, the messages on the stage below it, and
# the committed log entries just before it ends.
WATCH = """
const seen = [];
for (let at = 0; at < lab.playback.show.length; at += 100) {
  lab.move((playback) => playback.go(at));
  const say = document.getElementById('say').textContent;
  if (seen.at(-1)?.say !== say) seen.push({say, ms: 0, messages: []});
  const all = (selector) => [...document.querySelectorAll(selector)];
  seen.at(-1).ms += 100;
  seen.at(-1).messages.push(...all('#air .message').map((each) => each.textContent));
  seen.at(-1).together = Math.max(seen.at(-1).together ?? 0, all('#air .message').length);
  seen.at(-1).listed = all('#steps [aria-current]').map((each) => each.textContent);
  seen.at(-1).committed = all('#log td .committed').map((it) => it.closest('tr').dataset.replica + it.textContent);
}
return seen;"""


def printed_steps(attack):
    return [" ".join(step.split()) for step in re.findall(r"^ ?\d+\. .*(?:\n    .*)*", attack.story, re.M)]


def check_drawn_messages(step, drawn):
    """Compares the messages on the stage, as (label, kind, sender, receiver), with those that the step names."""
    def numbers(text):
        return set(re.findall(r"\d+", text))

    kinds, senders, receivers = ({each[field] for each in drawn} for field in (1, 2, 3))
    if match := re.search(r"(\d+) proposes block (\w) .* it reaches (.*)", step):
        assert {each[:3] for each in drawn} == {(f"“{match[2]}”", "PROPOSE", match[1])}
        assert receivers >= numbers(match[3])
    elif match := re.search(r"(\d+) commits \w .*with \w+ votes from (.*)", step):
        assert (kinds, receivers) == ({"VOTE"}, {match[1]})
        assert len(senders | receivers) == int(match[2].split()[1]) if match[2].startswith("all") else \
            senders | receivers >= numbers(match[2])
    elif match := re.search(r"(\d+) receives from \w+ (\d+) a vote", step):
        assert (kinds, senders, receivers) == ({"VOTE"}, {match[2]}, {match[1]})
    elif "VIEW-CHANGE messages" in step:
        reporters = numbers(" ".join(re.findall(r"([^;]+?) reports? ", step.split(", ", 1)[1])))
        assert kinds == {"VIEW-CHANGE"} and len(receivers) == 1 and senders - receivers == reporters - receivers
    elif match := re.search(r"(\d+) sends .* a NEW-VIEW", step):
        assert (kinds, senders) == ({"NEW-VIEW"}, {match[1]})
    else:
        assert kinds == {"REPLY" if "learns that its write" in step else "READ_REPLY"} and len(senders) >= 2


@pytest.mark.parametrize("rule", [*GUARANTEES, "H2"])
def test_the_page_follows_the_printed_story_step_by_step(attacks, page, rule):
    attack = attacks(rule)
    page.open((attack.directory / "player.html").as_uri(), (1366, 768))
    opening, *shown = page.js(WATCH)
    assert [each["say"] for each in shown] == printed_steps(attack)
    assert " ".join(attack.story.split()).startswith(opening["say"]) and opening["messages"] == []
    for before, each in zip([opening, *shown], shown):
        step = each["say"]
        assert each["ms"] >= 250 * len(step.split()) and each["listed"] == [step]
        if match := re.search(r"Replica (\d+) commits ([ABC]) ", step):
            entry = f"{match[1]}{match[2]} committed"
            assert entry in each["committed"] and entry not in before["committed"]
        if "sends its peers" in step:
            assert each["together"] == attack.broken["n"] - 1, "the copies of a broadcast leave together"
        if rule in GUARANTEES:
            pattern = r"(.*?)([A-Z][A-Z_-]{3,}) from (?:Replica )?(\d+|A client)′? to (?:Replica )?(\d+|A client)"
            check_drawn_messages(step, {re.match(pattern, text).groups() for text in each["messages"]})


def test_the_steps_of_an_attack_stay_on_the_page_at_its_end_and_a_click_plays_one(attacks, page):
    attack = attacks("second-round")
    page.open((attack.directory / "player.html").as_uri(), PHONE)
    assert page.js(INSPECTION, 5, True) == []
    assert " ".join(printed_steps(attack)) in " ".join(page.text("#steps").split())
    page.press("step-3")
    assert page.js("return lab.playback.playing") and page.text("#say") == printed_steps(attack)[2]


def test_a_traitor_file_fails_against_all_rules_and_succeeds_without_one(tmp_path):
    (tmp_path / "liar.toml").write_text(LIAR)
    done = loyal("lab", "attack", "--traitor", "liar.toml", "--time", "2s", code=1, cwd=tmp_path)
    assert re.match(r"No attack found with all rules on, with the traitor file: none of \d+ runs? in", done.stdout)
    assert "no proof" in done.stdout and not (tmp_path / "loyal-lab").exists()
    attack = Attack(tmp_path / "out", "H2", "--traitor", tmp_path / "liar.toml", "--time", "5m")
    assert_is_a_story(attack)
    assert "follows a traitor file" in attack.story and re.search(r"dated 10(\.0+)? s ahead", attack.story)
    (tmp_path / "liar.toml").unlink()
    assert loyal("lab", "attack", "--replay", "out/attack.json", cwd=tmp_path).stdout == attack.story


def test_a_quorum_size_is_attacked_in_a_cluster_of_the_given_size(tmp_path):
    small = Attack(tmp_path / "small", "quorum=3", "--replicas", 5, "--time", "5m")
    assert_is_a_story(small)
    assert "5 replicas, quorum 3 instead of 4" in small.story and small.json["guarantee"] == "agreement"
    loyal("lab", "attack", "quorum=3", "--time", "1s", code=1)


@pytest.mark.parametrize("words, error", [
    ([], "name a rule"), (["v4-fast"], 'did you mean "V4-fast"'), (["quorum=5"], "larger than the cluster"),
    (["fencing"], "exercise-5-fencing"), (["C4", "--time", "0s"], "--time"), (["C4", "--replicas", 99], "4 to 13"),
    (["--traitor", "missing.toml"], "missing.toml"), (["--traitor", "far.toml"], "9"),
    (["--replay", "far.toml"], "cannot replay"), (["--replay", "missing.json"], "cannot replay")])
def test_bad_input_is_refused_before_the_search(tmp_path, words, error):
    (tmp_path / "far.toml").write_text("[[rule]]\nto = 9\ndrop = true\n")
    assert error in loyal("lab", "attack", *words, code=2, cwd=tmp_path).stderr


@pytest.mark.parametrize("field, value", [
    ("format", 2), ("mix", "load"), ("schedule", [1] * 17), ("clients", 10 ** 9), ("replicas", 0), ("seed", "x"),
    ("traitor", "script=my.toml"), ("change", ["no-such-rule"]), ("failure_model", "x")])
def test_an_invalid_attack_file_is_refused(attacks, tmp_path, field, value):
    saved = json.loads((attacks("second-round").directory / "attack.json").read_text())
    (tmp_path / "a.json").write_text(json.dumps({**saved, field: value}))
    assert "cannot replay" in loyal("lab", "attack", "--replay", tmp_path / "a.json", code=2).stderr


# ---- Every rule

def rules_by_evidence():
    """Returns the rules for which sim/rules/rule_table.cpp has a search, and the other safety rules."""
    command = [LOYAL.with_name("loyal-sim"), "rules", "--first", "1", "--seeds", "1"]
    rows = re.findall(r"^\| `(\S+)` \|(.*)", subprocess.run(command, capture_output=True, text=True).stdout, re.M)
    others = [name for name, rest in rows if "| Directed test |" in rest or "| Redundant |" in rest]
    return [name for name, _ in rows if name not in others], others


LONG = "LOYAL_LONG" in os.environ
SEARCHED, OTHERS = rules_by_evidence() if LONG else ([], [])


@pytest.mark.skipif(not LONG, reason="it searches for every rule; LOYAL_LONG=1 runs it")
@pytest.mark.parametrize("rule", SEARCHED)
def test_every_rule_that_random_seeds_notice_gets_a_story(tmp_path, rule):
    attack = Attack(tmp_path, rule, "--time", "20m")
    print(attack.story)
    assert_is_a_story(attack)


@pytest.mark.skipif(not LONG, reason="LOYAL_LONG=1 runs it")
def test_the_safety_rules_without_a_story_are_listed_with_their_other_evidence():
    print("No story for:", ", ".join(OTHERS))
    page = (ROOT / "docs/internals/removed-rules.md").read_text()
    assert set(OTHERS) - set(re.findall(r"^\| `(\S+)` \|", page, re.M)) <= {"V5-lock-view"}  # It has a paragraph.
    for rule in OTHERS:
        said = loyal("lab", "attack", rule, "--time", "1ms", code=1).stdout
        assert re.search(rf"{rule} (is redundant|needs faults)", said)
