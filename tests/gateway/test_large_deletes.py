"""Range deletes that take several parts, and writes that fail after they have changed keys."""
import base64
import http.client
import json
from concurrent.futures import ThreadPoolExecutor

import pytest
from rig import b64, prefix, soon

KEYS = 21_000  # Three parts.


def fill(cluster, count, value="v"):
    cluster.loyal("import - --exact", stdin="".join(f"k{number:05}\t{value}\n" for number in range(count)))


def count(gateway):
    return int(gateway.post("kv/range", count_only=True, **prefix("k")).get("count", 0))


@pytest.fixture
def slow(cluster):
    """A cluster with keys, in which listing one part takes long enough for a test to act between two parts."""
    fill(cluster, KEYS)
    cluster.loyal("net delay clients all 100ms")
    return cluster


def await_first_part(gateway):
    soon(lambda: count(gateway) < KEYS)


@pytest.mark.parametrize("interface", ["loyal", "gateway"])
def test_a_delete_in_parts_spares_the_keys_that_are_written_after_it_began(slow, gateway, interface):
    written = ["k00001", "k20500", "k20600-new", "k99999"]
    with ThreadPoolExecutor() as pool:
        deleted = pool.submit(lambda: slow.loyal("del --prefix k") if interface == "loyal"
                              else gateway.post("kv/deleterange", **prefix("k"))["deleted"])
        await_first_part(gateway)
        gateway.fill(written)
        assert int(deleted.result()) == KEYS - 1
    assert slow.loyal("get --prefix k --keys-only").split() == written


def test_the_gateway_finishes_a_delete_whose_caller_has_left(slow, gateway):
    link = http.client.HTTPConnection("127.0.0.1", gateway.port)
    link.request("POST", "/v3/kv/deleterange", json.dumps(prefix("k")))
    await_first_part(gateway)
    link.close()
    soon(lambda: count(gateway) == 0)


@pytest.mark.parametrize("interface", ["loyal", "gateway"])
def test_a_delete_that_is_refused_after_its_first_part_says_how_many_keys_it_has_deleted(slow, gateway, interface):
    slow.loyal("auth grant writer read --prefix k")
    own = slow.gateway("--as=writer")
    with ThreadPoolExecutor() as pool:
        error = pool.submit(lambda: slow.loyal("del --prefix k --as writer", code=4) if interface == "loyal"
                            else own.post("kv/deleterange", **prefix("k"))["message"])
        await_first_part(gateway)
        slow.loyal("auth revoke writer read --prefix k")
        message = error.result()
    assert f"stopped after {KEYS - count(gateway)} keys were deleted" in message and "not applied" not in message


def test_a_delete_in_parts_returns_all_previous_values(cluster, gateway):
    fill(cluster, 10_100)
    response = gateway.post("kv/deleterange", prev_kv=True, **prefix("k"))
    assert [(base64.b64decode(each["key"]).decode(), each["value"]) for each in response["prev_kvs"]] == [
        (f"k{number:05}", b64("v")) for number in range(10_100)]
    after = gateway.post("kv/range", **prefix("k"))
    assert response["deleted"] == "10100" and "kvs" not in after and response["header"] == after["header"]


def test_results_above_the_size_limit_destroy_nothing_and_are_not_reported_as_timed_out(cluster, gateway):
    fill(cluster, 260, "v" * 2**20)
    refused = gateway.post("kv/deleterange", prev_kv=True, **prefix("k"))
    assert refused["message"] == "etcdserver: request is too large" and count(gateway) == 260

    applied = gateway.post("kv/txn", success=[{"request_put": {"key": b64("marker")}}, {"request_range": prefix("k")}])
    assert applied["code"] == 9 and "was applied" in applied["message"] and "256 MiB" in applied["message"]
    cluster.loyal("get marker")

    assert gateway.post("kv/deleterange", **prefix("k"))["deleted"] == "260"


def test_an_import_that_fails_promises_no_change_only_if_it_stored_nothing(cluster):
    cluster.loyal("rule set once/ write-once")
    cluster.loyal("put once/a 1")
    cluster.loyal("import - --exact", stdin="once/a\t2\n", code=5)
    assert "1 records were imported" in cluster.loyal("import - --exact", stdin="free\t1\nonce/a\t2\n", code=4)
    assert "only the 1 records" in cluster.loyal("import - --exact", stdin="free\t2\nno tab\n", code=4)


@pytest.mark.parametrize("state_format", [2])
def test_a_part_may_end_with_the_longest_key_of_state_format_2(cluster, gateway):
    gateway.fill([f"k{number:0479}" for number in range(10_100)])
    assert cluster.loyal("del --prefix k").strip() == "10100"
