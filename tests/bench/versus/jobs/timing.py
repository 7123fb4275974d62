"""Runs the commands of a job, and measures their time and peak memory."""
import os
import signal
import subprocess
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from threading import Event, Thread

from versus.etcd_cluster import ETCDCTL
from versus.jobs.data import JobFailed
from versus.load import settle
from versus.machine import memory_of

# A child of this process would inherit our peak memory as its own, so GNU time starts the commands.
GNU_TIME = "/usr/bin/time"
COMMAND_S = 1_800
SAMPLE_S, POLL_S = 0.02, 0.002


@dataclass
class Cost:
    seconds: float = 0
    command_mib: float | None = None  # peak resident memory, including mapped files
    server_mib: float | None = None  # peak anonymous memory of the largest server


def missing_prerequisite() -> str | None:
    return None if os.access(GNU_TIME, os.X_OK) else "GNU time (run `script/bootstrap bench`)"


@contextmanager
def measuring(servers: list[int]) -> Iterator[Cost]:
    """Waits until the servers are idle, and then measures the block. The list may change meanwhile."""
    def sample() -> None:
        while True:
            for pid in list(servers):
                with suppress(OSError):  # The process has exited.
                    cost.server_mib = max(cost.server_mib or 0, memory_of([pid]).own)
            if is_over.wait(SAMPLE_S):
                return

    settle(servers)
    cost, is_over = Cost(), Event()
    sampler = Thread(target=sample)
    sampler.start()
    begin = time.monotonic()
    try:
        yield cost
    finally:
        cost.seconds = time.monotonic() - begin
        is_over.set()
        sampler.join()


def run(command: Sequence[str], output: Path, until_bytes: int | None = None) -> float:
    """Saves the command's standard output, and returns its peak memory in MiB. With `until_bytes`, it interrupts the
    command as soon as the output has that size."""
    memory, errors = output.with_suffix(".memory"), output.with_suffix(".errors")
    timed = [GNU_TIME, "--quiet", "--format=%M", f"--output={memory}", *command]
    deadline, was_interrupted = time.monotonic() + COMMAND_S, False
    with output.open("wb") as stdout, errors.open("wb") as stderr, subprocess.Popen(
        timed, stdin=subprocess.DEVNULL, stdout=stdout, stderr=stderr, env=ETCDCTL, cwd=output.parent,
        start_new_session=True,
    ) as process:
        try:
            while process.poll() is None:
                if time.monotonic() > deadline:
                    raise JobFailed(f"{Path(command[0]).name} did not finish within {COMMAND_S} s")
                if until_bytes is not None and not was_interrupted and output.stat().st_size >= until_bytes:
                    os.killpg(process.pid, signal.SIGINT)  # GNU time ignores it
                    was_interrupted = True
                time.sleep(POLL_S)
        finally:
            if process.poll() is None:
                os.killpg(process.pid, signal.SIGKILL)
    if process.returncode != 0 and not was_interrupted:
        last_line = errors.read_text(errors="replace").strip().rpartition("\n")[2]
        raise JobFailed(f"{Path(command[0]).name} exited with code {process.returncode}: {last_line[:300]}")
    return int(memory.read_text()) / 1024
