"""One run of one case on one system: starts the clusters that the case asks for, and collects its results."""
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path

from versus.machine import others_load
from versus.parts.effort import Effort
from versus.systems import ETCD, Place
from versus.wan.clusters import Cluster, Etcd, Loyal
from versus.wan.network import Geography, network


@dataclass
class Trial:
    system: str  # the name of its column in the table
    place: Place
    effort: Effort
    logs: Path
    values: dict[str, float] = field(default_factory=dict)  # by Row.key; a failed trial has only some of them
    notes: list[str] = field(default_factory=list)
    failure: str = ""

    @property
    def is_etcd(self) -> bool:
        return self.system == ETCD

    @contextmanager
    def cluster(
        self, shape: Geography, timers: Mapping[str, int] | None = None, options: Sequence[str] = (), name: str = ""
    ) -> Iterator[Cluster]:
        """Starts a new cluster on a network of its own. `timers` and `options` apply only to LoyalKV. A trial's second
        cluster needs a `name`."""
        with network(self.place, shape, self.logs / name) as net:
            cluster = Etcd(self.place, net) if self.is_etcd else Loyal(self.place, net, timers or {}, list(options))
            first_view = cluster.view()
            yield cluster
            primary = next(filter(cluster.is_primary, cluster.members), "none")
            self.notes.append(
                f"{name + ': ' if name else ''}view +{cluster.view() - first_view}, last primary {primary}, "
                f"relay late by {net.lateness_ms():.1f} ms, load average {others_load():.1f}"
            )
