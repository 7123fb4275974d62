"""The logs, the space-time diagram and the timeouts, and lessons 1, 3, 7, 8 and 9, which rely on them."""
import re

import pytest
from conftest import DESKTOP, PHONE, serving
from test_lessons import INSPECTION, at_sentence, card, lesson
from test_live import do

LOGS = """return [...document.querySelectorAll('#log [data-replica]')].map((row) =>
  [...row.querySelectorAll('.entry')].map((entry) => entry.textContent).join(', '))"""
ARROWS = """return [...document.querySelectorAll('#diagram .arrow:not(.unsent)' + arguments[0])].map((arrow) =>
  [Number(arrow.dataset.from), Number(arrow.dataset.to)])"""
ADA = 1000


def open_lesson(page, server, number, variant=0, share=1, size=DESKTOP):
    page.open(f"{server.url}/{lesson(number)}/{variant}/{share}", size)
    assert page.js("return lab.playback.show.scripted")


def go(page, position):
    """`position` is a script expression, in which `show` is the show."""
    page.js(f"const show = lab.playback.show; lab.move((playback) => playback.go({position}))")


def after_sentence(page, words):
    page.js("const { beats, length } = lab.playback.show;"
            "const next = beats[beats.findIndex((beat) => beat.say.includes(arguments[0])) + 1];"
            "lab.move((playback) => playback.go((next?.start ?? length) - 0.001))", words)
    assert words.replace("*", "") in page.text("#say")


def arrows(page, selector=""):
    return page.js(ARROWS, selector)


def milliseconds(text):
    number, unit = re.search(r"([\d.]+) (ms|s)\b", text).groups()
    return float(number) * (1 if unit == "ms" else 1000)


def test_the_equivocation_lesson_shows_log_entries_as_proposed_prepared_and_committed_in_turn(page, server):
    open_lesson(page, server, 7)
    assert page.js(LOGS) == ["A → B committed"] * 4
    assert all("Saved" in card(page, person) for person in (ADA, ADA + 1))
    assert "x A → B" in card(page, 3)
    assert " ".join(page.text("#hidden").split()).endswith(
        "B → A 0 3 2: no quorum A → B 0 1 2 3: quorum Replica 0 voted twice.")
    at_sentence(page, "one prepare vote")
    assert page.js(LOGS) == ["A → B proposed, B → A proposed", "A → B proposed", "A → B proposed", "B → A proposed"]
    assert "B → A sent to 3 A → B sent to 1, 2 x" in card(page, 0)
    after_sentence(page, "is **prepared")
    assert page.js(LOGS)[1:] == ["A → B prepared", "A → B prepared", "B → A proposed"]
    after_sentence(page, "With 3 commit votes")
    assert page.js(LOGS)[1:] == ["A → B prepared", "A → B committed", "B → A proposed"]
    assert page.js("return document.querySelectorAll('.card[data-id=\"2\"] .row.b .slot.solid').length") == 3
    go(page, "0")
    assert page.js(LOGS) == [""] * 4


def test_selecting_a_node_hides_the_logs_and_messages_that_it_cannot_see(page, server):
    open_lesson(page, server, 7)
    at_sentence(page, "one prepare vote")
    assert [0, 1] in arrows(page)
    page.click('.card[data-id="3"]')
    assert page.js(LOGS) == ["", "", "", "B → A proposed"]
    assert "caught" not in page.text("#cast") and "equivocates" not in page.text("#cast")
    assert [0, 3] in arrows(page) and all(3 in ends for ends in arrows(page))
    open_lesson(page, server, 1)
    assert arrows(page, ".lost") == [[0, 2]]
    page.click('.card[data-id="0"]')
    assert [0, 2] in arrows(page) and arrows(page, ".lost") == [], "a sender cannot see that a message is lost"
    assert page.js("return document.querySelector('#diagram .mark.crash')") is None
    page.click(f'.card[data-id="{ADA}"]')
    assert page.js(LOGS) == [""] * 3 and [0, ADA] in arrows(page) and all(ADA in ends for ends in arrows(page))


@pytest.mark.parametrize("size", [DESKTOP, PHONE])
def test_the_space_time_diagram_draws_each_message_once_up_to_the_playback_position(page, server, size):
    page.open(server.url + "/playground/0/1", size)
    flights = page.js("return lab.playback.show.flights.map((flight) => [flight.from, flight.to])")
    assert arrows(page) == flights
    assert all(log.endswith(" committed") for log in page.js(LOGS))
    assert page.js("const box = (selector) => document.querySelector(selector).getBoundingClientRect();"
                   "const [cursor, paper] = [box('#diagram .cursor'), box('#diagram .paper')];"
                   "return paper.left < cursor.left && cursor.right < paper.right && paper.right <= innerWidth"
                   " && box('#log').right <= innerWidth && box('#stage').bottom <= box('#pictures').top")
    go(page, "show.flights[0].lands")
    assert arrows(page) == flights[:1]


def test_the_majority_lesson_shows_the_vote_counts_of_its_text_and_marks_a_stalled_run_unavailable(page, server):
    for variant, (words, count, state) in enumerate([("2 of 3 is a", "2/3", "committed"),
                                                     ("1 of 3 is not", "1/3", "proposed")]):
        open_lesson(page, server, 1, variant)
        after_sentence(page, words)
        assert count in card(page, 0) and page.js(LOGS)[0] == f"Oslo {state}"
    go(page, "Infinity")
    assert "after 3 s" in card(page, ADA)
    open_lesson(page, server, 1, 2)
    assert page.text("#futures .stalled") == "unavailable" and page.find("#say h2.stalled")


@pytest.mark.parametrize("variant, timeout, needless", [(0, "100 ms", 0), (1, "2 s", 0), (2, "100 ms", 1),
                                                        (3, None, 0), (4, "1.4 s", 0)])
def test_the_timeout_lesson_shows_a_countdown_and_needless_view_changes(page, server, variant, timeout, needless):
    open_lesson(page, server, 3, variant)
    wait = page.text(".cost:last-child b")
    assert wait in page.js("return lab.lesson.result") and f"after {wait}" in card(page, ADA)
    assert page.text(".cost b").startswith(f"{needless} needless view change")
    assert [0, 1] in arrows(page, ".heartbeat")
    go(page, "show.flights[0].lands - 300")
    assert page.find("#air .message.heartbeat")
    fired = page.js("return lab.playback.show.moments.find((moment) => moment.fact?.what === 'timeout')")
    if timeout is None:
        assert fired is None
        return
    who = fired["fact"]["who"]
    silence = fired["t"] - page.js("return Math.max(...lab.playback.show.run.heartbeats.flatMap("
                                   "({ to, r }) => to === arguments[0] && r !== null && r < arguments[1] ? [r] : []))",
                                   who, fired["t"])
    assert silence == pytest.approx(milliseconds(timeout), rel=0.04, abs=10), "timers tick every 10 ms"
    left = []
    for before in (1500, 800, 100):
        go(page, fired["at"] - before)
        left.append(milliseconds(page.text(f'.card[data-id="{who}"] .timer')))
    assert silence > left[0] > left[1] > left[2] > 0
    go(page, fired["at"])
    assert f"{timeout} timeout fired" in card(page, who) and timeout in page.text("#say")


def test_the_view_change_lesson_replaces_the_primary_only_when_a_quorum_times_out(page, server):
    open_lesson(page, server, 8, 0)
    after_sentence(page, "timeout fires")
    assert ["timeout fired" in card(page, who) for who in (1, 2, 3)] == [False, False, True]
    after_sentence(page, "3 of 4")
    assert "3/4" in card(page, 0) and page.js(LOGS) == ["Oslo committed"] * 3 + [""]
    open_lesson(page, server, 8, 1)
    assert "primary" in card(page, 1) and "primary" not in card(page, 0)
    assert page.js(LOGS) == ["Oslo committed"] * 4


def test_the_lesson_with_too_many_byzantine_replicas_highlights_the_diverged_logs(page, server):
    open_lesson(page, server, 9, 1)
    assert page.js(LOGS)[2:] == ["A → B committed", "B → A committed"]
    assert page.js("return ['#log .forked', '.slot.guilty'].map((s) => document.querySelectorAll(s).length)") == [2, 4]


def requests_and_values(page):
    """Returns the requests of both futures, and their stored values."""
    requests = page.js("return [lab.before, lab.future].map(({ show }) => show.run.facts.flatMap("
                       "(fact) => fact.what === 'asks' ? [`${fact.verb} ${fact.value}`.trim()] : []))")
    return requests, page.js("return [...document.querySelectorAll('.future b')].map((b) => b.innerText.trim())")


@pytest.mark.parametrize("who, share, lie, reads", [
    (0, 0, "proposes “10:00” to replica.*, and “10:00′” to", 1), (0, 0.3, "Replica 0 lies to", 1),
    (0, 1, "Replica 0 lies to Ben", 2), (2, 1, "Replica 2 lies to Ben", 2)])
def test_a_traitor_in_the_playground_acts_on_requests_that_both_futures_have(page, server, who, share, lie, reads):
    page.open(f"{server.url}/playground/0/{share}")
    do(page, who, "Turn traitor")
    assert re.search(lie, " ".join(page.to_the_end()))
    assert requests_and_values(page) == ([["put 10:00"] + ["get"] * reads] * 2, ["10:00"] * 2)
    page.press("undo")
    assert page.js("return [lab.future.clicks, lab.earlier]") == [[], []]


def test_a_traitor_without_a_write_to_act_on_says_so_and_acts_on_the_next_one(page, server):
    page.open(f"{server.url}/playground/0/1")
    do(page, 0, "Turn traitor", behaviour="equivocate")
    assert "No write follows" in page.text("#notice")
    assert requests_and_values(page) == ([["put 10:00", "get"]] * 2, ["10:00"] * 2)
    page.to_the_end()
    do(page, ADA, "Write")
    assert "Replica 0 equivocates" in " ".join(page.to_the_end())


def test_an_action_at_an_earlier_moment_keeps_later_requests_and_drops_later_faults_in_both_futures(page, server):
    page.open(f"{server.url}/playground/0/1")
    do(page, ADA, "Write")
    page.to_the_end()
    do(page, 3, "Crash")
    go(page, "0")
    page.click('.card[data-id="0"]')
    page.press("Turn traitor")
    page.until("lab.future.label.includes('traitor')")
    assert requests_and_values(page) == ([["put 10:00", "get", "put 11:00"]] * 2, ["11:00"] * 2)
    assert page.js("return [lab.before, lab.future].map(({ clicks }) => clicks.map(({ key }) => key))") == [
        ["ask"], ["ask", "fault"]]


def test_the_log_and_the_narration_show_all_writes_of_a_block(page, server):
    page.open(f"{server.url}/playground/0/0")
    do(page, ADA + 1, "Write")
    sentences = " ".join(page.to_the_end())
    block = re.search("proposes “(.*?)”", sentences)[1]
    assert sorted(block.split(" → ")) == ["10:00", "11:00"]
    assert page.js(LOGS) == [f"{block} committed"] * 4
    assert page.js("const entry = document.querySelector('td > .entry'), text = new Range();"
                   "text.selectNode(entry.firstChild);"
                   "return text.getBoundingClientRect().width <= entry.clientWidth"), "the text is cut off"


OUT_OF_VIEW = """const main = document.querySelector('main').getBoundingClientRect();
return arguments[0].filter((selector) => {
  const box = document.querySelector(selector).getBoundingClientRect();
  return box.height === 0 || box.top < main.top || box.bottom > main.bottom + 1 || box.right > innerWidth;
})"""


# On a screen of 1366x768, a browser leaves about 657 pixels to the page.
@pytest.mark.parametrize("size, diagram", [((1366, 768), "#diagram"), ((1366, 657), "#diagram .cursor")])
def test_seven_replicas_with_their_logs_diagram_and_traitor_control_fit_on_a_laptop(page, server, size, diagram):
    pictures = ["#stage", "#log table", diagram]
    page.open(server.url + "/playground/0/0", size)
    page.press("7 replicas")
    page.until("lab.playback.show.run.n === 7")
    go(page, "0")
    page.js("lab.update({chosen: {who: 0}, doing: true})")  # A click would scroll.
    assert page.js(OUT_OF_VIEW, [*pictures, "[name=behaviour]", "[name='Turn traitor']"]) == []
    assert page.js("return [...document.querySelector('[name=behaviour]').options].map(({ text }) => text)") == \
        page.js("return lab.behaviours.map(({ name, plain }) => `${name}: ${plain}`)")
    page.js("document.querySelector(`[name='Turn traitor']`).click()")
    page.until("lab.future.clicks.length === 1")
    assert page.js(INSPECTION, 12, False) == []
    assert page.js(OUT_OF_VIEW, pictures) == []


def test_the_narration_explains_fast_commits_and_never_says_that_a_primary_suspects_itself(page, tmp_path):
    (tmp_path / "s.toml").write_text(
        "title = 't'\nparagraph = 'p'\ncluster.delay = '20ms'\nworkload = {clients = 0, people = ['Ada']}\n"
        "expect.live = 'either'\nstep = [{at = 1, ask = 'ada put x A'}, {at = 2, net = '1,2,3 -> 0 cut'},"
        "{at = 2.1, ask = 'ada put x B'}]\n")
    with serving(tmp_path / "s.toml") as server:
        page.open(server.url + "/s/0/0")
        sentences = " ".join(page.to_the_end())
    assert "prepare votes from all 4 replicas. On this fast path" in sentences
    assert "Replica 0 cannot make progress as primary" in sentences and "suspects the primary" not in sentences
