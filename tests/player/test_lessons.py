"""Every lesson from its question to its summary, and the player's navigation, keys and teach mode."""
from pathlib import Path

import pytest
from conftest import DESKTOP, LAPTOP, PHONE, numbered

LESSONS = numbered("lesson")
SIDE_BY_SIDE = 2
LOOKS = (Path(__file__).parent / "looks.js").read_text()
INSPECTION = LOOKS + (Path(__file__).parent / "inspection.js").read_text()


def lesson(number):
    return LESSONS[number]


def at_sentence(page, words, later=0):
    page.js("lab.move((p) => p.go(p.show.beats.find((beat) => beat.say.includes(arguments[0])).start + arguments[1]))",
            words, later)


def card(page, who):
    return " ".join(page.text(f'.card[data-id="{who}"]').split())


@pytest.mark.parametrize("size, scheme, motion", [(DESKTOP, "light", "no-preference"), (PHONE, "dark", "reduce")])
@pytest.mark.parametrize("number", [number for number in LESSONS if number != SIDE_BY_SIDE])
def test_a_lesson_can_be_completed_with_the_mouse(page, server, number, size, scheme, motion):
    page.open(server.url, size, scheme, motion)
    page.press(lesson(number))
    page.until("lab.asking")
    assert page.text("#choices h2").endswith("?")
    assert page.js("return document.querySelectorAll('#marks *, #air .message').length") == 0, "nothing is given away"
    page.press(f"guess-{page.js('return lab.lesson.right')}")
    variants = page.js("return lab.current.variants.length")
    for variant in range(variants):
        page.until(f"lab.variant === {variant} && (lab.asking || lab.playback.playing)")
        if page.js("return lab.asking"):
            page.press("guess-1")
        if page.js("return lab.eyes !== null"):
            page.to_the_end()
            page.press("truth")
        assert page.js("return lab.playback.show.scripted"), "a cue of the lesson does not come in its run"
        assert page.js("return lab.playback.show.run.outcome") == "as-expected"
        assert len(set(page.to_the_end())) >= page.js("return lab.lesson.say.length") - 1
        assert page.text("#say h2") == page.js("return lab.playback.show.ending.head")
        if variant == 0:
            assert page.text(".guess") == "As you expected."
        assert page.js(INSPECTION, 1 if size == PHONE else 3, True) == []
        if variant + 1 < variants:
            assert page.text(".summary") == ""
            page.press("variant")
    assert len(page.text(".summary ul").splitlines()) == 3 and page.text("nav .concept") in page.text(".summary h3")


def test_a_lesson_can_be_completed_with_the_keyboard(page, server):
    from selenium.webdriver import Keys
    page.open(f"{server.url}/{lesson(7)}/0")
    page.js("window.heard = []; new MutationObserver(() => heard.push(say.innerText)).observe(say, {childList: true})")
    for _ in range(30):
        page.keys(Keys.TAB)
        assert page.js("return getComputedStyle(document.activeElement).outlineStyle") == "solid"
        if page.js("return document.activeElement.name") == "guess-1":
            break
    page.keys(Keys.ENTER, " ")
    page.until("!lab.asking && !lab.playback.playing")
    page.keys(Keys.RIGHT)
    page.until("!lab.playback.playing && lab.playback.at === lab.playback.show.flights[0].lands")
    page.keys(Keys.LEFT, "s")
    assert page.js("return [lab.playback.at, lab.playback.speed]") == [0, 0.5]
    page.keys(*[Keys.DOWN] * 8)
    assert page.text("#say h2") == "Safe. Why?"
    assert "You expected “Some commit one order, and some the other”" in page.text(".guess")
    heard = page.js("return heard")
    assert len(heard) == len(set(heard)) == 9, "each sentence reaches a screen reader once"


def test_moving_a_lesson_slider_reruns_the_simulation_with_the_new_value(page, server):
    from selenium.webdriver import Keys
    page.open(f"{server.url}/{lesson(5)}/0/1")
    page.find("input[name=slider]").send_keys(Keys.RIGHT)
    page.until("lab.playback.show.run.delay === 4")
    assert "new run" in page.text("#notice")


def test_teach_mode_hides_the_answer_and_the_notes_until_they_are_revealed(page, server):
    def shown():
        text = page.text("body")
        return [part.replace("**", "") in text for part in (ending, notes, summary[0])]

    page.open(f"{server.url}/{lesson(SIDE_BY_SIDE)}")
    ending, notes, summary = page.js("return [lab.lesson.end, lab.lesson.notes, lab.lesson.summary]")
    page.keys("t", "r")
    assert shown() == [False, False, False], "not even R reveals anything during the vote"
    for i, hands in enumerate(["12", "7", "1"]):
        page.find(f"input[name=hands-{i}]").send_keys(hands)
    page.press("skip")
    page.to_the_end()
    assert shown() == [False, False, False] and page.text(".guess") == ""
    page.keys("n")
    assert shown() == [False, True, False]
    page.press("answer")
    assert shown() == [True, True, True]
    assert [line.split(":")[0] for line in page.text(".guess").splitlines()] == ["12", "7", "1"]
    page.until("location.hash.endsWith('/all/1.0000')")
    page.press("next")
    page.until("lab.asking")
    assert page.text(".notes") == "" and page.js("return lab.hidesAnswer"), "the next lesson starts hidden again"
    page.keys("b")
    assert page.text("main") == ""


def is_on_screen(page, selector):
    """True if the element is inside the window, and nothing covers or clips its first and last lines."""
    return page.js("""const element = document.querySelector(arguments[0]), box = element.getBoundingClientRect();
        return [box.top + 2, box.bottom - 2].every((y) => element.contains(document.elementFromPoint(box.left + 9, y)))
        """, selector)


def test_the_next_lesson_opens_at_its_top_on_a_phone(page, server):
    page.open(f"{server.url}/{lesson(7)}/0/1", PHONE)
    page.press("next")
    page.until(f"lab.current.name === '{lesson(8)}' && lab.asking")
    assert page.js("return scrollY") == 0 and is_on_screen(page, "#choices h2")


def test_the_teaching_notes_are_on_the_screen_of_a_laptop_even_while_hands_are_counted(page, server):
    page.open(f"{server.url}/{lesson(7)}", LAPTOP)
    page.keys("t", "n")
    assert is_on_screen(page, ".notes")
    page.find("input[name=hands-0]").send_keys("12n")
    assert page.text(".notes") == "" and page.js("return lab.hands") == [12]
    page.press("skip")
    page.js("lab.move((p) => p.go(Infinity))")
    page.keys("r")
    assert is_on_screen(page, ".notes") and is_on_screen(page, "#say h2")


def test_the_space_key_pauses_playback_even_when_a_navigation_button_has_the_focus(page, server):
    page.open(f"{server.url}/{lesson(7)}")
    page.press("next-chapter")
    page.until(f"lab.current.name === '{lesson(8)}' && lab.asking")
    page.keys(" ", "1")
    page.until("lab.playback.at > 0")
    assert page.js("return document.activeElement.name") == "next-chapter"
    page.keys(" ")
    state = "return [lab.current.name, lab.asking, lab.playback.playing, lab.playback.at > 0]"
    assert page.js(state) == [lesson(8), False, False, True]
    page.keys(" ")
    assert page.js(state) == [lesson(8), False, True, True]


@pytest.mark.parametrize("size, scheme", [(DESKTOP, "light"), (PHONE, "dark")])
def test_the_start_page_lists_every_chapter_by_title(page, server, size, scheme):
    page.open(server.url, size, scheme)
    chapters = {chapter["name"]: chapter["variants"][0]["lesson"] for chapter in server.post("lessons", {})["chapters"]}
    names = [*LESSONS.values(), *numbered("exercise").values(), "playground"]
    entries = page.js("return [...document.querySelectorAll('#start li button')].map((e) => [e.name, e.innerText])")
    assert [name for name, _ in entries] == names
    for name, text in entries:
        assert chapters[name]["tab"] in text and chapters[name]["concept"] in text
    assert "prepare vote" in page.text("#start .legend")
    assert page.js(LOOKS + "return [...contrastFaults(), ...layoutFaults()]") == []

    page.press(names[0])
    for name in names[:-1]:
        page.until(f"lab.current.name === '{name}' && !lab.atStart")
        assert chapters[name]["tab"] in page.text("nav [aria-current]")
        assert chapters[name]["concept"] == page.text("nav .concept")
        assert page.js("return [...document.querySelectorAll('header, nav [aria-current] span')]"
                       ".every((e) => e.scrollWidth <= e.clientWidth)"), f"the title of {name} is clipped"
        if name != names[-2]:
            page.press("next-chapter")


def test_opening_the_start_page_pauses_playback_and_resume_returns_to_the_same_position(page, server):
    page.open(server.url)
    page.press("playground")
    page.until("lab.playback?.at > 0 && location.hash.includes('playground')")
    page.keys("l")
    at = page.js("return lab.playback.at")
    assert "Legend" in page.text("body") and not page.js("return lab.playback.playing")
    page.until("!location.hash.includes('playground')")
    page.press("resume")
    assert "Legend" not in page.text("body") and page.js("return lab.playback.at") == at
    page.until("location.hash.includes('playground')")
    page.driver.back()
    page.until("window.lab?.atStart")
