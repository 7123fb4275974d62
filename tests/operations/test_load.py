"""The judge of the other tests must see what is wrong."""
import json
import math

import pytest

import rig
from load import History, Load


def put(value, call, ret, status="ok"):
    return {"client": 0, "op": "put", "key": "k", "value": value, "status": status, "call": call, "ret": ret}


def get(out, call, ret):
    return {"client": 1, "op": "get", "key": "k", "status": "ok", "call": call, "ret": ret} | (
        {"out": out} if out else {})


def written(path, operations):
    path.write_text("".join(json.dumps(op) + "\n" for op in operations))
    return path


@pytest.mark.parametrize("code, operations", [
    (0, [get(None, 1, 2), put("a", 3, 8), put("b", 4, 5), get("b", 6, 7), get("a", 9, 10)]),
    (0, [put("a", 1, 0, "unknown"), put("b", 2, 3), get("b", 4, 5), get("a", 6, 7)]),
    (0, [put("a", 1, 2), put("b", 3, 0, "unknown"), get("a", 4, 5)]),
    (1, [put("a", 1, 2), get(None, 3, 4)]),
    (1, [put("a", 1, 2), put("b", 3, 4), get("b", 5, 6), get("a", 7, 8)]),
    (1, [put("a", 1, 2), put("b", 3, 9), get("b", 4, 5), get("a", 6, 7)]),
    (1, [put("a", 1, 0, "unknown"), get("a", 2, 3), put("b", 4, 5), get("a", 6, 7)]),
    (1, [put("a", 1, 2, "fail"), get("a", 3, 4)]),
    (1, [get("a", 1, 2), put("a", 3, 0, "unknown")]),
    (2, [put("a", 1, 2), put("a", 3, 4)]),
    (2, [put("a", 1, 2) | {"op": "cas"}]),
    (2, []),
])
def test_the_linearizability_checker_classifies_known_histories(tmp_path, code, operations):
    rig.run(f"loyal-linearizable {written(tmp_path / 'h', operations)}", code)


def test_the_linearizability_checker_finds_one_stale_read_in_a_long_history(tmp_path):
    operations = [put("lost", 1, 0, "unknown")]
    for i in range(1, 4_000):
        operations += [put(f"v{i}", 10 * i, 10 * i + 3), get(f"v{i}", 10 * i + 2, 10 * i + 4),
                       get(f"v{i}", 10 * i + 5, 10 * i + 6)]
    assert "linearizable: 11997 " in rig.run(f"loyal-linearizable {written(tmp_path / 'h', operations)}")
    operations[-4]["out"] = "v3997"
    assert "get -> v3997" in rig.run(f"loyal-linearizable {written(tmp_path / 'h', operations)}", 1)


def test_the_history_checker_measures_the_full_length_of_the_longest_gap_in_either_reads_or_writes(tmp_path):
    second = 10**9
    history = History([written(tmp_path / "h", [put(f"{t}", 0, t * second) for t in (1, 2, 7, 8, 9, 10, 11, 12)]
                               + [get(None, 0, t * second) for t in (1, 2, 3, 4, 5, 6, 7, 8, 9, 12)])])
    assert [history.longest_pause(*times) for times in ((1, 1.5), (3, 4), (10, 11), (13, 14))] == [1, 5, 3, math.inf]


def test_the_linearizability_checker_accepts_a_real_run_and_rejects_lost_or_forged_values(tmp_path, at_end):
    cluster = rig.Cluster(tmp_path / "cluster", at_end)
    load = Load(tmp_path / "load", f"loyal --cluster {cluster.folder}", at_end)
    for _ in range(4):
        load.goes_on()
    history = load.finish()
    assert history.reads and history.writes and load.verdict.startswith("linearizable")

    stored = {item["key"]: item["value"] for item in cluster.json(f"get --prefix {load.prefix}")["items"]}
    key = max(history.written)
    with pytest.raises(AssertionError, match="are lost"):
        history.judge({each: value for each, value in stored.items() if each != key}, tmp_path / "last")
    with pytest.raises(AssertionError, match="NOT linearizable"):
        history.judge(stored | {key: "forged"}, tmp_path / "last")
