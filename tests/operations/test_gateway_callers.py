"""Which accounts a gateway serves, and which key it signs with."""
import os
import re
import signal
import socket

import pytest
from jobs import state_of
from rig import PATIENCE_S, ROOT, Running, run, soon

needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="only root can act as other accounts")
DAEMON, NOBODY = 1, 65534  # The user IDs of these accounts on every Debian system.
PUT = '{"key":"aw==","value":"dg=="}'


@pytest.fixture
def gateway(shared_cluster, tmp_path, at_end):
    def start(options="", wrapper="", listen="127.0.0.1:0"):
        log = tmp_path / f"{len(list(tmp_path.iterdir()))}.log"
        started = Running(f"{wrapper} loyal-gateway --cluster {shared_cluster.folder} --listen {listen} {options}", log,
                          at_end)
        started.url = soon(lambda: re.search(r"event=listening url=(\S+)", log.read_text()), "the gateway")[1]
        started.port = int(started.url.rpartition(":")[2])
        return started

    return start


def curl(url, account=None, options=f"--data '{PUT}'", path="/v3/kv/put"):
    """Returns the body and then the HTTP status."""
    switch = "" if account is None else f"setpriv --reuid {account}"
    return run(f"{switch} curl --silent --globoff --write-out %{{http_code}} {options} {url}{path}")


def connect_as(account, port):
    os.seteuid(account)
    try:
        link = socket.socket()
    finally:
        os.seteuid(0)
    link.settimeout(PATIENCE_S)
    link.connect(("127.0.0.1", port))
    return link


def post(body):
    return f"POST /v3/kv/put HTTP/1.1\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode()


@needs_root
def test_another_account_gets_only_health_and_metrics_in_every_protocol(gateway):
    served = gateway()
    remedy = f"--allow-accounts {DAEMON}"
    assert curl(served.url).endswith("200")
    assert curl(served.url, options=f"--interface lo --data '{PUT}'").endswith("200")
    refused = curl(served.url, DAEMON)
    assert refused.endswith("403") and remedy in refused
    assert remedy in curl(served.url, DAEMON, """--data '{"create_request":{"key":"aw=="}}'""", "/v3/watch")
    for path in ("/health", "/livez", "/readyz", "/metrics", "/version"):
        assert curl(served.url, DAEMON, "", path).endswith("200"), path
    etcdctl = f"etcdctl --endpoints {served.url} --dial-timeout {PATIENCE_S}s --command-timeout {PATIENCE_S}s get k"
    assert run(etcdctl) == "k\nv\n"
    assert remedy in run(f"setpriv --reuid {DAEMON} {etcdctl}", 1)
    with connect_as(DAEMON, served.port) as link:
        link.sendall(b"GET /v3/kv/range HTTP/1.1\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"
                     b"Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n")
        assert remedy.encode() in link.makefile("rb").read()
    served.says("event=account_refused")
    assert served.log.read_text().count("event=account_refused") == 1


@needs_root
@pytest.mark.skipif(not os.path.exists("/proc/net/if_inet6"), reason="this machine has no IPv6")
def test_the_account_of_an_ipv6_socket_is_checked(gateway):
    for url in (gateway(listen="[::1]:0").url, f"http://[::ffff:127.0.0.1]:{gateway().port}"):
        assert [curl(url, account)[-3:] for account in (0, DAEMON)] == ["200", "403"]


@needs_root
@pytest.mark.parametrize("options, wrapper, statuses", [
    ("--allow-accounts 7,daemon", "", ["200", "200", "403"]),
    (f"--allow-accounts {NOBODY}", "", ["200", "403", "200"]),
    ("", "env LOYAL_ALLOW_ACCOUNTS=all", ["200", "200", "200"]),
    ("--allow-accounts daemon", "env LOYAL_ALLOW_ACCOUNTS=all", ["200", "200", "403"]),
    ("", f"setpriv --reuid {DAEMON} --inh-caps +dac_override --ambient-caps +dac_override", ["200", "200", "403"]),
    # In a user namespace, every other account appears as nobody.
    (f"--allow-accounts {NOBODY}", "unshare --map-root-user", ["200", "403", "403"]),
], ids=["names", "id", "all", "option-first", "own", "namespace"])
def test_a_gateway_serves_root_its_own_account_and_the_allowed_ones(gateway, options, wrapper, statuses):
    url = gateway(options, wrapper).url
    assert [curl(url, account)[-3:] for account in (0, DAEMON, NOBODY)] == statuses


@needs_root
def test_a_closed_connection_does_not_count_as_one_of_root(gateway, shared_cluster):
    served = gateway()
    served.process.send_signal(signal.SIGSTOP)
    soon(lambda: state_of(served.process.pid) == "T")
    with connect_as(DAEMON, served.port) as closed:
        closed.sendall(post('{"key":"Y2xvc2Vk"}'))
    with connect_as(0, served.port) as half_closed:
        half_closed.sendall(post(PUT))
        half_closed.shutdown(socket.SHUT_WR)
        served.process.send_signal(signal.SIGCONT)
        assert b"403" not in half_closed.makefile("rb").readline()
    served.says("cannot tell the caller's account")
    shared_cluster.loyal("get closed", 1)


def test_allowed_accounts_must_exist_and_do_not_open_other_addresses(shared_cluster):
    line = f"loyal-gateway --cluster {shared_cluster.folder} --listen"
    for accounts in ("no-such-account", "root,all", "-1", "4294967296"):
        assert "has no account" in run(f"{line} 127.0.0.1:0 --allow-accounts={accounts}", 2)
    assert "is empty" in run(f"{line} 127.0.0.1:0 --allow-accounts ''", 2)
    assert "not a loopback address" in run(f"{line} 0.0.0.0:0 --allow-accounts all", 2)


def test_a_gateway_signs_with_the_selected_key(gateway, shared_cluster):
    shared_cluster.loyal("auth add-client bob --rights rw --prefix bob/")
    variable = f"env LOYAL_KEY={shared_cluster.folder}/keys/client-bob.key"
    assert "permission denied" in curl(gateway("", variable).url)
    assert curl(gateway("--as default", variable).url).endswith("200")


def test_cluster_up_refuses_settings_that_the_running_cluster_does_not_have(shared_cluster, tmp_path):
    cluster, up = shared_cluster, "cluster up --gateway"
    cluster.loyal("auth add-client carol --rights rw")
    started = cluster.json(f"{up} --gateway-listen 127.0.0.1:0 --as carol --gateway-allow-accounts 7")["gateway"]
    run(f"cp {cluster.folder}/keys/client-carol.key {tmp_path}/copy.key")
    address = started["url"].removeprefix("http://")
    for same in ("", f"--key {tmp_path}/copy.key", f"--gateway-listen {address} --gateway-allow-accounts 7"):
        assert cluster.json(f"{up} {same}")["gateway"] == started
    for other in ("--as default", "--keyring other", "--gateway-listen 127.0.0.1:1", "--gateway-allow-accounts all"):
        assert "already running with" in cluster.loyal(f"{up} {other}", 2)
    assert "another key" in run(f"env LOYAL_KEY={cluster.folder}/keys/client-admin.key {cluster.command} {up}", 2)
    assert "without --allow-accounts 8" in run(f"env LOYAL_ALLOW_ACCOUNTS=8 {cluster.command} {up}", 2)
    for other in ("--base-port 1", "--hosts a,b,c,d", "--client app=read", "--raw-values"):
        assert other.split()[0] in cluster.loyal(f"{up} {other}", 2)


@pytest.mark.skipif(not os.path.exists("/usr/bin/dpkg"), reason="the script needs dpkg")
@pytest.mark.parametrize("old_version, files, admits_all", [
    ("0.6.0+20270101.000000", {"gateway.key": ""}, True),
    ("0.6.0", {"gateway.env": "# --users-file x\nLOYAL_GATEWAY_OPTIONS='--timeout 5s'"}, True),
    ("0.6.0", {"gateway.env": "LOYAL_GATEWAY_OPTIONS=--users-file /etc/users.toml\n"}, False),
    ("0.6.0", {}, False), ("0.7.0+20270101.000000", {"gateway.key": ""}, False), ("", {"gateway.key": ""}, False)])
def test_only_the_upgrade_of_an_open_service_admits_all_accounts(tmp_path, old_version, files, admits_all):
    script = (ROOT / "script/debian/loyalkv-gateway.postinst").read_text()
    (tmp_path / "postinst").write_text(script.replace("/etc/", f"{tmp_path}/"))
    settings = tmp_path / "loyalkv/gateway.env"
    settings.parent.mkdir()
    for name, text in files.items():
        settings.with_name(name).write_text(text)
    said = [run(f"sh {tmp_path}/postinst configure '{old_version}'") for _ in range(2)]
    assert ["--allow-accounts" in each for each in said] == [admits_all, False]
    lines = settings.read_text().splitlines() if settings.exists() else []
    assert lines.count("LOYAL_ALLOW_ACCOUNTS=all") == admits_all
    assert set(files.get("gateway.env", "").splitlines()) <= set(lines)


def test_the_service_can_see_the_accounts_of_its_callers():
    unit = (ROOT / "script/debian/loyalkv-gateway.loyal-gateway.service").read_text()
    assert not re.search("(?m)^PrivateUsers=", unit) and re.search("(?m)^RestrictAddressFamilies=.*AF_NETLINK", unit)
