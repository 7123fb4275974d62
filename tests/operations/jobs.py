"""Starts programs as a scheduler or an interactive shell does, and observes their processes."""
import contextlib
import fcntl
import os
import re
import select
import signal
import struct
import subprocess
import termios
from pathlib import Path
from typing import Any

from rig import PATIENCE_S, Cluster, environment, soon


def process_status(pid: int) -> dict[str, str]:
    """Returns the fields of /proc/PID/status, or none if the process is gone."""
    with contextlib.suppress(OSError):
        return dict(re.findall(r"(\w+):\s*(.*)", Path(f"/proc/{pid}/status").read_text()))
    return {}


def state_of(pid: int) -> str:
    """Returns R or S for a running process, T for a stopped one, and Z for one that has exited."""
    return process_status(pid).get("State", "Z")[0]


def has_signal(pid: int, mask: str, number: int) -> bool:
    return bool(int(process_status(pid).get(mask, "0"), 16) >> (number - 1) & 1)


def content(file: Path) -> str:
    return file.read_text() if file.exists() else ""


class Jobs:
    """Runs shell lines in a directory, with a cluster selected, and kills their processes at the end of the test."""

    def __init__(self, cluster: Cluster, directory: Path, at_end: contextlib.ExitStack) -> None:
        self.cluster, self.directory, self.at_end = cluster, directory, at_end
        self.environment = environment() | {"LOYAL_CLUSTER": str(cluster.folder), "TMPDIR": str(directory)}

    def start(self, line: str, ignored: str = "", **options: Any) -> subprocess.Popen[bytes]:
        """Starts the line in a session of its own. All signals except `ignored` have their default effect."""
        signals = ["--default-signal", *([f"--ignore-signal={ignored}"] if ignored else [])]
        with (self.directory / "errors").open("a") as errors:
            defaults: dict[str, Any] = {"stdin": subprocess.DEVNULL, "stdout": subprocess.DEVNULL, "stderr": errors,
                                        "start_new_session": True}
            process = subprocess.Popen(["env", *signals, "bash", "--norc", "-c", f"exec {line}"], cwd=self.directory,
                                       env=self.environment, **(defaults | options))
        self.at_end.enter_context(process)
        self.at_end.callback(process.kill)
        return process

    def errors(self) -> str:
        return content(self.directory / "errors")

    def pid_in(self, name: str) -> int:
        """Waits until a process has written its ID to the file."""
        soon(lambda: content(self.directory / name).endswith("\n"), f"a process ID in {name}")
        pid = int(content(self.directory / name))
        with contextlib.suppress(ProcessLookupError):
            self.at_end.callback(self.kill, os.pidfd_open(pid))
        return pid

    @staticmethod
    def kill(handle: int) -> None:
        with contextlib.suppress(ProcessLookupError):
            signal.pidfd_send_signal(handle, signal.SIGKILL)
        os.close(handle)


class Terminal:
    """A program on a pseudo-terminal, by default an interactive Bash that is ready for a command."""

    def __init__(self, jobs: Jobs, line: str = "bash --norc --noediting -i", prompt: str = "ready> ",
                 columns: int = 80) -> None:
        master, slave = os.openpty()
        fcntl.ioctl(slave, termios.TIOCSWINSZ, struct.pack("HHHH", 24, columns, 0, 0))
        self.process = jobs.start(f"setsid --ctty env PS1='ready> ' TERM=dumb HISTFILE= {line}", stdin=slave,
                                  stdout=slave, stderr=slave, start_new_session=False)
        os.close(slave)
        jobs.at_end.callback(self.kill_session)
        self.master = jobs.at_end.enter_context(open(master, "r+b", buffering=0))
        self.unread = ""
        self.until(prompt)

    def kill_session(self) -> None:
        for pid in (int(path.name) for path in Path("/proc").glob("[0-9]*")):
            with contextlib.suppress(ProcessLookupError):
                if os.getsid(pid) == self.process.pid:
                    os.kill(pid, signal.SIGKILL)

    def until(self, text: str) -> str:
        """Returns the output before `text`."""
        while text not in self.unread:
            assert select.select([self.master], [], [], PATIENCE_S)[0], f"no {text!r} in {self.unread!r}"
            self.unread += self.master.read(65536).decode(errors="replace")
        before, _, self.unread = self.unread.partition(text)
        return before

    def type(self, keys: str, until: str = "ready> ") -> str:
        self.master.write(keys.encode())
        return self.until(until)

    def exit_code(self) -> int:
        return int(self.type("echo $?\n").split()[-1])
