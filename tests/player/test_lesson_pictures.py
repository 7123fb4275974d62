"""Lessons 4 to 6 and 10 to 16: the numbers in the text are those of the run, and the picture shows them."""
import re

import pytest
from conftest import ROOT

ADA, BEN, STORE = 1000, 1001, 998


class Variant:
    """One variant of a lesson, opened at its end."""

    def __init__(self, page, server, number, variant):
        (file,) = (ROOT / "lab/scenarios").glob(f"lesson-{number}-*.toml")
        page.open(f"{server.url}/{file.stem}/{variant}/1")
        self.page = page
        self.run, lesson, self.ending, scripted = page.js(
            "const {show} = lab.playback; return [show.run, show.lesson, show.ending.kind, show.scripted]")
        assert scripted and self.run["outcome"] == "as-expected"
        self.text = " ".join([lesson["scene"], *lesson["say"], lesson["end"]]).replace("**", "")

    def facts(self, what, **fields):
        return [fact for fact in self.run["facts"] if fact.items() >= {"what": what, **fields}.items()]

    def messages(self, kind):
        return [message for message in self.run["messages"] if message["kind"] == kind]

    def shown(self, selector):
        return " ".join(self.page.text(selector).split())

    def card(self, who):
        return self.shown(f'.card[data-id="{who}"]')

    def all(self, selector, part="textContent"):
        return self.page.js("return [...document.querySelectorAll(arguments[0])].map((e) => e[arguments[1]])",
                            selector, part)

    def log(self, replica):
        entries = self.all(f'#log [data-replica="{replica}"] .entry.committed')
        return [entry.removesuffix(" committed") for entry in entries]

    def go_to(self, words):
        self.page.js("lab.move((p) => p.go(p.show.beats.find((beat) => beat.say.includes(arguments[0])).start))", words)


@pytest.fixture
def play(page, server):
    return lambda number, variant: Variant(page, server, number, variant)


def face(ms):
    return f"{60 + ms / 1000:.3f} s"


def test_the_clock_skew_lesson_shows_the_same_write_timestamps_in_its_text_and_its_picture(play):
    naive = play(4, 0)
    assert [(each["from"], each["to"]) for each in naive.messages("SUBMIT")] == [(ADA, 0), (BEN, 1)]
    assert "at replica 0" in naive.card(ADA) and "at replica 1" in naive.card(BEN)
    (dropped,) = naive.facts("dropped", value="sushi", kept="pizza")
    for stamp in (dropped["stamp"], dropped["kept_stamp"]):
        assert face(stamp) in naive.text and face(stamp) in naive.shown("#readings")
    assert f"looks {(dropped['kept_stamp'] - dropped['stamp']) / 1000:g} s older" in naive.text
    assert f"{naive.facts('skew', who=1)[0]['ms'] / -1000:g} s behind" in naive.text
    assert "By the clocks, Ben was first. In truth, Ada was." in naive.shown("#readings")
    assert naive.ending == "broken"

    loyal = play(4, 1)
    assert {each["to"] for each in loyal.messages("SUBMIT")} == {0}
    assert [loyal.log(replica) for replica in range(3)] == [["pizza", "sushi"]] * 3


@pytest.mark.parametrize("variant, overlap", [(0, True), (1, False)])
def test_the_clock_uncertainty_lesson_draws_the_error_bounds_that_the_replicas_measured(play, variant, overlap):
    lesson = play(5, variant)
    writes, intervals = lesson.facts("asks"), []
    for replica, write in enumerate(writes):
        clock = [fact for fact in lesson.facts("clock", who=replica) if fact["t"] < write["t"]][-1]
        reading = write["t"] + clock["ahead"]
        intervals.append((reading - clock["error"], reading + clock["error"]))
        assert abs(clock["ahead"]) <= clock["error"], "the true time lies in the interval"
        words = f"{face(reading)} ± {clock['error']:g} ms"
        assert words in lesson.text and f"clock of replica {replica}: {words}" in lesson.shown("#readings")
    assert f"sushi {writes[1]['t'] - writes[0]['t']:g} ms later" in lesson.text
    assert f"takes {lesson.run['delay']} ms" in lesson.text
    assert (intervals[1][0] < intervals[0][1]) == overlap == bool(lesson.all("#readings .shared"))
    assert ("cannot tell" if overlap else "Ada was first, and that is true") in lesson.shown("#readings")


@pytest.mark.parametrize("variant, balance, outcome", [(0, "120", "saved"), (1, "150", "refused")])
def test_the_lease_lesson_counts_down_from_at_most_the_ttl_stated_in_its_text(play, variant, balance, outcome):
    lesson = play(6, variant)
    assert lesson.shown("dd.value") == balance and lesson.facts("told", who=ADA)[-1]["outcome"] == outcome
    (lease,) = {fact["ms"] / 1000 for fact in lesson.facts("asks", verb="lock")}
    assert set(re.findall(r"(?:lease of|expires after) (\d+) s", lesson.text)) == {f"{lease:g}"}
    assert f"freezes for {lesson.facts('asks', verb='sleep')[0]['ms'] / 1000:g} s" in lesson.text
    seen = lesson.page.js("""return Array.from({length: 100}, (_, i) => {
        lab.move((p) => p.go(p.show.length * i / 100));
        return ['.holder', '.remaining'].map((part) => document.querySelector(part).textContent);
    })""")
    left = {float(text.split()[0]) for _, text in seen if text.endswith("left")}
    assert max(left) <= lease and min(left) < lease / 2 and ["Ada", "expired"] in seen
    lesson.go_to("wakes up")
    assert "no longer true" in lesson.card(ADA) and "lock holder Ben" in lesson.card(STORE)
    if outcome == "refused":
        for write in lesson.facts("asks", verb="put")[1:]:
            assert f"with token {write['token']:g}" in lesson.text
        assert "newest token 2" in lesson.card(STORE)


@pytest.mark.parametrize("variant, ending, logs", [
    (0, "broken", {1: ["B → A"], 2: ["A → B"]}),
    (1, "stalled", {0: [], 1: []}),
    (2, "safe", {1: ["A → B"], 2: ["A → B"], 3: ["A → B"]}),
    (3, "safe", {0: ["A"], 1: ["A"], 3: ["A"]}),
])
def test_the_quorum_lesson_needs_four_replicas_to_tolerate_one_byzantine_replica(play, variant, ending, logs):
    lesson = play(10, variant)
    assert set(re.findall(r"\d of \d", lesson.text)) == {f"{lesson.run['need']} of {lesson.run['n']}"}
    assert set(range(lesson.run["n"])) - set(logs) == set(lesson.run["traitors"])
    assert lesson.ending == ending and {replica: lesson.log(replica) for replica in logs} == logs
    if ending == "stalled":
        assert f"After {(lesson.facts('told')[0]['t'] - lesson.facts('asks')[0]['t']) / 1000:.0f} s" in lesson.text
        assert "gets 2 votes" in lesson.text and lesson.all("#hidden .slot.plain") == ["0", "1"]
    if variant == 2:
        assert "A → B gets 3 votes, and B → A only 2" in lesson.text
        votes = {row.split("\n")[0]: re.search(r"(\d):", row)[1] for row in lesson.all("#hidden .row", "innerText")}
        assert votes == {"A → B": "3", "B → A": "2"}
        assert [fact["who"] for fact in lesson.facts("wrote", height=1)][-1] == 2, "replica 2 commits last"


def test_the_lesson_with_too_many_byzantine_replicas_shows_honest_replicas_committing_in_opposite_orders(play):
    lesson = play(9, 1)
    assert [re.findall("[AB]", "".join(lesson.log(replica))) for replica in (2, 3)] == [["A", "B"], ["B", "A"]]


@pytest.mark.parametrize("variant, ending, outcome", [(0, "stalled", "failed"), (1, "broken", "read")])
def test_in_the_partition_lesson_a_read_on_the_minority_side_fails_or_is_stale(play, variant, ending, outcome):
    lesson = play(11, variant)
    (asked,), (told,) = lesson.facts("asks", who=ADA), lesson.facts("told", who=ADA)
    assert (lesson.ending, told["outcome"]) == (ending, outcome)
    assert lesson.facts("told", who=BEN)[-1]["outcome"] == "saved"
    assert [re.findall("A1|B7", lesson.card(replica))[-1] for replica in range(3)] == ["A1", "B7", "B7"]
    later = [each for each in lesson.run["messages"] if each["t"] > lesson.facts("split")[0]["t"]]
    crossing = [each for each in later if (each["from"] in (0, ADA)) != (each["to"] in (0, ADA))]
    assert crossing and all(each["r"] is None for each in crossing)
    assert len(lesson.all("#ground .wall")) == 1
    replies = {(each["from"], each["says"]) for each in lesson.messages("READ_REPLY")}
    assert replies == (set() if outcome == "failed" else {(0, "A1")})
    if outcome == "failed":
        assert {each["to"] for each in lesson.messages("SUBMIT") if each["from"] == ADA} == {0}
        assert f"After {(told['t'] - asked['t']) / 1000:.0f} s" in lesson.text
        assert f"a read needs {lesson.run['need']}" in lesson.text
    else:
        assert "read A1" in lesson.card(ADA)


@pytest.mark.parametrize("variant, charges, ending", [(0, 2, "broken"), (1, 1, "safe")])
def test_the_retry_lesson_shows_one_charge_for_each_execution_of_a_resent_payment(play, variant, charges, ending):
    lesson = play(12, variant)
    assert [fact["value"] for fact in lesson.facts("asks")] == ["$30"]
    assert len([each for each in lesson.messages("SUBMIT") if each["to"] == 0]) == 2
    assert lesson.messages("REPLY")[0]["r"] is None
    assert len(lesson.facts("wrote", who=0, value="$30")) == charges and lesson.log(0) == ["$30"] * charges
    assert lesson.shown("#charges .total b") == f"${30 * charges}" and f"was charged ${30 * charges}" in lesson.text
    assert lesson.ending == ending


# The expected timestamps of the messages Ada -> 0 -> {1, 2} -> 0, and Ben -> 0.
STAMPS = {
    "lamport": ["1", "2", "3", "3", "1", "4", "5"],
    "vector": ["[1,0,0,0,0]", "[1,0,1,0,0]", "[1,0,1,1,0]", "[1,0,1,0,1]", "[0,1,0,0,0]", "[1,0,2,1,1]", "[1,1,3,1,1]"],
    "hybrid": ["(1000, 0)", "(1020, 0)", "(1020, 1)", "(1040, 0)", "(1050, 0)", "(1060, 0)", "(1070, 0)"],
}
# Whether a clock orders cause and effect, detects concurrency, and tells the time.
ABILITIES = {"wall": "no no yes", "lamport": "yes no no", "vector": "yes yes no", "hybrid": "yes no yes"}


@pytest.mark.parametrize("variant, clock", enumerate(STAMPS))
def test_the_logical_clocks_lesson_shows_the_expected_timestamps_for_each_clock_type(play, variant, clock):
    lesson = play(13, variant)
    stamps = dict(zip(lesson.all("#diagram .letter"), lesson.all("#diagram .stamp")))
    assert stamps == dict(zip("ABCDEFG", STAMPS[clock]))
    for event, sentence in zip("ABCE", lesson.page.js("return lab.lesson.say"), strict=True):
        assert re.search(rf"\*\*{re.escape(stamps[event])}[.,]\*\*", sentence)
    assert lesson.all("#stamps th[scope=col]") == ["B caused C", "C and E are concurrent", "When was C?"]
    for name in list(ABILITIES)[:variant + 2]:
        assert " ".join(lesson.all(f"[data-clock={name}] td", "className")) == ABILITIES[name]
    assert "1020 > 940" in lesson.shown("[data-clock=wall]")
    assert set(re.findall(r"(\d+) ms", lesson.text)) <= {"100", "940", "1020"}
    assert lesson.facts("skew", who=1)[0]["ms"] == -100


@pytest.mark.parametrize("variant, restarts, log, outcome", [
    (0, False, ["Oslo"], "unknown"),
    (1, True, ["Oslo", "Rome", "Lima"], "saved"),
    (2, True, ["Oslo", "Rome"], "unknown"),
])
def test_the_crash_lesson_counts_a_restarted_voter_only_if_it_kept_its_disk(play, variant, restarts, log, outcome):
    lesson = play(14, variant)
    first, second = lesson.facts("crash")
    assert (first["who"], second["who"], lesson.run["need"], lesson.run["n"]) == (2, 1, 2, 3)
    assert [(fact["who"], fact["t"] < second["t"]) for fact in lesson.facts("restart")] == [(2, True)] * restarts
    asked, told = lesson.facts("asks"), lesson.facts("told")
    assert [fact["value"] for fact in asked] == ["Oslo", "Rome", "Lima"]
    assert [fact["outcome"] for fact in told] == ["saved", "saved", outcome] and lesson.log(2) == log
    reached = {each["to"] for each in lesson.messages("PROPOSE") if each["says"] == "Lima" and each["r"]}
    assert reached == ({2} if restarts else set())
    voters = {each["from"] for each in lesson.messages("VOTE") if each["says"] == "Lima"}
    assert (voters, lesson.ending) == (({2}, "safe") if outcome == "saved" else (set(), "stalled"))
    if outcome != "saved":
        assert f"After {(told[-1]['t'] - asked[-1]['t']) / 1000:.0f} s" in lesson.text
    if restarts:
        lost = bool(lesson.facts("disk", who=2, fault="lost"))
        assert lost == (outcome != "saved") == (lesson.facts("state", who=2)[-1]["state"] == "recovering")
        assert [each["height"] for each in lesson.messages("FETCH")] == [1 if lost else 2]
        lesson.go_to("Replica 2 restarts")
        assert lesson.log(2) == ([] if lost else ["Oslo"])


def test_the_corruption_lesson_shows_a_read_returning_a_corrupt_value_when_checksums_are_off(play):
    lesson = play(15, 0)
    (written,), (read,) = lesson.facts("asks", who=ADA), lesson.facts("told", who=BEN, outcome="read")
    values = [written["value"], read["value"]]
    assert " becomes ".join(values) in lesson.text and f"Ben read {values[1]}" in lesson.text
    assert lesson.all("#bits code") == [" ".join(f"{byte:08b}" for byte in value.encode()) for value in values]
    assert lesson.all("#bits code b") == ["0", "1"], "exactly one bit differs"
    assert lesson.all(".card .book .tag") == ["100", "900", "100"]
    assert [each["from"] for each in lesson.messages("READ_REPLY")] == [1] and lesson.ending == "broken"


def test_the_corruption_lesson_shows_a_bit_flip_detected_by_a_checksum_and_repaired_from_the_log(play):
    lesson = play(15, 1)
    (flip,), (found,) = lesson.facts("disk", who=1, fault="rot=1"), lesson.facts("state", state="recovering")
    assert found["who"] == 1 and "does not match its checksum" in found["why"]
    replayed, well = lesson.facts("wrote", who=1, value="100")[-1], lesson.facts("state", who=1, state="well")[-1]
    assert flip["t"] < found["t"] <= replayed["t"] <= well["t"] < lesson.facts("asks", who=BEN)[0]["t"]
    assert not [each for each in lesson.run["messages"] if flip["t"] <= each["t"] <= well["t"]], "no read, no fetch"
    assert {(each["from"], each["says"]) for each in lesson.messages("READ_REPLY")} == {(i, "100") for i in range(3)}
    assert "read 100" in lesson.card(BEN) and "corrupt" not in lesson.card(1) and lesson.ending == "safe"
    lesson.go_to("scrub")
    assert "disk is corrupt" in lesson.card(1)


@pytest.mark.parametrize("variant, direction, silence, outcomes", [
    (0, "back", 1000, ["would not fire", "fires"]),
    (1, "forward", 100, ["would fire", "does not fire"]),
])
def test_the_clock_jump_lesson_shows_that_timeouts_follow_monotonic_time(play, variant, direction, silence, outcomes):
    lesson = play(16, variant)
    (step,) = lesson.facts("skew", who=1)
    assert f"set {direction} by {abs(step['ms']) / 1000:g} s" in lesson.text
    assert [lesson.facts("clock", who=backup)[-1]["ahead"] for backup in (1, 2)] == [step["ms"]] * 2
    heard = [each["r"] for each in lesson.run["heartbeats"] if (each["from"], each["to"]) == (0, 1) and each["r"]]
    complaints = [each["t"] for each in lesson.messages("PRE-VOTE") if each["from"] == 1]
    waited = min(t for t in heard + complaints if t > step["t"]) - max(t for t in heard if t < step["t"])
    assert waited == pytest.approx(silence, abs=10) and f"every {heard[1] - heard[0]:.0f} ms" in lesson.text
    shown = [float(text.split()[-2].replace("−", "-")) * 1000 for text in lesson.all("#stopwatch b")]
    assert shown == pytest.approx([waited + step["ms"], waited], abs=1)
    assert re.findall(r"The 1 s timeout ([a-z ]+)", lesson.shown("#stopwatch")) == outcomes
    assert lesson.facts("told")[0]["outcome"] == "saved" and lesson.ending == "safe"
    if direction == "back":
        assert f"lasted −{-shown[0] / 1000:.0f} s" in lesson.text
        assert f"would have fired after {(silence - step['ms']) / 1000:g} s" in lesson.text
        assert {fact["leader"] for fact in lesson.facts("entered")} == {1}
    else:
        assert not lesson.messages("PRE-VOTE") and not lesson.facts("entered")


def test_the_clock_jump_lesson_shows_a_lost_write_when_one_server_orders_writes_by_wall_clock(play):
    lesson = play(16, 2)
    (dropped,) = lesson.facts("dropped", value="Rome", kept="Oslo")
    assert face(dropped["stamp"]) in lesson.text and face(dropped["kept_stamp"]) in lesson.text
    assert f"looks {(dropped['kept_stamp'] - dropped['stamp']) / 1000:g} s older" in lesson.text
    assert [fact["outcome"] for fact in lesson.facts("told")] == ["saved"] * 2
    assert "By the clock, Rome was first. In truth, Oslo was." in lesson.shown("#readings")
    assert (lesson.run["n"], lesson.ending) == (1, "broken")
