"""The gateway's routes for proposed changes of keys."""
import itertools
import json
import re
import time
import urllib.request
from concurrent.futures import ThreadPoolExecutor

import grpc
import pytest
import websocket
from rig import PATIENCE_S, ROOT, b64, prefix, run, soon
from test_tls import SERVER, Client, issue
from test_users import Session, entry, write_users

ROUTES = "propose", "list", "get", "approve", "reject", "withdraw"
PATH, JSON, ON = "/v3/loyal/proposals/", {"Content-Type": "application/json"}, "proposals = true\n"
PAYMENT = {"key": b64("pay/1"), "value": b64("500 EUR")}


class User(Session):
    def __call__(self, route, status=200, **request):
        """Returns the response, or its error message."""
        response = self.gateway.http(PATH + route, json.dumps(request), Authorization=self.token, **JSON)
        body = json.load(response)
        assert response.status == status, body
        return body if status == 200 else body["message"]

    def pending(self):
        return [each["id"] for each in self("list").get("proposals", []) if each["state"] == "proposed"]

    def revision(self):
        return self.post("kv/range", key=PAYMENT["key"])["header"]["revision"]

    def stored(self, key="pay/1"):
        return self.post("kv/range", key=b64(key)).get("kvs", [None])[0]


@pytest.fixture
def users(cluster, tmp_path, monkeypatch):
    """Returns a function that starts a gateway with these users and further lines of their entries."""
    monkeypatch.chdir(tmp_path)
    for name in ("alice", "bob", "carol"):
        cluster.loyal(f"auth add-client {name} --rights read,write --prefix pay/")
    cluster.loyal("rule set pay/ approved --approvals 2 --parties alice,bob,carol")
    numbers = itertools.count()

    def start(*options, **entries):
        file = f"users-{next(numbers)}.toml"  # A running gateway would reload a shared file.
        write_users("".join(entry(name, more) for name, more in entries.items()), file)
        gateway = cluster.gateway(f"--users-file={file}", *options)
        return [User(gateway, name) for name in entries]

    return start


def compact(cluster):
    cluster.loyal(f"compact {json.loads(cluster.loyal('put other 1 -w json'))['revision']}")


def test_a_proposed_write_applies_once_despite_repeated_propose_and_approve_calls(cluster, users):
    (alice, bob), (alice_elsewhere, carol) = users(alice=ON, bob=ON), users(alice=ON, carol=ON)
    made = alice("propose", **PAYMENT)
    assert made == {**made, **PAYMENT, "state": "proposed", "approved_by": ["alice"], "approvals_needed": 2}
    assert alice_elsewhere("propose", **PAYMENT) == alice("approve", id=made["id"]) == made
    assert bob("list") == {"proposals": [made]} and bob.stored() is None

    done = bob("approve", id=made["id"])
    assert done == {**made, "state": "done", "approved_by": ["alice", "bob"], "revision": bob.stored()["mod_revision"]}
    for user in (alice_elsewhere, bob, carol):
        assert user("propose", **PAYMENT) == user("approve", id=made["id"]) == user("get", id=made["id"]) == done
    assert "already been applied" in alice("withdraw", 412, id=made["id"])

    compact(cluster)
    assert alice("propose", **PAYMENT)["revision"] == done["revision"]
    assert "compacted" in bob("approve", 404, id=made["id"])
    assert bob.stored()["version"] == "1" and bob("list") == {}


def test_retrying_an_already_applied_write_proposal_does_not_undo_later_writes_to_the_key(users):
    alice, bob = users(alice=ON, bob=ON)

    def agree(request):
        assert alice("propose", **request)["state"] == "proposed"
        return bob("propose", **request)["revision"]

    rival = alice("propose", key=b64("pay/1"), value=b64("1 EUR"))["id"]
    created = agree(PAYMENT)
    assert "stale" in bob("approve", 412, id=rival)
    assert "another mod_revision" in alice("propose", 412, key=b64("pay/1"), value=b64("1 EUR"))
    alice("withdraw", id=rival)
    update = {"key": b64("pay/1"), "value": "", "mod_revision": created}
    delete = {"key": b64("pay/1"), "delete": True, "mod_revision": agree(update)}
    agree(delete)
    repeated = [alice("propose", **request) for request in (PAYMENT, update, delete)]
    assert [(each["state"], "superseded" in each) for each in repeated] == [("done", True)] * 2 + [("done", False)]
    assert alice.stored() is None and alice.pending() == []

    again = {**PAYMENT, "after_revision": created}
    assert agree(again) == alice("propose", **again)["revision"] == alice.stored()["mod_revision"]


def test_proposing_the_value_that_a_key_already_has_needs_the_field_repeat(users):
    alice, bob = users(alice=ON, bob=ON)
    again = {**PAYMENT, "mod_revision": bob("approve", id=alice("propose", **PAYMENT)["id"])["revision"]}
    assert '"repeat": true' in alice("propose", 412, **again) and alice.pending() == []
    assert [user("propose", **again, repeat=True)["state"] for user in (alice, bob)] == ["proposed", "done"]
    assert alice("propose", **again)["state"] == "done" and alice.stored()["version"] == "2"

    third = alice("propose", **PAYMENT, mod_revision=alice.stored()["mod_revision"], repeat=True)["id"]
    assert '"repeat": true' in bob("approve", 412, id=third) and bob.pending() == [third]
    assert bob("approve", id=third, repeat=True)["state"] == "done"


def test_a_proposal_that_lost_to_a_rival_stays_stale_after_its_key_is_deleted_and_compacted(cluster, users):
    alice, bob = users(alice=ON, bob=ON)
    stale = alice("propose", **PAYMENT)["id"]
    settled = alice("approve", id=bob("propose", key=PAYMENT["key"], value=b64("400 EUR"))["id"])
    alice("approve", id=bob("propose", key=PAYMENT["key"], delete=True, mod_revision=settled["revision"])["id"])
    for _ in "retained", "compacted":
        assert bob("get", id=stale)["state"] == "stale" and "stale" in bob("approve", 412, id=stale)
        refusal = alice("propose", 412, **PAYMENT)
        assert "came first" in refusal and bob.pending() == [] and bob.stored() is None
        assert "omit --once" in cluster.loyal("propose put {key} {value} --base64 --once --as alice".format(**PAYMENT),
                                              code=1)
        compact(cluster)
    cluster.loyal("rule set pay/ approved --approvals 2 --parties alice,bob")
    assert "came first" in alice("propose", 412, **PAYMENT)

    again = bob("propose", **PAYMENT, after_revision=bob.revision())
    assert again["approved_by"] == ["bob"] and again["id"] != stale
    assert alice("propose", **PAYMENT, after_revision=alice.revision())["state"] == "done"


def test_a_rejection_is_shown_to_all_parties_and_a_retry_does_not_undo_it(cluster, users):
    cluster.loyal("auth add-client audit --rights auditor")
    alice, bob, carol, audit = users(alice=ON, bob=ON, carol=ON, audit=ON)
    made = alice("propose", **PAYMENT)
    once = bob("reject", id=made["id"])
    assert once == bob("reject", id=made["id"]) == {**made, "rejected_by": ["bob"]}
    assert "final" in bob("approve", 412, id=made["id"]) and "rejected" in bob("propose", 412, **PAYMENT)
    audit("reject", 403, id=made["id"])

    ended = carol("reject", id=made["id"])
    assert ended == alice("get", id=made["id"]) == {**made, "state": "rejected", "rejected_by": ["bob", "carol"]}
    seen, = audit("list")["proposals"]
    assert (seen["state"], seen["rejected_by"]) == ("rejected", ["bob", "carol"])
    assert "rejected" in alice("approve", 412, id=made["id"])
    after = re.search(r'"after_revision": (\d+)', alice("propose", 412, **PAYMENT))[1]
    again = alice("propose", **PAYMENT, after_revision=after)["id"]
    assert alice.pending() == [again] and bob("approve", id=again)["state"] == "done"
    assert "already been applied" in carol("reject", 412, id=again)


def test_a_proposer_that_has_used_its_share_of_a_journal_does_not_block_the_same_change_by_others(cluster, users):
    cluster.loyal("rule set pay/ approved --approvals 2 --parties alice,bob,carol --journal --journal-share 2KiB")
    alice, bob, carol = users(alice=ON, bob=ON, carol=ON)
    blocked = carol("propose", **PAYMENT)["id"]
    bob("approve", id=carol("propose", key=b64("pay/2"), value="")["id"])
    assert "its proposer" in alice("approve", 412, id=blocked)
    assert alice("propose", **PAYMENT)["id"] != blocked and bob("propose", **PAYMENT)["state"] == "done"


def bytes_sent_to_clients(cluster):
    ports = re.findall(r"^http_port = (\d+)", (cluster.folder / "cluster.toml").read_text(), re.M)
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    pages = [opener.open(f"http://127.0.0.1:{port}/metrics", timeout=PATIENCE_S).read().decode() for port in ports]
    return sum(float(re.search(r"^loyal_client_bytes_out_total\S* (\S+)", page, re.M)[1]) for page in pages)


def test_a_payment_does_not_read_the_values_of_another_partys_proposals(cluster, users):
    alice, bob, carol = users(alice=ON, bob=ON, carol=ON)
    junk_bytes = 1_000_000
    for key in "pay/1", "pay/1", "pay/10", "pay/junk":  # Some are rivals for the payment's own key.
        carol("propose", key=b64(key), value=b64("j" * (junk_bytes := junk_bytes + 1)))
    newest = carol.revision()

    def settled_count():  # The metrics are a snapshot, so a marker of known size shows when they are current.
        before = bytes_sent_to_clients(cluster)
        cluster.loyal("get marker")
        return soon(lambda: (now := bytes_sent_to_clients(cluster)) >= before + 50_000 and now)

    cluster.loyal(f"put marker {'m' * 50_000}")
    soon(lambda: bytes_sent_to_clients(cluster) > 4 * junk_bytes)
    before = settled_count()
    made = alice("propose", **PAYMENT)
    assert bob("list", limit=1, after_revision=newest) == {"proposals": [made]}
    assert bob("list", prefix=b64("pay/2")) == {}
    assert "no proposal" in cluster.loyal("proposals --prefix pay/2 --as bob")
    assert "done" in cluster.loyal(f"proposals approve {made['id'][:32]} --yes --as bob")
    assert settled_count() - before < junk_bytes


def test_a_retried_proposal_for_a_journaled_key_is_not_applied_again_after_compaction_or_erasure(cluster, users):
    cluster.loyal("rule set pay/ approved --approvals 1 --parties alice --journal")
    alice, = users(alice=ON)
    created = alice("propose", **PAYMENT)["revision"]
    alice("propose", key=PAYMENT["key"], delete=True, mod_revision=created)
    compact(cluster)
    assert alice("propose", **PAYMENT)["revision"] == created
    cluster.loyal("propose erase pay/1")
    assert "erased" in alice("propose", 412, **PAYMENT) and alice.stored() is None
    assert alice("propose", **PAYMENT, after_revision=created)["revision"] == alice.stored()["mod_revision"]
    assert alice("propose", key=b64("pay/2"), value="")["state"] == "done"


@pytest.mark.parametrize("approvals", [1, 2])
def test_a_retried_proposal_does_not_recreate_a_key_that_was_deleted_and_compacted(cluster, users, approvals):
    cluster.loyal(f"rule set pay/ approved --approvals {approvals} --parties alice,bob")
    alice, bob = users(alice=ON, bob=ON)

    def agree(**request):
        alice("propose", **request)
        return bob("propose", **request)["revision"]

    dated = {**PAYMENT, "after_revision": alice.revision()}
    agree(key=PAYMENT["key"], delete=True, mod_revision=agree(**dated))
    compact(cluster)
    assert "may repeat" in alice("propose", 412, **dated) and alice.pending() == []
    if approvals == 2:
        assert alice("propose", **PAYMENT) == alice("propose", **PAYMENT)
    assert "may repeat" in bob("propose", 412, **PAYMENT) and bob.stored() is None
    assert agree(**PAYMENT, after_revision=alice.revision()) == bob.stored()["mod_revision"]


def test_a_write_can_be_proposed_again_after_the_identical_proposal_that_it_joined_has_expired(cluster, users):
    cluster.loyal("rule set pay/ approved --approvals 3 --parties alice,bob,carol")
    alice, bob = users(alice=ON, bob=ON)
    request = {**PAYMENT, "expires": int(time.time()) + 3600}
    brief = bob("propose", **PAYMENT, expires=int(time.time()) + 10)
    joined = alice("propose", **request)
    assert (joined["id"] == brief["id"]) == (joined["expires"] == brief["expires"])
    soon(lambda: alice("get", id=brief["id"])["state"] == "expired")
    again = alice("propose", **request)
    assert alice.pending() == [again["id"]] and again["approved_by"] == ["alice"]


def test_a_retry_revives_neither_a_withdrawn_nor_an_expired_proposal(cluster, users):
    alice, bob = users(alice=ON, bob=ON)
    first = alice("propose", **PAYMENT)["id"]
    assert "no approval" in bob("withdraw", 412, id=first)
    gone = alice("withdraw", id=first)
    assert (gone["state"], gone["withdrawn_by"]) == ("withdrawn", ["alice"]) and alice("withdraw", id=first) == gone
    compact(cluster)
    assert f'"after_revision": {gone["withdrawn_revision"]}' in alice("propose", 412, **PAYMENT)
    assert "withdrawn" in bob("approve", 412, id=first) and bob.pending() == []
    bob("propose", **PAYMENT)  # One party's withdrawal does not stop another.
    alice("propose", 412, **PAYMENT)
    assert alice("propose", **PAYMENT, after_revision=alice.revision())["state"] == "done"

    brief = {"key": b64("pay/2"), "value": "", "expires": int(time.time()) + 6}
    made = alice("propose", **brief)
    soon(lambda: time.time() > brief["expires"] and bob("get", id=made["id"])["state"] == "expired")
    assert "has passed" in alice("propose", 412, **brief) and "expired" in bob("approve", 412, id=made["id"])
    assert alice("withdraw", id=made["id"])["state"] == "expired"


def test_propose_and_withdraw_find_the_callers_approval_among_duplicate_proposals(cluster, users):
    cluster.loyal("rule set pay/ approved --approvals 3 --parties alice,bob,carol")
    alice, bob, carol = users(alice=ON, bob=ON, carol=ON)
    first = bob("propose", **PAYMENT)["id"]
    alice("approve", id=first)
    assert alice("propose", **PAYMENT, expires=1)["id"] == first
    carol("propose", 412, **PAYMENT, expires=1)

    second = bob("propose", **PAYMENT, after_revision=bob("withdraw", id=first)["withdrawn_revision"])["id"]
    alice("approve", id=second)
    alice("withdraw", id=first)
    bob("withdraw", id=first)  # This repeats a call that preceded the second proposal.
    assert carol("get", id=second)["approved_by"] == ["bob"]


def test_nobody_joins_a_proposal_that_a_withdrawal_has_ended(cluster, users):
    cluster.loyal("rule set pay/ approved --approvals 3 --parties alice,bob,carol")
    alice, bob, carol = users(alice=ON, bob=ON, carol=ON)
    dead = alice("propose", **PAYMENT)["id"]
    assert bob("propose", **PAYMENT)["id"] == dead
    gone = alice("withdraw", id=dead)
    assert (gone["state"], gone["approved_by"]) == ("withdrawn", ["bob"]) and carol.pending() == []
    assert "was withdrawn" in carol("approve", 412, id=dead)
    assert "has withdrawn" in alice("propose", 412, **PAYMENT)

    again = alice("propose", **PAYMENT, after_revision=gone["withdrawn_revision"])["id"]
    assert bob("propose", **PAYMENT)["id"] == again != dead
    assert carol("propose", **PAYMENT)["state"] == "done" and bob("get", id=dead) == gone


def test_a_retry_does_not_renew_the_approval_of_a_withdrawn_proposal_that_then_lost_to_a_rival(cluster, users):
    cluster.loyal("rule set pay/ approved --approvals 3 --parties alice,bob,carol")
    alice, bob, _ = everyone = users(alice=ON, bob=ON, carol=ON)

    def agree(**request):
        return [user("propose", key=PAYMENT["key"], **request) for user in everyone][-1]["revision"]

    dead = bob("propose", **PAYMENT)["id"]
    alice("approve", id=dead)
    alice("withdraw", id=dead)
    agree(delete=True, mod_revision=agree(value=b64("400 EUR")))
    assert "came first" in bob("propose", 412, **PAYMENT) and bob("get", id=dead)["state"] == "withdrawn"


def test_a_proposal_lists_valid_withdrawn_and_no_longer_authorized_approvals_separately(cluster, users):
    cluster.loyal("rule set pay/ approved --approvals 3 --parties alice,bob,carol,default")
    alice, bob, carol = users(alice=ON, bob=ON, carol=ON)
    change = alice("propose", **PAYMENT)["id"]
    bob("approve", id=change)
    assert bob("withdraw", id=change) == bob("withdraw", id=change)
    assert "final" in bob("approve", 412, id=change)
    cluster.loyal("auth revoke alice write --prefix pay/")
    shown = carol("approve", id=change)
    assert (shown["approved_by"], shown["withdrawn_by"], shown["void_approvals"]) == (["carol"], ["bob"], ["alice"])


def test_concurrent_identical_proposals_write_the_key_only_once(users):
    callers = users(alice=ON, bob=ON) + users(alice=ON, bob=ON)
    with ThreadPoolExecutor(len(callers)) as pool:
        for key in (f"pay/{number}" for number in range(10)):
            list(pool.map(lambda user: user("propose", key=b64(key), value=""), callers))
            assert callers[0].stored(key)["version"] == "1"
    assert callers[0].pending() == []


def test_retrying_a_propose_call_that_timed_out_during_an_outage_leaves_exactly_one_proposal(cluster, users):
    alice, = users(alice=ON)
    cluster.loyal("cluster down")
    headers = {"Authorization": alice.token, "Grpc-Timeout": "200m", **JSON}
    assert alice.gateway.http(PATH + "propose", json.dumps(PAYMENT), **headers).status in (503, 504)
    cluster.loyal("cluster up")
    assert [alice("propose", **PAYMENT)["id"]] == alice.pending()


def test_a_gateway_user_can_approve_only_with_proposals_enabled_and_an_authorized_client_key_of_its_own(cluster, users):
    cluster.loyal("auth add-client audit --rights auditor")
    alice, bob, default, writer, audit = users("--as=carol", alice=ON, bob="", default=ON, writer=ON, audit=ON)
    change, without_users = alice("propose", **PAYMENT)["id"], cluster.gateway("--as=bob")
    for route in ROUTES:
        assert "proposals = true" in bob(route, 403)
        assert without_users.http(PATH + route, "{}", **JSON).status == 403
        assert b"user name is empty" in alice.gateway.http(PATH + route, "{}", **JSON).read()
    assert "party" in default("approve", 403, id=change) and "party" in default("propose", 403, **PAYMENT)
    assert "read permission" in writer("list", 403) and "read permission" in writer("propose", 403, **PAYMENT)
    writer("get", 404, id=change)
    audit("approve", 403, id=change)
    seen, = audit("list")["proposals"]
    assert seen["approved_by"] == ["alice"] and not {"key", "value"} & set(seen)


def test_rule_change_proposals_are_not_accessible_through_the_gateway(cluster, users):
    admin, = users(admin=ON)
    change = json.loads(cluster.loyal("rule set once/ write-once -w json"))["id"]
    for route in ("get", "approve", "reject", "withdraw"):
        assert "need `loyal proposals`" in admin(route, 404, id=change)
    assert "not under the rule" in admin("propose", 412, key=b64("once/a"), value="")


def test_a_cross_origin_browser_request_cannot_approve_a_proposal_even_with_a_valid_token(cluster, users):
    alice, bob = users(alice=ON, bob=ON)
    body, gateway = json.dumps({"id": alice("propose", **PAYMENT)["id"]}), bob.gateway
    rebound = f"page.example:{gateway.port}"  # Only a header; every connection goes to the gateway.
    for host, origin, status in ((None, "null", 403), (rebound, f"http://{rebound}", 403), (None, gateway.url, 400)):
        with pytest.raises(websocket.WebSocketBadStatusException) as refusal:
            websocket.create_connection(f"ws://127.0.0.1:{gateway.port}{PATH}approve", PATIENCE_S, host=host,
                                        origin=origin, header={"Authorization": bob.token, **JSON})
        assert refusal.value.status_code == status
    with grpc.insecure_channel(f"127.0.0.1:{gateway.port}") as channel:
        for path in (PATH + "list", "/loyalkv.Proposals/ProposalList"):
            with pytest.raises(grpc.RpcError, match="accepts only"):
                channel.unary_unary(path)(b"", PATIENCE_S, [("token", bob.token)])

    # Unlike a token, a browser sends a client certificate by itself.
    for names in (["root"], ["server", "root"], ["bob", "root"]):
        issue(*names)
    browser = Client(cluster.gateway("--users-file=users-0.toml", *SERVER, "--trusted-ca-file=root.pem"), "bob")

    def send(method, headers):
        link = browser.connect()
        link.request(method, PATH + "approve", body, headers)
        return link.getresponse().status

    for method in ("POST", "OPTIONS"):
        assert send(method, {**JSON, "Origin": "https://page.example"}) == 403
        assert send(method, {**JSON, "Origin": f"https://{rebound}", "Host": rebound}) == 403
    for simple in ("", "text/plain;application/json", "application/x-www-form-urlencoded", "multipart/form-data"):
        assert send("POST", {"Content-Type": simple}) == 400
    assert send("GET", JSON) == 405 and bob.stored() is None
    assert send("POST", {"Content-Type": "application/json; charset=utf-8"}) == 200 and bob.stored()


def test_proposed_values_are_encrypted_and_approval_requires_the_keyring(cluster, users):
    cluster.loyal("keyring new pay/ --keyring app.keyring --no-record")
    with_keyring = ON + 'keyring = "app.keyring"'
    alice, bob, carol = users(alice=with_keyring, bob=with_keyring, carol=ON)
    made = alice("propose", **PAYMENT)
    assert made["value"] == PAYMENT["value"] and alice("propose", **PAYMENT) == made == bob("get", id=made["id"])
    assert "value" not in carol("get", id=made["id"]) and "encrypted" in carol("approve", 412, id=made["id"])
    raw, = users("--raw-values", carol=ON)
    assert raw("get", id=made["id"])["value"].startswith(b64("\x89LKVEN"))

    plain = carol("propose", **PAYMENT)["id"]
    assert "plaintext" in bob("approve", 412, id=plain) and bob.pending() == [made["id"], plain]
    assert bob("propose", **PAYMENT)["id"] == alice("propose", **PAYMENT)["id"] == made["id"]
    assert bob.stored()["value"] == PAYMENT["value"] != raw.stored()["value"]


def test_proposal_lists_are_paginated_and_invalid_requests_change_nothing(users):
    alice, = users(alice=ON)
    ids = [alice("propose", key=b64(f"pay/{number}"), value=b64("v" * 1_500_000))["id"] for number in range(4)]
    for request, count in (({}, 3), ({"limit": 2}, 2)):
        first = alice("list", **request)
        rest = alice("list", **request, after_revision=first["next_after_revision"])
        assert [each["id"] for each in first["proposals"] + rest["proposals"]] == ids
        assert len(first["proposals"]) == count and "next_after_revision" not in rest
    assert [each["id"] for each in alice("list", prefix=b64("pay/2"))["proposals"]] == [ids[2]]

    for bad in ("", ids[0][:16], ids[0][:63], ids[0] + "/alice", "G" * 64):
        assert "64" in alice("approve", 400, id=bad)
    for bad in ({"key": ""}, {"value": None}, {"delete": True}, {"mod_revision": None}, {"revision": 5},
                {"mod_revision": 1}, {"mod_revision": -1}, {"expires": 2**63 - 1}, {"expires": -1}, {"value": "5 €"},
                {"key": b64("pay/" + "k" * 70_000)}, {"value": b64("v" * 1_570_000)}):
        alice("propose", 400, **{**PAYMENT, **bad})
    for bad in ({}, {"delete": True}, {"value": "", "after_revision": 2**40}):
        alice("propose", 400, key=PAYMENT["key"], **bad)
    alice("list", 400, limit=1001)
    assert alice.post("kv/range", count_only=True, **prefix("!loyal/changes/pay/"))["count"] == "8"
    alice("propose", **PAYMENT, expires=int(time.time()) + 30 * 86_400)


def test_a_proposal_made_by_the_documented_http_example_can_be_watched_and_approved_with_the_cli(cluster, users):
    cluster.loyal("auth grant alice read,write --prefix shared/payments/")
    cluster.loyal("rule set shared/payments/ approved --approvals 2 --parties alice,default")
    alice, = users(alice=ON)
    watch = alice.stream("watch", create_request=prefix("!loyal/changes/shared/payments/"))
    assert json.loads(watch.readline())["result"]["created"]
    script = re.search(r"```\nURL=\S+\n(.*?)```", (ROOT / "docs/develop/http-approvals.md").read_text(), re.S)[1]
    made = json.loads(run("env", f"URL={alice.gateway.url}/v3", "sh", "-ec", script))
    assert json.loads(watch.readline())["result"]["events"]
    cluster.loyal(f"proposals approve {made['id']} --yes --as default")
    assert alice.stored("shared/payments/17")["value"] == b64("500 EUR")
