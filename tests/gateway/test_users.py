"""Several etcd users on one gateway, each with its own client key."""
import contextlib
import json
import os
import queue
import signal
import socket
import subprocess
from concurrent.futures import ThreadPoolExecutor, as_completed
from pathlib import Path

import etcd3
import grpc
import pytest
import websocket
from rig import GATEWAY, PATIENCE_S, Endpoint, Running, b64, prefix, run, soon
from test_tls import SERVER, issue

DENIED = "etcdserver: permission denied"
NEEDS_LEADER = {"Grpc-Metadata-hasleader": "true"}
PAIRS = ("alice", "bob"), ("bob", "alice")


def write_users(text, file="users.toml"):
    Path(file).write_text(text)
    Path(file).chmod(0o600)


def entry(name, more=""):
    password_hash = run(GATEWAY, "--hash-password", stdin=f"{name}-secret\n").strip()
    return f'[[user]]\nname = "{name}"\npassword_hash = "{password_hash}"\n{more}\n'


@pytest.fixture
def start(cluster, tmp_path, monkeypatch):
    """Returns a function that starts a gateway for alice and bob. The gateway's own key may read and write all keys."""
    monkeypatch.chdir(tmp_path)
    issue("root")
    issue("server", "root")
    for name in ("alice", "bob"):
        cluster.loyal(f"auth add-client {name} --rights read,write --prefix {name}/")
    write_users(entry("alice") + entry("bob"))
    return lambda *options: cluster.gateway("--users-file=users.toml", *options)


class Session:
    """A JSON client with a token."""

    def __init__(self, gateway, name, **headers):
        self.gateway, self.headers = gateway, headers
        self.token = gateway.post("auth/authenticate", name=name, password=f"{name}-secret")["token"]

    def stream(self, path, **request):
        return self.gateway.http(f"/v3/{path}", json.dumps(request), Authorization=self.token, **self.headers)

    def post(self, path, **request):
        response = self.stream(path, **request)
        return {"http": response.status, **json.load(response)}

    def watch(self, key):
        """Returns a watch that has delivered an event."""
        watch = self.stream("watch", create_request={"key": b64(key)})
        assert b"created" in watch.readline()
        self.post("kv/put", key=b64(key))
        assert b"events" in watch.readline()
        return watch


def threads_of(gateway):
    names = []
    for thread in os.listdir(f"/proc/{gateway.pid}/task"):
        with contextlib.suppress(OSError):  # The thread has just ended.
            names.append(Path(f"/proc/{gateway.pid}/task/{thread}/comm").read_text())
    return names


def health(gateway):
    return gateway.http("/readyz").status, gateway.http("/health").status, gateway.metric("etcd_server_has_leader")


def test_gateway_health_checks_fail_when_a_request_hits_a_network_outage_and_pass_once_it_ends(cluster, start):
    gateway = start()
    alice = Session(gateway, "alice", **{"Grpc-Timeout": "2S"})
    soon(lambda: alice.post("kv/put", key=b64("alice/k"))["http"] == 200)
    cluster.loyal("net cut all all")
    soon(lambda: alice.post("kv/put", key=b64("alice/k"))["http"] != 200 and health(gateway) == (503, 503, 0))
    cluster.loyal("net heal")
    soon(lambda: health(gateway) == (200, 200, 1))


def test_a_removed_client_is_denied_and_the_shared_gateway_stays_healthy(cluster, start):
    gateway, of_alice = start(), cluster.gateway("--as=alice")
    alice = Session(gateway, "alice")
    watch = alice.watch("alice/k")
    with Running("loyal", "--cluster", cluster.folder, "--as", "alice", "watch", "alice/k", "--rev", "1") as direct:
        direct.read()
        cluster.loyal("auth remove-client alice")
        assert direct.process.wait(PATIENCE_S) == 5
    assert json.loads(watch.readline())["result"]["cancel_reason"] == DENIED
    alice.headers = NEEDS_LEADER
    for path in "kv/range", "kv/put", "maintenance/status":
        soon(lambda: alice.post(path, key=b64("alice/k")).get("error") == DENIED)
    soon(lambda: b"reject the gateway's key" in of_alice.http("/readyz").read() and health(of_alice) == (503, 503, 0))
    assert DENIED in of_alice.http("/v3/kv/range", json.dumps(prefix("alice/")), **NEEDS_LEADER).read().decode()
    soon(lambda: health(gateway) == (200, 200, 1))


def test_an_authenticated_watch_survives_a_crash_of_all_replicas_and_a_reconfiguration(cluster, start):
    gateway = start()
    watch = Session(gateway, "alice").watch("alice/k")

    def expect_event():
        cluster.loyal("put alice/k v --timeout 60s")
        assert b"events" in watch.readline()

    pids = [int(file.read_text()) for file in cluster.folder.glob("run/replica-*.pid")]
    for pid in pids:
        os.kill(pid, signal.SIGKILL)
    cluster.loyal("cluster down")
    cluster.loyal("cluster up")
    expect_event()
    cluster.loyal("members set history_revisions=500000 --timeout 60s")
    expect_event()


def test_an_authenticated_watch_survives_replicas_temporarily_starting_with_empty_data_directories(cluster, start):
    gateway = start()
    alice = Session(gateway, "alice")
    watch = alice.watch("alice/k")
    data = cluster.folder / "data"
    cluster.loyal("cluster down")
    data.rename("volumes")
    data.mkdir()
    with contextlib.ExitStack() as empty:
        for number in "0123":
            empty.enter_context(Running("loyald", "--config", cluster.folder, "--id", number))
        soon(lambda: cluster.loyal("get alice/k --as alice", code=3).count("cannot check this key yet") == 4)
    data.rename("empty")
    Path("volumes").rename(data)
    cluster.loyal("cluster up")
    cluster.loyal("put alice/k v --timeout 60s")
    assert b"events" in watch.readline()


def test_a_reload_ends_the_access_of_a_removed_user_and_disturbs_no_other(cluster, start, at_end):
    of_bob = entry("bob")
    write_users(entry("alice") + of_bob)
    gateway = start()
    alice, bob = Session(gateway, "alice"), Session(gateway, "bob")
    ended, kept = alice.watch("alice/k"), bob.watch("bob/k")
    alice.post("kv/put", key=b64("alice/big"), value=b64("v" * 100_000))
    hits = 'loyal_gateway_cache_reads_total{result="hit"}'
    soon(lambda: alice.post("kv/range", **prefix("alice/"))["kvs"] and gateway.metric(hits))
    held, waits = (alice.post("lease/grant", TTL=600)["ID"] for _ in range(2))
    alice.post("lock/lock", name=b64("alice/l"), lease=held)
    pool = ThreadPoolExecutor()
    at_end.callback(pool.shutdown, wait=False)
    waiter = pool.submit(alice.post, "lock/lock", name=b64("alice/l"), lease=waits)
    soon(lambda: alice.post("kv/range", **prefix("alice/l/"))["count"] == "2")
    assert alice.stream("loyal/proof", key=b64("alice/k")).status == 200
    assert "proofs\n" in threads_of(gateway)

    write_users(of_bob + entry("carol", 'key = "cluster/keys/client-alice.key"'))
    assert DENIED in ended.readline().decode() and waiter.result(PATIENCE_S)["error"] == DENIED
    assert alice.post("kv/range", **prefix("alice/"))["http"] == 401
    assert gateway.post("auth/authenticate", name="alice", password="alice-secret")["http"] == 400
    assert gateway.metric(hits) > 0
    carol = Session(gateway, "carol")
    soon(lambda: carol.post("kv/range", **prefix("alice/l/"))["count"] == "1")
    soon(lambda: "proofs\n" not in threads_of(gateway))  # The removed user's backend is gone.
    assert bob.post("kv/put", key=b64("bob/k"))["http"] == 200 and b"events" in kept.readline()


def test_a_new_password_or_key_ends_the_users_tokens_and_streams(cluster, start):
    def replace_key():
        (cluster.folder / "keys/client-alice.key").write_bytes((cluster.folder / "keys/client-bob.key").read_bytes())
        Path("users.toml").touch()

    gateway = start()
    for change in lambda: write_users(entry("alice")), replace_key:  # Each hash has a new salt.
        alice = Session(gateway, "alice")
        watch = alice.watch("alice/k")
        change()
        assert b"the user has changed" in watch.readline()
        assert alice.post("kv/range", key=b64("alice/k"))["http"] == 401
    assert Session(gateway, "alice").post("kv/range", key=b64("alice/k"))["error"] == DENIED


def test_a_broken_or_half_written_users_file_changes_nothing(cluster, start):
    file = Path("users.toml")
    whole, of_carol = file.read_text(), entry("carol")
    gateway = start()
    bob = Session(gateway, "bob")
    watch = bob.watch("bob/k")

    def expect(failed):
        soon(lambda: gateway.metric("loyal_gateway_users_reload_failed") == failed)
        assert bob.post("kv/put", key=b64("bob/k"))["http"] == 200 and b"events" in watch.readline()

    for damage in lambda: write_users(whole[:-10]), file.unlink, lambda: file.chmod(0o644):
        damage()
        expect(failed=1)
        write_users(whole)
        expect(failed=0)
    with file.open("w") as writer:
        half = whole.rindex("[[user]]")
        print(whole[:half], file=writer, flush=True)
        expect(failed=1)
        writer.write(whole[half:])
    expect(failed=0)
    write_users(whole + of_carol)
    expect(failed=1)
    cluster.loyal("auth add-client carol --rights read,write --prefix carol/")  # Creates the missing key file.
    expect(failed=0)
    assert Session(gateway, "carol").token


def test_a_users_file_that_cannot_be_loaded_ends_the_access_that_it_drops_and_grants_none(start):
    of_alice, of_bob = entry("alice"), entry("bob")
    of_carol = entry("carol", 'key = "cluster/keys/client-alice.key"')
    write_users(of_alice + of_bob)
    gateway = start()
    bob = Session(gateway, "bob")
    kept = bob.watch("bob/k")

    def replace_file(text, mode=0o600):
        write_users(text, "users.new")
        os.chmod("users.new", mode)
        os.rename("users.new", "users.toml")

    def can_log_in(name):
        return "token" in gateway.post("auth/authenticate", name=name, password=f"{name}-secret")

    for text, mode in [
        (of_bob + "proposals = true\n" + of_carol, 0o644),
        (of_bob + of_carol + entry("alice"), 0o644),  # A new hash, as after a change of the password.
        (of_bob + of_carol + 'colour = "red"', 0o600),
        (of_bob + of_carol + entry("without-key"), 0o600),
    ]:
        alice = Session(gateway, "alice")
        ended = alice.watch("alice/k")
        replace_file(text, mode)
        soon(lambda: gateway.metric("loyal_gateway_users_reload_failed"))
        assert alice.post("kv/range", key=b64("alice/k"))["http"] == 401 and DENIED in ended.readline().decode()
        assert not can_log_in("alice") and not can_log_in("carol")
        assert bob.post("kv/put", key=b64("bob/k"))["http"] == 200 and b"events" in kept.readline()
        replace_file(of_alice + of_bob)
        soon(lambda: not gateway.metric("loyal_gateway_users_reload_failed"))

    replace_file("")
    assert DENIED in kept.readline().decode() and not can_log_in("bob")
    assert gateway.metric("loyal_gateway_users_reload_failed")
    replace_file(of_bob)
    soon(lambda: can_log_in("bob"))


def test_a_metric_shows_a_keyring_of_the_gateway_or_of_a_user_that_cannot_be_reloaded(cluster, start):
    cluster.loyal("keyring new alice/ --keyring app.keyring")
    write_users(entry("alice", 'keyring = "app.keyring"') + entry("bob"))
    gateways = start(), cluster.gateway("--keyring=app.keyring")
    for mode, failed in (0o644, 1), (0o600, 0):
        os.chmod("app.keyring", mode)
        soon(lambda: all(each.metric("loyal_gateway_keyring_reload_failed") == failed for each in gateways))


def test_gateway_users_share_a_pool_of_at_most_one_client_thread_per_two_cpu_cores(start):
    gateway = start()
    for name, _ in PAIRS:
        assert gateway.etcdctl(f"--user={name}:{name}-secret put {name}/k v") == "OK\n"
    assert 1 <= threads_of(gateway).count("loyal client\n") <= max(1, os.cpu_count() // 2)


def test_etcdctl_users_cannot_read_watch_or_lock_each_others_keys(start):
    gateway = start()
    for name, other in PAIRS:
        own, foreign = f"--user={name}:{name}-secret", f"--user={other}:{other}-secret"
        assert gateway.etcdctl(f"{own} put {name}/k v") == "OK\n"
        assert gateway.etcdctl(f"{own} get --prefix {name}/").split() == [f"{name}/k", "v"]
        with Running(*gateway.ctl, own, "watch", "--rev=1", f"{name}/k") as watch:
            assert watch.read(3) == ["PUT", f"{name}/k", "v"]
            for line in (f"get {name}/k", f"put {name}/k w", f"del {name}/k", "get --from-key a", f"lock {name}/l true",
                         f"watch --rev=1 {name}/k"):
                done = subprocess.run([*gateway.ctl, foreign, *line.split()], capture_output=True, text=True,
                                      timeout=PATIENCE_S)
                assert done.returncode != 0 and done.stdout == "" and "permission denied" in done.stderr, done
        assert gateway.etcdctl(f"{own} lock {name}/l echo held") == "held\n"
    assert "user name is empty" in gateway.etcdctl("get alice/k", code=1)
    assert "invalid user ID or password" in run(*gateway.ctl, "--user=alice:bob-secret", "get", "alice/k", code=2)


@pytest.mark.filterwarnings("ignore::pytest.PytestUnhandledThreadExceptionWarning")  # how its watcher ends
def test_python_users_cannot_read_watch_or_lock_each_others_keys(cluster, start, at_end):
    gateway = start(*SERVER)  # gRPC for Python sends a token only over TLS.
    clients = {name: at_end.enter_context(etcd3.client(
        "127.0.0.1", gateway.port, ca_cert="root.pem", user=name, password=f"{name}-secret", timeout=PATIENCE_S,
        grpc_options=[("grpc.enable_http_proxy", 0)])) for name in ("alice", "bob")}
    for name, other in PAIRS:
        cluster.loyal(f"auth grant {name} read,write --prefix /locks/{name}/")
        own, foreign, seen, leaked = clients[name], clients[other], queue.Queue(), queue.Queue()
        own.add_watch_prefix_callback(f"{name}/", seen.put)
        assert foreign.add_watch_prefix_callback(f"{name}/", leaked.put) == -1  # The ID of a refused watch.
        own.put(f"{name}/k", "v")
        assert own.get(f"{name}/k")[0] == seen.get(timeout=PATIENCE_S).events[0].value == b"v"
        for attempt in (lambda: foreign.get(f"{name}/k"), foreign.lock(f"{name}/l").acquire):
            with pytest.raises(grpc.RpcError, match=DENIED):
                attempt()
        with own.lock(f"{name}/l") as lock:
            assert lock.is_acquired()
        assert leaked.empty()
        assert cluster.loyal(f"history {name}/k --authors").startswith(f"{name}\t")


def test_a_gateway_user_cannot_access_the_cached_values_watches_or_leases_of_another_user(cluster, start):
    gateway = start()
    alice, bob = Session(gateway, "alice"), Session(gateway, "bob")
    lease = alice.post("lease/grant", TTL=600)["ID"]
    alice.post("kv/put", key=b64("alice/k"), value=b64("v" * 100_000), lease=lease)
    soon(lambda: alice.post("kv/range", **prefix("alice/"))["kvs"]
         and gateway.metric('loyal_gateway_cache_reads_total{result="hit"}'))
    assert bob.post("kv/range", **prefix("alice/"))["error"] == DENIED

    own = alice.stream("watch", create_request=prefix("alice/"))
    assert "canceled" not in json.loads(own.readline())["result"]
    assert json.loads(bob.stream("watch", create_request=prefix("alice/")).readline())["result"]["canceled"]
    assert bob.post("lock/lock", name=b64("alice/l"))["error"] == DENIED

    assert alice.post("lease/timetolive", ID=lease, keys=True)["keys"] == [b64("alice/k")]
    assert bob.post("lease/timetolive", ID=lease, keys=True)["error"] == DENIED
    assert bob.post("lease/revoke", ID=lease)["http"] == 404
    assert bob.post("maintenance/alarm", action="ACTIVATE", alarm="NOSPACE")["error"] == DENIED

    cluster.loyal("auth grant bob read --prefix alice/")
    assert bob.post("lease/timetolive", ID=lease, keys=True)["keys"] == [b64("alice/k")]
    shared = bob.stream("watch", create_request=prefix("alice/"))
    assert "canceled" not in json.loads(shared.readline())["result"]
    cluster.loyal("auth revoke bob read --prefix alice/")
    assert json.loads(shared.readline())["result"]["cancel_reason"] == DENIED
    alice.post("kv/put", key=b64("alice/k"))
    assert json.loads(own.readline())["result"]["events"]

    cluster.loyal("auth remove-client alice")
    assert alice.post("kv/range", key=b64("alice/k"))["error"] == DENIED
    assert gateway.http("/health").status == bob.post("kv/put", key=b64("bob/k"))["http"] == 200


def test_a_token_works_at_every_gateway_until_it_expires(start):
    first, second = start(), start()
    alice = Session(first, "alice")
    alice.gateway = second
    assert alice.post("kv/put", key=b64("alice/k"))["http"] == 200
    alice.gateway = start("--auth-token-ttl=1ms")
    assert alice.post("kv/put", key=b64("alice/k")) == {
        "http": 401, "code": 16, "error": "etcdserver: invalid auth token", "message": "etcdserver: invalid auth token"}
    assert "invalid auth token" in alice.post("kv/put", key=b64("alice/k"), value=b64("v" * 20_000))["error"]
    watch = json.loads(alice.stream("watch", create_request=prefix("alice/")).readline())["result"]
    assert watch["canceled"] and watch["cancel_reason"].endswith("desc = etcdserver: invalid auth token")
    assert alice.post("cluster/member/list")["members"]  # Patroni calls it before it authenticates.


def test_a_websocket_can_send_its_token_as_a_subprotocol(start, at_end):
    gateway = start()
    link = websocket.create_connection(f"ws://127.0.0.1:{gateway.port}/v3/watch", PATIENCE_S, http_no_proxy=["*"],
                                       subprotocols=["Bearer", Session(gateway, "alice").token])
    at_end.callback(link.close)
    for name, reason in ("alice", None), ("bob", DENIED):
        link.send(json.dumps({"create_request": prefix(f"{name}/")}))
        assert json.loads(link.recv())["result"].get("cancel_reason") == reason


def test_api_calls_require_authentication_but_version_health_and_metrics_do_not(start):
    gateway = start()
    for path in ("kv/range kv/put kv/deleterange kv/txn kv/compaction watch lease/grant lease/revoke lease/keepalive "
                 "lease/timetolive lease/leases lock/lock lock/unlock election/campaign election/proclaim "
                 "election/resign election/leader election/observe maintenance/status maintenance/alarm "
                 "maintenance/hash maintenance/hashkv maintenance/defragment").split():
        response = gateway.http(f"/v3/{path}", "{}")
        assert response.status == 400 and b"user name is empty" in response.read(), path
    assert [gateway.http(page).status for page in ("/version", "/health", "/metrics")] == [200] * 3
    assert {gateway.post("auth/authenticate", name="alice", password="old")["http"] for _ in range(30)} == {400}
    assert Session(gateway, "alice").token and Session(gateway, "bob").token
    pool = ThreadPoolExecutor(30)  # On a slow machine, one guess after the other would stay within the limit.
    guesses = [pool.submit(gateway.post, "auth/authenticate", name="alice", password=str(i)) for i in range(30)]
    pool.shutdown(wait=False)
    assert any(guess.result()["http"] == 429 for guess in as_completed(guesses))
    assert Session(gateway, "bob").token


def test_unauthenticated_connections_cannot_lock_a_valid_user_out_of_the_gateway(cluster, start, at_end):
    running = at_end.enter_context(Running("prlimit", "--nofile=128", GATEWAY, "--cluster", cluster.folder,
                                           "--users-file=users.toml", "--listen=127.0.0.1:0", "--url-file=/dev/stdout"))
    gateway = Endpoint(running.read()[0])
    for _ in range(128):
        link = at_end.enter_context(socket.create_connection(("127.0.0.1", gateway.port), PATIENCE_S))
        with contextlib.suppress(ConnectionError):
            link.sendall(b"GET /version HTTP/1.1\r\n\r\n")
            link.recv(1)

    def can_write():
        try:
            return Session(gateway, "alice").post("kv/put", key=b64("alice/k"))["http"] == 200
        except ConnectionError:
            return False

    soon(can_write)


def test_a_tls_client_certificate_selects_the_gateway_user_and_thereby_its_permissions_and_keyring(cluster, start):
    cluster.loyal("keyring new alice/ --keyring app.keyring")
    write_users(entry("bob") + '[[user]]\nname = "app"\nkey = "cluster/keys/client-alice.key"\nkeyring = "app.keyring"')
    gateway = start(*SERVER, "--trusted-ca-file=root.pem")
    for name in ("app", "stranger"):
        issue(name, "root")
    app, stranger = (f"--cacert root.pem --cert {name}.pem --key {name}.key" for name in ("app", "stranger"))
    assert gateway.etcdctl(f"{app} put alice/k plaintext") == "OK\n"
    assert cluster.loyal("get alice/k --keyring app.keyring").strip() == "plaintext"
    assert "no keyring was given" in cluster.loyal("get alice/k", code=6)
    assert DENIED in gateway.etcdctl(f"{app} get bob/k", code=1)
    assert DENIED in gateway.etcdctl(f"{stranger} get alice/k", code=1)
    assert gateway.etcdctl(f"{stranger} --user=bob:bob-secret put bob/k v") == "OK\n"


def test_an_invalid_users_file_stops_the_gateway_with_its_cause(cluster, start):
    def refusal(*options, code=2):
        return run(GATEWAY, "--cluster", cluster.folder, "--users-file=users.toml", *options, code=code)

    assert "unencrypted" in refusal("--listen=0.0.0.0:0")
    Path("users.toml").chmod(0o644)
    assert "users.toml" in refusal("--listen=127.0.0.1:0")
    alice = entry("alice")
    for text, code, said in [
        ("", 2, "1 to 64 tables"), ("user = [1]", 2, "1 to 64 tables"), ("[[user", 2, "not TOML"),
        ('[[user]]\nname = "a"\n' * 65, 2, "1 to 64 tables"), ("[[user]]", 2, "name"),
        (alice + alice, 2, 'users.toml:6: [[user]] name: "alice" is listed twice'),
        (alice + 'password = "x"', 2, "no such field"), (alice + 'key = ""', 2, "empty"),
        ('[[user]]\nname = "alice"', 2, "--trusted-ca-file"),
        ('[[user]]\nname = "alice"\npassword_hash = "secret"', 2, "--hash-password"),
        (alice.replace("m=65536", "m=4194304"), 2, "--hash-password"),
        (alice.replace("alice", "carol"), 5, "client-carol.key"),
    ]:
        write_users(text)
        assert said in refusal("--listen=127.0.0.1:0", code=code)
    for password in ("", "\n", "x" * 1025):
        assert "1 to 1024 bytes" in run(GATEWAY, "--hash-password", stdin=password, code=2)
    assert "no other options" in run(GATEWAY, "--hash-password", "--users-file=users.toml", stdin="secret\n", code=2)
