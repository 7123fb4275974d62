"""Prefix rules through `loyal` and the gateway, and the gateway's state proofs."""
import json
import re

import pytest
from rig import b64, prefix, run


@pytest.fixture
def ruled(cluster):
    cluster.loyal("rule set once/ write-once")
    cluster.loyal("put once/a 1")
    return cluster


def verify(cluster, path):
    return json.loads(cluster.loyal(f"verify {path} -w json"))


def test_changing_a_write_once_key_fails_with_an_error_that_says_write_once_in_the_cli_and_the_etcd_api(ruled, gateway):
    for line in ("put once/a 2", "del once/a", "del --prefix once/", "put once/b 1 --ttl 60s"):
        assert "rule write-once" in ruled.loyal(line, code=5)
    assert '"rule_violation"' in ruled.loyal("put once/a 2 -w json", code=5)
    assert "rule write-once" in ruled.loyal("import - --format tsv", stdin="once/a\t2\n", code=5)
    assert "rule write-once" in gateway.etcdctl("put once/a 2", code=1)
    puts = [{"request_put": {"key": b64(key)}} for key in ("free", "once/a")]
    for refused in (gateway.post("kv/txn", success=puts), gateway.post("kv/deleterange", **prefix("once/"))):
        assert refused["code"] == 9 and "rule write-once" in refused["message"]
    ruled.loyal("get free", code=1)


def test_a_large_range_delete_deletes_nothing_if_one_key_is_write_once(cluster, gateway):
    cluster.loyal("rule set big/y/ creator-only")
    cluster.loyal("rule set big/z/ write-once")
    keys = [f"big/{number:05}" for number in range(10_100)]
    gateway.fill([*keys, "big/y/own", "big/z/record"])
    assert "rule write-once" in cluster.loyal("del --prefix big/", code=5)
    refused = gateway.post("kv/deleterange", **prefix("big/"))
    assert refused["code"] == 9 and "rule write-once" in refused["message"]
    assert cluster.loyal("get --prefix big/ --count").strip() == "10102"

    assert gateway.post("kv/deleterange", key=b64("big/"), range_end=b64("big/z"))["deleted"] == "10101"
    gateway.fill([*keys, "big/y/own"])
    assert cluster.loyal("del big/ --to big/z").strip() == "10101"


def test_a_large_range_delete_deletes_nothing_if_it_covers_a_system_key(ruled, gateway):
    gateway.fill([f"!a/{number:05}" for number in range(10_100)])  # These keys precede !loyal/rules.
    assert "the replicas maintain this key" in ruled.loyal("del --prefix !", code=5)
    assert "the replicas maintain this key" in gateway.post("kv/deleterange", **prefix("!"))["message"]
    assert ruled.loyal("get --prefix !a/ --count").strip() == "10100"


def test_write_once_keys_survive_a_resumed_import_and_are_skipped_by_reencrypt(ruled, tmp_path):
    records, keyring = tmp_path / "records.tsv", f"--keyring {tmp_path / 'app.keyring'}"
    records.write_text("once/a\t1\nonce/b\t2\n")
    ruled.loyal(f"import {records} --resume {tmp_path / 'state'}")
    assert ruled.loyal("export") == records.read_text()
    assert "!loyal/rules" in ruled.loyal("export --prefix !loyal/ --format jsonl")
    ruled.loyal(f"keyring new once/ {keyring}")
    report = json.loads(ruled.loyal(f"keyring reencrypt --plaintext {keyring} -w json"))
    assert report["protected"] == ["once/a", "once/b"] and report["rewritten"] == 0


def test_export_includes_keys_that_clients_wrote_under_the_system_prefix(ruled):
    keys = ["!loyal/mine", "!loyal/proposals/" + "0" * 64]
    for key in keys:
        ruled.loyal(f"put {key} v")
    assert [json.loads(line)["key"] for line in ruled.loyal("export --format jsonl").splitlines()] == [*keys, "once/a"]


def test_the_gateway_serves_proofs_after_a_compaction(ruled, gateway, tmp_path):
    ruled.loyal(f"compact {gateway.put('other') - 1}")
    for request in ({"key": b64("once/a")}, prefix("once/")):
        response = gateway.http("/v3/loyal/proof", json.dumps({**request, "snapshot": True}))
        assert response.status == 200
        (tmp_path / "proof").write_bytes(response.read())
        proven = verify(ruled, tmp_path / "proof")
        item = proven.get("item") or proven["items"][0]
        assert (item["value"], item["author"], item["rules"]) == ("1", "default", ["write-once"])
        assert "rules: write-once" in ruled.loyal(f"verify {tmp_path / 'proof'}")
    assert ruled.loyal("history once/a --authors").startswith("default\t")
    for bad in ({}, {"key": b64("b"), "range_end": b64("a")}, {"key": b64("k" * 5000)}):
        assert gateway.post("loyal/proof", **bad)["http"] == 400
    assert ruled.gateway("--as=writer").post("loyal/proof", key=b64("once/a"))["http"] == 403


def test_a_proof_from_the_gateway_is_current_and_names_no_other_key(ruled, gateway, tmp_path):
    def proof(**request):
        (tmp_path / "proof").write_bytes(gateway.http("/v3/loyal/proof", json.dumps(request)).read())
        return verify(ruled, tmp_path / "proof"), b"once/a" in (tmp_path / "proof").read_bytes()

    for value in "valid", "revoked":
        gateway.put("permit", value)
        assert proof(key=b64("permit"))[0]["value"] == value
    for request in {"key": b64("other")}, prefix("p"):
        assert not proof(**request)[1] and proof(**request, boundary_keys=True)[1]
    assert "no stable checkpoint" in gateway.post("loyal/proof", key=b64("permit"), checkpoint=True)["message"]
    assert gateway.post("loyal/proof", key=b64("permit"), checkpoint=True, snapshot=True)["http"] == 400


def test_an_auditor_can_watch_keys_and_get_proofs_but_sees_no_values(ruled, tmp_path):
    ruled.loyal("auth add-client audit --rights auditor")
    watch = "--as audit watch --prefix once/ --rev 1 --limit 1 --authors"
    assert ruled.loyal(f"{watch} --keys-only") == "default\tPUT\tonce/a\n"
    ruled.loyal(watch, code=5)
    ruled.loyal(f"--as audit history once/a --authors --keys-only --proof {tmp_path / 'receipt'}")
    proven = verify(ruled, tmp_path / "receipt")
    assert proven["history"]
    assert [(each["value"], each["rules"]) for each in proven["items"]] == [(None, ["write-once"])]
    ruled.loyal(f"--as audit get --hex {b'!loyal/rules'.hex()} --proof-state {tmp_path / 'rules'}")
    assert verify(ruled, tmp_path / "rules")["item"]["maintained_by_replicas"]


def test_backup_and_restore_preserve_write_once_rules_and_record_authorship(ruled, tmp_path, at_end):
    restored = f"loyal --cluster {tmp_path / 'restored'}".split()
    ruled.loyal(f"backup {tmp_path / 'backup'}")
    ruled.loyal(f"restore {tmp_path}/backup {tmp_path}/restored --base-port=0")
    at_end.callback(run, *restored, "cluster", "down")
    run(*restored, "cluster", "up")
    assert "rule write-once" in run(*restored, "put", "once/a", "2", code=5)
    assert '"write-once"' in run(*restored, "history", "once/a", "--authors", "-w", "json")


def test_a_restore_keeps_erasure_markers_and_makes_pending_proposals_stale(ruled, tmp_path, at_end):
    def restored(line, code=0):
        return run("loyal", "--cluster", tmp_path / "restored", *line.split(), code=code)

    rule, payment = "rule set pay/ approved --approvals 2 --parties default,admin", "propose put pay/1 x"
    ruled.loyal(rule)
    ruled.loyal("propose erase once/a")
    change = re.search(r"^change (\w+)", ruled.loyal(f"{payment} --no-wait", code=4), re.M)[1]
    ruled.loyal(f"compact {json.loads(ruled.loyal('put other 1 -w json'))['revision']}")
    ruled.loyal(f"backup {tmp_path / 'backup'}")
    ruled.loyal(f"restore {tmp_path}/backup {tmp_path}/restored --base-port=0")
    at_end.callback(restored, "cluster down")
    restored("cluster up")

    restored("get once/a", 1)
    assert "erased" in restored("put once/a 2", 5)
    restored("put pay/1 x", 5)
    assert restored("rule list") == ruled.loyal("rule list")
    listed = json.loads(restored("proposals -w json"))["proposals"]
    assert [(each["change"], each["state"]) for each in listed] == [(change, "stale")]
    assert "stale" in restored(f"members approve {change} --yes --as default", 1)
    restored(rule)  # The restored cluster's clients have new keys.
    assert change not in restored(f"{payment} --no-wait", 4)
    restored(f"{payment} --as default")
    assert restored("get pay/1").strip() == "x"


def test_the_gateway_limits_the_size_of_a_proof(gateway):
    for number in range(18):
        gateway.put(f"large/{number:02}", "v" * 1_000_000)
    refused = gateway.post("loyal/proof", snapshot=True, **prefix("large/"))
    assert refused["http"] == 400 and "limit of 16 MiB" in refused["message"]
    response = gateway.http("/v3/loyal/proof", json.dumps({**prefix("large/"), "snapshot": True, "limit": 2}))
    assert response.status == 200 and len(response.read()) > 2_000_000
