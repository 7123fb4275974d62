"""Checks that the generated command reference in docs/reference is current and complete."""
import re
import runpy

import pytest
from rig import PROGRAMS, ROOT, run

GENERATOR = runpy.run_path(str(ROOT / "script/reference"))
NAMES = GENERATOR["PROGRAMS"]


def committed_page(program: str) -> str:
    page = ROOT / f"docs/reference/{program}.md"
    assert page.exists(), f"docs/reference/{program}.md does not exist; run script/reference"
    return page.read_text(encoding="utf-8")


def documented_commands(program: str) -> dict[str, str]:
    """Maps each command that has a heading on the program's page to the help text below that heading."""
    return dict(re.findall(r"^#+ (loyal[^\n]*)\n.*?^```\n(.*?)\n```$", committed_page(program), re.M | re.S))


def rows(text: str, section: str) -> list[tuple[str, str]]:
    """Returns the name and description of each entry in one section of a help text."""
    listing = re.split(r"\n\n(?! )", text.partition(f"\n{section}:\n")[2])[0]
    # An entry is indented by two spaces. At least two spaces, or a line break, separate its name and description.
    return [(name, description.strip())
            for name, description in re.findall(r"^  (\S+(?: \S+)*)(.*(?:\n   .*)*)", listing, re.M)]


@pytest.mark.parametrize("program", NAMES)
def test_the_committed_command_reference_matches_the_output_of_its_generator(program):
    assert committed_page(program) == GENERATOR["page"](PROGRAMS, program), \
        f"docs/reference/{program}.md is out of date; run script/reference"


def test_the_command_reference_documents_every_command_and_option():
    documented = set()
    for program in NAMES:
        for command, text in documented_commands(program).items():
            documented.add(command)
            documented.update(f"{command} {option}"
                              for name, _ in rows(text, "Options") for option in name.split()[0].split(","))
    existing = set(run(f"{ROOT}/tests/released/options {PROGRAMS}").splitlines())
    assert "loyal cluster up --replicas" in existing
    assert not existing - documented, f"missing from docs/reference: {sorted(existing - documented)}"


@pytest.mark.parametrize("program", NAMES)
def test_every_command_argument_and_option_has_a_description(program):
    missing = []
    for command, text in GENERATOR["help_texts"](PROGRAMS, [program]):
        assert rows(text, "Options"), f"cannot parse the help of {command}"
        if text.lstrip().startswith("Usage:"):
            missing.append(command)
        missing += [f"{command} {name}" for section in ("Positionals", "Options", "Subcommands")
                    for name, description in rows(text, section) if not description]
    assert not missing, f"--help has no description for: {missing}"
