"""The CLI rebuilds the results of a transaction that the replicas return only from their reply cache."""
import contextlib
import json
import threading
from concurrent.futures import ThreadPoolExecutor

import rig
from relay import relayed


def test_cli_txn_prints_full_results_even_if_two_replicas_receive_the_request_only_after_it_committed(tmp_path):
    with contextlib.ExitStack() as at_end, ThreadPoolExecutor() as pool:
        cluster = rig.Cluster(tmp_path / "cluster", at_end)
        cluster.loyal(f"put a {'1' * 100}")
        cluster.loyal("put b 2")
        cluster.loyal("traitor 1 lie-to-clients")
        opened, overrides = threading.Event(), []
        for replica in (2, 3):
            port = cluster.founder(replica)["client_port"]
            overrides.append(relayed(replica, port, at_end, lambda _: opened.wait()))
        line = f"env LOYAL_CONNECT_TO={','.join(overrides)} {cluster.command} --timeout {rig.PATIENCE_S}s txn -w json"
        running = pool.submit(rig.run, line, stdin="\nget a\ndel b\n")
        rig.soon(lambda: cluster.loyal("get --prefix b --keys-only", None) == "", "the commit")
        opened.set()
        responses = json.loads(running.result())["responses"]
    assert responses is not None
    assert responses[0]["items"][0]["value"] == "1" * 100
    assert responses[1] == {"deleted": 1}
