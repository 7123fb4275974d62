"""What the gateway reports when the quorum is lost, and when it is merely busy."""
import grpc
from etcd3 import etcdrpc
from rig import PATIENCE_S, b64, soon

NEEDS_LEADER = [("hasleader", "true")]


def kv_of(gateway, at_end):
    channel = grpc.insecure_channel(f"127.0.0.1:{gateway.port}", [("grpc.enable_http_proxy", 0)])
    return etcdrpc.KVStub(at_end.enter_context(channel))


def test_calls_that_need_a_leader_fail_when_the_quorum_is_lost(cluster, gateway, at_end):
    kv = kv_of(gateway, at_end)
    kv.Put(etcdrpc.PutRequest(key=b"k"), PATIENCE_S)
    soon(lambda: int(gateway.post("maintenance/status")["dbSize"]) > 4096)
    cluster.loyal("cluster down --only 2,3")
    soon(lambda: gateway.metric("loyal_gateway_replicas_connected") == 2)
    read = kv.Range.future(etcdrpc.RangeRequest(key=b"k"), PATIENCE_S, NEEDS_LEADER)
    write = kv.Put.future(etcdrpc.PutRequest(key=b"k"), PATIENCE_S, NEEDS_LEADER)
    assert read.exception().details() == "etcdserver: no leader"
    # The write is sent only if the gateway has not tried to reconnect yet. GatewayQuorumLossTest covers the decision.
    refused = write.exception().details() == "etcdserver: no leader"
    assert refused or write.exception().details() == "etcdserver: request timed out"
    cluster.loyal("cluster up")
    gateway.put("other")
    assert not refused or gateway.post("kv/range", key=b64("k"))["kvs"][0]["version"] == "1"
    cluster.loyal("cluster down")
    assert int(gateway.post("maintenance/status")["dbSize"]) > 4096


def test_a_write_that_needs_a_leader_fails_when_the_replicas_cannot_reach_each_other(cluster, gateway, at_end):
    kv = kv_of(gateway, at_end)
    kv.Put(etcdrpc.PutRequest(key=b"k"), PATIENCE_S)
    cluster.loyal("net partition 0,1 / 2,3")
    write = kv.Put.future(etcdrpc.PutRequest(key=b"k"), PATIENCE_S, NEEDS_LEADER)
    assert write.exception().code() == grpc.StatusCode.UNAVAILABLE


def test_a_burst_of_large_reads_is_answered_while_the_keys_change(gateway, at_end):
    kv = kv_of(gateway, at_end)
    gateway.fill([f"k{i}" for i in range(10)], value=b64("v" * 50_000))
    everything = etcdrpc.RangeRequest(key=b"k", range_end=b"l")
    reads = [kv.Range.future(everything, PATIENCE_S, NEEDS_LEADER) for _ in range(60)]
    written = [0]
    while not all(read.done() for read in reads):
        written.append(gateway.put("k_last"))
    for response in (read.result() for read in reads):
        newest = max(revision for revision in written if revision <= response.header.revision)
        assert [each.mod_revision for each in response.kvs[10:]] == ([newest] if newest else [])
