"""Minimal asyncio clients of a gateway on 127.0.0.1, for gRPC, JSON and WebSocket. They leave responses undecoded,
because with the usual libraries a flood would cost its sender far more than the gateway."""
import asyncio
import contextlib
import functools
import itertools
import json
import re
import struct
from collections.abc import AsyncIterator, Iterable
from typing import TypeVar

DATA, HEADERS, RST_STREAM, SETTINGS, WINDOW_UPDATE = 0, 1, 3, 4, 8  # HTTP/2 frame types
END_STREAM, ACK, END_HEADERS = 1, 1, 4  # HTTP/2 flags
INITIAL_WINDOW_SIZE = 4  # an HTTP/2 setting
DEFAULT_WINDOW, RECEIVE_WINDOW = 65_535, 1 << 30
TEXT, CLOSE, PING = 1, 8, 9  # WebSocket opcodes


def varint(number: int) -> bytes:
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def protobuf(fields: dict[int, int | bytes]) -> bytes:
    """Encodes a message, given its values by field number (gateway/etcd/etcd.proto)."""
    return b"".join(varint(number << 3) + varint(value) if isinstance(value, int)
                    else varint(number << 3 | 2) + varint(len(value)) + value for number, value in fields.items())


class Connection:
    def __init__(self, token: str = "") -> None:
        self.token = token

    async def connect(self, port: int) -> None:
        self.reader, self.writer = await asyncio.open_connection("127.0.0.1", port, limit=1 << 20)

    def close(self) -> None:
        self.writer.transport.abort()


class Json(Connection):
    async def request(self, method: str, path: str, body: bytes = b"", headers: str = "") -> tuple[int, int]:
        """Returns the status and the content length of the response, whose body is still unread."""
        headers += f"Authorization: {self.token}\r\n" if self.token else ""
        headers += f"Host: 127.0.0.1\r\nContent-Length: {len(body)}\r\n"
        self.writer.write(f"{method} {path} HTTP/1.1\r\n{headers}\r\n".encode() + body)
        head = await self.reader.readuntil(b"\r\n\r\n")
        length = re.search(rb"Content-Length: (\d+)", head)
        return int(head[9:12]), int(length[1]) if length else 0

    async def post(self, path: str, request: object, statuses: tuple[int, ...] = (200,)) -> bytes:
        status, length = await self.request("POST", f"/v3/{path}", json.dumps(request).encode())
        body = await self.reader.readexactly(length) if length else b"".join([each async for each in self.chunks()])
        assert status in statuses, f"{path} returned the status {status}: {body[:200]!r}"
        return body

    async def chunks(self) -> AsyncIterator[bytes]:
        while chunk := (await self.reader.readexactly(int(await self.reader.readuntil(b"\r\n"), 16) + 2))[:-2]:
            yield chunk

    async def receive(self) -> bytes:
        """Returns the next message of a streaming response."""
        parts = []
        async for chunk in self.chunks():
            parts.append(chunk)
            if chunk.endswith(b"\n"):
                return b"".join(parts)
        raise ConnectionError("the gateway ended a JSON stream")


class WebSocket(Json):
    async def upgrade(self, path: str) -> None:
        headers = "Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n"
        status, _ = await self.request("GET", f"/v3/{path}", headers=f"{headers}Sec-WebSocket-Key: {'A' * 22}==\r\n")
        assert status == 101, f"the upgrade returned the status {status}"

    def send(self, messages: Iterable[object], opcode: int = TEXT) -> None:
        """Sends JSON messages of up to 125 bytes in one write. Their mask is zero."""
        payloads = [json.dumps(each).encode() for each in messages]
        self.writer.write(b"".join(struct.pack("BB4x", 128 | opcode, 128 | len(each)) + each for each in payloads))

    async def receive(self) -> bytes:
        first, length = await self.reader.readexactly(2)
        if length >= 126:
            length = int.from_bytes(await self.reader.readexactly(2 if length == 126 else 8), "big")
        payload = await self.reader.readexactly(length)
        if first & 15 == CLOSE:
            raise ConnectionError(f"the gateway closed a WebSocket: {payload!r}")
        return payload if first & 128 else payload + await self.receive()


class Stream:
    """A gRPC call. Its status is not decoded: a call has failed if it ends without the expected message."""

    def __init__(self, connection: "Grpc", number: int) -> None:
        self.connection, self.number, self.window = connection, number, connection.initial_window
        self.received = asyncio.StreamReader()

    async def send(self, message: bytes, flags: int = 0) -> None:
        """The message must fit one frame of 16 KiB."""
        data, connection = struct.pack(">xI", len(message)) + message, self.connection
        while min(self.window, connection.window) < len(data) and not connection.receiver.done():
            connection.window_grew.clear()
            await connection.window_grew.wait()
        self.window -= len(data)
        connection.window -= len(data)
        connection.send_frame(DATA, flags, self.number, data)

    async def receive(self) -> bytes:
        try:
            return await self.received.readexactly(int.from_bytes(await self.received.readexactly(5), "big"))
        except asyncio.IncompleteReadError:
            raise ConnectionError("the gateway ended a gRPC call without a response") from None


class Grpc(Connection):
    async def connect(self, port: int) -> None:
        await super().connect(port)
        self.streams: dict[int, Stream] = {}
        self.numbers = itertools.count(1, 2)
        self.unsent: list[bytes] = []
        self.window = self.initial_window = DEFAULT_WINDOW
        self.window_grew = asyncio.Event()
        self.writer.write(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")
        self.send_frame(SETTINGS, 0, 0, struct.pack(">HI", INITIAL_WINDOW_SIZE, RECEIVE_WINDOW))
        self.send_frame(WINDOW_UPDATE, 0, 0, struct.pack(">I", RECEIVE_WINDOW))
        self.receiver = asyncio.create_task(self._receive())
        await self.window_grew.wait()  # for the gateway's settings

    def send_frame(self, kind: int, flags: int, stream: int, payload: bytes) -> None:
        if not self.unsent:
            asyncio.get_running_loop().call_soon(self._flush)
        self.unsent.append(struct.pack(">IBI", len(payload) << 8 | kind, flags, stream) + payload)

    def _flush(self) -> None:
        self.writer.write(b"".join(self.unsent))
        self.unsent.clear()

    def open(self, method: str) -> Stream:
        if self.receiver.done():
            raise ConnectionError("the gateway closed a gRPC connection")
        stream = Stream(self, next(self.numbers))
        self.streams[stream.number] = stream
        self.send_frame(HEADERS, END_HEADERS, stream.number, header_block(method, self.token))
        return stream

    async def call(self, method: str, request: bytes) -> bytes:
        stream = self.open(method)
        await stream.send(request, END_STREAM)
        return await stream.receive()

    async def _receive(self) -> None:
        consumed = 0
        with contextlib.suppress(asyncio.IncompleteReadError, ConnectionError):
            while True:
                head, flags, number = struct.unpack(">IBI", await self.reader.readexactly(9))
                kind, payload = head & 255, await self.reader.readexactly(head >> 8)
                self._take_frame(kind, flags, number, payload)
                consumed += len(payload) if kind == DATA else 0
                if consumed > RECEIVE_WINDOW // 2:
                    self.send_frame(WINDOW_UPDATE, 0, 0, struct.pack(">I", consumed))
                    consumed = 0
        self.window_grew.set()
        for stream in self.streams.values():
            stream.received.feed_eof()

    def _take_frame(self, kind: int, flags: int, number: int, payload: bytes) -> None:
        stream = self.streams.get(number)
        if stream and kind == DATA:
            stream.received.feed_data(payload)
        elif stream and (kind == RST_STREAM or kind == HEADERS and flags & END_STREAM):
            self.streams.pop(number).received.feed_eof()
        elif kind == WINDOW_UPDATE and (stream or number == 0):
            (stream or self).window += int.from_bytes(payload, "big")
            self.window_grew.set()
        elif kind == SETTINGS and not flags & ACK:
            for setting, value in struct.iter_unpack(">HI", payload):
                if setting == INITIAL_WINDOW_SIZE:
                    self.initial_window = value
            self.send_frame(SETTINGS, ACK, 0, b"")
            self.window_grew.set()


@functools.cache
def header_block(method: str, token: str) -> bytes:
    """Returns a call's headers as HPACK literals."""
    def literal(text: str) -> bytes:
        return (bytes([len(text)]) if len(text) < 127 else b"\x7f" + varint(len(text) - 127)) + text.encode()

    headers = {":method": "POST", ":scheme": "http", ":path": f"/etcdserverpb.{method}", ":authority": "127.0.0.1",
               "content-type": "application/grpc", "te": "trailers", "token": token}
    return b"".join(b"\0" + literal(name) + literal(value) for name, value in headers.items() if value)


Client = TypeVar("Client", bound=Connection)


async def connected(client: Client, port: int, at_end: contextlib.ExitStack) -> Client:
    await client.connect(port)
    at_end.callback(client.close)
    return client
