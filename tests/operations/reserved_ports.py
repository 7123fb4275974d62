"""Lets tests run side by side without taking each other's ports."""
import contextlib
import re
import socket
from pathlib import Path


def reserve_ports(file: Path, at_end: contextlib.ExitStack) -> None:
    """Keeps a concurrent test from picking the ports in `file` while their replica is down. A socket that is bound with
    SO_REUSEADDR and does not listen makes a port look taken, but still lets a server listen on it."""
    for port in re.findall(r"(?m)^(?:peer|client|http)_port = (\d+)", file.read_text()):
        holder = at_end.enter_context(socket.socket())
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        with contextlib.suppress(OSError):  # the replica already listens on it
            holder.bind(("127.0.0.1", int(port)))
