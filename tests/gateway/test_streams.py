"""Watches and leases, message by message."""
import json
import queue
from concurrent.futures import ThreadPoolExecutor

import grpc
import pytest
import websocket
from etcd3 import etcdrpc
from rig import PATIENCE_S, b64, prefix, soon


class Watches:
    def __init__(self, gateway, at_end, metadata=()):
        options = [("grpc.default_authority", "#initially=[a;b]"), ("grpc.enable_http_proxy", 0)]
        channel = at_end.enter_context(grpc.insecure_channel(f"127.0.0.1:{gateway.port}", options))
        self.requests = queue.Queue()
        at_end.callback(self.requests.put, None)
        self.told = etcdrpc.WatchStub(channel).Watch(iter(self.requests.get, None), PATIENCE_S, metadata)

    def ask(self, **request):
        self.requests.put(etcdrpc.WatchRequest(**request))
        return next(self.told)


def stream(gateway, *requests):
    return (json.loads(line)["result"] for line in gateway.http("/v3/watch", "".join(map(json.dumps, requests))))


def test_a_watch_stream_assigns_sequential_watch_ids_and_honors_filters_and_cancel_requests(gateway, at_end):
    watches = Watches(gateway, at_end)
    assert watches.ask(create_request={"key": b"a", "filters": ["NOPUT"]}).watch_id == 0
    future = watches.ask(create_request={"key": b"b", "start_revision": 5})
    assert (future.watch_id, future.created, future.header.revision) == (1, True, 1)
    empty = watches.ask(create_request={"key": b"b", "range_end": b"a"})
    assert (empty.watch_id, empty.created, empty.canceled) == (-1, True, True)
    gateway.put("a")
    gateway.put("b")
    gateway.etcdctl("del a")
    assert [(event.type, event.kv.mod_revision) for event in next(watches.told).events] == [(1, 4)]
    assert watches.ask(cancel_request={"watch_id": 0}).canceled
    assert gateway.put("b") == next(watches.told).events[0].kv.mod_revision == 5
    watches.told.cancel()
    soon(lambda: gateway.metric("loyal_gateway_watches") == 0)


def test_a_websocket_adds_and_cancels_watches(gateway, at_end):
    link = websocket.create_connection(f"ws://127.0.0.1:{gateway.port}/v3/watch", PATIENCE_S, http_no_proxy=["*"])
    at_end.callback(link.close)

    def ask(**request):
        link.send(json.dumps(request))
        return json.loads(link.recv())["result"]

    assert ask(create_request={"key": b64("a")})["created"]
    assert ask(create_request={"key": b64("b")})["watch_id"] == "1"
    assert ask(cancel_request={"watch_id": 0})["canceled"]
    gateway.put("a")
    gateway.put("b", "v" * 100_000)
    assert [event["kv"]["value"] for event in json.loads(link.recv())["result"]["events"]] == [b64("v" * 100_000)]
    link.close()
    soon(lambda: gateway.metric("loyal_gateway_watches") == 0)


def test_a_compacted_watch_reports_a_revision_from_which_it_can_resume(gateway):
    gateway.post("kv/compaction", revision=[gateway.put("k") for _ in range(4)][2])
    told = stream(gateway, {"create_request": {"key": b64("k"), "start_revision": 2}})
    assert next(told)["created"]
    ended = next(told)
    told = stream(gateway, {"create_request": {"key": b64("k"), "start_revision": ended["compact_revision"]}})
    assert ended["canceled"] and next(told)["created"] and next(told)["events"]


def test_a_watch_starting_at_the_compaction_revision_receives_a_delete_event_at_that_revision(gateway):
    gateway.put("k")
    deleted = gateway.post("kv/deleterange", key=b64("k"))["header"]["revision"]
    gateway.post("kv/compaction", revision=deleted)
    told = stream(gateway, {"create_request": {"key": b64("k"), "start_revision": deleted}})
    assert next(told)["created"] and next(told)["events"][0]["type"] == "DELETE"


def test_a_watch_on_a_future_revision_gets_no_progress_notification_before_that_revision(gateway, at_end):
    watches = Watches(gateway, at_end)
    assert watches.ask(create_request={"key": b"k", "start_revision": 2, "progress_notify": True}).created
    other = watches.ask(create_request={"key": b"other"}).watch_id
    told = stream(gateway, {"create_request": {"key": b64("k"), "start_revision": 2}},
                  {"create_request": {"key": b64("other")}}, {"progress_request": {}})
    assert [next(told).get("watch_id", "0") for _ in range(3)] == ["0", "1", "1"] and other == 1
    gateway.put("k")
    assert next(told)["events"] and next(watches.told).events


def test_a_watch_batches_past_events_and_sends_live_events_one_revision_at_a_time(gateway, at_end):
    past = [gateway.put("k", "v" * 600_000) for _ in range(5)]
    go_client, other = Watches(gateway, at_end, [("client-api-version", "3.6")]), Watches(gateway, at_end)
    for watches in (go_client, other):
        watches.ask(create_request={"key": b"k", "start_revision": 1})
    assert [event.kv.mod_revision for event in next(go_client.told).events] == past
    assert len(next(other.told).events) == 2
    with ThreadPoolExecutor(8) as pool:
        later = sorted(pool.map(gateway.put, ["k"] * 40))
    for revision in later:
        assert [event.kv.mod_revision for event in next(go_client.told).events] == [revision]
    assert gateway.metric('etcd_server_client_requests_total{client_api_version="3.6",type="stream"}') == 1


def test_a_progress_notification_follows_its_events_and_never_has_revision_0(gateway):
    quiet = stream(gateway, {"create_request": {"key": b64("quiet"), "progress_notify": True, "watch_id": 7}})
    assert next(quiet)["watch_id"] == "7" and next(quiet)["header"]["revision"] == "1"
    gateway.fill([f"k{i}" for i in range(3000)])
    now = str(gateway.put("other"))
    told = stream(gateway, {"create_request": {**prefix("k"), "start_revision": 1}}, {"progress_request": {}})
    events = 0
    while (response := next(told)).get("watch_id") != "-1":
        events += len(response.get("events", []))
    assert (events, response["header"]["revision"]) == (3000, now)
    soon(lambda: next(quiet)["header"]["revision"] == now)


def test_the_events_of_a_revision_arrive_in_one_response_or_in_fragments(gateway):
    lease = gateway.post("lease/grant", TTL=600)["ID"]
    gateway.fill([f"k{i}" for i in range(2500)], lease=lease, value=b64("v" * 1000))
    assert len(set(gateway.post("lease/timetolive", ID=lease, keys=True)["keys"])) == 2500
    whole, parts = (stream(gateway, {"create_request": {**prefix("k"), "prev_kv": True, "fragment": fragment}})
                    for fragment in (False, True))
    assert next(whole)["created"] and next(parts)["created"]
    gateway.post("lease/revoke", ID=lease)
    events, fragments = next(whole)["events"], [next(parts) for _ in range(3)]
    assert len(events) == 2500 and all("prev_kv" in event for event in events)
    assert [each.get("fragment") for each in fragments] == [True, True, None]
    assert [event for each in fragments for event in each["events"]] == events


def test_a_slow_watcher_misses_no_event(gateway, at_end):
    watches = Watches(gateway, at_end)
    watches.ask(create_request={"key": b"k"})
    told = stream(gateway, {"create_request": {"key": b64("k")}})
    revisions = [gateway.put("k", "v" * 500_000) for _ in range(60)]
    by_grpc = (event.kv.mod_revision for response in watches.told for event in response.events)
    by_json = (int(event["kv"]["mod_revision"]) for response in told for event in response.get("events", []))
    assert [next(by_grpc) for _ in revisions] == [next(by_json) for _ in revisions] == revisions


def test_a_lease_that_ran_out_has_no_ttl(gateway):
    lease = gateway.post("lease/grant", TTL=-5)["ID"]
    soon(lambda: gateway.post("lease/timetolive", ID=lease).get("TTL") == "-1")
    assert "TTL" not in gateway.post("lease/keepalive", ID=lease)["result"]


def test_watches_without_require_leader_resume_after_a_lost_quorum(cluster, gateway, at_end):
    needy, patient = Watches(gateway, at_end, [("hasleader", "true")]), Watches(gateway, at_end)
    assert needy.ask(create_request={"key": b"k"}).created and patient.ask(create_request={"key": b"k"}).created
    hasty = cluster.gateway("--timeout=1s")
    gateway.put("old")
    cluster.loyal("cluster down --only 2,3")
    assert hasty.post("kv/put", key=b64("maybe"))["error"] == "etcdserver: request timed out"
    assert hasty.post("kv/range", key=b64("k"), serializable=True)["error"] == "etcdserver: no leader"
    with pytest.raises(grpc.RpcError, match="etcdserver: no leader"):
        next(needy.told)
    assert gateway.http("/health").status == 503 and gateway.metric("etcd_server_has_leader") == 0
    waiting = Watches(hasty, at_end)
    waiting.requests.put(etcdrpc.WatchRequest(create_request={"key": b"k"}))
    replay = patient.ask(create_request={"key": b"old", "start_revision": 1})
    assert replay.created and next(patient.told).events[0].kv.key == b"old"
    assert hasty.http("/health").status == 503
    cluster.loyal("cluster up")
    assert next(waiting.told).created
    assert gateway.put("k") == next(patient.told).header.revision == next(waiting.told).header.revision
    soon(lambda: gateway.metric("etcd_server_has_leader") == 1)
