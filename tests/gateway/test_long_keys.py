"""Keys of more than 480 bytes, through `loyal` and the gateway, in each state format."""
import contextlib
from pathlib import Path

from rig import Cluster, Running, b64

LONGEST = "k" * 4096
REMEDY = "loyal members set state_format=3"


def test_state_format_3_accepts_keys_of_4096_bytes(tmp_path: Path, at_end: contextlib.ExitStack) -> None:
    cluster = Cluster(tmp_path, at_end)
    gateway = cluster.gateway()
    lease = gateway.post("lease/grant", TTL=600)["ID"]
    gateway.put(LONGEST, "one", lease=lease)
    cluster.loyal(f"put {'k' * 480} short")
    assert gateway.post("kv/range", key=b64(LONGEST))["kvs"][0]["value"] == b64("one")
    assert gateway.post("lease/timetolive", ID=lease, keys=True)["keys"] == [b64(LONGEST)]
    assert "kvs" not in gateway.post("kv/range", key=b64(LONGEST + "k"))
    assert "limit is 4096" in gateway.post("kv/put", key=b64(LONGEST + "k"))["message"]
    assert "one" in cluster.loyal(f"get {LONGEST}")
    with Running(*gateway.ctl, "watch", "--rev=1", LONGEST) as watch:
        assert watch.read(3) == ["PUT", LONGEST, "one"]

    exported = tmp_path / "all.jsonl"
    cluster.loyal(f"export {exported} --keep-leased")
    assert gateway.post("kv/deleterange", key=b64(LONGEST))["deleted"] == "1"
    cluster.loyal(f"import {exported}")
    compare = {"key": b64(LONGEST), "target": "VALUE", "value": b64("one")}
    assert gateway.post("kv/txn", compare=[compare])["succeeded"]

    cluster.loyal(f"lock {LONGEST} -- true")
    cluster.loyal(f"auth grant writer read --prefix {LONGEST}")
    assert LONGEST in cluster.loyal("auth list")


def test_state_format_2_rejects_keys_over_480_bytes(tmp_path: Path, at_end: contextlib.ExitStack) -> None:
    cluster = Cluster(tmp_path, at_end, state_format=2)
    gateway = cluster.gateway()
    key = "k" * 481
    records = tmp_path / "records.tsv"
    records.write_text(f"{key}\t1\n")
    for line in (f"put {key} v", f"get {key}", f"del {key}", f"watch {key}", f"lock {key} -- true",
                 f"import {records}"):
        error = cluster.loyal(line, code=2)
        assert "at most 480" in error and REMEDY in error, line
    refusal = gateway.post("kv/put", key=b64(key))
    assert refusal["http"] == 400 and REMEDY in refusal["message"]

    gateway.put("k" * 480)
    gateway.put("l")
    assert "kvs" not in gateway.post("kv/range", key=b64(key))
    assert gateway.post("kv/txn", compare=[{"key": b64(key), "target": "VERSION", "version": 0}])["succeeded"]
    assert gateway.post("kv/deleterange", key=b64(key), range_end=b64("z"))["deleted"] == "1"
    assert gateway.post("kv/range", key=b64("a"), range_end=b64(key))["count"] == "1"
