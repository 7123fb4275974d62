"""The gateway's TLS: which clients it accepts, and how it follows changes of its files."""
import http.client
import os
import shutil
import socket
import ssl
import time
from pathlib import Path

import pytest
from rig import PATIENCE_S, run, soon

SERVER = "--cert-file=server.pem", "--key-file=server.key"


def issue(name, authority="", days=30):
    """Writes NAME.key, and NAME.pem with the issuer's chain. Any of these certificates can issue others."""
    signed = f"-CA {authority}.pem -CAkey {authority}.key" if authority else ""
    run(*f"openssl req -x509 -newkey ec -pkeyopt group:P-256 -noenc -subj /CN={name} -keyout {name}.key -days {days} "
         f"-out {name}.pem -addext subjectAltName=IP:127.0.0.1 {signed}".split())
    if authority not in ("", "root"):
        Path(f"{name}.pem").write_text(Path(f"{name}.pem").read_text() + Path(f"{authority}.pem").read_text())


@pytest.fixture(autouse=True)
def certificates(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    issue("root")
    issue("server", "root")


class Client:
    def __init__(self, gateway, name=""):
        self.port, self.context = gateway.port, ssl.create_default_context(cafile="root.pem")
        if name:
            self.context.load_cert_chain(f"{name}.pem", f"{name}.key")

    def connect(self, session=None):
        link = http.client.HTTPConnection("127.0.0.1", self.port)
        link.sock = self.context.wrap_socket(socket.create_connection(("127.0.0.1", self.port), PATIENCE_S),
                                             server_hostname="127.0.0.1", session=session)
        return link

    def metrics(self, link=None):
        link = link or self.connect()
        link.request("GET", "/metrics")
        lines = link.getresponse().read().decode().splitlines()
        return {line.split()[0].removeprefix("loyal_gateway_"): line.split()[1] for line in lines}

    def is_closed(self, link):
        try:
            return not self.metrics(link)
        except OSError:
            return True

    def state(self):
        """Returns the days until the certificate expires, and whether the last reload failed."""
        metrics = self.metrics()
        days = (float(metrics["certificate_expiry_timestamp_seconds"]) - time.time()) / 86400
        return round(days), metrics["tls_reload_failed"] == "1"


def test_a_loopback_gateway_needs_no_client_certificate_and_reloads_its_own_without_a_restart(cluster, capfd):
    gateway = cluster.gateway(*SERVER)
    client = Client(gateway)
    kept = client.connect()
    assert client.state() == (30, False)

    issue("server", "root", days=40)  # In place.
    assert client.state() == (40, False)

    issue("next", "root", days=50)  # By renaming, with a mismatched pair in between.
    os.rename("next.pem", "server.pem")
    assert [client.state() for _ in range(3)] == [(40, True)] * 3
    assert capfd.readouterr().err.count("server.key cannot be read as the certificate's private key") >= 1
    assert client.state() == (40, True) and "tls_reload_failed" not in capfd.readouterr().err
    os.rename("next.key", "server.key")
    assert client.state() == (50, False)

    for days in (60, 70):  # As Kubernetes updates a Secret.
        os.mkdir(f"..{days}")
        issue("next", "root", days)
        os.symlink(f"..{days}", "..new")
        for kind in ("pem", "key"):
            os.rename(f"next.{kind}", f"..{days}/server.{kind}")
        os.rename("..new", "..data")
        for file in ("server.pem", "server.key"):
            if not os.path.islink(file):
                os.remove(file)
                os.symlink(f"..data/{file}", file)
        assert client.state() == (days, False)
    assert client.connect().sock.getpeercert()["subject"] == ((("commonName", "next"),),)

    Path("server.pem").write_text(Path("server.pem").read_text()[:200])
    assert client.state() == (70, True)
    os.remove("server.key")
    os.mkfifo("server.key")
    assert client.state() == (70, True)
    assert client.metrics(kept) and gateway.etcdctl("put k v --cacert root.pem") == "OK\n"


def test_clients_of_an_intermediate_ca_are_accepted_until_it_is_removed_from_the_trusted_ca_file(cluster):
    for name in ("a", "b", "c"):
        issue(f"ca-{name}", "root")
        issue(name, f"ca-{name}")
    Path("trusted.pem").write_text(Path("ca-a.pem").read_text() + Path("ca-b.pem").read_text())
    gateway = cluster.gateway(*SERVER, "--trusted-ca-file=trusted.pem")
    removed, staying, stranger = (Client(gateway, name) for name in ("a", "b", "c"))
    with pytest.raises(OSError):
        stranger.metrics()
    old, kept = removed.connect(), staying.connect()
    assert removed.metrics(old) and staying.metrics(kept)
    session = old.sock.session
    resumed = removed.connect(session)
    assert removed.metrics(resumed) and not resumed.sock.session_reused

    shutil.copy("ca-b.pem", "new.pem")
    os.rename("new.pem", "trusted.pem")
    soon(lambda: removed.is_closed(old))  # Without any new connection that would trigger the reload.
    assert removed.is_closed(resumed) and staying.metrics(kept)
    with pytest.raises(OSError):
        removed.metrics(removed.connect(session))


def test_a_removed_ca_is_no_longer_trusted_even_if_the_tls_files_cannot_be_loaded(cluster):
    issue("ca-server", "root")
    issue("server", "ca-server")  # Its chain must survive too.
    for name in ("a", "b"):
        issue(f"ca-{name}", "root")
        issue(name, f"ca-{name}")
    trusted, key = Path("trusted.pem"), Path("server.key").read_text()
    of_a, of_b = Path("ca-a.pem").read_text(), Path("ca-b.pem").read_text()
    trusted.write_text(of_a + of_b)
    gateway = cluster.gateway(*SERVER, "--trusted-ca-file=trusted.pem")
    a, b = Client(gateway, "a"), Client(gateway, "b")
    link_a, link_b = a.connect(), b.connect()
    assert a.metrics(link_a) and b.metrics(link_b)

    Path("server.key").write_text("half written")
    trusted.write_text(of_b)
    soon(lambda: a.is_closed(link_a))
    assert b.metrics(link_b) and b.state() == (30, True)
    with pytest.raises(OSError):
        a.metrics()

    trusted.write_text("")
    Path("server.key").write_text(key)
    soon(lambda: b.is_closed(link_b))
    for client in b, Client(gateway):
        with pytest.raises(OSError):
            client.metrics()

    trusted.write_text(of_a + of_b)
    assert a.state() == (30, False)
