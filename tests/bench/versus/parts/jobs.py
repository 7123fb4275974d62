"""Times everyday jobs as whole commands: through `loyal`, through the gateway, and on etcd."""
import os
import tempfile
from collections.abc import Callable
from contextlib import closing
from dataclasses import replace
from functools import partial
from pathlib import Path

from versus.etcd_cluster import EtcdFailed, etcd
from versus.figures import Figures
from versus.jobs.data import DATASETS, Dataset, JobFailed
from versus.jobs.interfaces import LOAD, Files, Jobs, fits_one_response, on_etcd, through_gateway, through_loyal
from versus.jobs.tables import COLD_LIST, COLD_LIST_DATA, COMMAND_LINE, GATEWAY, add_round, growth_notes, tables
from versus.jobs.timing import Cost
from versus.parts.effort import Effort
from versus.parts.gateway import gateway_cluster, gateway_points
from versus.progress import say
from versus.report import release_name
from versus.systems import ETCD, Contender, Place

LISTS = "lists"
JOB_CASES = (*DATASETS, LISTS)


def builds(place: Place) -> dict[str, Place]:
    """Returns this tree and the release, each by the ending of its contenders' names."""
    if not place.release:
        return {"": place}
    return {"": place, f" of {release_name(place.release)}": replace(place, programs=place.release)}


def add_failure(figures: Figures, text: str) -> None:
    """etcd gives up a delete of a million keys. That is a result, and not a failure of the benchmark."""
    say(f"  {text}")
    if text not in figures.notes:
        figures.notes.append(text)
    figures.failed |= not (text.startswith(f"{ETCD},") and "etcdserver: request timed out" in text)


def run_jobs(figures: Figures, contender: str, data: Dataset, jobs: Jobs) -> dict[str, Cost]:
    """Returns the costs of the jobs that succeed. Only a failed load stops the later jobs."""
    costs = {}
    with closing(jobs):
        try:
            for name, job in jobs:
                try:
                    costs[name] = job()
                    say(f"  {contender:26} {data.label:22} {name:18} {costs[name].seconds:8.3f} s")
                except JobFailed as error:
                    add_failure(figures, f"{contender}, {data.label}, {name} failed: {error}.")
                    if name == LOAD:
                        break
        except (JobFailed, EtcdFailed) as error:
            add_failure(figures, f"{contender}, {data.label}: the remaining jobs could not run: {error}.")
    return costs


def measure_jobs(place: Place, data: Dataset, rounds: int, figures: Figures) -> None:
    contenders: dict[str, Callable[[Files], Jobs]] = {
        interface + ending: partial(jobs, build)
        for ending, build in builds(place).items()
        for interface, jobs in ((COMMAND_LINE, through_loyal), (GATEWAY, through_gateway))
    }
    contenders[ETCD] = partial(on_etcd, place)
    if not fits_one_response(data):
        figures.notes.append(f"The gateway cannot list or export {data.label} in one response of at most 256 MiB.")
    with tempfile.TemporaryDirectory(dir=place.scratch) as directory:
        files = Files(Path(directory), data)
        for _ in range(rounds):
            costs = {}
            for name, start in contenders.items():
                os.sync()  # Deleting the previous cluster's data must not delay this cluster's syncs.
                costs[name] = run_jobs(figures, name, data, start(files))
            add_round(figures, data.label, costs)


def measure_lists(place: Place, effort: Effort, figures: Figures) -> None:
    """The row `list-cold` of the part `gateway`. Starting an etcdctl would take longer than one of these lists."""
    load = gateway_points(effort.seconds)["list-cold"].load
    gateways = [Contender(GATEWAY + end, partial(gateway_cluster, build)) for end, build in builds(place).items()]
    for _ in range(effort.rounds):
        costs = {}
        for contender in (*gateways, etcd(place)):
            os.sync()
            with contender.start() as system:
                measured = system.bench(load)
            if measured.errors > 0 or measured.per_second == 0:
                add_failure(figures, f"{contender.name}: {measured.errors} uncached lists failed.")
                continue
            costs[contender.name] = {COLD_LIST: Cost(1 / measured.per_second)}
            say(f"  {contender.name:26} {COLD_LIST_DATA:22} {COLD_LIST:18} {1 / measured.per_second:8.3f} s")
        add_round(figures, COLD_LIST_DATA, costs)


def jobs(place: Place, effort: Effort) -> Figures:
    figures, cases = Figures(), effort.chosen(JOB_CASES)
    datasets = [data.shrunk(effort.shrink) for name, data in DATASETS.items() if name in cases]
    for data in datasets:
        measure_jobs(place, data, effort.rounds, figures)
    if LISTS in cases:
        measure_lists(place, effort, figures)
    figures.notes += growth_notes(figures, datasets)
    figures.table = tables(figures) + "\n"
    return figures
