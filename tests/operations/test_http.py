"""Where HTTP listens, and whom it lets in."""
import contextlib
import http.client
import os
import socket
import ssl
import time

import pytest
from local import Local, certificate, edit
from rig import PATIENCE_S, Cluster, Running, run, soon

TOKEN, NEXT_TOKEN = "0123456789abcdef-one", "0123456789abcdef-two"
TLS = '[http]\ncertificate_file = "server.pem"\nkey_file = "server.key"\n'


@pytest.fixture
def down(tmp_path, at_end):
    cluster = Cluster(tmp_path / "cluster", at_end, up=False)
    for name, authority in {"ca": "", "stranger": "", "server": "ca", "client": "ca"}.items():
        certificate(cluster.folder, name, authority)
    (cluster.folder / "token").touch(0o600)
    (cluster.folder / "token").write_text(f"\ufeff{TOKEN} \t\r\n", encoding="utf-8")  # as an editor may save it
    return cluster


def start(cluster, at_end):
    local = Local(cluster)
    replica = Running(f"loyald --config {cluster.folder} --id 0", local.log, at_end)
    local.log.with_suffix(".pid").write_text(str(replica.process.pid))
    replica.says("event=start")
    return local


def connect(cluster, shown=""):
    context = ssl.create_default_context(cafile=cluster.folder / "ca.pem")
    if shown:
        context.load_cert_chain(cluster.folder / f"{shown}.pem", cluster.folder / f"{shown}.key")
    return http.client.HTTPSConnection("127.0.0.1", cluster.founder(0)["http_port"], context=context,
                                       timeout=PATIENCE_S)


def get(connection, token="", path="/metrics"):
    connection.request("GET", path, headers={"Authorization": f"Bearer {token}"} if token else {})
    answer = connection.getresponse()
    return answer.status, answer.read().decode()


def days_left(page, name):
    value = next(line for line in page.splitlines() if line.startswith(f"loyal_{name}_expiry_timestamp_seconds "))
    return round((float(value.split()[1]) - time.time()) / 86400)


def test_http_accepts_a_token_or_a_certificate_and_sighup_reloads_both(down, at_end):
    settings = Local(down).audit_to_file() + TLS + 'token_file = "token"\nclient_ca_file = "ca.pem"\n'
    Local(down).file.write_text(settings + '[key]\nmax_age = "100d"\n')
    os.utime(down.folder / "keys/replica-0.key", (0, time.time() - 10 * 86400))
    local = start(down, at_end)
    kept = connect(down)
    status, page = get(kept, TOKEN)
    assert (status, days_left(page, "http_certificate"), days_left(page, "key")) == (200, 30, 90)
    assert get(connect(down, "client"))[0] == 200
    for token in ("", TOKEN[:-1], TOKEN + "x"):
        for path in ("/metrics", "/health"):
            status, page = get(connect(down), token, path)
            assert status == 401 and "loyal_" not in page
    with pytest.raises(OSError):
        get(connect(down, "stranger"), TOKEN)
    with pytest.raises(OSError):
        down.metrics(0)
    for why in ("no login", "wrong token", "certificate: self-signed certificate"):
        local.entry("login_refused", port="http", address="127.0.0.1", why=why)
    assert TOKEN[:-1] not in local.audit.read_text() + local.log.read_text()

    certificate(down.folder, "server", "ca", days=7)
    (down.folder / "token").write_text(NEXT_TOKEN)
    assert "server.pem expires in" in local.reload(settings)
    with pytest.raises(OSError):
        get(kept, TOKEN)
    assert get(connect(down), TOKEN)[0] == 401
    page = get(connect(down), NEXT_TOKEN)[1]
    assert days_left(page, "http_certificate") == 7 and "loyal_key_expiry" not in page

    (down.folder / "token").write_text(TOKEN)
    (down.folder / "server.key").write_text("half written")
    assert "settings=kept" in local.reload()
    assert [get(connect(down), token)[0] for token in (TOKEN, NEXT_TOKEN)] == [200, 401]
    local.reload("")
    assert "loyal_http_certificate_expiry_timestamp_seconds" not in down.metrics(0)


def test_a_failed_reload_ends_revoked_credentials_and_never_opens_the_port(down, at_end):
    token, of_token, of_ca = down.folder / "token", 'token_file = "token"\n', 'client_ca_file = "ca.pem"\n'
    Local(down).file.write_text(TLS + of_token + of_ca)
    local = start(down, at_end)

    def admitted_after(settings=None):
        assert "settings=kept" in local.reload(settings)
        found = {each for each in ("", TOKEN, NEXT_TOKEN) if get(connect(down), each)[0] == 200}
        with contextlib.suppress(OSError):  # An unknown CA fails the handshake.
            if get(connect(down, "client"))[0] == 200:
                found.add("certificate")
        return found

    token.chmod(0o644)
    assert admitted_after() == {TOKEN, "certificate"}
    token.write_text(NEXT_TOKEN)
    assert admitted_after() == {"certificate"}
    token.chmod(0o600)
    assert admitted_after("not TOML") == {NEXT_TOKEN, "certificate"}
    token.write_text("")
    assert admitted_after() == {"certificate"}
    token.write_text(TOKEN)
    assert "settings=new" in local.reload(TLS + of_token + of_ca)
    assert admitted_after(TLS + of_token + "[misspelled]\n") == {TOKEN}
    assert admitted_after(TLS + "[misspelled]\n") == set()
    assert admitted_after("not TOML") == set()


def test_the_http_server_reloads_changed_tls_files_without_sighup_and_accepts_an_intermediate_client_ca(down, at_end):
    certificate(down.folder, "intermediate", "ca")
    certificate(down.folder, "monitor", "intermediate")
    Local(down).file.write_text(TLS + 'client_ca_file = "intermediate.pem"\n')
    local = start(down, at_end)

    def page():
        return get(connect(down, "monitor"))[1]

    assert days_left(page(), "http_certificate") == 30
    with pytest.raises(OSError):
        get(connect(down, "client"))
    (down.folder / "server.key").write_text("half written")
    soon(lambda: "\nloyal_reload_failed 1" in page())
    soon(lambda: "event=tls_reload_failed" in local.log.read_text())
    certificate(down.folder, "server", "ca", days=7)
    soon(lambda: days_left(page(), "http_certificate") == 7)
    assert "\nloyal_reload_failed 0" in page()


def test_stalled_tls_handshakes_are_closed(down, at_end):
    Local(down).file.write_text(TLS)
    start(down, at_end)
    stalled = [at_end.enter_context(socket.create_connection(("127.0.0.1", down.founder(0)["http_port"]), PATIENCE_S))
               for _ in range(8)]
    for each in stalled:
        each.send(b"\x16\x03\x01\x02")
    assert get(connect(down))[0] == 200
    assert {each.recv(1) for each in stalled} == {b""}


def test_non_loopback_http_requires_tls_and_authentication_with_a_private_token(down, tmp_path):
    assert "http_listen" not in (down.folder / "cluster.toml").read_text(), "release 2c1d6a4 would refuse it"
    run(f"loyal cluster init {tmp_path}/far --hosts a.example,b.example,c.example,d.example")
    assert (tmp_path / "far/cluster.toml").read_text().count('http_listen = "127.0.0.1"') == 4

    def check(settings, code, options=""):
        Local(down).file.write_text(settings)
        return run(f"loyald --check --config {down.folder} --id 0 {options}", code)

    everywhere, token = 'listen = "0.0.0.0"\n', 'token_file = "token"\n'
    assert "HTTP on 127.0.0.1" in check("", 0, "--listen 0.0.0.0")
    assert "without TLS or authentication" in check("[http]\n" + everywhere, 2)
    assert "without TLS;" in check("[http]\n" + everywhere + token, 2)
    assert "without authentication" in check(TLS + everywhere, 2)
    assert "HTTP on 0.0.0.0" in check(TLS + everywhere + token, 0)
    edit(down.folder / "cluster.toml", 'listen = "127.0.0.1"', 'listen = "0.0.0.0"')
    assert "non-loopback address 0.0.0.0" in check("", 2)
    assert "HTTP on 127.0.0.1" in check('[http]\nlisten = "127.0.0.1"\n', 0)
    check("[http]\n" + token, 2)
    edit(down.folder / "cluster.toml", 'listen = "0.0.0.0"', 'listen = "127.0.0.1"\nhttp_listen = "0.0.0.0"')
    check("", 2)
    (down.folder / "token").chmod(0o644)
    assert "chmod 600" in check(TLS + token, 5)


def test_the_http_server_binds_its_own_configured_address(down, at_end):
    edit(down.folder / "cluster.toml", 'listen = "127.0.0.1"', 'listen = "127.0.0.1"\nhttp_listen = "127.0.0.2"')
    start(down, at_end)
    port = down.founder(0)["http_port"]
    soon(lambda: get(http.client.HTTPConnection("127.0.0.2", port))[0] == 200)
    socket.create_server(("127.0.0.1", port)).close()
