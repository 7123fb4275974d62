"""A TCP relay on 127.0.0.1 that can hold back what a client sends to a replica."""
import contextlib
import itertools
import socket
import threading
from collections.abc import Callable


def copy(source: socket.socket, target: socket.socket, before_sending: Callable[[int], object]) -> None:
    with contextlib.suppress(OSError):
        for number in itertools.count():
            if not (data := source.recv(65536)):
                break
            before_sending(number)
            target.sendall(data)
        target.shutdown(socket.SHUT_WR)


def relayed(replica: int, port: int, at_end: contextlib.ExitStack, before_sending: Callable[[int], object]) -> str:
    """Returns an address override that leads through a relay.

    The relay calls before_sending(N) before it forwards what it got in the Nth read from a client, counting from 0.
    """
    listener = at_end.enter_context(socket.create_server(("127.0.0.1", 0)))

    def serve() -> None:
        with contextlib.suppress(OSError):
            while True:
                near = at_end.enter_context(listener.accept()[0])
                far = at_end.enter_context(socket.create_connection(("127.0.0.1", port)))
                for ends in ((near, far, before_sending), (far, near, lambda _: None)):
                    threading.Thread(target=copy, args=ends, daemon=True).start()
    threading.Thread(target=serve, daemon=True).start()
    return f"{replica}@127.0.0.1:{port}=127.0.0.1:{listener.getsockname()[1]}"
