"""Members whose addresses change without a membership change, as docs/operate/addresses.md describes."""
import signal

from rig import Cluster, Running, run, soon


def test_address_overrides_connect_moved_replicas_until_the_membership_is_updated(tmp_path, at_end):
    cluster = Cluster(tmp_path / "cluster", at_end, "--replicas 4", up=False)
    # All four have moved, so no replica can reach another at its advertised address.
    overrides = [f"{n}@127.0.0.1=127.0.0.2" for n in range(4)]
    loyald = f"loyald --config {cluster.folder} --listen 127.0.0.2"
    replicas = [Running(f"{loyald} --id {n}", tmp_path / f"log-{n}", at_end) for n in range(4)]
    for n, replica in enumerate(replicas):
        replica.says("event=start ")
        (cluster.folder / f"replica-{n}.local.toml").write_text(f"[peers]\nconnect_to = {overrides}\n")
        replica.process.send_signal(signal.SIGHUP)
    assert f"replica 1 at 127.0.0.2:{cluster.founder(1)['peer_port']} is reachable" in run(f"{loyald} --id 0 --check")

    loyal = f"env LOYAL_CONNECT_TO={','.join(overrides)} loyal --cluster {cluster.folder} --timeout 90s"
    soon(lambda: "OK" in run(f"{loyal} put a 1", None), "a write")
    run(f"{loyal} members change " + " ".join(f"--move {n}=127.0.0.2" for n in range(4)))
    replicas[0].says("event=address_override_unused")
    cluster.loyal("put a 2 --timeout 90s")
    assert "LOYAL_CONNECT_TO" in run(f"env LOYAL_CONNECT_TO=2=x loyal --cluster {cluster.folder} get a", 2)


def test_a_nonlocal_listen_address_fails_with_a_hint_at_the_listen_option(tmp_path, at_end):
    cluster = Cluster(tmp_path / "cluster", at_end, "--replicas 4", up=False)
    for option in ("", "--check"):
        assert "set it with --listen" in run(f"loyald --config {cluster.folder} --id 0 --listen 192.0.2.1 {option}", 64)
