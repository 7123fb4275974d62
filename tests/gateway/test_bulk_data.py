"""Watch events, lists and snapshots on a slow network, and the memory that they leave behind."""
import contextlib
import os
import signal
import socket
import sys
import threading
import time
import tomllib
from pathlib import Path

import grpc
import pytest
from etcd3 import etcdrpc
from rig import PATIENCE_S, ROOT, prefix, soon
from test_quorum import NEEDS_LEADER
from test_streams import Watches

sys.path.append(str(ROOT / "tests/bench"))
from versus.metrics import scrape  # noqa: E402

KIB, MIB = 1 << 10, 1 << 20


class SlowNetwork:
    """Proxies to the replicas. Each connection carries `rate` bytes per second, until that is set to None."""

    def __init__(self, cluster, at_end, rate):
        self.rate = rate
        self.replicas = tomllib.loads((cluster.folder / "cluster.toml").read_text())["replica"]
        self.received = [0] * len(self.replicas)
        routes = []
        for index, replica in enumerate(self.replicas):
            listener = at_end.enter_context(socket.create_server(("127.0.0.1", 0)))
            at_end.callback(listener.shutdown, socket.SHUT_RDWR)
            threading.Thread(target=self.serve, args=(listener, index), daemon=True).start()
            routes.append(f"{index}@127.0.0.1:{replica['client_port']}=127.0.0.1:{listener.getsockname()[1]}")
        self.option = f"--connect-to={','.join(routes)}"

    def serve(self, listener, index):
        with contextlib.suppress(OSError):
            while True:
                near, far = listener.accept()[0], socket.socket()
                far.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 64 * KIB)
                far.connect_ex(("127.0.0.1", self.replicas[index]["client_port"]))
                for ends in ((near, far, None), (far, near, index)):
                    threading.Thread(target=self.forward, args=ends, daemon=True).start()

    def forward(self, source, target, from_replica):
        with source, contextlib.suppress(OSError):
            while data := source.recv(16 * KIB):
                target.sendall(data)
                if from_replica is not None:
                    self.received[from_replica] += len(data)
                    time.sleep(len(data) / rate if (rate := self.rate) else 0)
        with contextlib.suppress(OSError):
            target.shutdown(socket.SHUT_RDWR)

    def has_carried(self, size):
        """Returns True once that holds for two replicas, and so for a part of every quorum."""
        return sorted(self.received)[-2] >= size


def fill(cluster, count, size):
    cluster.loyal("import - --exact --timeout 60s", stdin="".join(f"k{i:03}\t{'v' * size}\n" for i in range(count)))


def channel_to(gateway, at_end):
    options = [("grpc.enable_http_proxy", 0), ("grpc.max_receive_message_length", -1)]
    return at_end.enter_context(grpc.insecure_channel(f"127.0.0.1:{gateway.port}", options))


# Each of these starts to fetch the keys, and returns a function that waits for them and returns their number.
def watch(channel, count):
    request = etcdrpc.WatchRequest(create_request={"key": b"k", "range_end": b"l", "start_revision": 1})
    responses = etcdrpc.WatchStub(channel).Watch(iter([request]), 2 * PATIENCE_S, NEEDS_LEADER)

    def finish():
        keys = []
        while len(keys) < count:
            keys += [event.kv.key for event in next(responses).events]
        return len(set(keys))

    return finish


def lists(channel, count):
    requests = [etcdrpc.RangeRequest(key=b"k%03d" % i, range_end=b"k%03d" % (i + 2)) for i in range(0, count, 2)]
    reads = [etcdrpc.KVStub(channel).Range.future(each, 2 * PATIENCE_S, NEEDS_LEADER) for each in requests]
    return lambda: sum(len(read.result().kvs) for read in reads)


def snapshot(channel, count):
    chunks = etcdrpc.MaintenanceStub(channel).Snapshot(etcdrpc.SnapshotRequest(), 2 * PATIENCE_S, NEEDS_LEADER)
    return lambda: count if list(chunks)[-1].remaining_bytes == 0 else 0


@pytest.mark.parametrize("fetch", [watch, lists, snapshot])
def test_bulk_data_on_a_slow_network_does_not_hide_the_quorum(cluster, at_end, capfd, fetch):
    fill(cluster, 8, MIB)
    network = SlowNetwork(cluster, at_end, 128 * KIB)
    gateway = cluster.gateway(network.option, "--allow-snapshots", "--as=admin")
    bystander = Watches(gateway, at_end, NEEDS_LEADER)
    assert bystander.ask(create_request={"key": b"other"}).created
    finish = fetch(channel_to(gateway, at_end), 8)

    def stays_ready():
        assert gateway.http("/readyz").status == 200
        return network.has_carried(768 * KIB)  # This takes twice as long as a probe may.

    soon(stays_ready)
    network.rate = None
    assert finish() == 8
    gateway.put("other")
    assert next(bystander.told).events[0].kv.key == b"other"
    assert "event=no_quorum" not in capfd.readouterr().err


def test_bulk_data_does_not_hide_the_loss_of_the_quorum(cluster, at_end):
    """Paused replicas keep their connections, and what they have sent keeps arriving."""
    fill(cluster, 8, MIB)
    network = SlowNetwork(cluster, at_end, 64 * KIB)
    gateway = cluster.gateway(network.option)
    finish = watch(channel_to(gateway, at_end), 8)
    soon(lambda: min(network.received) > 64 * KIB)
    assert gateway.http("/readyz").status == 200
    for replica in (2, 3):
        pid = int((cluster.folder / f"run/replica-{replica}.pid").read_text())
        os.kill(pid, signal.SIGSTOP)
        at_end.callback(os.kill, pid, signal.SIGCONT)
    assert gateway.http("/readyz").status == 503
    with pytest.raises(grpc.RpcError, match="no leader"):
        finish()


def test_a_replica_queues_few_past_events_on_a_slow_connection(cluster, at_end):
    count, size = 160, 64 * KIB
    fill(cluster, count, size)
    network = SlowNetwork(cluster, at_end, MIB)
    finish = watch(channel_to(cluster.gateway(network.option), at_end), count)
    soon(lambda: network.received[0] > 2 * MIB)
    sent = scrape(network.replicas[0]["http_port"])["loyal_watch_events_total"] * size
    assert sent - network.received[0] < 2 * MIB
    network.rate = None
    assert finish() == count


def test_the_memory_of_a_large_list_returns_to_the_system(cluster, gateway, at_end):
    if "mimalloc" not in Path(f"/proc/{gateway.pid}/maps").read_text():
        pytest.skip("the gateway uses another allocator than mimalloc")

    def memory():
        return int(Path(f"/proc/{gateway.pid}/status").read_text().split("RssAnon:")[1].split()[0]) * KIB

    fill(cluster, 768, 64 * KIB)
    limit = memory() + 40 * MIB  # mimalloc may keep the free part of a segment, which has 32 MiB.
    everything = etcdrpc.RangeRequest(key=b"k", range_end=b"l")
    assert len(etcdrpc.KVStub(channel_to(gateway, at_end)).Range(everything, PATIENCE_S).kvs) == 768
    soon(lambda: memory() < limit)
    assert len(gateway.post("kv/range", **prefix("k"), limit=767)["kvs"]) == 767  # A worker thread encodes JSON.
    soon(lambda: memory() < limit)
