"""Who gets in, and what bad input gets."""
import json
import socket

import grpc
import pytest
from rig import GATEWAY, PATIENCE_S, Endpoint, b64, run, soon


def test_invalid_options_stop_the_gateway_with_their_cause(cluster, gateway):
    free = "--listen=127.0.0.1:0"
    for options, code, said in [
        ("--listen=0.0.0.0:0", 2, "--trusted-ca-file"), ("--listen=2379", 2, "not an IP address with a port"),
        (f"--listen=127.0.0.1:{gateway.port}", 64, "in use"), (f"{free} --as=nobody", 5, "client-nobody.key"),
        ("--listen=0.0.0.0:0 --cert-file=a --key-file=b", 2, "--trusted-ca-file"),
        (f"{free} --trusted-ca-file=c", 2, "--cert-file"), (f"{free} --timeout=0s", 2, "--timeout"),
        (f"{free} --cert-file=a --key-file=b --trusted-ca-file=c", 5, "a cannot be read"),
    ]:
        assert said in run(GATEWAY, "--cluster", cluster.folder, *options.split(), code=code)


def test_cluster_up_starts_a_gateway_and_cluster_down_stops_it(cluster, gateway):
    up = "cluster up -w json --gateway --gateway-listen 127.0.0.1:"
    assert "in use" in cluster.loyal(f"{up}{gateway.port}", code=1)
    started = json.loads(cluster.loyal(f"{up}0 --as writer"))["gateway"]
    assert json.loads(cluster.loyal(f"{up}0"))["gateway"] == started
    Endpoint(started["url"]).put("k", "v")
    assert cluster.loyal("history k --authors").startswith("writer\t1\t")
    assert json.loads(cluster.loyal("cluster down -w json"))["gateway"] == started
    assert "gateway" not in cluster.loyal("cluster down")


def test_tls_accepts_only_client_certificates_of_the_trusted_ca(cluster, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    signed = "-CA ca.pem -CAkey ca.key -addext subjectAltName=IP:127.0.0.1"
    for name, more in {"ca": "", "stranger": "", "server": signed, "client": signed}.items():
        run(*f"openssl req -x509 -newkey ec -pkeyopt group:P-256 -noenc -subj /CN={name} -keyout {name}.key "
             f"-out {name}.pem {more}".split())
    gateway = cluster.gateway("--cert-file=server.pem", "--key-file=server.key", "--trusted-ca-file=ca.pem")
    assert gateway.etcdctl("put k v --cacert ca.pem --cert client.pem --key client.key") == "OK\n"
    curl = ["curl", "-s", "--cacert", "ca.pem", "-d", '{"key":"aw=="}', f"{gateway.url}/v3/kv/range"]
    assert b64("v") in run(*curl, "--cert", "client.pem", "--key", "client.key")
    assert run(*curl, "--cert", "stranger.pem", "--key", "stranger.key", code=None) == ""
    assert run(*curl, code=None) == run("curl", "-s", f"http://127.0.0.1:{gateway.port}/version", code=None) == ""


def test_the_gateway_has_the_permissions_of_its_client_key(cluster):
    reader, writer = cluster.gateway("--as=reader"), cluster.gateway("--as=writer")
    denied = "etcdserver: permission denied"
    writer.put("k")
    assert reader.post("kv/range", key=b64("k"))["count"] == "1"
    assert reader.post("kv/put", key=b64("k"))["error"] == writer.post("kv/range", key=b64("k"))["error"] == denied
    assert writer.post("kv/put", key=b64("k"), prev_kv=True)["http"] == 403
    refusal = json.loads(writer.http("/v3/watch", '{"create_request":{}}').readline())["result"]
    assert (refusal["watch_id"], refusal["cancel_reason"]) == ("-1", denied)
    assert writer.http("/health").status == 200


def test_invalid_requests_get_specific_errors_and_write_nothing(gateway):
    for path, body, status, said in [
        ("kv/put", "{", 400, "not valid JSON"), ("kv/put", "[]", 400, "not a valid etcd.PutRequest"),
        ("kv/put", "{}{}", 400, "more"),
        ("kv/put", '{"key":"no base64!"}', 400, "base64"), ("kv/put", None, 405, "POST"),
        ("kv/put", '{"key":' + "[" * 100_000 + "]" * 100_000 + "}", 400, "not a valid etcd.PutRequest"),
        ("kv/put", json.dumps({"key": b64("k" * 4097)}), 400, "the limit is 4096"),
        ("kv/put", json.dumps({"key": b64("k"), "value": b64("v" * (3 * 2**19 + 1))}), 400, "request is too large"),
        ("kv/put", " " * 5_000_000, 429, "larger than max"),
        ("kv/txn", '{"compare":[{"key":"aw==","target":"MODIFIED"}]}', 400, "MODIFIED"),
        ("kv/txn", '{"success":[{"request_txn":' * 17 + "{}" + "}]}" * 17, 400, "at most 16 levels"),
        ("maintenance/snapshot", "", 501, "`loyal backup`"),
    ]:
        response = gateway.http(f"/v3/{path}", body)
        assert response.status == status and said in response.read().decode(), said
    assert gateway.http("/v3/kv/put", '{"key":"aw=="}', Origin="null").status == 403
    with socket.create_connection(("127.0.0.1", gateway.port), PATIENCE_S) as link:
        link.sendall(b"GET /version HTTP/1.1\r\n\r\n" * 2 + b"\0\1\2\r\n\r\n")
        answers = link.makefile().read()
        assert answers.count("200 OK") == 2 and "invalid HTTP request" in answers
    with grpc.insecure_channel(f"127.0.0.1:{gateway.port}", [("grpc.enable_http_proxy", 0)]) as channel:
        assert channel.unary_unary("/grpc.health.v1.Health/Check")(b"") == b"\x08\x01"
        for request, said in [(b"\xff", "not a valid etcd.PutRequest"), (bytes(9_000_000), "larger than max")]:
            with pytest.raises(grpc.RpcError, match=said):
                channel.unary_unary("/etcdserverpb.KV/Put")(request, PATIENCE_S)
    assert gateway.put("k") == 2


def test_full_disks_raise_the_nospace_alarm(cluster, gateway):
    gateway.put("k")
    cluster.loyal("disk all full")
    soon(lambda: "NOSPACE" in gateway.etcdctl("alarm list"))
    assert gateway.post("kv/put", key=b64("k"))["error"] == "etcdserver: mvcc: database space exceeded"
    assert gateway.http("/health").status == 503 and gateway.post("kv/range", key=b64("k"))["count"] == "1"
    cluster.loyal("disk all mend")
    soon(lambda: gateway.etcdctl("alarm list") == "")
    assert gateway.put("k") == 3
