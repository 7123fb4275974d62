"""What etcd clients can do below a prefix with a journal, and with the journal itself."""
import base64
import json

import pytest
from rig import b64, prefix, run

ENTRIES, COPIES = prefix("!loyal/journal/log/!"), prefix("!loyal/kept/log/")


@pytest.fixture
def journaled(cluster):
    cluster.loyal("rule set log/ creator-only --journal")
    cluster.loyal("auth add-client app --rights read,write --prefix log/")
    return cluster


def values(gateway, keys):
    return [base64.b64decode(each["value"]) for each in gateway.post("kv/range", **keys)["kvs"]]


def test_writes_by_an_etcd_client_create_journal_entries_that_an_auditor_can_read_and_watch(journaled):
    journaled.loyal("auth add-client audit --rights auditor")
    app, audit = journaled.gateway("--as=app"), journaled.gateway("--as=audit")
    watches = [each.http("/v3/watch", json.dumps({"create_request": ENTRIES})) for each in (app, audit)]
    assert all(json.loads(each.readline())["result"]["created"] for each in watches)
    app.etcdctl("put log/a first")
    app.fill(["log/a", "log/b"], value=b64("second"))
    app.post("kv/put", key=b64("log/b"), ignore_value=True)
    assert app.etcdctl("del --prefix log/") == "2\n"

    entries = audit.post("kv/range", **ENTRIES)["kvs"]
    assert [each["key"] for each in entries] == [b64(f"!loyal/journal/log/!{number:020}") for number in range(1, 8)]
    for watch in watches:
        seen = []
        while len(seen) < 6:
            seen += [event["kv"] for event in json.loads(watch.readline())["result"]["events"]]
        assert seen == entries[1:]
    assert [each.endswith(b"second") for each in values(app, COPIES)] == [False, True, False, True, True, False]
    assert audit.post("kv/range", **COPIES)["http"] == 403
    assert audit.http("/v3/loyal/proof", json.dumps({**ENTRIES, "snapshot": True})).status == 200


def test_an_invalid_write_to_a_journaled_prefix_fails_with_an_error_that_states_the_cause(journaled, gateway):
    put, lease = {"key": b64("log/a")}, gateway.post("lease/grant", TTL=600)["ID"]
    for more, cause in (({"lease": lease}, "without a lease"), ({"key": b64("log/\0")}, "zero byte"),
                        ({"value": b64("v" * 1_570_000)}, "split the value"),
                        ({"key": b64(f"!loyal/journal/log/!{2:020}")}, "the replicas maintain")):
        request = {**put, **more}
        for refused in (gateway.post("kv/put", **request), gateway.post("kv/txn", success=[{"request_put": request}])):
            assert refused["code"] == 9 and cause in refused["message"]
    assert "has a journal" in gateway.post("lock/lock", name=b64("log/lock"), lease=lease)["message"]
    assert "the replicas maintain" in gateway.post("kv/deleterange", **ENTRIES)["message"]
    assert len(values(gateway, ENTRIES)) == 1


def test_a_write_once_violation_error_lists_only_the_keys_under_the_write_once_prefix(journaled, gateway):
    journaled.loyal("rule set once/ write-once")
    gateway.put("once/1 ", "x")

    def refusal(*keys):
        return gateway.post("kv/txn", success=[{"request_put": {"key": b64(key)}} for key in keys])["message"]

    assert '(refused for the key "once/1 ")' in refusal("other", "once/1 ")
    assert 'the key "once/2" or the key "once/1 ")' in refusal("once/2", "once/1 ")
    assert '"once/3" or another key)' in refusal(*(f"once/{number}" for number in range(9)), "once/1 ")
    assert 'the key "once/1 "' in gateway.post("kv/deleterange", key=b64("once/1 "))["message"]


def test_with_full_encryption_journal_entries_stay_readable_and_their_values_encrypted(journaled, gateway, tmp_path):
    keyring = f"--keyring={tmp_path / 'app.keyring'}"
    run("loyal", "--cluster", journaled.folder, "keyring", "new", "", keyring)
    owner = journaled.gateway(keyring)
    owner.put("log/a", "a secret")
    for keys in (ENTRIES, COPIES, {"key": b64("!loyal/journals")}):
        assert values(owner, keys) == values(gateway, keys) and b"a secret" not in b"".join(values(owner, keys))


def test_a_range_delete_split_into_batches_journals_every_key(journaled, gateway):
    gateway.fill([f"log/{number:05}" for number in range(10_100)])
    assert gateway.post("kv/deleterange", **prefix("log/"))["deleted"] == "10100"
    assert gateway.post("kv/range", count_only=True, **ENTRIES)["count"] == "20201"
