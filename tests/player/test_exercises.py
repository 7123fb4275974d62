"""The five exercises: solved by clicking, judged by the checker, and replayed with the rule on."""
import json

import pytest
from conftest import DESKTOP, PHONE, ROOT, loyal, numbered, serving
from test_lessons import INSPECTION, at_sentence, card

EXERCISES = numbered("exercise")
VIOLATED = {1: "agreement", 2: "agreement", 3: "linearizability", 4: "exactly-once", 5: "linearizability"}
ADA, BEN = 1000, 1001


def begin(page, server, number, size=DESKTOP):
    """Opens an exercise, paused at its start."""
    page.open(f"{server.url}/{EXERCISES[number]}/0/0", size)


def act(page, who, button, ticked=(), **choices):
    from selenium.webdriver.support.select import Select
    clicks = page.js("return lab.future.clicks.length")
    page.click(f'.card[data-id="{who}"]')
    for name, text in choices.items():
        Select(page.find(f'select[name="{name}"]')).select_by_visible_text(text)
    for party in ticked:
        page.click(f'input[name="side-{party}"]')
    page.press(button)
    page.until(f"lab.future.clicks.length > {clicks}")


def act_at_end(page, *action, **more):
    page.to_the_end()
    act(page, *action, **more)


def judgement(page):
    page.to_the_end()
    page.find(".judgement")
    return [page.text(f".judgement {part}") for part in ("h3", '[name="rule-off"] b', '[name="rule-on"] b')]


def split_the_brain(page):
    act_at_end(page, 0, "Partition", ticked=(1, ADA))
    act_at_end(page, ADA, "Write")
    act_at_end(page, BEN, "Write")


def crash_the_only_replica_that_committed(page):
    for one, other in ((1, 2), (1, 3), (2, 3)):
        act(page, one, "Lose votes", peer=f"to replica {other}")
    assert page.js("return ground.textContent").count("votes lost") == 3
    while "commits" not in page.text("#say"):
        assert not page.js("return lab.playback.over")
        page.click("#jump")
    act(page, 0, "Crash")


def cut_the_power(page):
    for replica in (0, 1, 2):
        act_at_end(page, replica, "Crash")
    page.to_the_end()
    assert page.text("#say h2") == "Almost" and page.text(".judgement") == ""
    assert "pizza" not in card(page, 0)
    for replica in (0, 1):
        act_at_end(page, replica, "Restart")
    act_at_end(page, BEN, "Read")


def lose_the_replies(page):
    act(page, ADA, "Cut", way="replies")


def freeze_between_read_and_write(page):
    at_sentence(page, "Ada reads the colour")
    act(page, ADA, "Freeze for 5 s")


SOLUTIONS = {1: split_the_brain, 2: crash_the_only_replica_that_committed, 3: cut_the_power, 4: lose_the_replies,
             5: freeze_between_read_and_write}


@pytest.mark.parametrize("number", EXERCISES)
def test_an_exercise_is_solved_by_following_its_hints_and_not_by_doing_nothing(page, server, number):
    begin(page, server, number)
    assert page.text("#goal").startswith("Rule off:") and page.js("return lab.playback.show.scripted")
    page.to_the_end()
    assert page.js("return [lab.playback.show.ending.kind, lab.playback.show.run.outcome]") == ["safe", "as-expected"]
    assert page.text(".judgement") == page.text(".summary") == ""

    begin(page, server, number)
    SOLUTIONS[number](page)
    assert judgement(page) == ["Solved", f"{VIOLATED[number]} violated", "safe"]
    assert page.js("return document.querySelectorAll('.summary li').length") == 3
    steps = "return lab.playback.show.run.text.match(/\\[\\[step]]\\n.*\\n.*/g)"
    schedule = page.js(steps)
    page.press("replay")
    assert page.text("#goal").startswith("Rule on:") and page.js(steps) == schedule
    assert page.js("return [lab.playback.show.run.without, lab.playback.show.run.breach]") == [None, None]


def test_an_exercise_is_not_solved_by_faults_that_also_break_the_correct_protocol(page, server):
    begin(page, server, 2)
    act(page, 0, "Turn traitor", behaviour="collude: " + page.js(
        "return lab.behaviours.find((b) => b.name === 'collude').plain"))
    assert judgement(page)[0] == "Not a solution"
    assert "You used 2 Byzantine replicas, but this cluster tolerates at most 1" in page.text(".judgement")

    begin(page, server, 5)
    page.js("lab.move((p) => p.go(p.show.placeOf(1205) + 1))")  # between Ada's read and her write
    act(page, BEN, "Write")
    assert judgement(page) == ["Not a solution", "linearizability violated", "linearizability violated"]
    assert "bypasses the lock" in page.text(".judgement") and page.text(".summary") == ""
    page.press("start-over")
    page.until("!lab.isChanged")


def add_a_traitor(page):
    act(page, 3, "Turn traitor")
    crash_the_only_replica_that_committed(page)


def write_without_taking_the_lock(page):
    page.js("lab.move((p) => p.go(p.show.placeOf(1205) + 1))")  # between Ada's read and her write
    act(page, BEN, "Write with the token")


@pytest.mark.parametrize("number, schedule, objection", [
    (2, add_a_traitor, "You used 1 Byzantine replica, but the goal allows none"),
    (5, write_without_taking_the_lock, "bypasses the lock")])
def test_a_violation_that_misses_a_condition_of_the_goal_is_not_a_solution(page, server, number, schedule, objection):
    begin(page, server, number)
    schedule(page)
    assert judgement(page)[::2] == ["Not a solution", "safe"]
    assert objection in page.text(".judgement")


def test_a_violation_of_another_property_than_the_goal_names_is_not_a_solution(page, tmp_path):
    file = tmp_path / f"{EXERCISES[4]}.toml"
    file.write_text((ROOT / "lab/scenarios" / file.name).read_text().replace('"once"', '"agreement"'))
    with serving(file) as server:
        begin(page, server, 4)
        lose_the_replies(page)
        assert judgement(page) == ["Not a solution", "exactly-once violated", "safe"]
        assert "the goal is to violate agreement" in page.text(".judgement")


def watch_the_solution(page, number):
    page.press("solution")
    for variant, kinds in ((1, ["broken"]), (2, ["safe", "stalled"])):
        page.until(f"lab.variant === {variant}")
        assert page.js("return lab.playback.show.scripted"), "a cue of the narration does not occur in its run"
        assert page.js("return lab.playback.show.ending.kind") in kinds
        assert page.js(INSPECTION, 4, variant == 2) == []
        if variant == 1:
            page.press("replay")
    assert judgement(page)[1:] == [f"{VIOLATED[number]} violated", "safe"]
    assert page.js("return document.querySelectorAll('.summary li').length") == 3


@pytest.mark.parametrize("number", EXERCISES)
def test_an_exercise_reveals_its_hints_one_at_a_time_and_can_play_its_solution(page, server, number):
    begin(page, server, number, PHONE if number % 2 else DESKTOP)
    for shown in range(3):
        assert page.js("return document.querySelectorAll('.hints li').length") == shown
        page.press("hint")
    assert "Hint" not in page.text("#exercise .links")
    watch_the_solution(page, number)


def test_lab_run_fails_if_the_stored_solution_of_an_exercise_causes_no_safety_violation(tmp_path):
    loyal("lab", "run", EXERCISES[3], "--out", tmp_path / "right")
    wrong = tmp_path / "wrong.toml"
    wrong.write_text((ROOT / f"lab/scenarios/{EXERCISES[3]}.toml").read_text().replace('"0,1,2"', '"0,1"'))
    assert "but none was found" in loyal("lab", "run", wrong, "--out", tmp_path / "wrong", code=1).stdout


SCENARIO = 'title = "t"\nparagraph = "p"\n'
SIMULATED = SCENARIO + 'runners = ["sim"]\n'
EXERCISE = 'exercise = {goal = "g", solution = [{at = 1, kill = 0}]}\n'


@pytest.mark.parametrize("text, words", [
    (SCENARIO + 'cluster.without = "sync"', "a real replica cannot switch a rule off"),
    (SIMULATED + 'cluster.without = "fsync"', "second-round"),
    (SIMULATED + 'cluster = {without = "quorum", replicas = 3}', "at least 4 replicas"),
    (SIMULATED + 'cluster = {without = "second-round", fault_model = "crash"}', "has no second round"),
    (SIMULATED + 'cluster = {without = "sync", store = "last-write-wins"}', "no rules to switch off"),
    (SIMULATED + EXERCISE + 'lesson.tab = "t"', "set without in [cluster]"),
    (SIMULATED + EXERCISE + 'cluster.without = "sync"', "needs a [lesson] table"),
    (SIMULATED + 'exercise = {goal = "g", violates = "live"}', "linearizable"),
    (SIMULATED + 'exercise.goal = "g"', "list the steps that cause the violation"),
])
def test_the_lab_server_refuses_an_invalid_exercise_file_and_gives_the_reason(server, text, words):
    status, answer = server.ask("run", {"name": "bad.toml", "scenario": text})
    assert status == 422 and words in json.loads(answer)["error"]


def test_exercises_run_only_in_the_simulator(tmp_path):
    assert "only in the simulator" in loyal("lab", "live", "--real", "--no-open", EXERCISES[1], code=2).stderr
