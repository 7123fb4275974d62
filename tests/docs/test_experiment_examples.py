"""Runs the fenced examples of every page in docs/experiments, in order and in one directory per page.

- A `toml` block is a whole scenario or traitor file. It is saved under the last name such as `my.toml` in the paragraph
  before it, and runs in the simulator. The commands of every page can use it.
- In a block of commands, with or without the prompt "$ ", each must exit with 0 unless its comment says "exits with N"
  or the next is `echo $?`. Output is not compared. `loyal lab run` uses the simulator, a sweep uses one seed and one
  behavior instead of all, a search with all rules on is brief, and `loyal lab live` is stopped once it serves. Commands
  that need a cluster get one with --experiments.
- A line with a placeholder such as ID only shows the syntax. The command's help must know its other words.
- Any other block shows output, and is not run.
"""
import contextlib
import re
import shlex
import signal
import subprocess
import textwrap
import tomllib

import pytest
import rig
from test_tutorial import Shell, commands, fixed_ports

PAGES = {page.name: page.read_text() for page in sorted((rig.ROOT / "docs/experiments").glob("*.md"))}
FENCE = re.compile(r"^([^\n]*)\n\n* *```(\w*)\n(.*?)^ *```$", re.M | re.S)
PLACEHOLDER = re.compile(r"(?<=[ \[])[A-Z]+(?=$|[ \].])")
SLOW = re.compile(r"loyal lab (?!list|rules|run|report|live)|loyal-sim")
NEEDS_CLUSTER = re.compile(r"\bloyal (?!lab|demo)")


def toml_files(page):
    found = [(re.findall(r"`([\w-]+\.toml)`", before), text) for before, kind, text in FENCE.findall(page)
             if kind == "toml"]
    return {names[-1] if names else f"example-{i}.toml": text for i, (names, text) in enumerate(found)}


def command_lines(page):
    found = []
    for block in (textwrap.dedent(text) for _, kind, text in FENCE.findall(page) if kind != "toml"):
        if block.startswith("$ "):
            found += commands(f"```\n{block}```")
        elif re.search(r"(^|\| )loyal[ -]", block, re.M):
            found += commands("```\n" + re.sub(r"^(?=\S)", "$ ", block, flags=re.M) + "```")
    assert not fixed_ports(found)
    return [command.text for command in found]


def shortened(line):
    if line.startswith("loyal lab attack ") and "--time" not in line:
        return line + (" --time 2s" if "--traitor" in line else " --time 200s")
    if re.match("loyal (put|get|cas) ", line):  # A traitor can delay a request, and so can a busy machine.
        return line.replace("loyal", "loyal --timeout 60s", 1)
    if line.startswith("loyal lab sweep "):
        tries_all = "--traitors" in line and "--behavio" not in line
        return re.sub(r"--seeds \d+", "--seeds 1", line) + " --behaviors equivocate" * tries_all
    missing = [option for option in ("--sim", "--seed 1") if option.split()[0] not in line.split()]
    return " ".join([line, *missing]) if line.startswith("loyal lab run ") else line


def run_file(name, directory):
    if "rule" in tomllib.loads((directory / name).read_text()):  # The primary sends every kind of message.
        (directory / "traitor-scenario.toml").write_text(
            f"title = 't'\nparagraph = 'p'\nstep = [{{at = 1.5, fault = '0 script={name}'}}]\n")
        name = "traitor-scenario.toml"
    rig.run(shortened(f"loyal lab run {name}"), cwd=directory)


def check_syntax(line):
    start, rest = (part.split() for part in PLACEHOLDER.split(line.replace("[", "").replace("]", ""), maxsplit=1))
    for last in start[-1].split("|"):
        command = " ".join([*start[:-1], last])
        text = rig.run(f"{command} --help")
        assert f"Usage: {command} " in text, f"`{line}`: there is no command `{command}`"
        for word in filter(re.compile(r"(--)?[a-z-]{2,}").fullmatch, rest):
            assert word in text, f"`{line}`: the help does not mention {word}"


def serve(line, directory):
    with subprocess.Popen([*shlex.split(line), "--no-open"], cwd=directory, env=rig.environment(), text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.PIPE) as server:
        first = server.stdout.readline()
        server.send_signal(signal.SIGINT)
        errors = server.communicate(timeout=rig.PATIENCE_S)[1]
    assert first.startswith("http://127.0.0.1:") and server.returncode == 0, f"`{line}` printed: {first}{errors}"


def run_examples(files, lines, directory):
    with contextlib.ExitStack() as at_end:
        shell = Shell(directory, at_end)
        shell.run(f"PATH={shlex.quote(str(rig.PROGRAMS))}:$PATH")
        for name, text in (toml_files("\n".join(PAGES.values())) | files).items():
            (shell.home / name).write_text(text)
        for name in files:
            run_file(name, shell.home)
        if any(map(NEEDS_CLUSTER.search, lines)):
            shell.run(f"export LOYAL_CLUSTER={shlex.quote(str(rig.Cluster(directory / 'cluster', at_end).folder))}")
        for text, following in zip(lines, [*lines[1:], ""]):
            line, _, comment = map(str.strip, text.partition(" # "))
            code = int(stated[1]) if (stated := re.search(r"exits with (\d)", comment)) else 0
            if line.startswith("loyal ") and PLACEHOLDER.search(line):
                check_syntax(line)
            elif line.startswith("loyal lab live"):
                serve(line, shell.home)
            else:
                output = shell.run(shortened(line))
                assert shell.status == code or following == "echo $?", \
                    f"`{line}` exited with {shell.status}:\n{output}"


@pytest.mark.parametrize("name", [name for name, page in PAGES.items() if "```" in page])
def test_the_files_and_quick_commands_of_a_page_work(tmp_path, name):
    """It stops before the first slow command, whose results later ones may need."""
    files, lines = toml_files(PAGES[name]), command_lines(PAGES[name])
    assert files or lines, "no block of the page was recognized as an example"
    run_examples(files, lines[:next((i for i, line in enumerate(lines) if SLOW.search(line)), None)], tmp_path)


@pytest.mark.parametrize("name", [name for name, page in PAGES.items() if any(map(SLOW.search, command_lines(page)))])
def test_all_commands_of_a_page_with_slow_ones_work(tmp_path, name):
    run_examples(toml_files(PAGES[name]), command_lines(PAGES[name]), tmp_path)


@pytest.mark.parametrize("block, error", [
    ("toml\nrunners = ['sim']", "title"),
    ("toml\n[[rule]]\nkind = 'letter'\ndrop = true", "letter"),
    ("\nloyal lab list\nloyal lab run no-such-scenario", "exited with 2"),
    ("\nloyal lab list  # exits with 1", "exited with 0"),
    ("\n$ loyal lab list --wide\noutput", "exited with 2"),
    ("\nloyal lab live no-such-scenario", "printed"),
    ("\nloyal lab run|walk FILE", "walk"),
    ("\nloyal lab run FILE [--fast]", "--fast"),
])
def test_the_runner_fails_on_an_incorrect_example(tmp_path, block, error):
    page = f"Text.\n\n```{block}\n```\n"
    with pytest.raises(AssertionError, match=error):
        run_examples(toml_files(page), command_lines(page), tmp_path)
