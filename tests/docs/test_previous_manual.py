"""Runs the examples of the latest release's manual on today's programs. test_tutorial.py describes the notation."""
import contextlib
import subprocess
from pathlib import Path

import pytest
from rig import ROOT
from test_tutorial import Shell, commands, matches, run_page

LATEST_RELEASE = "f861c1d"


@pytest.mark.parametrize("page", ["README.md", "docs/tutorial.md"])
def test_a_page_of_the_latest_release_works_unchanged(tmp_path, page):
    text = subprocess.check_output(["git", "show", f"{LATEST_RELEASE}:{page}"], cwd=ROOT, text=True)
    assert run_page(text, tmp_path) == [], "the page left processes running"


def test_a_script_for_the_latest_release_works_after_the_required_actions(tmp_path):
    script = commands(Path(__file__).with_name("previous_manual.md").read_text())
    with contextlib.ExitStack() as at_end:
        shell = Shell(tmp_path, at_end)

        def problem(text, shown, may_fail=False):
            actual = shell.run(text)
            is_right = (shell.status == 0 or may_fail) and (not shown or matches(shown, actual))
            return None if is_right else f"`{text}` exited with {shell.status}:\n{actual}"

        for command, following in zip(script, [*(each.text for each in script[1:]), ""]):
            text, _, earlier = command.text.partition("  # was: ")
            assert not earlier or problem(earlier, command.output), f"`{earlier}` needs no change"
            if found := problem(text, command.output, following == "echo $?"):
                pytest.fail(found)
