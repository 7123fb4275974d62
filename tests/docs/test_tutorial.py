r"""Runs the commands of docs/tutorial.md and README.md as written, and compares their output with the page.

Selecting commands: a fenced block is run if its first line starts with "$ ". Other blocks, including those with a
prompt such as "a$ ", are ignored. In a block that is run, each "$ " line starts a command, which continues after a
trailing backslash and through a here-document. The remaining lines are the command's standard output and standard
error.

Comparing output: runs of spaces and tabs, and blank lines, are ignored. `<name>` matches one word, `...` matches any
part of a line, and `...` on a line of its own matches any number of lines. A command must exit with 0 unless the next
command is `echo $?`.

All commands of a page share one Bash process. It starts in a temporary directory that contains only build/release/bin,
so the page must add that directory to PATH itself. A page may use only ports that the kernel picks.
"""
import contextlib
import os
import re
import select
import shlex
import signal
import subprocess
import textwrap
from dataclasses import dataclass
from pathlib import Path

import pytest
from rig import PROGRAMS, ROOT, TOOLS, soon

# Detects a hang. It allows for a full rotation of primaries, which the tutorial's wait for evidence can need.
COMMAND_TIMEOUT_S = 240


@dataclass
class Command:
    text: str
    output: list[str]


def blocks(page: str) -> list[str]:
    return [textwrap.dedent(block) for block in re.findall(r"^ *```\w*\n(.*?)^ *```$", page, re.M | re.S)]


def commands(page: str) -> list[Command]:
    found: list[Command] = []
    for block in blocks(page):
        lines = iter(block.splitlines() if block.startswith("$ ") else [])
        for line in lines:
            if not line.startswith("$ "):
                found[-1].output.append(line)
                continue
            parts = [line[2:]]
            while parts[-1].endswith("\\"):
                parts.append(next(lines))
            if here_document := re.search(r"(?<!<)<< ?'?(\w+)", "\n".join(parts)):
                while parts[-1] != here_document[1]:
                    parts.append(next(lines))
            found.append(Command("\n".join(parts), []))
    return found


def matches(shown: list[str], actual: str) -> bool:
    def normalized(lines: list[str]) -> list[str]:
        return [" ".join(line.split()) + "\n" for line in lines if line.strip()]

    def pattern(line: str) -> str:
        if line == "...\n":
            return r"(?:.*\n)*"
        return "".join(".*" if part == "..." else r"\S+" if index % 2 else re.escape(part)
                       for index, part in enumerate(re.split(r"(\.\.\.|<[a-z]+>)", line)))

    return bool(re.fullmatch("".join(map(pattern, normalized(shown))), "".join(normalized(actual.splitlines()))))


def fixed_ports(script: list[Command]) -> list[str]:
    """Returns the commands that would listen on a default port, or connect to whatever else listens there."""
    wrong, has_endpoints = [], False
    for text in (command.text for command in script):
        has_endpoints = has_endpoints or "export ETCDCTL_ENDPOINTS=" in text
        if re.search(r"cluster (init|up .*--(replicas|fault-model))", text, re.S) and "--base-port 0" not in text:
            wrong.append(f"{text}: add --base-port 0")
        if "--gateway" in text and "--gateway-listen 127.0.0.1:0" not in text:
            wrong.append(f"{text}: add --gateway-listen 127.0.0.1:0")
        if "etcdctl " in text and "--endpoints" not in text and not has_endpoints:
            wrong.append(f"{text}: add --endpoints, or export ETCDCTL_ENDPOINTS first")
    return wrong


class Shell:
    """A Bash process that runs one command at a time. It and everything it started are killed when the test ends."""

    def __init__(self, directory: Path, at_end: contextlib.ExitStack) -> None:
        self.home, self.output, self.status = directory / "home", directory / "output", 0
        (self.home / "build/release").mkdir(parents=True)
        (self.home / "build/release/bin").symlink_to(PROGRAMS)
        environment = {"PATH": f"{TOOLS}:/usr/local/bin:/usr/bin:/bin", "HOME": str(self.home),
                       "TMPDIR": str(self.home)}
        self.bash = at_end.enter_context(subprocess.Popen(
            ["bash"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, cwd=self.home, env=environment))
        at_end.callback(soon, self.kill, "the exit of the page's processes")

    def run(self, command: str) -> str:
        """Returns the command's output, and stores its exit code in `status`."""
        self.output.write_text("")
        # The subshell restores $? of the previous command.
        self.bash.stdin.write(f"(exit {self.status}); {{ {command}\n}} < /dev/null >> {shlex.quote(str(self.output))} "
                              "2>&1; echo $?\n")
        self.bash.stdin.flush()
        finished = select.select([self.bash.stdout], [], [], COMMAND_TIMEOUT_S)[0]
        assert finished, f"`{command}` did not finish; its output so far:\n{self.output.read_text()}"
        status = self.bash.stdout.readline()
        assert status, f"`{command}` made the shell exit:\n{self.output.read_text()}"
        self.status = int(status)
        return self.output.read_text()

    def processes(self) -> dict[int, str]:
        """Returns the command lines of the shell's descendants. Replicas detach, so they are recognized by HOME."""
        found = {}
        for process in Path("/proc").glob("[0-9]*"):
            with contextlib.suppress(OSError):
                if b"HOME=" + bytes(self.home) in (process / "environ").read_bytes().split(b"\0"):
                    found[int(process.name)] = (process / "cmdline").read_text().replace("\0", " ")
        found.pop(self.bash.pid, None)
        return found

    def kill(self) -> bool:
        """Returns True once no process is left."""
        self.bash.kill()
        self.bash.wait()
        left = self.processes()
        for pid in left:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        return not left


def run_page(page: str, directory: Path) -> list[str]:
    """Checks every command of the page, and returns the command lines of the processes that it left running."""
    script = commands(page)
    assert script, "the page has no fenced block that starts with '$ '"
    assert not fixed_ports(script), "the page uses fixed ports:\n" + "\n".join(fixed_ports(script))
    with contextlib.ExitStack() as at_end:
        shell = Shell(directory, at_end)
        for command, following in zip(script, [*(each.text for each in script[1:]), ""]):
            actual = shell.run(command.text)
            assert shell.status == 0 or following == "echo $?", \
                f"`{command.text}` exited with {shell.status}:\n{actual}"
            shown = "\n".join(command.output)
            assert matches(command.output, actual), f"`{command.text}` printed:\n{actual}\nThe page shows:\n{shown}"
        return list(shell.processes().values())


def test_the_tutorial_works_as_written(tmp_path):
    page = (ROOT / "docs/tutorial.md").read_text()
    assert all(block.startswith("$ ") for block in blocks(page)), "every block of the tutorial must be run"
    assert run_page(page, tmp_path) == [], "the tutorial left processes running"


def test_the_quick_start_in_the_readme_works_as_written(tmp_path):
    assert run_page((ROOT / "README.md").read_text(), tmp_path) == [], "the README left processes running"


@pytest.mark.parametrize("block, error", [
    ("$ echo a\nb", "printed"),
    ("$ echo a", "printed"),
    ("$ echo a b\n<word>", "printed"),
    ("$ seq 2\n1...", "printed"),
    ("$ false", "exited with 1"),
    ("$ false\n$ echo $?\n0", "printed"),
    ("$ exit", "made the shell exit"),
    ("$ echo loyal cluster up --replicas 4", "fixed ports"),
    ("$ echo loyal cluster up --fault-model crash-stop", "fixed ports"),
    ("$ echo etcdctl get a", "fixed ports"),
    ("a$ true", "no fenced block"),
])
def test_the_tutorial_runner_fails_on_a_page_with_an_incorrect_example(tmp_path, block, error):
    with pytest.raises(AssertionError, match=error):
        run_page(f"```\n{block}\n```\n", tmp_path)


def test_the_tutorial_runner_reports_a_background_process_left_running_by_the_documented_commands(tmp_path):
    assert len(run_page("```\n$ sleep 600 &\n$ until grep -q sleep /proc/$!/comm; do :; done\n```\n", tmp_path)) == 1
