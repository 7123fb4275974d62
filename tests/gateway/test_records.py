"""The gateway's routes for records with their authors, and for journals."""
import json
import re

import pytest
from rig import ROOT, b64, prefix, run
from test_proposals import JSON, ON, PAYMENT, compact, users  # noqa: F401


def read(user, route, status=200, **request):
    """Returns the response, or its error message."""
    response = user.gateway.http(f"/v3/loyal/records/{route}", json.dumps(request), Authorization=user.token, **JSON)
    body = json.load(response)
    assert response.status == status, body
    return body if status == 200 else body["message"]


@pytest.fixture
def parties(cluster, users):  # noqa: F811
    """alice and bob may write the journaled prefix inv/, and carol may not read it."""
    for name in "alice", "bob":
        cluster.loyal(f"auth grant {name} read,write --prefix inv/")
    cluster.loyal("auth add-client audit --rights auditor")
    cluster.loyal("rule set inv/ creator-only --journal")
    return users(alice=ON, bob=ON, carol="", audit="")


def test_a_range_names_the_author_and_approvers_of_each_record_even_after_a_compaction(cluster, parties):
    alice, bob, carol, audit = parties
    alice.post("kv/put", key=b64("inv/alice/1"), value=b64("100"))
    bob.post("kv/put", key=b64("inv/alice/2"), value="")
    bob("approve", id=alice("propose", **PAYMENT)["id"])
    compact(cluster)
    records = read(alice, "range", **prefix("inv/"))["records"]
    assert [(each["author"], each["value"], each["rules"]) for each in records] == [
        ("alice", b64("100"), ["creator-only"]), ("bob", "", ["creator-only"])]
    assert records[0]["mod_revision"] == alice.stored("inv/alice/1")["mod_revision"]
    payment, = read(carol, "range", key=PAYMENT["key"])["records"]
    assert (payment["author"], payment["approvers"], payment["value"]) == ("bob", ["alice", "bob"], PAYMENT["value"])

    read(carol, "range", 403, **prefix("inv/"))
    read(audit, "range", 403, **prefix("inv/"))
    without_values = read(audit, "range", keys_only=True, **prefix("inv/"))["records"]
    assert [each["author"] for each in without_values] == ["alice", "bob"]
    for bad in {"key": ""}, {"limit": 1001}, {"limit": -1}, {"revision": -1}, {"revision": 2**40}, {"sort_order": 1}:
        read(alice, "range", 400, **{**prefix("inv/"), **bad})


def test_the_pages_of_a_range_are_bounded_and_show_one_revision(parties):
    alice, bob, *_ = parties
    for number in range(4):
        alice.post("kv/put", key=b64(f"inv/{number}"), value=b64("v" * 900_000))
    first = read(bob, "range", **prefix("inv/"))
    alice.post("kv/deleterange", key=b64("inv/3"))
    bob.post("kv/put", key=b64("inv/3"), value="")
    rest = read(bob, "range", **{**prefix("inv/"), "key": first["next_key"]}, revision=first["revision"])
    assert [len(page["records"]) for page in (first, rest)] == [2, 2] and "next_key" not in rest
    assert rest["records"][1]["author"] == "alice"
    assert read(bob, "range", key=b64("inv/3"))["records"][0]["author"] == "bob"
    assert len(read(bob, "range", limit=1, **prefix("inv/"))["records"]) == 1


def test_the_journal_is_read_in_bounded_pages_from_the_same_positions_as_in_the_cli(cluster, parties):
    alice, bob, carol, audit = parties
    journal = {"prefix": b64("inv/")}
    for number in range(5):
        alice.post("kv/put", key=b64(f"inv/{number}"), value=b64("v" * 1_400_000))
    alice.post("kv/deleterange", key=b64("inv/0"))
    first = read(bob, "journal", **journal)
    rest = read(bob, "journal", **journal, after=first["position"])
    assert first["more"] and len(first["entries"]) == 4 and "more" not in rest
    assert read(bob, "journal", **journal, after=rest["position"]) == {"position": rest["position"]}
    lines = map(json.loads, cluster.loyal("journal inv/ --keys-only").splitlines())
    assert [(each["position"], each["change"], each["author"], int(each["revision"]))
            for each in first["entries"] + rest["entries"]] == [
        (each["position"], each["change"], each["author"], each["revision"] + 1) for each in lines]
    assert first["entries"][1]["value"] == b64("v" * 1_400_000)

    seen = read(audit, "journal", **journal, limit=2)["entries"]
    assert [each["key"] for each in seen[1:]] == [b64("inv/0")] and "value" not in seen[1]
    assert "permission" in read(carol, "journal", 403, **journal)
    assert "part of" in read(bob, "journal", 404, prefix=b64("inv/1")) and read(bob, "journal", 404, prefix=b64("pay/"))
    for bad in {"after": "3"}, {"limit": 1001}, {"prefix": b64("pay/"), "after": first["position"]}:
        read(bob, "journal", 400, **{**journal, **bad})
    number, _, *tags = first["position"].split("-")
    assert "no longer contains" in read(bob, "journal", 500, **journal, after="-".join([number, "0" * 64, *tags]))
    assert "another cluster" in read(bob, "journal", 500, **journal, after=first["position"][:-32] + "1" * 32)


def test_a_value_that_cannot_be_decrypted_hides_no_other_record(cluster, parties, users):  # noqa: F811
    parties[1].post("kv/put", key=b64("inv/1"), value=b64("plain"))
    cluster.loyal("keyring new inv/ --keyring app.keyring")
    alice, = users(alice='keyring = "app.keyring"')
    alice.post("kv/put", key=b64("inv/2"), value=b64("secret"))
    for plain, secret in (read(alice, "range", **prefix("inv/"))["records"],
                          read(alice, "journal", prefix=b64("inv/"))["entries"][1:]):
        assert "plaintext" in plain["value_error"] and "value" not in plain and secret["value"] == b64("secret")


def test_the_documented_requests_read_a_record_and_its_journal(cluster, users):  # noqa: F811
    cluster.loyal("auth grant alice read,write --prefix shared/")
    cluster.loyal("rule set shared/invoices/ write-once --journal")
    cluster.loyal("put shared/invoices/1 100")
    alice, = users(alice="")
    page = (ROOT / "docs/develop/http-approvals.md").read_text()
    script = re.search(r"```\n(curl -s \$URL/loyal/records.*?)```", page, re.S)[1]
    shown = run("env", f"URL={alice.gateway.url}/v3", f"TOKEN={alice.token}", "sh", "-ec", script)
    assert len(re.findall(r'"author": ?"default"', shown)) == 2
