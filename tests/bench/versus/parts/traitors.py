"""Measures write throughput while one replica has a Byzantine behavior, and compares it with the same cluster with that
replica switched off."""
import itertools
import json
import re
import subprocess
import time
from collections.abc import Sequence
from dataclasses import dataclass

from versus.figures import Figures
from versus.load import Load
from versus.loyal_cluster import LoyalCluster, loyal_cluster
from versus.machine import others_load
from versus.metrics import scrape
from versus.parts.effort import Effort
from versus.progress import say
from versus.systems import Place

ROLES = {"primary": 0, "backup": 3}  # the replicas of a new cluster that lead first and last
HONEST = 2
WINDOW_S = 5
SAMPLE_S = 0.5
BEHAVIORS_PER_REFERENCE = 5  # the reference is measured again after these, because the machine's speed drifts
# By the form that `loyal fault set --help` names. What stands in brackets there can be left out.
ARGUMENTS = {"IDS": str(HONEST), "OFFSET": "+10s", "P": "0.001", "client:CLIENT|key:PREFIX": "key:bench"}
QUICKLY = ("silent", "equivocate", "slow-primary")


@dataclass(frozen=True)
class Throughput:
    mean: float
    worst: float  # in any window of WINDOW_S


def behaviours(loyal: str) -> dict[str, str]:
    """Name and form of the argument ("": none), as the program itself lists them."""
    text = subprocess.run([loyal, "fault", "set", "--help"], stdout=subprocess.PIPE, text=True, check=True).stdout
    listed = text.partition("of which there are:")[2]
    return dict(re.findall(r"^    ([a-z][a-z-]*)(?:=(\S+))?(?: |$)", listed, re.MULTILINE))


def order(name: str, form: str) -> str | None:
    """None: nobody has said yet what it can be given."""
    if not form or form.startswith("["):
        return name
    return f"{name}={ARGUMENTS[form]}" if form in ARGUMENTS else None


def worst_window(samples: Sequence[tuple[float, float]]) -> float:
    """Returns the lowest rate in any window of WINDOW_S, given samples of (seconds, operations so far). A run that is
    shorter than that is one window."""
    rates = []
    for index, (begin, before) in enumerate(samples):
        if later := next((sample for sample in samples[index:] if sample[0] - begin >= WINDOW_S), None):
            rates.append((later[1] - before) / (later[0] - begin))
    (begin, before), (end, after) = samples[0], samples[-1]
    return min(rates, default=(after - before) / (end - begin))


def measure(cluster: LoyalCluster, seconds: float, faulty: int) -> Throughput:
    """Runs the load, and samples the number of operations that the most advanced correct replica has executed."""
    ports = [port for replica, port in enumerate(cluster.http_ports()) if replica != faulty]

    def executed(at_least: float) -> float:
        return max(at_least, *(scrape(port).get("loyal_operations_executed_total", 0) for port in ports))

    # There is no warm-up, because the time until a bad primary is replaced must count.
    command = cluster.command("-w", "json", "bench", *Load(seconds=seconds).options())
    samples = [(0.0, executed(0))]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as bench:
        try:
            begin = time.monotonic()
            while samples[-1][0] < seconds:
                time.sleep(min(SAMPLE_S, seconds - samples[-1][0]))
                samples.append((time.monotonic() - begin, executed(samples[-1][1])))
            output, errors = bench.communicate()
        finally:
            bench.kill()
    if bench.returncode != 0:
        say(f"  loyal bench exited with code {bench.returncode}: {errors.strip()}")
        return Throughput(0, 0)
    return Throughput(float(json.loads(output)["ops_per_s"]), worst_window(samples))


def throughput_with(place: Place, seconds: float, replica: int, behavior: str | None) -> Throughput:
    """Measures a new cluster in which `replica` has a behavior or, without one, is switched off."""
    with loyal_cluster(place, experiments=True) as cluster:
        if behavior is None:
            cluster.run("cluster", "down", "--only", str(replica))
        else:
            cluster.run("traitor", str(replica), behavior)
        result = measure(cluster, seconds, replica)
    say(
        f"  replica {replica} {behavior or 'switched off':24} {result.mean:7,.0f}/s, "
        f"worst {WINDOW_S} s {result.worst:7,.0f}/s, load average {others_load():.1f}"
    )
    return result


def selection(effort: Effort, known: Sequence[str]) -> tuple[list[str], list[str]]:
    """Returns the roles and the behaviors that --only selects. If it names none of either kind, all of them run."""
    effort.chosen([*ROLES, *known])  # rejects unknown names
    roles = [role for role in ROLES if role in effort.only] or list(ROLES)
    return roles, [name for name in effort.only if name in known] or list(QUICKLY if effort.quick else known)


def traitors(place: Place, effort: Effort) -> Figures:
    figures = Figures()
    forms = behaviours(place.program("loyal"))
    roles, names = selection(effort, list(forms))
    for _, role in itertools.product(range(effort.rounds), roles):
        for index, name in enumerate(names):
            if index % BEHAVIORS_PER_REFERENCE == 0:
                reference = throughput_with(place, effort.seconds, ROLES[role], None).mean
            words = order(name, forms[name])
            if words is None:
                say(f"  skipping {name}={forms[name]}: add a value for its argument to ARGUMENTS in parts/traitors.py")
                continue
            result = throughput_with(place, effort.seconds, ROLES[role], words)
            if reference > 0:
                mean, worst = result.mean / reference, result.worst / reference
                print(f"{name}, {role}: {mean:.2f} of the reference, worst {WINDOW_S} s {worst:.2f}", flush=True)
            for what, rate in (("writes a second", result.mean), (f"worst {WINDOW_S} s", result.worst)):
                figures.add(f"{what}, Byzantine {role}", name, "/s", "Byzantine", rate)
                figures.add(f"{what}, Byzantine {role}", name, "/s", "switched off", reference)
    return figures
