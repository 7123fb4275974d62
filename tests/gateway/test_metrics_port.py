"""The ports of --listen-metrics-urls."""
import re
import socket
import ssl

import pytest
import websocket
from rig import GATEWAY, PATIENCE_S, Endpoint, Running, b64, logged, run, soon
from test_tls import SERVER, Client, issue

OPTION = "--listen-metrics-urls=http://127.0.0.1:0"


def metrics_ports(capfd):
    return map(Endpoint, re.findall(r"event=metrics_listening url=(\S+)", logged(capfd, "event=listening")))


def test_a_metrics_port_serves_probes_and_no_data(cluster, capfd):
    gateway = cluster.gateway(OPTION)
    [port] = metrics_ports(capfd)
    gateway.put("k", "v")
    for path in ("/livez", "/readyz?verbose", "/readyz/linearizable_read", "/health"):
        soon(lambda: port.http(path).status == 200)
    for path in ("/", "/version", "/v3/kv/range", "/metrics/../version"):
        assert port.http(path).status == 404
    for path in ("kv/range", "kv/put", "watch", "cluster/member/list", "maintenance/snapshot", "loyal/proof"):
        assert port.post(path, key=b64("k"))["http"] == 404
    assert "serves only" in port.etcdctl("put k w", code=1)
    with pytest.raises(websocket.WebSocketBadStatusException):
        websocket.create_connection(f"ws://127.0.0.1:{port.port}/v3/watch", PATIENCE_S, http_no_proxy=["*"])
    assert port.metric('loyal_gateway_calls_total{method="Put"}') == 1
    cluster.loyal("cluster down")
    soon(lambda: port.http("/readyz").status == 503)
    assert port.http("/livez").status == 200


def test_only_an_https_metrics_port_needs_a_client_certificate(cluster, capfd, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    issue("root")
    issue("server", "root")
    cluster.gateway(*SERVER, "--trusted-ca-file=root.pem", f"{OPTION},https://127.0.0.1:0")
    plain, secure = metrics_ports(capfd)
    assert plain.metric("loyal_gateway_tls_reload_failed") == 0
    assert Client(secure, "server").state() == (30, False)
    with pytest.raises((ssl.SSLError, ConnectionError)):
        Client(secure).metrics()


def test_idle_connections_on_either_port_do_not_lock_out_a_probe(cluster, capfd, at_end):
    running = at_end.enter_context(Running("prlimit", "--nofile=100", GATEWAY, "--cluster", cluster.folder, OPTION,
                                           "--listen=127.0.0.1:0", "--url-file=/dev/stdout"))
    gateway, [port] = Endpoint(running.read()[0]), metrics_ports(capfd)

    def is_served(endpoint):
        link = at_end.enter_context(socket.create_connection(("127.0.0.1", endpoint.port), PATIENCE_S))
        try:
            link.sendall(b"GET /livez HTTP/1.1\r\n\r\n")
            return link.recv(4096).startswith(b"HTTP/1.1 200")
        except ConnectionError:
            return False

    assert not all(is_served(gateway) for _ in range(100))
    for _ in range(40):
        soon(lambda: is_served(port))


def test_an_unusable_metrics_url_stops_the_gateway_with_the_cause(cluster, gateway):
    for url, code, cause in (("127.0.0.1:0", 2, "not an http or https URL"), ("http://127.0.0.1", 2, "with a port"),
                             ("https://127.0.0.1:0", 2, "needs --cert-file"), (gateway.url, 64, "cannot listen")):
        error = run(GATEWAY, "--cluster", cluster.folder, "--listen=127.0.0.1:0", f"--listen-metrics-urls={url}",
                    code=code)
        assert cause in error and "--listen-metrics-urls" in error
