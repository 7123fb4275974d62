"""Checks that docs/reference/metrics.md lists exactly the metrics that a replica, the gateway and backups export."""
import re
import urllib.request

import pytest

import rig
from rig import Cluster

# For each section of the page: the source file that defines its metrics, and a pattern that finds their names there.
SOURCES = {
    "Replica metrics": ("replica/metrics.cpp", r'"(loyal_\w+)"'),
    "Gateway metrics": ("gateway/etcd/metrics.cpp", r'\b(?:gauge\(|counters?\(|family\{)\s*"(\w+)"'),
    "Backup metrics": ("cli/cluster/backup_metrics.cpp", r'"(loyal_\w+)"'),
}


def documented(heading: str) -> dict[str, str]:
    """Returns the type of each metric in one section of the page, by name."""
    section = (rig.ROOT / "docs/reference/metrics.md").read_text().split(f"\n## {heading}\n")[1].split("\n## ")[0]
    rows = re.findall(r"^\| `(\w+)(?:\{[\w,]+\})?` \| (\w+) \|", section, re.M)
    assert len(rows) == len(dict(rows)), "a metric is listed twice"
    return dict(rows)


def exported(url: str) -> dict[str, str]:
    """Returns the type of each metric that the process at `url` exports, by name."""
    with urllib.request.urlopen(f"{url}/metrics") as response:
        return dict(re.findall(r"^# TYPE (\w+) (\w+)$", response.read().decode(), re.M))


@pytest.mark.parametrize("heading", SOURCES)
def test_the_metrics_reference_lists_exactly_the_metrics_defined_in_the_source_code(heading: str) -> None:
    """The source also has the metrics that only some replicas export, for example those with TLS."""
    file, pattern = SOURCES[heading]
    assert set(documented(heading)) == set(re.findall(pattern, (rig.ROOT / file).read_text()))


def test_a_running_replica_exports_only_documented_metrics_with_their_documented_types(cluster: Cluster) -> None:
    cluster.loyal("put key value")
    found = exported(f"http://127.0.0.1:{cluster.founder(0)['http_port']}")
    assert "loyal_view" in found
    listed = documented("Replica metrics")
    assert {name: listed.get(name) for name in found} == found


def test_a_running_gateway_exports_exactly_the_documented_metrics(cluster: Cluster) -> None:
    url = cluster.json("cluster up --gateway --gateway-listen 127.0.0.1:0")["gateway"]["url"]
    only_with_tls = {"loyal_gateway_certificate_expiry_timestamp_seconds": "gauge"}
    assert exported(url) | only_with_tls == documented("Gateway metrics")
