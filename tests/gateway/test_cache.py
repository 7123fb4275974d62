"""The read cache. Every test checks that the cache has really served reads."""
import base64
import itertools
import json
import os
import random
import signal
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from rig import GATEWAY, SEED, Endpoint, Running, b64, prefix, run, soon

KEYS = [f"app/{number}" for number in range(8)]
PADDING = " " * 8_000  # Makes the keys worth caching.
ALL = prefix("app/")


def reads(gateway, result="hit"):
    return gateway.metric(f'loyal_gateway_cache_reads_total{{result="{result}"}}')


def cached(gateway, **request):
    """Repeats a read until the cache serves it, and returns that response."""
    def attempt():
        before = reads(gateway)
        response = gateway.post("kv/range", **request)
        return reads(gateway) > before and response

    return soon(attempt)


def values(response):
    return {base64.b64decode(kv["key"]).decode(): base64.b64decode(kv.get("value", "")).decode().strip()
            for kv in response.get("kvs", [])}


def fill(gateway, value="old"):
    gateway.fill(KEYS, value=b64(value + PADDING))


def record_calls(gateways, client, over):
    """Reads and writes through random gateways, and returns the history for loyal-linearizable."""
    chance, history = random.Random(f"{SEED}/{client}"), []
    for number in itertools.takewhile(lambda _: not over.is_set(), itertools.count()):
        gateway, key, action = chance.choice(gateways), chance.choice(KEYS), chance.random()
        call = {"client": client, "call": time.monotonic_ns()}
        if action < 0.05:
            gateway.post("kv/put", key=b64("elsewhere"))
        elif action < 0.15:
            value = f"{client}.{number}"
            response = gateway.post("kv/put", key=b64(key), value=b64(value + PADDING))
            call.update(ret=time.monotonic_ns(), op="put", status="ok" if response["http"] == 200 else "unknown")
            history.append({**call, "key": key, "value": value})
        else:
            keys, request = (KEYS, ALL) if action < 0.6 else ([key], {"key": b64(key)})
            response = gateway.post("kv/range", **request)
            call.update(ret=time.monotonic_ns(), op="get", status="ok" if response["http"] == 200 else "fail")
            found = values(response)
            history += [{**call, "key": each, **({"out": found[each]} if each in found else {})} for each in keys]
    return history


@pytest.mark.parametrize("is_encrypted", [False, True], ids=["plain", "encrypted"])
def test_two_gateways_stay_linearizable(cluster, tmp_path, is_encrypted):
    options = [f"--keyring={tmp_path}/keyring"] if is_encrypted else []
    if is_encrypted:
        cluster.loyal(f"keyring new app/ {options[0]}")
    cluster.loyal("auth grant writer read --prefix app/")
    gateways = first, second = cluster.gateway(*options), cluster.gateway("--as=writer", *options)
    over = threading.Event()

    def both_hit():
        goals = {gateway: reads(gateway) + 150 for gateway in gateways}
        soon(lambda: all(reads(gateway) >= goal for gateway, goal in goals.items()))

    with ThreadPoolExecutor(4) as pool:
        callers = [pool.submit(record_calls, gateways, client, over) for client in range(4)]
        try:
            both_hit()
            assert first.post("kv/compaction", revision=first.put("elsewhere"))["http"] == 200
            both_hit()
            cluster.kill_primary()
            both_hit()
            cluster.loyal("fault set 1 byzantine lie-to-clients")
            both_hit()
            cluster.loyal("auth revoke writer read --prefix app/")
            assert "permission denied" in second.post("kv/range", **ALL)["error"]
            cluster.loyal("auth grant writer read --prefix app/")
            both_hit()
        finally:
            over.set()
    (tmp_path / "history").write_text("".join(json.dumps(op) + "\n" for caller in callers for op in caller.result()))
    assert run("loyal-linearizable", tmp_path / "history").startswith("linearizable")


def test_cached_responses_equal_those_of_the_cluster(cluster, gateway):
    plain = cluster.gateway("--read-cache-mib=0")
    fill(plain)
    cached(gateway, **ALL)  # The feed must deliver the lease too.
    lease = plain.post("lease/grant", TTL=600)["ID"]
    for change in (lambda: plain.put("app/00", lease=lease), lambda: plain.etcdctl("del app/1"),
                   lambda: plain.post("lease/revoke", ID=lease), lambda: cluster.loyal("members set window=4"),
                   lambda: plain.put("app/2", "new")):
        change()
        for request in ({**ALL, "limit": 5}, ALL, {**ALL, "key": b64("app/3"), "limit": 2}, {"key": b64("app/2")}):
            expected = plain.post("kv/range", **request)
            assert gateway.post("kv/range", **request) == cached(gateway, **request) == expected
        for more in ({"keys_only": True}, {"count_only": True}, {"sort_order": "DESCEND"}, {"sort_target": "MOD"},
                     {"min_mod_revision": 3}, {"revision": 1}, {"revision": 2}, {"revision": 99}):
            assert gateway.post("kv/range", **ALL, **more) == plain.post("kv/range", **ALL, **more)
    assert gateway.etcdctl("get --prefix app/ -w json") == plain.etcdctl("get --prefix app/ -w json")
    assert reads(plain) == 0


def test_cached_range_reads_return_a_consistent_snapshot_during_concurrent_puts_and_deletes(cluster, gateway):
    plain = cluster.gateway("--read-cache-mib=0")
    fill(plain)
    over = threading.Event()

    def move_a_key():
        for number in itertools.takewhile(lambda _: not over.is_set(), itertools.count()):
            plain.post("kv/txn", success=[{"request_delete_range": {"key": b64(f"app/{number % 8}x")}},
                                          {"request_put": {"key": b64(f"app/{(number + 1) % 8}x")}}])
            listed.wait()  # More writes than reads would make the gateway drop the prefix.
            listed.clear()

    listed = threading.Event()
    with ThreadPoolExecutor() as pool:
        writer = pool.submit(move_a_key)
        try:
            for _ in range(100):
                listed.set()
                got = cached(gateway, **ALL)
                expected = plain.post("kv/range", **ALL, revision=got["header"]["revision"])
                assert (got["kvs"], got["count"]) == (expected["kvs"], expected["count"])
        finally:
            over.set()
            listed.set()
    writer.result()
    assert len(got["kvs"]) == len(KEYS) + 1


def test_permission_to_list_keys_does_not_allow_reading_cached_values(cluster):
    cluster.loyal("auth grant writer read --prefix app/")
    gateway = cluster.gateway("--as=writer")
    fill(gateway)
    cached(gateway, **ALL)
    cluster.loyal("auth grant writer auditor")
    cluster.loyal("auth revoke writer read --prefix app/")
    assert "permission denied" in gateway.post("kv/range", **ALL)["error"]
    assert len(gateway.post("kv/range", **ALL, keys_only=True)["kvs"]) == len(KEYS)


def test_writes_outside_a_cached_prefix_do_not_prevent_cache_hits(gateway):
    fill(gateway)
    cached(gateway, **ALL)
    before = reads(gateway)
    for _ in range(100):
        assert gateway.put("elsewhere") == int(gateway.post("kv/range", **ALL)["header"]["revision"])
    assert reads(gateway) - before >= 80  # A replica may not have started the feed yet.


def test_a_read_at_a_compacted_revision_fails_even_if_the_result_was_cached(gateway):
    fill(gateway)
    old = cached(gateway, **ALL)["header"]["revision"]
    now = gateway.put("elsewhere")
    cached(gateway, **ALL, revision=old)
    gateway.post("kv/compaction", revision=now)
    assert "compacted" in gateway.post("kv/range", **ALL, revision=old)["error"]


def test_the_cache_stays_within_its_limit_and_evicts_deleted_values_and_write_heavy_prefixes(cluster):
    gateway = cluster.gateway("--read-cache-mib=1")
    fill(gateway)
    cached(gateway, **ALL)
    for number in range(15):
        gateway.put(f"app/large{number}", "v" * 100_000)
        for _ in range(12):
            cached(gateway, key=b64(f"app/large{number}"))
    assert 1 << 19 < gateway.metric("loyal_gateway_cache_bytes") <= 1 << 20
    gateway.post("kv/deleterange", **ALL)
    assert values(gateway.post("kv/range", key=b64("app/large14"))) == {}
    soon(lambda: gateway.metric("loyal_gateway_cache_bytes") < len(PADDING))
    assert gateway.metric("loyal_gateway_cache_prefixes") == 1
    for _ in range(20):
        gateway.put("app/0", "v" * 500_000)
    assert gateway.metric("loyal_gateway_cache_prefixes") == 0


def test_cached_values_become_undecryptable_when_the_gateway_keyring_is_replaced_by_an_unrelated_one(cluster, tmp_path):
    cluster.loyal(f"keyring new app/ --keyring {tmp_path}/keyring")
    cluster.loyal(f"keyring new app/ --keyring {tmp_path}/other")
    gateway = cluster.gateway(f"--keyring={tmp_path}/keyring")
    fill(gateway)
    assert values(cached(gateway, **ALL)) == dict.fromkeys(KEYS, "old")
    (tmp_path / "other").rename(tmp_path / "keyring")
    soon(lambda: "not in the keyring" in gateway.post("kv/range", **ALL).get("message", ""))
    assert "error" in gateway.post("kv/range", key=b64("app/0"))


def test_an_undecryptable_value_evicts_its_cached_prefix_and_does_not_raise_the_placeholder_metric(cluster, gateway):
    fill(gateway)
    cached(gateway, **ALL)
    cluster.loyal(f"put --raw-values --hex {b'app/0'.hex()} 894c4b56454e43")
    assert gateway.post("kv/range", key=b64("app/0"))["http"] == 412
    soon(lambda: gateway.metric("loyal_gateway_cache_prefixes") == 0)
    assert gateway.metric("loyal_gateway_placeholders_total") == 0


def test_a_cluster_rollback_invalidates_the_cache_even_if_new_writes_reach_the_same_revision_again(cluster, at_end):
    cluster.take_snapshot()
    running = at_end.enter_context(
        Running(GATEWAY, "--cluster", cluster.folder, "--listen=127.0.0.1:0", "--url-file=/dev/stdout"))
    gateway = Endpoint(running.read()[0])
    fill(gateway, "lost")
    cached(gateway, **ALL)
    os.kill(running.process.pid, signal.SIGSTOP)
    cluster.roll_back()
    fill(cluster.gateway(), "new")
    os.kill(running.process.pid, signal.SIGCONT)
    assert values(cached(gateway, **ALL)) == dict.fromkeys(KEYS, "new")
