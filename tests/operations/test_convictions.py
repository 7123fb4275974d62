"""What `loyal status` and /health report once a replica is convicted."""
import json
import urllib.request

import rig


def test_status_reports_a_proven_byzantine_replica_until_it_is_replaced(cluster: rig.Cluster) -> None:
    cluster.loyal("--timeout 60s put before 1")
    rig.soon(lambda: "\nhealthy: 4 replicas" in cluster.loyal("status", None), "health")
    culprit = 3
    cluster.loyal(f"traitor {culprit} double-vote")

    def holders() -> list[int]:
        cluster.loyal("--timeout 60s put during 2")
        return [number for number, row in cluster.status().items() if row.get("convicted")]

    holder = rig.soon(holders, "a conviction")[0]
    cluster.loyal("fault clear")
    command = f"`loyal members replace {culprit}`"

    rig.soon(lambda: cluster.json("status", None)["taking_part"] == 4, "four replicas that vote")
    status, text = cluster.json("status"), cluster.loyal("status")
    assert (status["healthy"], status["convicted"], status["tolerates"]) == (True, [culprit], 0)
    assert command in text and f"replica {culprit} is convicted" in text.splitlines()[-1]
    with urllib.request.urlopen(f"http://127.0.0.1:{cluster.founder(holder)['http_port']}/health") as response:
        health = json.load(response)
    assert (health["status"], health["convicted"]) == ("ok", [culprit])
    assert any(command in alarm for alarm in health["alarms"])

    # One holder is enough, also after a restart: its proof is verified, not its word.
    cluster.loyal("--timeout 60s put after 3")
    cluster.loyal("cluster down")
    cluster.loyal(f"cluster up --only {holder}", None)
    rig.soon(lambda: cluster.status()[holder]["reachable"], "the holder")
    assert cluster.json("status", 1)["convicted"] == [culprit]

    cluster.loyal("cluster up")
    cluster.loyal(f"--timeout 80s members replace {culprit}")
    rig.soon(lambda: "\nhealthy: 4 replicas" in cluster.loyal("status", None), "health")
