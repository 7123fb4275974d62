"""The option --ignore-compact."""
from rig import b64, logged


def test_with_ignore_compact_any_client_can_call_compact_and_no_history_is_removed(cluster, gateway, capfd):
    old, new = gateway.put("k", "old"), gateway.put("k", "new")
    assert "permission denied" in cluster.gateway("--as=reader").etcdctl(f"compact {new}", code=1)
    for client in ("reader", "default"):
        ignoring = cluster.gateway(f"--as={client}", "--ignore-compact")
        assert ignoring.etcdctl(f"compact {new} --physical") == f"compacted revision {new}\n"
        assert ignoring.post("kv/compaction", revision=old)["header"]["revision"] == str(new)
        assert "future revision" in ignoring.post("kv/compaction", revision=new + 1)["message"]
        assert ignoring.post("kv/range", key=b64("k"), revision=old)["kvs"][0]["value"] == b64("old")
    assert "event=ignoring_compact" in logged(capfd, f"event=compact_ignored revision={new}")
