"""Real processes for the tests of running a cluster, on ports that the kernel picks. The programs are in $LOYAL_BIN."""
import contextlib
import json
import os
import re
import select
import shlex
import signal
import socket
import subprocess
import sys
import time
import tomllib
import urllib.request
from collections.abc import Callable
from pathlib import Path
from typing import Any, TypeVar

from format_2 import rewrite_as_format_2
from reserved_ports import RECENT_PORTS, init_on_reserved_ports, reserve_ports

ROOT = Path(__file__).resolve().parents[2]
PROGRAMS = Path(os.environ.get("LOYAL_BIN", ROOT / "build/release/bin")).resolve()
TOOLS = Path(sys.executable).parent  # In a conda environment, the other tools are beside Python.
PATIENCE_S = 90
SEED = int(os.environ.get("LOYAL_TEST_SEED", "1"))

Found = TypeVar("Found")


def environment(programs: Path = PROGRAMS) -> dict[str, str]:
    """Without a home, so nothing is cached outside a test's folder."""
    allocator = {name: value for name, value in os.environ.items() if name.startswith("MIMALLOC_")}
    return {"PATH": f"{programs}:{TOOLS}:/usr/bin:/bin:/usr/sbin:/sbin", **allocator}


def soon(holds: Callable[[], Found | None], what: str = "it") -> Found:
    end = time.monotonic() + PATIENCE_S
    while not (found := holds()):
        assert time.monotonic() < end, f"{what} did not come about"
        time.sleep(0.05)
    return found


def free_ports(count: int = 1) -> list[int]:
    held = [socket.create_server(("127.0.0.1", 0)) for _ in range(count)]
    ports = [each.getsockname()[1] for each in held]
    for each in held:
        each.close()
    return ports


def run(line: str, code: int | None = 0, cwd: Path | None = None, stdin: str = "", programs: Path = PROGRAMS) -> str:
    """Its output, and what it complained of unless it has to succeed. `code` None: any."""
    with RECENT_PORTS.picked_by(line):
        done = subprocess.run(shlex.split(line), input=stdin, capture_output=True, text=True, cwd=cwd,
                              env=environment(programs), timeout=3 * PATIENCE_S)
    assert code in (None, done.returncode), f"{line}: exit {done.returncode}\n{done.stdout}{done.stderr}"
    return done.stdout + (done.stderr if code else "")


def approval_of(shown: str) -> str:
    """The arguments that approve the change whose ID a proposing command has printed."""
    return f"members approve {re.findall('loyal members wait ([0-9a-f]{64})', shown)[0]} --yes"


def kill(*pids: int) -> None:
    """Kills processes that `loyal cluster up` has started, and waits until they have exited."""
    handles = [os.pidfd_open(pid) for pid in pids]
    for handle in handles:
        signal.pidfd_send_signal(handle, signal.SIGKILL)
    for handle in handles:
        assert select.select([handle], [], [], PATIENCE_S)[0], "a killed process did not exit"
        os.close(handle)


class Running:
    """A process that writes to a file, and ends with the test."""

    def __init__(self, line: str, log: Path, at_end: contextlib.ExitStack, programs: Path = PROGRAMS) -> None:
        self.log = log
        with log.open("a") as out:
            self.process = subprocess.Popen(shlex.split(line), stdin=subprocess.DEVNULL, stdout=out, stderr=out,
                                            cwd=log.parent, env=environment(programs))
        at_end.callback(self.kill)

    def says(self, text: str) -> None:
        soon(lambda: text in self.log.read_text(), f"'{text}' in {self.log}")

    def wait(self) -> int:
        return self.process.wait(PATIENCE_S)

    def stop(self) -> int:
        self.process.terminate()
        return self.wait()

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()


class Cluster:
    """In one folder, as `loyal cluster init` makes it; it is down at the end of the test."""

    def __init__(self, folder: Path, at_end: contextlib.ExitStack, options: str = "--replicas 4 --experiments",
                 up: bool = True, programs: Path = PROGRAMS, state_format: int = 3) -> None:
        self.folder, self.programs = folder, programs
        self.command = f"loyal --cluster {folder}"
        if (folder / "cluster.toml").exists():
            reserve_ports(folder / "cluster.toml", at_end)
        else:
            init_on_reserved_ports(lambda: self.loyal(f"cluster init --base-port 0 {options}"), folder, at_end)
            if state_format == 2:
                rewrite_as_format_2(folder)
        at_end.callback(self.loyal, "cluster down", None)
        if up:
            self.loyal("cluster up")

    def loyal(self, line: str, code: int | None = 0, stdin: str = "") -> str:
        return run(f"{self.command} {line}", code, self.folder.parent, stdin, self.programs)

    def into_file(self, line: str, code: int | None = 0) -> str:
        """Like loyal(), but the command's standard output is a file."""
        script = f"{self.command} {line} > output; code=$?; cat output; rm output; exit $code"
        return run(f"sh -c {shlex.quote(script)}", code, self.folder.parent, programs=self.programs)

    def json(self, line: str, code: int | None = 0) -> Any:
        return json.loads(self.loyal(f"-w json {line}", code))

    def status(self) -> dict[int, Any]:
        """By the replicas' numbers."""
        return {each["id"]: each for each in self.json("status", None)["replicas"]}

    def founder(self, number: int) -> Any:
        """Its table in cluster.toml."""
        return tomllib.loads((self.folder / "cluster.toml").read_text())["replica"][number]

    def metrics(self, number: int) -> dict[str, float]:
        with urllib.request.urlopen(f"http://127.0.0.1:{self.founder(number)['http_port']}/metrics") as answer:
            lines = [line.rsplit(" ", 1) for line in answer.read().decode().splitlines() if line[:1] not in "#"]
        return {name: float(value) for name, value in lines}
