"""etcd's v3lock and v3election services. The tests with the fixture `server` also run against a real etcd."""
import json
import os
import signal
import socket
from concurrent.futures import ThreadPoolExecutor

import pytest
from rig import GATEWAY, PATIENCE_S, Endpoint, Running, b64, prefix, soon


@pytest.fixture(params=["gateway", "etcd"])
def server(request):
    return request.getfixturevalue(request.param)


@pytest.fixture
def pool():
    pool = ThreadPoolExecutor()
    yield pool
    pool.shutdown(wait=False)


def lease(server, number):
    assert server.post("lease/grant", TTL=600, ID=number)["ID"] == str(number)
    return number


def queued(server, count):
    soon(lambda: int(server.post("kv/range", **prefix("q/"), count_only=True).get("count", 0)) == count)


def lock(server, number):
    return server.post("lock/lock", name=b64("q"), lease=number)


def refuses_connections(server):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", server.port)) != 0


def waiting_call(server, path, number):
    body = json.dumps({"name": b64("q"), "lease": number})
    link = socket.create_connection(("127.0.0.1", server.port), PATIENCE_S)
    link.sendall(f"POST /v3/{path} HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
    return link


def test_a_lock_is_granted_in_order_of_arrival(server, pool):
    held = lock(server, lease(server, 255))
    assert (held["key"], held["header"]["revision"]) == (b64("q/ff"), "2")
    waiters = []
    for number in (-5, 3, 2):
        waiters.append(pool.submit(lock, server, lease(server, number)))
        queued(server, 1 + len(waiters))
    server.post("lease/revoke", ID=3)
    assert not waiters[0].done()
    server.post("lock/unlock", key=held["key"])
    second = waiters[0].result(PATIENCE_S)
    assert (second["key"], second["header"]["revision"]) == (b64("q/-5"), "7") and not waiters[2].done()
    server.post("lease/revoke", ID=-5)
    if not json.load(server.http("/version"))["etcdserver"].startswith("3.4."):  # It grants the lock without a lease.
        assert waiters[1].result(PATIENCE_S)["message"] == "mutex: session is expired"
    assert waiters[2].result(PATIENCE_S)["key"] == b64("q/2")
    assert lock(server, 2)["key"] == b64("q/2")
    assert server.post("lock/unlock", key=held["key"])["http"] == 200
    assert lock(server, 77)["message"] == "etcdserver: requested lease not found"


@pytest.mark.parametrize("path", ["lock/lock", "election/campaign"])
def test_a_lock_or_election_waiter_is_removed_from_the_queue_when_it_disconnects(server, path):
    assert server.post(path, name=b64("q"))["http"] == 200  # gets a lease of its own
    with waiting_call(server, path, lease(server, 500)):
        queued(server, 2)
    queued(server, 1)


def test_cancelling_a_lock_request_does_not_release_the_lock_acquired_by_its_retry(cluster, gateway, pool):
    lease(gateway, 500)
    cluster.loyal("cluster down --only 2,3")
    with waiting_call(gateway, "lock/lock", 500):
        soon(lambda: gateway.metric("loyal_gateway_writes_pending") == 1)
    retry = pool.submit(lock, gateway, 500)
    soon(lambda: gateway.metric("loyal_gateway_writes_pending") == 2)
    cluster.loyal("cluster up")
    key = retry.result(PATIENCE_S)["key"]
    gateway.put("later")
    soon(lambda: gateway.metric("loyal_gateway_writes_pending") == 0)
    assert gateway.post("kv/range", key=key)["count"] == "1"


def test_a_gateway_that_stops_takes_its_waiters_out_of_the_queue(cluster, gateway, pool):
    lock(gateway, lease(gateway, 500))
    with Running(GATEWAY, "--cluster", cluster.folder, "--listen=127.0.0.1:0", "--url-file=/dev/stdout") as other:
        waiter = pool.submit(lock, Endpoint(other.read()[0]), lease(gateway, 501))
        queued(gateway, 2)
        assert other.stop() == 0 and waiter.result(PATIENCE_S)["code"] == 14
    queued(gateway, 1)


@pytest.mark.parametrize("holders", [0, 1])
def test_gateway_shutdown_removes_the_key_of_an_in_flight_lock_request(cluster, gateway, pool, holders):
    def signal_replicas(number):
        for file in (cluster.folder / "run").glob("replica-*.pid"):
            os.kill(int(file.read_text()), number)

    if holders:
        lock(gateway, lease(gateway, 500))
    with Running(GATEWAY, "--cluster", cluster.folder, "--listen=127.0.0.1:0", "--url-file=/dev/stdout") as other:
        endpoint = Endpoint(other.read()[0])
        lease(endpoint, 501)
        before = gateway.put("before")
        signal_replicas(signal.SIGSTOP)
        try:
            with waiting_call(endpoint, "lock/lock", 501):
                endpoint.http("/version").read()  # The gateway has received the earlier request by now.
                other.process.terminate()
                soon(lambda: refuses_connections(endpoint))
        finally:
            signal_replicas(signal.SIGCONT)
        assert other.process.wait(PATIENCE_S) == 0
    soon(lambda: int(gateway.post("kv/range", key=b64("before"))["header"]["revision"]) > before)
    queued(gateway, holders)


def test_leadership_passes_to_the_next_candidate_and_the_old_leader_cannot_proclaim(server, pool):
    def campaign(number, value):
        return server.post("election/campaign", name=b64("q"), lease=number, value=b64(value))["leader"]

    def observed():
        return json.loads(observer.readline())["result"]["kv"]["value"]

    assert server.post("election/leader", name=b64("q"))["message"] == "election: no leader"
    assert server.post("election/resign")["message"] == '"leader" field must be provided'
    first = campaign(lease(server, 10), "a")
    assert first == {"name": b64("q"), "key": b64("q/a"), "rev": "2", "lease": "10"}
    observer = server.http("/v3/election/observe", json.dumps({"name": b64("q")}))
    assert observed() == b64("a")
    second = pool.submit(campaign, lease(server, 11), "b")
    queued(server, 2)
    assert server.post("election/proclaim", leader=first, value=b64("a2"))["header"]["revision"] == "4"
    assert campaign(10, "a3") == first
    assert [observed(), observed()] == [b64("a2"), b64("a3")]
    assert server.post("election/leader", name=b64("q"))["kv"]["value"] == b64("a3") and not second.done()
    server.post("election/resign", leader=first)
    assert second.result(PATIENCE_S)["rev"] == "3" and observed() == b64("b")
    refused = server.post("election/proclaim", leader=first, value=b64("late"))
    assert (refused["code"], refused["message"]) == (2, "election: not leader")
    assert server.post("election/resign", leader=first)["http"] == 200


def test_an_election_observe_call_made_before_any_campaign_returns_the_first_leader(gateway, pool):
    observer = pool.submit(gateway.http, "/v3/election/observe", json.dumps({"name": b64("q")}))
    soon(lambda: gateway.metric("loyal_gateway_watches") == 1)
    gateway.post("election/campaign", name=b64("q"), value=b64("me"))
    assert json.loads(observer.result(PATIENCE_S).readline())["result"]["kv"]["value"] == b64("me")


def test_a_candidate_whose_lease_was_revoked_is_not_elected(gateway, pool):
    first = gateway.post("election/campaign", name=b64("q"))["leader"]
    second = pool.submit(gateway.post, "election/campaign", name=b64("q"), lease=lease(gateway, 500))
    queued(gateway, 2)
    gateway.post("lease/revoke", ID=500)
    gateway.post("election/resign", leader=first)
    assert second.result(PATIENCE_S)["message"] == "election: not leader"


def test_a_waiter_for_a_lock_held_by_etcdctl_survives_a_quorum_loss_and_acquires_the_lock_on_release(cluster, pool):
    gateway = cluster.gateway("--timeout=1s")
    patient = cluster.gateway()
    with Running(*patient.ctl, "lock", "--ttl=600", "q") as holder:
        key = holder.read()[0]
        waiter = pool.submit(lock, patient, lease(patient, 500))
        queued(patient, 2)
        cluster.loyal("cluster down --only 2,3")
        soon(lambda: gateway.http("/readyz").status == 503)
        assert gateway.http("/livez").status == 200
        cluster.loyal("cluster up")
        assert not waiter.done()
        patient.post("lock/unlock", key=b64(key))
        assert waiter.result(PATIENCE_S)["key"] == b64("q/1f4")
