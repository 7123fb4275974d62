"""Expensive calls neither occupy the server's thread nor change their results by waiting for their turn."""
import base64
import json
import random
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import grpc
from etcd3 import etcdrpc
from rig import PATIENCE_S, SEED, b64, prefix, soon
from test_transport import channel_to


def share_of_the_servers_thread(gateway, work):
    """Returns which part of the gateway's CPU time the thread uses that serves all connections."""
    def ticks():
        files = Path(f"/proc/{gateway.pid}/task/{gateway.pid}/stat"), Path(f"/proc/{gateway.pid}/stat")
        return [sum(map(int, file.read_text().rpartition(")")[2].split()[11:13])) for file in files]

    before = ticks()
    while (now := ticks())[1] - before[1] < 50:
        work()
    return (now[0] - before[0]) / (now[1] - before[1])


def test_the_gateway_encodes_and_decodes_large_json_and_gzip_messages_outside_its_event_loop_thread(gateway):
    value = random.Random(SEED).randbytes(100_000)
    gateway.fill([f"k/{n}" for n in range(8)], value=base64.b64encode(value).decode())
    padded = json.dumps({"key": b64("absent"), "padding": [{}] * 300_000})
    with channel_to(gateway) as channel:
        def json_response():
            listed = gateway.post("kv/range", **prefix("k/"))
            assert [base64.b64decode(kv["value"]) for kv in listed["kvs"]] == [value] * 8

        def json_request():
            assert "header" in json.load(gateway.http("/v3/kv/range", padded))

        def gzip_response():
            request = etcdrpc.RangeRequest(key=b"k/", range_end=b"k0")
            listed = etcdrpc.KVStub(channel).Range(request, PATIENCE_S, compression=grpc.Compression.Gzip)
            assert [kv.value for kv in listed.kvs] == [value] * 8

        for work in (json_response, json_request, gzip_response):
            assert share_of_the_servers_thread(gateway, work) < 0.5, work.__name__


def test_a_burst_of_large_requests_completes_and_releases_its_buffers(cluster):
    gateway = cluster.gateway("--read-cache-mib=0", "--timeout=60s")
    keys = [f"k/{n:04}" for n in range(1_100)]  # Each list reserves a second page.
    gateway.fill(keys)
    with channel_to(gateway) as channel, ThreadPoolExecutor(8) as pool:
        stub, request = etcdrpc.KVStub(channel), etcdrpc.RangeRequest(key=b"k/", range_end=b"k0")
        lists = [stub.Range.future(request, PATIENCE_S) for _ in range(150)]
        txns = [pool.submit(gateway.post, "kv/txn", success=[{"request_range": prefix("k/")}]) for _ in range(8)]
        puts = [stub.Put.future(etcdrpc.PutRequest(key=b"p", value=b"v" * 500_000), PATIENCE_S) for _ in range(30)]
        for each in lists[::3]:
            each.cancel()
        for each in lists[1::3] + lists[2::3]:
            assert [kv.key.decode() for kv in each.result().kvs] == keys
        assert {len(each.result()["responses"][0]["response_range"]["kvs"]) for each in txns} == {len(keys)}
        assert len({each.result().header.revision for each in puts}) == len(puts)
    soon(lambda: gateway.metric("loyal_gateway_buffered_bytes") == 0)
