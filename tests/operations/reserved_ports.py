"""Lets tests run side by side without taking each other's ports."""
import collections
import contextlib
import re
import shutil
import socket
import time
from collections.abc import Callable, Iterator
from pathlib import Path


def reserve_ports(file: Path, at_end: contextlib.ExitStack) -> bool:
    """Keeps a concurrent test from picking the ports in `file` while their replica is down. A socket that is bound with
    SO_REUSEADDR and does not listen makes a port look taken, but still lets a server listen on it. Returns False if
    another socket already had one of the ports, which can also be that of a running replica."""
    were_free = True
    for port in re.findall(r"(?m)^(?:peer|client|http)_port = (\d+)", file.read_text()):
        holder, address = at_end.enter_context(socket.socket()), ("127.0.0.1", int(port))
        with contextlib.suppress(OSError):
            holder.bind(address)  # With the option, this would succeed beside another test's reservation.
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        if holder.getsockname() != address:
            were_free = False
            with contextlib.suppress(OSError):  # the replica already listens on it
                holder.bind(address)
    return were_free


def init_on_reserved_ports(init: Callable[[], object], directory: Path, at_end: contextlib.ExitStack) -> None:
    """Calls `init`, which creates a cluster in `directory`, again if a concurrent test has picked one of its ports."""
    for _ in range(5):
        init()
        if reserve_ports(directory / "cluster.toml", at_end):
            return
        shutil.rmtree(directory)
    raise AssertionError("the ports of a new cluster are always taken")


class RecentPorts:
    """Reserves the ports that other commands than `cluster init` pick, for replicas that start later or restart."""

    def __init__(self) -> None:
        self.directory: Path | None = None  # Contains the files of all tests that run in this process.
        self.held: collections.deque[contextlib.ExitStack] = collections.deque()

    @contextlib.contextmanager
    def picked_by(self, line: str) -> Iterator[None]:
        began = time.time() - 0.1  # The kernel's clock for files is coarse.
        yield
        picks = re.search(r"base-port[ =]0|members (add|change|replace)", line) and "cluster init" not in line
        if not picks or self.directory is None:
            return
        for file in self.directory.rglob("*.toml"):
            with contextlib.suppress(OSError, UnicodeError):  # Tests delete files, and make some unreadable.
                if file.is_file() and file.stat().st_mtime >= began:
                    self.held.append(contextlib.ExitStack())
                    reserve_ports(file, self.held[-1])
        while len(self.held) > 24:
            self.held.popleft().close()


RECENT_PORTS = RecentPorts()
