"""Floods a gateway that it starts itself, while another connection keeps a lease. test_gateway_floods.py and
`script/bench gateway-floods` share it."""
import asyncio
import contextlib
import json
import math
import shutil
import sys
import time
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import gateway_floods
import rig
from gateway_clients import Grpc, Json, Stream, connected, protobuf
from gateway_floods import PASSWORD, USER, b64
from versus.machine import memory_of

LEASE_TTL_S, KEEP_ALIVE_INTERVAL_S = 5, 0.02
HOLDER = "holder"  # the user of the lease, if the gateway has users


@dataclass(frozen=True)
class Outcome:
    per_second: float  # the flood's requests, or its watchers that caught up
    kept_lease: bool
    latencies_ms: list[float]  # of the keep-alives during the flood
    grown_mib: float  # the peak growth of the gateway's anonymous memory

    def percentile_ms(self, percent: int) -> float:
        return sorted(self.latencies_ms)[math.ceil(len(self.latencies_ms) * percent / 100) - 1]


async def keep_alive(stream: Stream, lease: int, flood: asyncio.Task[Any]) -> list[tuple[float, float]]:
    """Renews the lease until the flood ends, and returns when each keep-alive was sent and its response received. It
    sends without waiting for responses, so that a pause weighs in the percentiles according to its length."""
    async def send() -> None:
        while not flood.done():
            pending.put_nowait(time.monotonic())
            await stream.send(protobuf({1: lease}))
            await asyncio.sleep(KEEP_ALIVE_INTERVAL_S)
        pending.put_nowait(None)

    pending: asyncio.Queue[float | None] = asyncio.Queue()
    sender, times = asyncio.create_task(send()), []
    while sent := await pending.get():
        await stream.receive()
        times.append((sent, time.monotonic()))
    await sender
    return times


async def run_sender(name: str, port: int, seconds: float) -> Any:
    words = [sys.executable, "-B", gateway_floods.__file__, name, str(port), str(seconds)]
    sender = await asyncio.create_subprocess_exec(*words, stdout=asyncio.subprocess.PIPE)
    try:
        report, _ = await sender.communicate()
    finally:
        if sender.returncode is None:
            sender.kill()
            await sender.wait()
    assert sender.returncode == 0, f"the sender of {name} failed; see its error output"
    return json.loads(report)


async def peak_growth_mib(pid: int, flood: asyncio.Task[Any]) -> float:
    before = peak = memory_of([pid]).own
    while not flood.done():
        await asyncio.sleep(0.05)
        peak = max(peak, memory_of([pid]).own)
    return peak - before


async def log_in(client: Json) -> None:
    client.token = json.loads(await client.post("auth/authenticate", {"name": HOLDER, "password": PASSWORD}))["token"]


async def flood_beside_lease(name: str, seconds: float, port: int, pid: int, has_users: bool) -> Outcome:
    with contextlib.ExitStack() as at_end:
        client = await connected(Json(), port, at_end)
        if has_users:
            await log_in(client)
        await gateway_floods.store_keys(client)
        stream = (await connected(Grpc(client.token), port, at_end)).open("Lease/LeaseKeepAlive")
        lease = int(json.loads(await client.post("lease/grant", {"TTL": LEASE_TTL_S}))["ID"])
        await client.post("kv/put", {"key": b64(b"held"), "lease": lease})

        flood = asyncio.create_task(run_sender(name, port, seconds))
        report, times, mib = await asyncio.gather(flood, keep_alive(stream, lease, flood), peak_growth_mib(pid, flood))
        held = json.loads(await client.post("kv/range", {"key": b64(b"held")}))
        if has_users:
            await log_in(client)  # The flood came from the same address.
    begin, end = report["begin"], report["end"]
    latencies_ms = [1e3 * (received - sent) for sent, received in times if received >= begin and sent <= end]
    return Outcome(report["completed"] / (end - begin), "kvs" in held, latencies_ms, mib)


def write_users(file: Path, programs: Path) -> None:
    hashed = rig.run("loyal-gateway --hash-password", stdin=f"{PASSWORD}\n", programs=programs).strip()
    file.touch(0o600)
    file.write_text("".join(f'[[user]]\nname = "{name}"\npassword_hash = "{hashed}"\n' for name in (HOLDER, USER)))


def measure(name: str, seconds: float, scratch: Path, programs: Path = rig.PROGRAMS) -> Outcome:
    """Runs one flood on a new cluster. Except with logins, the flood and the lease share the gateway's client key, so
    the replicas' shares cannot protect the lease."""
    directory, has_users = scratch / "flooded", name.startswith("logins.")
    with contextlib.ExitStack() as at_end:
        at_end.callback(shutil.rmtree, directory, ignore_errors=True)
        rig.Cluster(directory, at_end, f"--client {HOLDER}=read,write --client {USER}=read,write", programs=programs)
        line, url = "loyal-gateway --cluster . --listen 127.0.0.1:0 --url-file url", directory / "url"
        if has_users:
            write_users(directory / "users.toml", programs)
            line += " --users-file users.toml"
        gateway = rig.Running(line, directory / "gateway.log", at_end, programs)
        try:
            port = int(rig.soon(lambda: url.read_text() if url.exists() else "", "the gateway").rpartition(":")[2])
            work = flood_beside_lease(name, seconds, port, gateway.process.pid, has_users)
            outcome = asyncio.run(asyncio.wait_for(work, seconds + 2 * rig.PATIENCE_S))
            assert gateway.stop() == 0, "the gateway did not exit cleanly"
        except Exception:
            print(gateway.log.read_text()[-2_000:], file=sys.stderr)
            raise
    return outcome
