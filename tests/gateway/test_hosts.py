"""The gateway and a replica on a host with few descriptors, a stalled log reader or nowhere to write."""
import contextlib
import fcntl
import os
import shutil
import socket
import ssl
import subprocess
import tomllib

import pytest
from rig import ENVIRONMENT, GATEWAY, PATIENCE_S, Endpoint, Running, run, soon


@pytest.fixture
def folder(tmp_path):
    """The files of a cluster that is not running."""
    run("loyal", "cluster", "init", tmp_path / "cluster", "--base-port", "0")
    return tmp_path / "cluster"


def limited(files, *words):
    return ["prlimit", f"--nofile={files}", *words]


def start(at_end, words, **streams):
    process = subprocess.Popen(words, env=ENVIRONMENT, **streams)
    at_end.callback(process.wait)
    at_end.callback(process.kill)
    return process


def gateway_words(folder, *more):
    return [GATEWAY, "--cluster", folder, "--listen=127.0.0.1:0", *more]


def start_gateway(at_end, words, url, **streams):
    process = start(at_end, [*words, f"--url-file={url}"], **streams)
    return process, Endpoint(soon(lambda: url.exists() and url.read_text().strip()))


def replica_port(folder, name):
    return tomllib.loads((folder / "cluster.toml").read_text())["replica"][0][name]


def responds(port, path):
    with contextlib.suppress(OSError):
        return Endpoint(f":{port}").http(path).status == 200


def full_pipe(at_end):
    ends = os.pipe()
    for end in ends:
        at_end.callback(os.close, end)
    os.write(ends[1], bytes(fcntl.fcntl(ends[1], fcntl.F_GETPIPE_SZ)))
    return ends[1]


def certificate(tmp_path):
    """Returns the files of a self-signed certificate, and a client that presents it."""
    key, pem = tmp_path / "t.key", tmp_path / "t.pem"
    run(*f"openssl req -x509 -newkey ed25519 -noenc -subj /CN=t -keyout {key} -out {pem}".split())
    client = ssl.create_default_context(cafile=pem)
    client.check_hostname = False
    client.load_cert_chain(pem, key)
    return key, pem, client


def connect(port):
    return socket.create_connection(("127.0.0.1", port), PATIENCE_S)


def is_served(link, path):
    link.sendall(f"GET {path} HTTP/1.1\r\nHost: x\r\n\r\n".encode())
    return link.recv(4096).startswith(b"HTTP/1.1 200")


def test_startup_fails_with_a_ulimit_hint_if_the_open_file_limit_is_too_low(folder):
    replica = ["loyald", "--config", folder, "--id", "0"]
    for words in (replica, [*replica, "--check"], gateway_words(folder)):
        assert "ulimit -n" in run(*limited(30, *words), code=71)
    assert "ulimit -n" in run(*limited(24, "loyal", "--cluster", folder, "bench"), code=2)


def test_idle_connections_neither_exhaust_file_descriptors_nor_lock_out_new_clients(folder, tmp_path, at_end):
    with open(tmp_path / "log", "a") as log:
        replica = start(at_end, limited(64, "loyald", "--config", folder, "--id", "0"), stderr=log)
        gateway, endpoint = start_gateway(at_end, limited(64, *gateway_words(folder)), tmp_path / "url", stderr=log)
    ports = [replica_port(folder, name) for name in ("peer_port", "client_port", "http_port")]
    soon(lambda: responds(ports[2], "/metrics"))
    for port in [*ports, endpoint.port]:
        for _ in range(80):
            at_end.enter_context(socket.create_connection(("127.0.0.1", port), PATIENCE_S))
    assert responds(ports[2], "/metrics") and responds(endpoint.port, "/version")
    assert all(len(os.listdir(f"/proc/{each.pid}/fd")) < 56 for each in (replica, gateway))
    assert not any(event in (tmp_path / "log").read_text() for event in ("accept_failed", "peer_refused"))


def test_a_full_stderr_pipe_blocks_neither_requests_nor_shutdown_of_a_replica_or_gateway(folder, tmp_path, at_end):
    stalled = full_pipe(at_end)
    replica = start(at_end, ["loyald", "--config", folder, "--id", "0"], stderr=stalled)
    gateway, endpoint = start_gateway(at_end, gateway_words(folder), tmp_path / "url", stderr=stalled)
    failing = start(at_end, ["loyald", "--config", folder, "--id", "9"], stderr=stalled)
    soon(lambda: responds(replica_port(folder, "http_port"), "/metrics") and responds(endpoint.port, "/version"))
    replica.terminate()
    gateway.terminate()
    assert [each.wait(PATIENCE_S) for each in (replica, gateway, failing)] == [0, 0, 2]


def test_audit_entries_lost_at_exit_are_reported_by_the_next_start(folder, tmp_path, at_end):
    def serve_and_stop(log):
        replica = start(at_end, ["loyald", "--config", folder, "--id", "0"], stderr=log)
        soon(lambda: responds(replica_port(folder, "http_port"), "/metrics"))
        replica.terminate()
        assert replica.wait(PATIENCE_S) == 0

    serve_and_stop(full_pipe(at_end))
    with open(tmp_path / "log", "a") as log:
        serve_and_stop(log)
        serve_and_stop(log)
    said = (tmp_path / "log").read_text()
    assert said.count('"event":"lost","entries":3') == 1 and said.count("event=audit_entries_lost") == 1


def test_repeated_tls_handshake_failures_are_logged_once_and_tcp_probes_never(folder, tmp_path, at_end):
    key, pem, client = certificate(tmp_path)
    words = gateway_words(folder, f"--cert-file={pem}", f"--key-file={key}", f"--trusted-ca-file={pem}")
    gateway, endpoint = start_gateway(at_end, words, tmp_path / "url", stderr=subprocess.PIPE, text=True)
    for _ in range(2):
        for request in [b"", b"GET / HTTP/1.1\r\n\r\n"] * 5:
            with connect(endpoint.port) as link:
                link.sendall(request)
                link.shutdown(socket.SHUT_WR)
                link.makefile("rb").read()
        with client.wrap_socket(connect(endpoint.port)) as link:
            assert is_served(link, "/version")
    gateway.terminate()
    log = gateway.communicate(timeout=PATIENCE_S)[1]
    assert log.count("event=handshake_failed") == 2 and "event=stopped" in log


def test_a_client_with_a_certificate_is_not_evicted_before_its_first_request(folder, tmp_path, at_end):
    key, pem, client = certificate(tmp_path)
    words = gateway_words(folder, f"--cert-file={pem}", f"--key-file={key}", f"--trusted-ca-file={pem}")
    _, endpoint = start_gateway(at_end, limited(64, *words), tmp_path / "url")
    client.maximum_version = ssl.TLSVersion.TLSv1_2  # The server completes this handshake before the client does.
    early = at_end.enter_context(client.wrap_socket(connect(endpoint.port)))
    for _ in range(80):
        at_end.enter_context(connect(endpoint.port))
    assert is_served(at_end.enter_context(client.wrap_socket(connect(endpoint.port))), "/version")
    assert is_served(early, "/version")


def test_incomplete_http_requests_do_not_lock_other_clients_out_of_the_gateway(folder, tmp_path, at_end):
    _, endpoint = start_gateway(at_end, limited(64, *gateway_words(folder)), tmp_path / "url")
    early = at_end.enter_context(connect(endpoint.port))
    assert is_served(early, "/version")
    for _ in range(80):
        with contextlib.suppress(ConnectionError):
            at_end.enter_context(connect(endpoint.port)).sendall(b"GET ")
        assert is_served(early, "/version")  # Lets the gateway read those bytes.
    soon(lambda: responds(endpoint.port, "/version"))


def test_tcp_probes_do_not_lock_out_an_https_health_check(folder, tmp_path, at_end):
    key, pem, client = certificate(tmp_path)
    (folder / "replica-0.local.toml").write_text(f'[http]\ncertificate_file = "{pem}"\nkey_file = "{key}"\n')
    start(at_end, ["loyald", "--config", folder, "--id", "0"])
    port = replica_port(folder, "http_port")

    def probe():
        with contextlib.suppress(ConnectionRefusedError), connect(port):
            return True

    soon(probe)
    for _ in range(300):
        probe()
    assert is_served(at_end.enter_context(client.wrap_socket(connect(port))), "/metrics")


def test_error_messages_escape_control_characters_from_config_files_and_arguments(folder, tmp_path):
    sent = tmp_path / "sent.toml"
    original = (folder / "cluster.toml").read_text()
    sent.write_text(original.replace('advertise = "127.0.0.1"', r'advertise = "\u001b[2J\u009b\nforged"', 1))
    option = "--\x1b[2J\x9b\nforged"
    for words in (["loyald", "--check", "--config", sent], ["loyald", "--config", sent, "--id", "0"],
                  gateway_words(sent), ["loyal", "--cluster", sent, "get", "k"],
                  ["loyald", "--config", folder, option], [GATEWAY, option], ["loyal", option]):
        said = run(*words, code=2)
        assert r"\x1b[2J\xc2\x9b" in said and not any(raw in said for raw in ("\x1b", "\x9b", "\nforged")), words


def test_the_gateway_caches_a_membership_change_or_logs_that_it_cannot(cluster, tmp_path, at_end):
    etc = tmp_path / "etc"
    (etc / "cluster.epochs").mkdir(parents=True)  # Not even root can write this cache.
    shutil.copy(cluster.folder / "cluster.toml", etc)
    shutil.copy(cluster.folder / "keys/client-default.key", etc / "app.key")
    with open(tmp_path / "log", "a") as log:
        start_gateway(at_end, gateway_words(etc, "--as=app"), tmp_path / "url", stderr=log)
    with Running(*gateway_words(etc, "--as=app", f"--cache-dir={tmp_path}/cache", "--url-file=/dev/stdout")) as other:
        other.read()
        soon(lambda: (tmp_path / "log").read_text().count("event=membership_not_cached") == 1)
        cluster.loyal("members set history_revisions=500000 --as admin --timeout 60s")
        soon(lambda: any(each.stat().st_size > 200 for each in tmp_path.glob("cache/*.epochs")))  # with a certificate
        soon(lambda: (tmp_path / "log").read_text().count("event=membership_not_cached") == 2)
    put = ["loyal", "--cluster", etc, "--as", "app", "put", "k", "v", "--timeout", "60s"]
    assert "LOYAL_CACHE_DIR" in subprocess.run(put, env=ENVIRONMENT, capture_output=True, text=True, check=True).stderr
    cluster.loyal("cluster down")
    assert "`loyal members export`" in run(*put, code=3)
