"""The CLI rebuilds the results of a transaction that the replicas return only from their reply cache."""
import contextlib
import json
import socket
import threading
from concurrent.futures import ThreadPoolExecutor

import rig


def copy(source, target):
    with contextlib.suppress(OSError):
        while data := source.recv(65536):
            target.sendall(data)
        target.shutdown(socket.SHUT_WR)


def relay_after(opened, listener, port, at_end):
    opened.wait()
    with contextlib.suppress(OSError):
        while True:
            near = at_end.enter_context(listener.accept()[0])
            far = at_end.enter_context(socket.create_connection(("127.0.0.1", port)))
            for ends in ((near, far), (far, near)):
                threading.Thread(target=copy, args=ends, daemon=True).start()


def test_cli_txn_prints_full_results_even_if_two_replicas_receive_the_request_only_after_it_committed(tmp_path):
    with contextlib.ExitStack() as at_end, ThreadPoolExecutor() as pool:
        cluster = rig.Cluster(tmp_path / "cluster", at_end)
        cluster.loyal(f"put a {'1' * 100}")
        cluster.loyal("put b 2")
        cluster.loyal("traitor 1 lie-to-clients")
        opened, overrides = threading.Event(), []
        for replica in (2, 3):
            listener = at_end.enter_context(socket.create_server(("127.0.0.1", 0)))
            port = cluster.founder(replica)["client_port"]
            overrides.append(f"{replica}@127.0.0.1:{port}=127.0.0.1:{listener.getsockname()[1]}")
            threading.Thread(target=relay_after, args=(opened, listener, port, at_end), daemon=True).start()
        line = f"env LOYAL_CONNECT_TO={','.join(overrides)} {cluster.command} --timeout {rig.PATIENCE_S}s txn -w json"
        running = pool.submit(rig.run, line, stdin="\nget a\ndel b\n")
        rig.soon(lambda: cluster.loyal("get --prefix b --keys-only", None) == "", "the commit")
        opened.set()
        responses = json.loads(running.result())["responses"]
    assert responses is not None
    assert responses[0]["items"][0]["value"] == "1" * 100
    assert responses[1] == {"deleted": 1}
