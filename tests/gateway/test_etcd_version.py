"""The etcd version that the gateway reports, and what clients conclude from it."""
import json

import grpc
import pytest
from rig import PATIENCE_S, soon

GIB = 1 << 30


def test_the_default_version_is_new_enough_for_the_go_client_3_7_and_does_not_promise_range_stream(gateway):
    assert gateway.post("maintenance/status")["version"] == "3.6.0"
    assert json.load(gateway.http("/version")) == {"etcdserver": "3.6.0", "etcdcluster": "3.6.0"}
    with grpc.insecure_channel(f"127.0.0.1:{gateway.port}", [("grpc.enable_http_proxy", 0)]) as channel:
        with pytest.raises(grpc.RpcError) as failure:
            next(channel.unary_stream("/etcdserverpb.KV/RangeStream")(b"", timeout=PATIENCE_S))
    assert failure.value.code() == grpc.StatusCode.UNIMPLEMENTED, "Kubernetes uses Range only after this status"


def test_hashkv_names_the_revision_that_it_hashed(gateway):
    first, last = gateway.put("k", "1"), gateway.put("k", "2")
    for wanted, hashed in (0, last), (first, first):
        response = gateway.post("maintenance/hashkv", revision=wanted)
        assert (int(response["hash_revision"]), int(response["header"]["revision"])) == (hashed, last)


def test_the_status_has_the_median_of_the_state_quotas_and_no_downgrade(cluster):
    cluster.loyal("cluster down")
    for replica, map_gib in enumerate([8, 16, 16, 64]):
        (cluster.folder / f"replica-{replica}.local.toml").write_text(f"[storage]\nmap_bytes = {map_gib * GIB}\n")
    cluster.loyal("cluster up")
    gateway = cluster.gateway()
    soon(lambda: int(gateway.post("maintenance/status").get("dbSizeQuota", 0)) == 14 * GIB)
    assert gateway.post("maintenance/status")["downgradeInfo"] == {}
