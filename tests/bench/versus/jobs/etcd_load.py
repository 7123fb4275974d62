"""Stores records through etcd's gRPC API, because etcdctl has no command for that. Usage: etcd_load.py PORT FILE

FILE comes from write_requests(). The program has its own small HTTP/2 client, so that it needs no package and little
CPU time."""
import socket
import struct
import sys
from collections.abc import Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from itertools import islice
from pathlib import Path

CONNECTIONS = 4
PUTS_PER_TXN = 128  # the most that etcd accepts by default
TIMEOUT_S = 60
MESSAGE = struct.Struct(">BI")  # gRPC's prefix: whether the message is compressed, and its length
# The frame types, flags and defaults of RFC 9113.
DATA, HEADERS, RST_STREAM, SETTINGS, PING, GOAWAY, WINDOW_UPDATE = 0, 1, 3, 4, 6, 7, 8
END_STREAM, ACK, END_HEADERS = 1, 1, 4
INITIAL_WINDOW_SIZE, DEFAULT_WINDOW, FRAME_BYTES = 4, 65_535, 16_384
REQUEST_HEADERS = {b":method": b"POST", b":scheme": b"http", b":path": b"/etcdserverpb.KV/Txn",
                   b":authority": b"127.0.0.1", b"content-type": b"application/grpc", b"te": b"trailers"}


def field(number: int, content: bytes) -> bytes:
    """Returns a length-delimited Protobuf field."""
    head, length = [number << 3 | 2], len(content)
    while length > 0x7F:
        head.append(length & 0x7F | 0x80)
        length >>= 7
    return bytes([*head, length]) + content


def write_requests(records: Iterable[tuple[bytes, bytes]], file: Path) -> None:
    """Writes the gRPC messages of the transactions that put these records."""
    # The fields are TxnRequest.success, RequestOp.request_put, and PutRequest's key and value.
    puts = (field(2, field(2, field(1, key) + field(2, value))) for key, value in records)
    with file.open("wb") as output:
        while txn := b"".join(islice(puts, PUTS_PER_TXN)):
            output.write(MESSAGE.pack(0, len(txn)) + txn)


def read_requests(file: Path) -> Iterator[bytes]:
    with file.open("rb") as source:
        while head := source.read(MESSAGE.size):
            yield head + source.read(MESSAGE.unpack(head)[1])


def frame(kind: int, flags: int, stream: int, payload: bytes = b"") -> bytes:
    return struct.pack(">IBI", len(payload) << 8 | kind, flags, stream) + payload


class Connection:
    """Makes one call at a time."""

    def __init__(self, link: socket.socket) -> None:
        self.link, self.input = link, link.makefile("rb")
        self.stream = -1
        self.initial_window = DEFAULT_WINDOW
        self.windows = {0: DEFAULT_WINDOW}  # the bytes that we may send, by stream; 0 is the connection
        self.has_response = self.has_ended = False
        link.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        link.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(SETTINGS, 0, 0)
                     + frame(WINDOW_UPDATE, 0, 0, struct.pack(">I", 2**30)))

    def receive_frame(self) -> None:
        if not (head := self.input.read(9)):
            raise ConnectionError("the server closed the connection")
        length_and_kind, flags, stream = struct.unpack(">IBI", head)
        kind, payload = length_and_kind & 0xFF, self.input.read(length_and_kind >> 8)
        if kind == GOAWAY or kind == RST_STREAM and stream == self.stream and not self.has_ended:
            raise ConnectionError(f"the server aborted a transaction: {payload!r}")
        if kind == WINDOW_UPDATE and stream in self.windows:
            self.windows[stream] += int.from_bytes(payload, "big")
        elif kind == SETTINGS and not flags & ACK:
            settings = {name: value for name, value in struct.iter_unpack(">HI", payload)}
            window = settings.get(INITIAL_WINDOW_SIZE, self.initial_window)
            self.windows[self.stream] += window - self.initial_window
            self.initial_window = window
            self.link.sendall(frame(SETTINGS, ACK, 0))
        elif kind == PING and not flags & ACK:
            self.link.sendall(frame(PING, ACK, 0, payload))
        elif kind in (DATA, HEADERS):
            self.has_response |= kind == DATA and len(payload) > 0
            self.has_ended = bool(flags & END_STREAM)

    def transact(self, request: bytes) -> None:
        self.stream += 2
        self.windows = {0: self.windows[0], self.stream: self.initial_window}
        self.has_response = self.has_ended = False
        headers = b"".join(b"\0%c%s%c%s" % (len(name), name, len(text), text) for name, text in REQUEST_HEADERS.items())
        self.link.sendall(frame(HEADERS, END_HEADERS, self.stream, headers))
        sent = 0
        while not self.has_ended:
            if (count := min(len(request) - sent, FRAME_BYTES, *self.windows.values())) <= 0:
                self.receive_frame()
                continue
            sent += count
            self.windows = {stream: window - count for stream, window in self.windows.items()}
            flags = END_STREAM if sent == len(request) else 0
            self.link.sendall(frame(DATA, flags, self.stream, request[sent - count:sent]))
        if not self.has_response:  # A failed call has only headers.
            raise ConnectionError("the server refused a transaction")


def main() -> None:
    def send_share(number: int) -> None:
        with socket.create_connection(("127.0.0.1", int(sys.argv[1])), TIMEOUT_S) as link:
            connection = Connection(link)
            for request in islice(read_requests(Path(sys.argv[2])), number, None, CONNECTIONS):
                connection.transact(request)

    with ThreadPoolExecutor(CONNECTIONS) as pool:
        list(pool.map(send_share, range(CONNECTIONS)))


if __name__ == "__main__":
    main()
