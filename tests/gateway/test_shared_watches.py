"""Identical watches share one subscription at the replicas, and each still behaves as if it had its own."""
import itertools
import threading
from concurrent.futures import ThreadPoolExecutor

from rig import b64, prefix, soon
from test_streams import Watches, stream


def watch(gateway, **options):
    told = stream(gateway, {"create_request": {**prefix("k"), **options}})
    assert next(told)["created"]
    return told


def events(told, count):
    return list(itertools.islice((event for response in told for event in response.get("events", [])), count))


def revisions(told, count):
    return [int(event["kv"]["mod_revision"]) for event in events(told, count)]


def feeds(gateway):
    return gateway.metric("loyal_gateway_watch_feeds")


def test_watches_that_share_an_upstream_watch_keep_their_own_filter_prev_kv_and_progress_options(gateway):
    plain, puts, deletes, previous, notified = (
        watch(gateway, **options) for options in
        ({}, {"filters": ["NODELETE"]}, {"filters": ["NOPUT"]}, {"prev_kv": True}, {"progress_notify": True}))
    assert feeds(gateway) == 2
    gateway.put("k", "old")
    gateway.etcdctl("del k")
    gateway.put("k")
    assert (revisions(puts, 2), revisions(deletes, 1), revisions(notified, 3)) == ([2, 4], [3], [2, 3, 4])
    assert "prev_kv" not in events(plain, 3)[1] and events(previous, 3)[1]["prev_kv"]["value"] == b64("old")
    now = str(gateway.put("other"))
    soon(lambda: next(notified)["header"]["revision"] == now)
    joined = stream(gateway, {"create_request": prefix("k")}, {"progress_request": {}})
    assert next(joined)["created"] and next(joined)["header"]["revision"] == now and feeds(gateway) == 2
    assert gateway.put("k") == int(next(plain)["events"][0]["kv"]["mod_revision"])


def test_watches_that_are_created_together_start_after_all_completed_writes(gateway):
    def create(_):
        written = gateway.put("k")
        return int(next(stream(gateway, {"create_request": prefix("k")}))["header"]["revision"]) >= written

    with ThreadPoolExecutor(16) as pool:
        assert all(pool.map(create, range(200)))


def test_lagging_watches_merge_into_one_upstream_watch_under_load_and_miss_no_event(cluster, gateway):
    cluster.loyal("fault set 1 byzantine lie-to-clients")
    while gateway.put("k") < 100:
        pass
    over = threading.Event()

    def write():
        while not over.is_set():
            gateway.put("k")

    with ThreadPoolExecutor() as pool:
        writers = [pool.submit(write) for _ in range(4)]
        try:
            watches = {start: watch(gateway, start_revision=start) for start in range(2, 100, 2)}
            soon(lambda: feeds(gateway) == 1)
        finally:
            over.set()
    assert not any(writer.exception() for writer in writers)
    last = gateway.put("k")
    for start, told in watches.items():
        assert revisions(told, last + 1 - start) == list(range(start, last + 1))


def test_a_slow_watcher_blocks_no_other_watch_and_catches_up(gateway, at_end):
    slow, quick = watch(gateway), Watches(gateway, at_end)
    quick.ask(create_request={"key": b"k", "range_end": b"l"})
    for _ in range(40):
        assert gateway.put("k", "v" * 500_000) == next(quick.told).header.revision
    assert gateway.metric("loyal_gateway_buffered_bytes") < 12 << 20
    assert revisions(slow, 40) == list(range(2, 42))
    assert [gateway.put("k")] == revisions(slow, 1)
    soon(lambda: feeds(gateway) == 1)


def test_a_watch_from_a_compacted_revision_is_canceled_without_affecting_others(gateway):
    running = watch(gateway, progress_notify=True)
    now = [gateway.put("other") for _ in range(4)][-1]
    gateway.post("kv/compaction", revision=now)
    soon(lambda: next(running)["header"]["revision"] == str(now))
    assert next(watch(gateway, start_revision=3))["compact_revision"] == str(now)
    assert [gateway.put("k")] == revisions(running, 1)


def test_revoking_read_permission_cancels_all_watches_that_share_an_upstream_watch(cluster):
    gateway = cluster.gateway("--as=reader")
    watches = [watch(gateway) for _ in range(3)]
    assert feeds(gateway) == 1
    cluster.loyal("auth revoke reader read")
    cluster.loyal("put k secret")
    assert all("permission denied" in next(told)["cancel_reason"] for told in watches) and feeds(gateway) == 0


def test_a_cluster_rollback_to_an_older_revision_cancels_all_watches_as_compacted(cluster, gateway):
    kept = gateway.put("k")
    cluster.take_snapshot()
    soon(lambda: gateway.post("kv/range", key=b64("k"))["http"] == 200)
    watches = [watch(gateway) for _ in range(3)]
    lost = gateway.put("k")
    assert all(revisions(told, 1) == [lost] for told in watches) and feeds(gateway) == 1
    cluster.roll_back()
    assert all(next(told)["compact_revision"] == str(kept + 1) for told in watches)
    fresh = watch(gateway)
    assert [gateway.put("k")] == revisions(fresh, 1) == [lost]
