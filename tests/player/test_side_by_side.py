"""Lesson 2, which plays five runs side by side."""
import pytest
from conftest import DESKTOP, PHONE
from test_lessons import LOOKS, SIDE_BY_SIDE, lesson


def of_columns(page, selector, member="innerText"):
    return page.js("return [...document.querySelectorAll('.column ' + arguments[0])].map((e) => e[arguments[1]])",
                   selector, member)


def end_of_sentence(page, index):
    page.js("lab.move((p) => p.go((p.show.beats[arguments[0] + 1]?.start ?? p.show.length) - 1))", index)
    assert page.js(LOOKS + "return [...contrastFaults(), ...layoutFaults()]") == []
    return page.text("#say")


@pytest.mark.parametrize("size, scheme", [(DESKTOP, "light"), (PHONE, "dark")])
def test_the_missing_reply_lesson_shows_five_failures_that_look_the_same_to_the_client(page, server, size, scheme):
    page.open(f"{server.url}/{lesson(SIDE_BY_SIDE)}", size, scheme)
    assert "200 ms" in page.text("#say") and of_columns(page, ".title") == [f"Run {i}" for i in range(1, 6)]
    assert len(set(page.js("return [...document.querySelectorAll('.column')].map((e) => e.offsetTop)"))) == 1
    page.press("guess-3")

    assert "200 ms" in end_of_sentence(page, 0)
    assert len(set(of_columns(page, ".plot", "innerHTML"))) == 1 and of_columns(page, ".stored") == ["saved?"] * 5
    assert {" ".join(text.split()) for text in of_columns(page, ".waited")} == {"no reply for 200 ms"}

    assert "two of the five" in end_of_sentence(page, 1)
    assert len(set(of_columns(page, ".plot", "innerHTML"))) == 5
    assert of_columns(page, ".stored") == ["not saved"] * 3 + ["saved"] * 2

    assert "only once" in end_of_sentence(page, 2)
    assert of_columns(page, ".stored") == ["saved once"] * 5 and of_columns(page, ".write") == ["12A"] * 5
    assert page.js("return lab.playback.show.length") < 30_000

    page.to_the_end()
    assert page.text(".guess") == "As you expected." and len(page.text(".summary ul").splitlines()) == 3


def test_each_run_of_the_side_by_side_lesson_can_be_opened_and_played_on_its_own(page, server):
    page.open(f"{server.url}/{lesson(SIDE_BY_SIDE)}/all/1")
    for variant in range(5):
        page.press(f"run-{variant + 1}")
        page.until(f"lab.variant === {variant}")
        assert page.js("return [lab.playback.show.scripted, lab.playback.show.run.outcome]") == [True, "as-expected"]
        page.js("lab.move((p) => p.go(Infinity))")
        assert "12A" in page.text('.card[data-id="1"]')
        page.press("overview")
        page.until("lab.variant === -1 && lab.playback.over")
