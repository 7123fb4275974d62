"""The same requests to the gateway and to a real etcd: the same JSON comes back, errors and revisions included."""
import json
import os
import random

import pytest
from rig import SEED, b64, prefix
from test_cache import cached, reads

KEYS = ["\0", "a", "a\0", "ab", "b", "c", "c" * 480, "\xff"]
# Format 2 has its own handling of long range bounds and of large counts.
in_each_format = pytest.mark.parametrize("state_format", [3, 2], ids=["default", "format2"])


def plain(answer):
    """Without what names the server, and without what differs between builds of etcd: some repeat the message in
    `error`, and a failed precondition has the HTTP status 412 or 400."""
    if isinstance(answer, dict):
        return {name: plain(value) for name, value in answer.items()
                if name not in ("cluster_id", "member_id", "raft_term", "error")
                and (name, answer.get("code")) != ("http", 9)}
    return list(map(plain, answer)) if isinstance(answer, list) else answer


def same(gateway, etcd, path, **request):
    answer = plain(gateway.post(path, **request))
    assert answer == plain(etcd.post(path, **request)), json.dumps(request)[:3000]
    return answer


class Requests(random.Random):
    """None that tests/compare/differences.h lists."""

    now = 1

    def some(self, **fields):
        return {name: value for name, value in fields.items() if self.random() < 0.25}

    def revision(self):
        return self.choice([-1, 0, 1, 2, *range(max(self.now - 8, 2), self.now + 2)])

    def keys(self, ends=KEYS):
        too_long = ["c" * 480 + "\0", "\xff" * 481, "c" * 4097]
        return {"key": b64(self.choice(KEYS + too_long)), "range_end": b64(self.choice([""] * 5 + ends + too_long))}

    def range(self):
        bounds = {f"{end}_{of}_revision": self.revision() for end in ("min", "max") for of in ("mod", "create")}
        order = {"sort_order": self.randint(1, 2), "sort_target": self.randrange(5)}
        return {**self.keys(), **self.choice([{}, order]), **self.some(**self.some(**bounds)),
                **self.some(limit=self.randint(-1, 3), keys_only=True, count_only=True, serializable=True)}

    def put(self):
        return {"key": b64(self.choice(KEYS)), "value": b64(self.choice(["", "1", "2"])),
                **self.some(prev_kv=True, lease=self.choice([1, -1]))}

    def delete(self):
        return {**self.keys(KEYS[1:]), **self.some(prev_kv=True)}

    def compare(self):
        target, field, value = self.choice([
            ("VERSION", "version", self.randint(-1, 3)), ("CREATE", "create_revision", self.revision()),
            ("MOD", "mod_revision", self.revision()), ("VALUE", "value", b64("1")), ("LEASE", "lease", 1)])
        if target == "LEASE":  # LoyalKV orders lease IDs as unsigned numbers.
            return {**self.keys(), "target": target, field: self.choice([1, -1]), "result": self.choice([0, 3])}
        return {**self.keys(), "target": target, field: value, "result": self.randrange(4)}

    def txn(self, depth=0):
        kinds = [("request_range", self.range), ("request_put", self.put), ("request_delete_range", self.delete)]

        def branch():
            steps = self.choices(kinds, k=self.randrange(3)) + [("request_txn", lambda: self.txn(depth + 1))] * (
                depth < 4 and self.random() < 0.3)
            return [{name: make()} for name, make in self.sample(steps, len(steps))]

        return {"compare": [self.compare() for _ in range(self.randrange(3))], "success": branch(), "failure": branch()}

    def any(self):
        odd = self.some(ignore_value=True, ignore_lease=True, key="", lease=7)
        return self.choices([
            ("kv/range", {**self.range(), **self.some(revision=self.revision())}), ("kv/put", self.put()),
            ("kv/put", {**self.put(), **odd}), ("kv/deleterange", self.delete()), ("kv/txn", self.txn())
        ], [4, 3, 1, 1, 5])[0]


@in_each_format
def test_random_requests_get_the_same_responses_as_from_etcd(gateway, etcd):
    assert plain(gateway.post("lease/grant", TTL=9000)) == plain(etcd.post("lease/grant", TTL=9000, ID=1))
    for _ in range(2):
        same(gateway, etcd, "lease/grant", TTL=9000, ID=-1)
    watch = json.dumps({"create_request": {"key": b64("\0"), "range_end": b64("\0"), "prev_kv": True}})
    streams = [server.http("/v3/watch", watch) for server in (gateway, etcd)]
    requests = Requests(SEED)
    for _ in range(30_000 if "LOYAL_LONG" in os.environ else 1_500):
        path, request = requests.any()
        if request.get("lease") == 7:
            request.pop("ignore_value", None)  # two reasons
        requests.now = int(same(gateway, etcd, path, **request).get("header", {}).get("revision", requests.now))
    same(gateway, etcd, "kv/put", key=b64("end"))

    def events(stream):
        told = []
        while not told or told[-1]["kv"]["key"] != b64("end"):
            told += json.loads(stream.readline())["result"].get("events", [])
        return told

    assert events(streams[0]) == events(streams[1])
    for revision in (requests.now + 2, requests.now, requests.now, 2, 1):
        same(gateway, etcd, "kv/compaction", revision=revision)
        same(gateway, etcd, "kv/range", key=b64("a"), revision=revision)


def cache_all_keys(gateway, etcd):
    """Makes the gateway cache the empty prefix. Hits on a large value pay for the feed during the next requests."""
    same(gateway, etcd, "kv/put", key=b64("large"), value=b64("v" * 200_000))
    for _ in range(30):
        cached(gateway, key=b64("\0"), range_end=b64("\0"))
    same(gateway, etcd, "kv/deleterange", key=b64("large"))


def test_responses_match_etcd_with_all_keys_cached_from_the_start(gateway, etcd):
    """Random reads alone never start the cache. Each round also repeats a few reads between its writes, so that the
    feed has to keep their results current."""
    for lease in (1, -1):
        same(gateway, etcd, "lease/grant", TTL=9000, ID=lease)
    requests, hits, goal = Requests(SEED), 0, 10_000 if "LOYAL_LONG" in os.environ else 500
    for _ in range(goal // 5):
        cache_all_keys(gateway, etcd)
        before = reads(gateway)
        repeated = [{**requests.keys(), **requests.some(limit=requests.randint(1, 3))} for _ in range(12)]
        for _ in range(100):
            path, request = requests.any()
            if request.get("lease") == 7:
                request.pop("ignore_value", None)  # two reasons
            requests.now = int(same(gateway, etcd, path, **request).get("header", {}).get("revision", requests.now))
            for read in requests.sample(repeated, 3):
                same(gateway, etcd, "kv/range", **read, **requests.some(revision=requests.revision()))
            if requests.random() < 0.02 and requests.now > 3:
                same(gateway, etcd, "kv/compaction", revision=requests.now - 1)
        hits += reads(gateway) - before
        if hits >= goal:
            break
    assert hits >= goal


def test_unknown_leases_unknown_fields_and_exceeded_limits_are_handled_as_by_etcd(gateway, etcd):
    for path in ("lease/revoke", "kv/lease/timetolive", "lease/keepalive", "lease/leases", "auth/authenticate"):
        for lease in (0, "77", -1):
            same(gateway, etcd, path, ID=lease)
    same(gateway, etcd, "lease/grant", TTL=10**10)
    same(gateway, etcd, "kv/txn", success=[{"request_range": {"key": b64("a")}}] * 129)
    same(gateway, etcd, "kv/txn", compare=[{"unknown": [1]}])
    same(gateway, etcd, "kv/range", key=b64("a"), rangeEnd=b64("b"), limit=None, unknown={})
    for page in ("/version", "/health"):
        assert json.load(gateway.http(page)).keys() >= json.load(etcd.http(page)).keys()


def test_the_largest_and_the_deepest_request_are_handled_as_by_etcd(gateway, etcd):
    for size in (1_500_000, 1_600_000):
        same(gateway, etcd, "kv/put", key=b64("large"), value=b64("v" * size), prev_kv=True)
    txn = {"success": [{"request_put": {"key": b64("large"), "value": b64("w" * 1_500_000), "prev_kv": True}}]}
    for _ in range(16):
        txn = {"success": [{"request_txn": txn}, {"request_range": {"key": b64("large"), "keys_only": True}}]}
    assert same(gateway, etcd, "kv/txn", **txn)["succeeded"]
    watch = json.dumps({"create_request": {"key": b64("large"), "start_revision": 3, "prev_kv": True}})
    ours, theirs = ([plain(json.loads(lines.readline())) for _ in range(2)]
                    for lines in (gateway.http("/v3/watch", watch), etcd.http("/v3/watch", watch)))
    assert ours == theirs


def test_watches_around_the_compaction_revision_behave_as_in_etcd(gateway, etcd):
    for value in "abcd":
        same(gateway, etcd, "kv/put", key=b64("k"), value=b64(value))
    for compaction, start in [(2, 1), (2, 2), (4, 1), (4, 3), (4, 4), (4, 5)]:
        same(gateway, etcd, "kv/compaction", revision=compaction)
        watch = json.dumps({"create_request": {"key": b64("k"), "start_revision": start, "prev_kv": True}})
        ours, theirs = ([{**json.loads(lines.readline())["result"], "header": None} for _ in range(2)]
                        for lines in (gateway.http("/v3/watch", watch), etcd.http("/v3/watch", watch)))
        assert ours == theirs, start


def test_an_alarm_that_a_client_activates_behaves_as_in_etcd(gateway, etcd):
    alarm = {"memberID": 123, "alarm": "NOSPACE"}
    for action in ("ACTIVATE", "GET", "DEACTIVATE", "DEACTIVATE", "GET"):
        ours, theirs = (server.post("maintenance/alarm", action=action, **alarm) for server in (gateway, etcd))
        assert ours.get("alarms") == theirs.get("alarms"), action
        same(gateway, etcd, "kv/put", key=b64("k"))
        same(gateway, etcd, "kv/deleterange", key=b64("absent"))


@in_each_format
def test_ranges_that_span_many_pages_match_etcd(gateway, etcd):
    for server in (gateway, etcd):
        server.fill([f"k{i:0479}" for i in range(2500)])
        server.fill([f"many{i}" for i in range(50_100)])
        for i in range(5):
            server.put(f"k{i}", str(9 - i) * 900_000)
            server.put(f"many{i}", str(i))
    newest = {"sort_target": "MOD", "sort_order": "DESCEND", "limit": 4}
    for more in ({"limit": 1}, {"limit": 1500, "sort_order": "DESCEND"}, {"count_only": True}, newest,
                 {**newest, "sort_target": "VALUE", "keys_only": True}, {"min_mod_revision": 410}):
        for keys in ("k", "many"):
            same(gateway, etcd, "kv/range", **prefix(keys), **more)
    everything = {"request_range": prefix("k")}
    same(gateway, etcd, "kv/txn", success=[
        everything, {"request_put": {"key": b64("k3"), "prev_kv": True}}, {"request_range": {**prefix("k"), **newest}},
        {"request_delete_range": {**prefix("k00"), "prev_kv": True}}, everything])
    assert gateway.post("kv/deleterange", **prefix("many"))["deleted"] == "50100"
    assert "count" not in gateway.post("kv/range", **prefix("many"))
