"""Many watches resume at once, as after a restart of their gateway."""
import json
import sys
import threading
import time
import tomllib
from concurrent.futures import ThreadPoolExecutor

import pytest
import websocket
from etcd3 import etcdrpc
from rig import PATIENCE_S, ROOT, b64, prefix, soon
from test_shared_watches import revisions, watch
from test_streams import Watches, stream

sys.path.append(str(ROOT / "tests/bench"))
from versus.metrics import scrape  # noqa: E402


def test_watches_from_different_revisions_share_events_fetched_from_the_replicas(cluster, gateway):
    written = [gateway.put("k") for _ in range(100)]
    starts = written[::-1] * 3
    told = stream(gateway, *({"create_request": {**prefix("k"), "start_revision": start}} for start in starts),
                  {"progress_request": {}})
    seen = [[] for _ in starts]
    while (response := next(told)).get("watch_id") != "-1":
        seen[int(response.get("watch_id", 0))] += revisions([response], None)
    assert seen == [list(range(start, written[-1] + 1)) for start in starts]
    replica = tomllib.loads((cluster.folder / "cluster.toml").read_text())["replica"][0]
    assert scrape(replica["http_port"])["loyal_watch_events_total"] < sum(map(len, seen)) / 2


@pytest.mark.parametrize("one_by_one", [False, True])
def test_creating_many_watches_on_one_stream_does_not_cost_a_round_trip_each(cluster, gateway, at_end, one_by_one):
    """With a round trip each, they would need twice the stream's deadline."""
    start, count = gateway.put("k0"), 2 * PATIENCE_S * 5
    cluster.loyal("net delay all clients 200ms")
    watches = Watches(gateway, at_end)
    for number in range(count):
        request = {"key": f"k{count - 1 - number}".encode(), "start_revision": start}
        watches.requests.put(etcdrpc.WatchRequest(create_request=request))
        assert not one_by_one or next(watches.told).watch_id == number
    assert one_by_one or [next(watches.told).watch_id for _ in range(count)] == list(range(count))
    last = next(watches.told)
    assert (last.watch_id, last.events[0].kv.key) == (count - 1, b"k0")


def test_watch_responses_arrive_in_request_order_and_unauthorized_watches_get_no_events(cluster, at_end):
    cluster.loyal("auth grant writer read --prefix a")
    cluster.loyal("put secret v")
    gateway = cluster.gateway("--as=writer")
    allowed, denied = ({"create_request": {"key": b64(key), "start_revision": 1}} for key in ("a", "secret"))
    named = {"create_request": {**prefix("a"), "watch_id": 7}}
    empty = {"create_request": {"key": b64("b"), "range_end": b64("a")}}
    told = stream(gateway, allowed, denied, named, named, empty, {"cancel_request": {"watch_id": 7}}, named, allowed)
    responses = [next(told) for _ in range(8)]
    assert [(int(each.get("watch_id", 0)), "canceled" in each) for each in responses] == [
        (0, False), (-1, True), (7, False), (-1, True), (-1, True), (7, True), (7, False), (1, False)]

    series = Watches(gateway, at_end)
    assert not any(series.ask(create_request={"key": b"a", "start_revision": 1}).canceled for _ in range(5))
    first = series.ask(create_request={"key": b"secret", "start_revision": 1})
    assert "permission denied" in (first if first.canceled else next(series.told)).cancel_reason


def test_buffered_watch_events_are_not_served_to_new_watches_after_compaction(cluster, gateway):
    stalled = watch(gateway)
    last = [gateway.put("k", "v" * 500_000) for _ in range(24)][-1]
    cluster.loyal(f"compact {last - 1}")  # This is etcd's revision `last`, whose events go too.
    for start in (last - 1, last):
        assert next(watch(gateway, start_revision=start))["compact_revision"] == str(last + 1)
    assert revisions(stalled, 1) == [2]


def test_a_watch_progress_response_covers_all_completed_writes_and_arrives_after_their_events(cluster, gateway, at_end):
    cluster.loyal("fault set 1 byzantine lie-to-clients")
    link = websocket.create_connection(f"ws://127.0.0.1:{gateway.port}/v3/watch", PATIENCE_S, http_no_proxy=["*"])
    at_end.callback(link.close)
    link.send(json.dumps({"create_request": prefix("k")}))
    link.recv()
    over, written, seen, claims = threading.Event(), [], [], []

    def write():
        while not over.is_set():
            written.append(gateway.put("k"))

    with ThreadPoolExecutor() as pool:
        writer = pool.submit(write)
        try:
            for _ in range(50):
                completed = gateway.put("other")
                link.send(json.dumps({"progress_request": {}}))
                while "events" in (response := json.loads(link.recv())["result"]):
                    seen += [int(event["kv"]["mod_revision"]) for event in response["events"]]
                claims.append((completed, int(response["header"]["revision"]), list(seen)))
        finally:
            over.set()
    writer.result()
    for completed, progress, before in claims:
        assert progress >= completed and before == [revision for revision in written if revision <= progress]


def test_a_progress_request_takes_one_round_trip(cluster, gateway, at_end):
    """Two round trips can never take less than twice the delay, so a slow machine only needs more attempts."""
    link = websocket.create_connection(f"ws://127.0.0.1:{gateway.port}/v3/watch", PATIENCE_S, http_no_proxy=["*"])
    at_end.callback(link.close)
    link.send(json.dumps({"create_request": prefix("k")}))
    link.recv()
    cluster.loyal("net delay all clients 500ms")

    def seconds_for_progress():
        written = gateway.put("other")
        began = time.monotonic()
        link.send(json.dumps({"progress_request": {}}))
        assert int(json.loads(link.recv())["result"]["header"]["revision"]) == written
        return time.monotonic() - began

    soon(lambda: 0.45 < seconds_for_progress() < 0.95)
