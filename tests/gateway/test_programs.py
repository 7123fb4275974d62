"""Programs that were written for etcd."""
import json
import os
import queue
import shutil
import threading
from concurrent.futures import ThreadPoolExecutor

import etcd3
import pytest
from rig import PATIENCE_S, ROOT, Running, b64, prefix, run, soon


def test_etcdctl_reads_writes_watches_and_compacts_keys(troubled):
    ctl = troubled.etcdctl
    with Running(*troubled.ctl, "watch", "--prefix", "k", "--rev=2", "--prev-kv") as watch:
        assert ctl("put k2 a") == "OK\n"
        assert ctl("put k2 b --prev-kv").split() == ["OK", "k2", "a"]
        assert ctl("txn", stdin='value("k2") = "b"\n\nput k1 c\nget k2\n\n\n').split() == ["SUCCESS", "OK", "k2", "b"]
        assert ctl("get --prefix k --sort-by=CREATE").split() == ["k2", "b", "k1", "c"]
        assert ctl("get k2 --rev=2 --consistency=s").split() == ["k2", "a"]
        assert ctl("del --from-key k2 --prev-kv").split() == ["1", "k2", "b"]
        assert " ".join(watch.read(16)) == "PUT k2 a PUT k2 a k2 b PUT k1 c DELETE k2 b k2 "
    assert ctl("compaction 4") == "compacted revision 4\n"
    assert "Error: etcdserver: mvcc: required revision has been compacted" in ctl("get k2 --rev=3", code=1)


def test_etcdctl_lease_and_maintenance_commands_work(troubled):
    ctl = troubled.etcdctl
    lease = ctl("lease grant 600").split()[1]
    ctl(f"put k v --lease={lease}")
    assert "keepalived with TTL(600)" in ctl(f"lease keep-alive --once {lease}")
    assert "attached keys([k])" in ctl(f"lease timetolive --keys {lease}")
    assert lease in ctl("lease list")
    assert "revoked" in ctl(f"lease revoke {lease}")
    assert "already expired" in ctl(f"lease timetolive {lease}")
    assert ctl("get k --user=root:secret") == ""
    assert troubled.url in ctl("member list")
    assert json.loads(ctl("endpoint health -w json"))[0]["health"]
    assert json.loads(ctl("endpoint status -w json"))[0]["Status"]["dbSize"] > 0
    assert ctl("alarm list") == ctl("alarm disarm") == ""
    assert "needs an admin's key" in ctl("defrag", code=1)
    hashes = [json.loads(ctl(f"endpoint hashkv -w json --rev={each}"))[0]["HashKV"]["hash"] for each in (1, 2, 3, 0)]
    assert hashes[0] == hashes[2] == hashes[3] != hashes[1]
    assert "`loyal auth`" in ctl("user list", code=1)


@pytest.mark.parametrize("command", [["lock", "it"], ["elect", "it", "me"]], ids=["lock", "elect"])
def test_a_second_etcdctl_lock_or_elect_waits_for_the_first(troubled, command):
    with Running(*troubled.ctl, *command) as first:
        held = first.read()
        with Running(*troubled.ctl, *command) as second:
            soon(lambda: troubled.metric("loyal_gateway_watches") == 1)
            assert second.lines.empty()
            first.stop()
            assert second.read() != held


@pytest.mark.parametrize("way", [1, -1], ids=["from_etcd", "to_etcd"])
def test_etcdctl_make_mirror_works_to_and_from_etcd(etcd, troubled, way):
    source, target = [etcd, troubled][::way]
    source.fill([f"k{i}" for i in range(1200)], value=b64("v"))

    def same():
        return source.etcdctl("get --prefix k") == target.etcdctl("get --prefix k")

    with Running(*source.ctl, "make-mirror", target.url):
        soon(lambda: target.etcdctl("get k999"))
        source.etcdctl("del --prefix k99")
        source.put("k", "new")
        soon(same)


@pytest.mark.skipif("LOYAL_LONG" not in os.environ, reason="a minute each; LOYAL_LONG=1 runs it")
def test_etcdctl_check_perf_runs_against_the_gateway(cluster, troubled):
    said = cluster.gateway("--as=admin").etcdctl("check perf --auto-compact --auto-defrag", code=None)
    print(*(line for line in said.splitlines() if "%" not in line), sep="\n")
    assert "Throughput" in said and "errors" not in said
    assert troubled.etcdctl("get --prefix /") == ""


@pytest.mark.filterwarnings("ignore::pytest.PytestUnhandledThreadExceptionWarning")  # how its watcher ends
def test_the_python_client_can_use_keys_watches_leases_and_locks(troubled):
    with etcd3.client("127.0.0.1", troubled.port, timeout=PATIENCE_S) as client:
        told = queue.Queue()
        watch = client.add_watch_prefix_callback("k", lambda response: list(map(told.put, response.events)))
        lease = client.lease(600)
        client.put("k", "a", lease=lease)
        assert lease.keys == [b"k"] and lease.refresh()[0].TTL == 600
        assert client.replace("k", "a", "b") and not client.put_if_not_exists("k", "c")
        with client.lock("it") as lock:
            assert lock.is_acquired()
        assert [value for value, _ in client.get_all()] == [b"b"]
        assert [told.get(timeout=PATIENCE_S).value for _ in range(2)] == [b"a", b"b"]
        client.cancel_watch(watch)


def test_curl_can_put_get_and_watch_through_json(troubled):
    curl = ["curl", "-sN", "-d"]
    with Running(*curl, '{"create_request":{"key":"aw=="}}', f"{troubled.url}/v3/watch") as watch:
        assert json.loads(watch.read()[0])["result"]["created"]
        run(*curl, '{"key":"aw==","value":"dg=="}', f"{troubled.url}/v3beta/kv/put")
        kv = '{"key":"aw==","create_revision":"2","mod_revision":"2","version":"1","value":"dg=="}'
        assert kv in run(*curl, '{"key":"aw=="}', f"{troubled.url}/v3alpha/kv/range")
        assert kv in watch.read()[0]


def test_puts_apply_exactly_once_and_return_prev_kv_across_primary_failovers(cluster, gateway):
    over = threading.Event()

    def swap(name):
        count = 0
        while not over.is_set():
            answer = gateway.post("kv/put", key=b64(name), value=b64(f"{count + 1:100}"), prev_kv=True)
            assert answer["http"] == 200 and (count == 0 or answer["prev_kv"]["value"] == b64(f"{count:100}"))
            count += 1
            read = gateway.post("kv/range", **prefix("k"))
            assert sum(int(kv["version"]) for kv in read["kvs"]) + 1 == int(read["header"]["revision"])
            assert int(read["header"]["revision"]) >= int(answer["header"]["revision"])
        return count

    with ThreadPoolExecutor(8) as pool:
        counts = pool.map(swap, [f"k{i}" for i in range(8)])
        try:
            for _ in range(3):
                cluster.kill_primary()
        finally:
            over.set()
        assert list(counts) == [int(kv["version"]) for kv in gateway.post("kv/range", **prefix("k"))["kvs"]]


@pytest.mark.skipif(not shutil.which("patroni"), reason="script/bootstrap postgres installs Patroni")
def test_patroni_fails_over_without_a_split_brain():
    assert "No split brain" in run(ROOT / "script/demo_postgres.py")
