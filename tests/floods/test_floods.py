"""No replica or client can take what the others need, whichever message it floods the cluster with."""
import base64
import collections
import contextlib
import json
import math
import os
import random
import re
import shutil
import socket
import struct
import threading
import tomllib
from concurrent.futures import ThreadPoolExecutor

import pytest
import rig
from arena import MODES, STEADY, TENURE_S, TOOL, Arena, Flood, Outcome, arenas, floods
from test_members import Party, assemble

FLOODS = floods()
MIB = 1 << 20
CHARGED_SHARE_MIN = 0.1  # Accepting connections and writing the log are not charged to any sender.
POOLS = [int(threads) for threads in os.environ.get("LOYAL_POOLS", "1,6,1,6" if rig.SEED % 2 else "6,1,6,1").split(",")]


@pytest.fixture(scope="module")
def clusters(tmp_path_factory):
    with arenas(tmp_path_factory.mktemp("floods"), pools=POOLS) as made:
        yield made


@pytest.fixture
def at_end(tmp_path):
    with contextlib.ExitStack() as stack:
        yield stack
    shutil.rmtree(tmp_path)


@pytest.mark.parametrize("name", FLOODS)
def test_an_honest_client_sees_no_failed_request_during_a_message_flood(clusters, name):
    """The long tier runs every mode. The others run one, which the seed rotates."""
    rotated = MODES[(list(FLOODS).index(name) + rig.SEED) % len(MODES)]
    for mode in MODES if os.environ.get("LOYAL_LONG") else [rotated]:
        outcome = clusters.measure(name, mode, 0.7)
        print(mode, outcome)
        assert outcome.arrived and not outcome.crashed
        assert bool(outcome.invalid) == name.endswith(".invalid")
        assert outcome.view_changes <= outcome.planned_view_changes
        assert outcome.failures == 0
        assert math.isfinite(outcome.p99_ms), "the honest client completed no operation"
        assert outcome.grown_mib < 128
        if name != "submit.scans":  # An ordered scan is charged only after it has run, which can take seconds.
            assert outcome.charged_share >= CHARGED_SHARE_MIN
        # A party's share of the queues, the frames that it may have beyond it, and 1 MiB for the honest parties.
        frames = 1 + (4 if FLOODS[name] == "replica" else 12)
        assert outcome.queued_bytes <= 8 * MIB + frames * outcome.frame_bytes + MIB


@pytest.mark.parametrize("name", ["read.long_scan", "receipt_ask.steps", "submit.retried_steps", "watch.values"])
def test_a_client_that_floods_only_the_primary_cannot_force_a_view_change(clusters, name):
    """The backup replicas are idle, so they have no load of their own that would explain a delay."""
    outcome = clusters.measure(name, "primary", 3)
    assert outcome.arrived and outcome.failures == 0
    assert outcome.view_changes <= outcome.planned_view_changes
    assert outcome.grown_mib < 128


@pytest.mark.parametrize("name", ["submit.copies", "submit.rivals"])
def test_a_flooding_client_cannot_force_a_view_change_even_when_its_cpu_use_is_not_throttled(tmp_path, at_end, name):
    """The flood runs alone, because a client has a CPU limit only beside another one."""
    arena = Arena(tmp_path / "cluster", at_end, "client", rig.PROGRAMS, TOOL, POOLS)
    flood = Flood([TOOL, name, arena.cluster.folder, "one", 5, *arena.keys], "client", arena.ports, at_end)
    rig.soon(lambda: min(flood.growth("loyal_envelopes_admitted_total")) >= 5000, "the flood")
    assert max(flood.growth("loyal_view_changes_total")) <= arena.age_s() // TENURE_S


@pytest.mark.parametrize("name", ["heartbeat.small", "relay.batch"])
def test_a_primary_that_floods_the_other_replicas_is_replaced(tmp_path, at_end, name):
    """The primary has no CPU limit. The flood takes over its connections, and then the real one is stopped."""
    arena = Arena(tmp_path / "cluster", at_end, "client", rig.PROGRAMS, TOOL, POOLS)
    del arena.pids[0], arena.ports[0]
    words = [TOOL, name, arena.cluster.folder, "one", 3, *arena.keys, arena.cluster.folder / "keys/replica-0.key"]
    flood = Flood(words, "replica", arena.ports, at_end)
    arena.cluster.loyal("cluster down --only 0")
    assert flood.arrives()
    steady = arena.honest(STEADY, 2, Outcome(), arena.memory_mib())
    assert steady["ops"] > 0 and steady["errors"] == 0
    assert max(flood.growth("loyal_view_changes_total")) <= 1 + arena.age_s() // TENURE_S


def test_watches_that_read_the_history_do_not_keep_a_new_client_from_connecting(clusters):
    outcome = clusters.measure("watch.large", "many", 0.7)
    assert outcome.arrived and outcome.failures == 0


def test_cached_replies_to_retries_count_against_the_clients_cpu_limit(clusters):
    assert clusters.measure("submit.retries", "one", 0.7).charged_share >= 0.75


def hello(cluster, role, caller):
    """Returns the first frame of a handshake (crypto/link.cpp). It needs only the public cluster file, and makes a
    replica compute a shared secret and a signature."""
    ephemeral_key = (9).to_bytes(32, "little")  # the base point of X25519
    frame = struct.pack("<BB4sH32sIB32s32s", 1, 1, b"LKVL", 1, bytes.fromhex(cluster["id"]), cluster["epoch"], role,
                        base64.b64decode(caller["public_key"]), ephemeral_key)
    return struct.pack("<I", len(frame)) + frame


def call_until(stopped, port, requests, responses):
    """Sends each request on a new connection, again and again, and counts the responses by their first ten bytes. The
    source is 127.0.0.2, because callers share their address's allowance until they have authenticated."""
    while not stopped.is_set():
        with contextlib.suppress(OSError), contextlib.ExitStack() as at_end:
            connections = []
            for request in requests:
                connection = at_end.enter_context(socket.create_connection(("127.0.0.1", port), 5, ("127.0.0.2", 0)))
                connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))  # no TIME_WAIT
                connection.sendall(request)
                connections.append(connection)
            for connection in connections:
                responses[connection.recv(10)] += 1


def test_unauthenticated_floods_of_every_port_do_not_harm_an_honest_client(tmp_path, at_end):
    arena = Arena(tmp_path / "cluster", at_end, "client", rig.PROGRAMS, TOOL, POOLS)
    file = tomllib.loads((arena.cluster.folder / "cluster.toml").read_text())
    garbage = random.Random(rig.SEED).randbytes(512)
    # The first bytes of a response to a HELLO are its length, its two kinds and the magic.
    signed, served = struct.pack("<IBB4s", 173, 1, 2, b"LKVL"), b"HTTP/1.1 2"
    calls = {
        "peer_port": ([hello(file["cluster"], 1, replica) for replica in file["replica"]], signed),
        "client_port": ([hello(file["cluster"], 2, client) for client in file["client"]], signed),
        "http_port": ([b"GET /metrics HTTP/1.1\r\n\r\n", b"GET /health HTTP/1.1\r\n\r\n"], served),
    }
    responses = {(replica[port], port): collections.Counter() for replica in file["replica"] for port in calls}
    stopped = threading.Event()
    with ThreadPoolExecutor(len(responses)) as pool, contextlib.ExitStack() as at_stop:
        at_stop.callback(stopped.set)
        callers = [pool.submit(call_until, stopped, number, calls[port][0] * 4 + [garbage], counts)
                   for (number, port), counts in responses.items()]
        rig.soon(lambda: all(counts[calls[port][1]] >= 8 for (_, port), counts in responses.items()), "the flood")
        steady = arena.honest(STEADY, 1, Outcome(), arena.memory_mib())
        charged_share = arena.charged_share("unauthenticated")
    for caller in callers:
        caller.result()
    assert steady["ops"] > 0 and steady["errors"] == 0
    assert charged_share >= CHARGED_SHARE_MIN
    for number in range(4):
        metrics = arena.cluster.metrics(number)
        assert metrics["loyal_view_changes_total"] <= arena.age_s() // TENURE_S
        assert metrics["loyal_links_expelled_total"] == 0


def test_the_flood_tool_has_a_small_and_a_large_variant_of_every_wire_message_type():
    proto = (rig.ROOT / "wire/loyal.proto").read_text()
    for frame, kind in (("PeerFrame", "replica"), ("ClientFrame", "client")):
        oneof = re.search(rf"message {frame} {{\s*oneof message {{(.*?)}}", proto, re.S)[1]
        fields = re.findall(r"(\w+) = \d+;", oneof)
        for size in (".small", ".large"):
            flooded = [name.removesuffix(size) for name in FLOODS if FLOODS[name] == kind and name.endswith(size)]
            assert sorted(flooded) == sorted(fields)


def test_the_flood_tool_refuses_to_target_a_cluster_that_is_not_on_loopback(tmp_path, at_end):
    """Without its check, the tool would still dial only this cluster's reserved ports on 127.0.0.1."""
    cluster = rig.Cluster(tmp_path / "cluster", at_end, "", up=False)
    file, key = cluster.folder / "cluster.toml", cluster.folder / "keys/client-default.key"
    file.write_text(file.read_text().replace('advertise = "127.0.0.1"', 'advertise = "elsewhere.invalid"'))
    for line in (f"seed {file} {key}", f"unwatch.small {file} one 1 {key}"):
        assert "only a test cluster on 127.0.0.1" in rig.run(f"{TOOL} {line}", 1)


def test_a_governed_cluster_removes_an_organization_that_floods_it(tmp_path, at_end):
    d, a, b, c = parties = [Party(tmp_path, f"org-{letter}", at_end) for letter in "dabc"]
    assemble(tmp_path / "shared", parties, "--governed")
    for party in parties:
        party.start(tmp_path / "shared/cluster.toml")
    rig.soon(lambda: "OK" in a.loyal("put a/before 1", None), "a first write")
    keys = [d.folder / f"d-{number}.key" for number in range(32)]
    for key in keys:
        public = json.loads(rig.run(f"loyal key new {key.stem} --client -w json", cwd=d.folder))["public_key"]
        d.loyal(f"auth add-client {key.stem} --public-key {public} --rights rw --prefix d/")
    rig.run(f"{TOOL} seed {d.folder} {keys[0]}")
    d.replica.stop()
    e = Party(tmp_path, "org-e", at_end)  # The cluster must keep four replicas.
    e.start(tmp_path / "shared/cluster.toml", join=True)
    a.loyal("put a/without 1")

    replicas = tomllib.loads((d.folder / "cluster.toml").read_text())["replica"]
    ports = [replica["http_port"] for replica in replicas[1:]]
    running = []
    for name, mode in (("propose.signatures", "reconnect"), ("status_request.small", "many"), ("read.large", "deaf"),
                       ("submit.batch", "one")):
        words = [TOOL, name, d.folder, mode, 5, d.folder / "org-d.key", *keys]
        running.append(Flood(words, FLOODS[name], ports, at_end))
        assert running[-1].arrives()  # For the last two floods, the frames of an earlier one can satisfy this.

    approve = rig.approval_of(a.loyal(f"members replace 0 {e.description} --no-wait", 4))
    b.loyal(f"{approve} --no-wait", 4)
    c.loyal(approve)
    a.loyal("put a/after 1")
    for flood in running:
        assert flood.stop()["frames"] > 0
    assert {member["name"] for member in a.json("members")["members"]} == {"org-a", "org-b", "org-c", "org-e"}
    rig.run(f"loyal --key {keys[0]} get d/small", 5, a.folder)
