"""`etcdctl snapshot save` through the gateway, and the commands that read its file."""
import base64
import contextlib
import hashlib
import itertools
import json
import os
import random
import signal
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import grpc
import pytest
from etcd3 import etcdrpc
from rig import ENVIRONMENT, GATEWAY, PATIENCE_S, SEED, Cluster, b64, init_on_reserved_ports, run, soon
from test_users import DENIED, entry, write_users

EVERYTHING = {"key": b64("\0"), "range_end": b64("\0")}
ETCDCTL = os.environ.get("LOYAL_ETCDCTL", "etcdctl")


class Restored(Cluster):
    def __init__(self, file, old):
        self.folder, self.at_end = file.parent / "restored", old.at_end
        init_on_reserved_ports(lambda: old.loyal(f"restore {file} {self.folder} --base-port 0"), self.folder,
                               self.at_end)
        self.loyal(f"cluster check-restore {self.folder} --old-cluster {old.folder} --from-file {file} "
                   "--accept client_added,clients_dropped,setting:experiments,setting:state_format")
        self.at_end.callback(self.loyal, "cluster down")
        self.loyal("cluster up")


@pytest.fixture
def start(cluster, tmp_path, monkeypatch):
    """Returns a function that starts a gateway with snapshots and the admin key. Its TMPDIR is ./scratch."""
    monkeypatch.chdir(tmp_path)
    Path("scratch").mkdir()
    monkeypatch.setitem(ENVIRONMENT, "TMPDIR", str(tmp_path / "scratch"))
    return lambda *options: cluster.gateway("--allow-snapshots", "--as=admin", *options)


def save(gateway, *options, code=0):
    """Returns the file, or the error if `code` is not 0. The exit codes differ between the versions of etcdctl."""
    file = Path("saved.db").absolute()
    file.unlink(missing_ok=True)
    said = run("sh", "-c", '"$@" || exit 1', "sh", ETCDCTL, *gateway.ctl[1:], *options, "snapshot", "save", file,
               code=code)
    assert file.exists() == (code == 0)
    return said if code else file


def temporary_files(gateway):
    """Includes the files that are open, but have no name."""
    found = os.listdir("scratch")
    for descriptor in Path(f"/proc/{gateway.pid}/fd").iterdir():
        with contextlib.suppress(FileNotFoundError):
            found += [name for name in [os.readlink(descriptor)] if "/scratch/" in name]
    return found


def fill_randomly(gateway):
    chance = random.Random(SEED)
    for number in range(8):
        gateway.put(f"large/{number}", chance.randbytes(250_000).decode("latin-1"))


def open_stream(gateway, at_end):
    """Starts a snapshot on a connection whose window stays small, so that it stalls until the test reads it."""
    options = [("grpc.http2.bdp_probe", 0), ("grpc.use_local_subchannel_pool", 1)]
    channel = at_end.enter_context(grpc.insecure_channel(f"127.0.0.1:{gateway.port}", options))
    return etcdrpc.MaintenanceStub(channel).Snapshot(etcdrpc.SnapshotRequest(), 5 * PATIENCE_S)


@pytest.mark.parametrize("state_format", [3, 2], ids=["default", "format2"])
def test_a_snapshot_under_load_restores_every_key(cluster, start):
    gateway, over, acknowledged = start(), threading.Event(), []
    fill_randomly(gateway)
    gateway.fill([f"key/{i}" for i in range(1_000)], lease=gateway.post("lease/grant", TTL=3_600)["ID"])
    cluster.loyal("fault set 1 byzantine lie-to-clients")

    def write(seed):
        chance = random.Random(f"{SEED} {seed}")
        for step in itertools.takewhile(lambda _: not over.is_set(), range(10_000)):  # The history must hold them all.
            acknowledged.append(gateway.put(f"key/{chance.randrange(1_500)}", f"{seed} {step}"))
            assert gateway.post("kv/deleterange", key=b64(f"key/{chance.randrange(1_500)}"))["http"] == 200

    with ThreadPoolExecutor() as pool:
        writers = [pool.submit(write, seed) for seed in range(4)]
        try:
            soon(lambda: len(acknowledged) > 20)
            before = max(acknowledged)
            file = save(gateway)
        finally:
            over.set()
        for writer in writers:
            writer.result()
    assert temporary_files(gateway) == []
    revision = json.loads(cluster.loyal(f"backup verify {file} -w json"))["revision"] + 1
    assert revision >= before
    expected = gateway.post("kv/range", revision=revision, **EVERYTHING)["kvs"]
    assert len(expected) > 100
    assert Restored(file, cluster).gateway().post("kv/range", **EVERYTHING)["kvs"] == expected


def test_snapshot_save_requires_the_allow_snapshots_flag_and_the_backup_permission(cluster, start):
    assert "--allow-snapshots" in save(cluster.gateway("--as=admin"), code=1)
    assert DENIED in save(cluster.gateway("--allow-snapshots"), code=1)
    cluster.loyal("auth add-client saver --rights backup")
    write_users(entry("saver") + entry("reader"))
    gateway = start("--users-file=users.toml")
    assert "user name is empty" in save(gateway, code=1)
    assert DENIED in save(gateway, "--user=reader:reader-secret", code=1)
    cluster.loyal(f"backup verify {save(gateway, '--user=saver:saver-secret')}")


def test_the_snapshot_stream_has_etcd_framing_and_verify_detects_tampering(cluster, start):
    gateway = start()
    revision = gateway.put("k", "v")
    parts = [json.loads(line)["result"] for line in gateway.http("/v3/maintenance/snapshot", "")]
    blobs = [base64.b64decode(part["blob"]) for part in parts]
    whole, file = b"".join(blobs), Path("file")
    assert len(whole) % 512 == 32 and blobs[-1] == hashlib.sha256(whole[:-32]).digest()
    for part, received in zip(parts, itertools.accumulate(map(len, blobs))):
        assert int(part["header"]["revision"]) == revision
        assert int(part.get("remaining_bytes", 0)) == len(whole) - received
    file.write_bytes(whole)
    cluster.loyal("backup verify file")
    assert "loyal restore" in cluster.loyal("import file --dry-run", code=2)
    run("gzip", "-k", file)
    assert "gzip -d" in cluster.loyal("backup verify file.gz", code=2)

    def flipped(at):
        changed = bytearray(whole)
        changed[at] ^= 1
        return changed

    def hashed(body):
        return body + hashlib.sha256(body).digest()

    size = int.from_bytes(whole[-40:-32], "little")
    for content in [whole[:8], whole[:32], whole[:-32], whole[:-512], whole + bytes(512), hashed(flipped(size)[:-32]),
                    *map(flipped, (0, 8, 100, -41, -40, -33, -1)),
                    *(hashed(whole[:-40] + n.to_bytes(8, "little")) for n in (0, size - 1, size + 1, 2**64 - 1))]:
        file.write_bytes(content)
        assert "corrupt" in cluster.loyal("backup verify file", code=6)


def test_concurrent_snapshots_are_queued_and_canceled_ones_leave_no_temporary_file(start, at_end):
    gateway = start()
    fill_randomly(gateway)
    first = open_stream(gateway, at_end)
    next(first)
    others = [open_stream(gateway, at_end) for _ in range(4)]
    refused, = soon(lambda: [each for each in others if each.done()])
    assert refused.code() == grpc.StatusCode.RESOURCE_EXHAUSTED
    others.remove(refused)
    revision = gateway.put("while they wait")
    assert len(temporary_files(gateway)) == 1 and os.listdir("scratch") == []
    for each in *others[1:], first:
        each.cancel()
    assert {part.header.revision for part in others[0]} == {revision}
    soon(lambda: temporary_files(gateway) == [])


def test_sigterm_during_a_snapshot_stops_the_gateway_and_leaves_no_temporary_file(start, at_end):
    gateway = start()
    fill_randomly(gateway)
    streams = [open_stream(gateway, at_end)]
    next(streams[0])
    streams.append(open_stream(gateway, at_end))
    os.kill(gateway.pid, signal.SIGTERM)
    soon(lambda: os.waitid(os.P_PID, gateway.pid, os.WEXITED | os.WNOWAIT | os.WNOHANG))
    for stream in streams:
        with pytest.raises(grpc.RpcError):
            list(stream)
    assert os.listdir("scratch") == []


@pytest.mark.skipif(not os.environ.get("LOYAL_LONG"), reason="takes a minute")
def test_a_stalled_snapshot_stream_is_aborted_so_that_the_next_can_run(start, at_end):
    gateway = start()
    fill_randomly(gateway)
    stalled = open_stream(gateway, at_end)
    next(stalled)
    assert list(open_stream(gateway, at_end))
    with pytest.raises(grpc.RpcError, match="stopped reading"):
        list(stalled)


def test_a_snapshot_fails_with_the_cause_if_the_cluster_or_temp_directory_is_gone(cluster, start):
    gateway = start("--timeout=1s")
    cluster.loyal("cluster down")
    assert "loyal backup --checkpoint" in save(gateway, code=1)
    Path("scratch").rmdir()
    assert "scratch/loyal-snapshot: No such file" in save(gateway, code=1)
    assert "TMPDIR" in run(GATEWAY, "--cluster", cluster.folder, "--listen=127.0.0.1:0", "--allow-snapshots", code=2)
