"""The floods of the gateway. gateway_arena.py runs this file as a process of its own, so that a flood's sender does not
delay the client that is measured. The process fails if the gateway refuses a request or returns a wrong response."""
import asyncio
import base64
import contextlib
import itertools
import json
import re
import resource
import sys
import time
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from functools import partial
from typing import Any

from gateway_clients import PING, Client, Grpc, Json, Stream, WebSocket, connected, protobuf

VALUE_BYTES, KEYS_PER_REVISION = 1_000, 10
WATCHED = [b"w/%04d" % number for number in range(200)]
LISTED = [b"l/%04d" % number for number in range(500)]
FIRST_REVISION = 2  # of WATCHED, which a new cluster stores first
WATCHERS, START_REVISIONS = 1_000, 10
BURST = 256  # messages that a stream sends before it reads the responses
USER, PASSWORD = "flood", "flood-test-password"
GUESSES = itertools.count()


def b64(data: bytes) -> str:
    return base64.b64encode(data).decode()


def puts(keys: list[bytes], value_bytes: int) -> object:
    return {"success": [{"request_put": {"key": b64(key), "value": b64(b"v" * value_bytes)}} for key in keys]}


async def store_keys(client: Json) -> None:
    keys = WATCHED + LISTED
    for first in range(0, len(keys), KEYS_PER_REVISION):
        await client.post("kv/txn", puts(keys[first:first + KEYS_PER_REVISION], VALUE_BYTES))


@dataclass
class Run:
    port: int
    end: float
    completed: int = 0  # requests, or watchers that have caught up

    async def repeat(self, step: Callable[[], Awaitable[object]], requests: int = 1) -> None:
        """Runs `step` until the time is over, and at least once."""
        while True:
            await step()
            self.completed += requests
            if time.monotonic() >= self.end:
                return


Flood = Callable[[Run], Awaitable[None]]


def on_connections(count: int, kind: type[Client], send: Callable[[Run, Client], Awaitable[object]]) -> Flood:
    async def flood(run: Run) -> None:
        with contextlib.ExitStack() as at_end:
            clients = [await connected(kind(), run.port, at_end) for _ in range(count)]
            await asyncio.gather(*(send(run, client) for client in clients))

    return flood


# ---- Unary calls

def grpc_calls(callers: int, method: str, request: bytes, values: int = 0) -> Flood:
    """Each of four connections has this many callers. A response must be large enough for `values` values."""
    async def call(client: Grpc) -> None:
        assert len(await client.call(method, request)) > values * VALUE_BYTES, "a response lacks values"

    return on_connections(4, Grpc, lambda run, client: asyncio.gather(
        *(run.repeat(partial(call, client)) for _ in range(callers))))


def json_calls(connections: int, path: str, request: object, values: int = 0) -> Flood:
    async def call(client: Json) -> None:
        assert len(await client.post(path, request)) > values * VALUE_BYTES * 4 / 3, "a response lacks values"

    return on_connections(connections, Json, lambda run, client: run.repeat(partial(call, client)))


async def large_values(run: Run, client: Json) -> None:
    """Each request or response is expensive by itself."""
    async def put_and_list() -> None:
        for number in range(count):
            await client.post("kv/put", {"key": b64(b"x/%d" % number), "value": value})
        listed = await client.post("kv/range", {"key": b64(b"x/"), "range_end": b64(b"x0")})
        assert len(listed) > count * len(value), "a response lacks values"

    count, value = 16, b64(b"v" * 1_000_000)
    await run.repeat(put_and_list, count + 1)


async def probes(run: Run, client: Json) -> None:
    async def get() -> None:
        for path in ("/readyz", "/metrics"):
            status, length = await client.request("GET", path)
            body = await client.reader.readexactly(length)
            assert status == 200, f"{path} returned {body!r}"

    await run.repeat(get, 2)


def logins(name: str, password: str, *statuses: int) -> Flood:
    """Each attempt replaces `{}` in the name and the password with a new number."""
    async def call(client: Json) -> None:
        guess = next(GUESSES)
        request = {"name": name.format(guess), "password": password.format(guess)}
        await client.post("auth/authenticate", request, statuses)

    return on_connections(64, Json, lambda run, client: run.repeat(partial(call, client)))


# ---- Streams

async def grpc_watches(run: Run, client: Grpc) -> None:
    async def create_and_cancel() -> None:
        for requests, confirmation in ((creations, protobuf({3: True})), (cancellations, protobuf({4: True}))):
            for request in requests:
                await stream.send(request)
            for _ in requests:
                assert (response := await stream.receive()).endswith(confirmation), response

    creations = [protobuf({1: protobuf({1: LISTED[number], 7: number + 1})}) for number in range(BURST)]
    cancellations = [protobuf({2: protobuf({1: number + 1})}) for number in range(BURST)]
    stream = client.open("Watch/Watch")
    await run.repeat(create_and_cancel, 2 * BURST)


async def websocket_watches(run: Run, client: WebSocket) -> None:
    async def create_and_cancel() -> None:
        client.send({"create_request": {"key": b64(LISTED[number]), "watch_id": number + 1}} for number in range(BURST))
        for _ in range(BURST):
            assert b'"created"' in (response := await client.receive()) and b'"canceled"' not in response, response
        client.send({"cancel_request": {"watch_id": number + 1}} for number in range(BURST))
        for _ in range(BURST):
            assert b'"canceled"' in (response := await client.receive()), response

    await client.upgrade("watch")
    await run.repeat(create_and_cancel, 2 * BURST)


async def websocket_pings(run: Run, client: WebSocket) -> None:
    async def ping() -> None:
        client.send(range(BURST), PING)
        while int(await client.receive()) != BURST - 1:  # RFC 6455 requires a pong only for the latest ping.
            pass

    await client.upgrade("watch")
    await run.repeat(ping, BURST)


# ---- Watchers that resume

async def catch_up(client: Grpc | Json, end: bytes, skipped_revisions: int, keys: list[bytes]) -> None:
    """`keys` are WATCHED in the client's encoding."""
    start = FIRST_REVISION + skipped_revisions
    request: Any = {"create_request": {"key": b64(b"w/"), "range_end": b64(end), "start_revision": start}}
    source: Stream | Json
    if isinstance(client, Grpc):
        source, pattern = client.open("Watch/Watch"), rb"w/\d{4}"
        await source.send(protobuf({1: protobuf({1: b"w/", 2: end, 3: start})}))
    else:
        source, pattern = client, rb'"key":"(.{8})"'
        if isinstance(client, WebSocket):
            await client.upgrade("watch")
            client.send([request])
        else:
            status, _ = await client.request("POST", "/v3/watch", json.dumps(request).encode())
            assert status == 200, f"a watch returned the status {status}"
    received: list[bytes] = []
    while keys[-1] not in received:
        received += re.findall(pattern, await source.receive())
    assert received == keys[skipped_revisions * KEYS_PER_REVISION:], f"a watch from revision {start} got {received}"


def resuming(connections: int, kind: type[Grpc] | type[Json], ranges: int = 1) -> Flood:
    """All watchers connect, catch up and disconnect together, repeatedly. Each of the `ranges` holds all of WATCHED."""
    async def wave(port: int) -> None:
        with contextlib.ExitStack() as at_end:
            clients: list[Any] = [await connected(kind(), port, at_end) for _ in range(connections)]
            await asyncio.gather(*(
                catch_up(clients[number % connections], b"w0%d" % (number % ranges), number % START_REVISIONS, keys)
                for number in range(WATCHERS)))

    keys = WATCHED if kind is Grpc else list(map(base64.b64encode, WATCHED))
    return lambda run: run.repeat(partial(wave, run.port), WATCHERS)


LIST = {"key": b64(b"l/"), "range_end": b64(b"l0")}
FLOODS = {
    "grpc.reads": grpc_calls(256, "KV/Range", protobuf({1: LISTED[0]}), 1),
    "grpc.writes": grpc_calls(256, "KV/Put", protobuf({1: b"put", 2: b"v" * 256})),
    "grpc.lists": grpc_calls(16, "KV/Range", protobuf({1: b"l/", 2: b"l0"}), len(LISTED)),
    "grpc.watches": on_connections(4, Grpc, grpc_watches),
    "json.reads": json_calls(256, "kv/range", {"key": b64(LISTED[0])}, 1),
    "json.lists": json_calls(64, "kv/range", LIST, len(LISTED)),
    "json.sorted_lists": json_calls(64, "kv/range", {**LIST, "sort_order": "DESCEND"}, len(LISTED)),  # never cached
    "json.txns": json_calls(16, "kv/txn", puts([b"txn/%d" % number for number in range(128)], 256)),
    "json.large_values": on_connections(1, Json, large_values),
    "json.probes": on_connections(64, Json, probes),
    "websocket.watches": on_connections(16, WebSocket, websocket_watches),
    "websocket.pings": on_connections(16, WebSocket, websocket_pings),
    "logins.right": logins(USER, PASSWORD, 200),
    "logins.wrong": logins(USER, "guess-{}", 400, 429),
    "logins.unknown": logins("user-{}", PASSWORD, 400),
    "resume.grpc": resuming(16, Grpc),
    "resume.ranges": resuming(16, Grpc, WATCHERS),
    "resume.json": resuming(WATCHERS, Json),
    "resume.websocket": resuming(WATCHERS, WebSocket),
}


async def main(name: str, port: str, seconds: str) -> None:
    _, files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    begin = time.monotonic()
    run = Run(int(port), begin + float(seconds))
    await FLOODS[name](run)
    print(json.dumps({"begin": begin, "end": time.monotonic(), "completed": run.completed}))


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))
