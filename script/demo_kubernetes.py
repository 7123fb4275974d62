#!/usr/bin/env python3
"""`script/demo kubernetes`: a real kube-apiserver stores its objects in a LoyalKV cluster, in which one replica turns
Byzantine and the primary is killed. Exits with 0 if watches, lists and reads return exactly the acknowledged writes,
and the apiserver has disabled no storage feature."""
import contextlib
import hashlib
import http.client
import itertools
import re
import secrets
import shutil
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, NamedTuple

from demo_common import Cluster, run_demo, tell, wait_for
from kube_apiserver import ApiError, ApiServer

NAMESPACE = "/api/v1/namespaces/demo"
CONFIG_MAPS = f"{NAMESPACE}/configmaps"
WRITES_PER_PHASE = 40
REQUEST_ERRORS = (ApiError, OSError, http.client.HTTPException)
# What the apiserver logs when it finds that its etcd lacks a feature, or fails to find out.
DISABLED_FEATURE = re.compile(r"feature_support_checker|RequestWatchProgress|storage feature")


class Version(NamedTuple):
    """One version of a ConfigMap."""
    name: str
    resource_version: str
    digest: str


def version_of(config_map: Any) -> Version:
    digest = hashlib.sha256(repr(config_map.get("data")).encode()).hexdigest()[:16]
    return Version(config_map["metadata"]["name"], config_map["metadata"]["resourceVersion"], digest)


def event_of(kind: str, version: Version) -> tuple[str, Version]:
    """The response to a delete has no resource version, so the resource versions of deletes are not compared."""
    return kind, version._replace(resource_version="") if kind == "DELETED" else version


class Background(threading.Thread):
    """Runs a function that sends requests, and keeps the error that stopped it."""

    def __init__(self, work: Callable[[], None]) -> None:
        super().__init__(daemon=True)
        self.work = work
        self.error: Exception | None = None
        self.start()

    def run(self) -> None:
        try:
            self.work()
        except Exception as error:
            self.error = error

    def wait_for(self, what: str, holds: Callable[[], object]) -> None:
        wait_for(what, lambda: holds() or not self.is_alive())
        if self.error:
            raise self.error


class Workload:
    """Writes ConfigMaps one at a time while a watch is open, and records what the apiserver acknowledged."""

    def __init__(self, api: ApiServer) -> None:
        self.api = api
        self.acknowledged: list[tuple[str, Version]] = []
        self.watched: list[tuple[str, Version]] = []
        self.current: dict[str, Version] = {}
        self.over = threading.Event()
        api.call("POST", "/api/v1/namespaces", {"metadata": {"name": "demo"}})
        start = api.call("GET", CONFIG_MAPS)["metadata"]["resourceVersion"]
        self.watcher = Background(lambda: self._watch(start))
        self.writer = Background(self._write)

    def _watch(self, start: str) -> None:
        for event in self.api.watch(CONFIG_MAPS, f"resourceVersion={start}"):
            self.watched.append(event_of(event["type"], version_of(event["object"])))

    def _write(self) -> None:
        for number in itertools.count():
            self.put(f"item-{number}", secrets.token_hex())
            self.put(f"item-{number}", secrets.token_hex())
            if number % 3 == 0:
                self.api.call("DELETE", f"{CONFIG_MAPS}/item-{number}")
                self.acknowledged.append(event_of("DELETED", self.current.pop(f"item-{number}")))
            if self.over.wait(0.05):
                return

    def put(self, name: str, value: str) -> None:
        """Creates a ConfigMap, or updates it on the condition that it has the last acknowledged version."""
        body: dict[str, Any] = {"metadata": {"name": name}, "data": {"value": value}}
        if name in self.current:
            body["metadata"]["resourceVersion"] = self.current[name].resource_version
            kind, stored = "MODIFIED", self.api.call("PUT", f"{CONFIG_MAPS}/{name}", body)
        else:
            kind, stored = "ADDED", self.api.call("POST", CONFIG_MAPS, body)
        self.current[name] = version_of(body | {"metadata": stored["metadata"]})  # with the data that was sent
        self.acknowledged.append((kind, self.current[name]))

    def await_writes(self) -> None:
        goal = len(self.acknowledged) + WRITES_PER_PHASE
        self.writer.wait_for("writes to be acknowledged", lambda: len(self.acknowledged) >= goal)

    def stop(self) -> None:
        self.over.set()
        self.writer.wait_for("the last write", lambda: False)


# ---- The checks. Each yields the discrepancies that it finds.

def differences(found: list[Any], expected: list[Any]) -> Iterator[str]:
    for one, other in itertools.zip_longest(found, expected):
        if one != other:
            yield f"got {one} instead of {other}"
            return


def check_large_object(load: Workload) -> Iterator[str]:
    load.put("large", secrets.token_hex(1 << 19))
    yield from differences([version_of(load.api.call("GET", f"{CONFIG_MAPS}/large"))], [load.current["large"]])


def check_watch(load: Workload) -> Iterator[str]:
    load.watcher.wait_for("the watch to deliver the last write", lambda: load.acknowledged[-1] in load.watched)
    yield from differences(load.watched, load.acknowledged)


def check_reads(load: Workload) -> Iterator[str]:
    """A GET without a resource version bypasses the watch cache."""
    for name in sorted({version.name for _, version in load.acknowledged}):
        try:
            found = version_of(load.api.call("GET", f"{CONFIG_MAPS}/{name}"))
        except ApiError as error:
            if error.code != 404:
                raise
            found = None
        yield from differences([found], [load.current.get(name)])


def write_event(api: ApiServer) -> None:
    """Moves the store's revision past the last ConfigMap, so that their cache needs a progress notification to prove
    that it is current. The apiserver attaches a lease to an Event."""
    api.call("POST", f"{NAMESPACE}/events",
             {"metadata": {"generateName": "demo-"}, "involvedObject": {"namespace": "demo"}})


def check_cached_list(load: Workload) -> Iterator[str]:
    def served_from_cache() -> float:
        return load.api.metric("apiserver_watch_cache_consistent_read_total", resource="configmaps", success="true",
                               fallback="false")

    write_event(load.api)
    before = served_from_cache()
    listed = load.api.call("GET", CONFIG_MAPS)["items"]
    yield from differences(sorted(map(version_of, listed)), sorted(load.current.values()))
    if served_from_cache() == before:
        yield "the apiserver did not serve the list from its watch cache"


def check_streaming_list(load: Workload) -> Iterator[str]:
    write_event(load.api)
    listed = []
    query = "sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true&timeoutSeconds=60"
    for event in load.api.watch(CONFIG_MAPS, query):
        if event["type"] != "BOOKMARK":
            listed.append(version_of(event["object"]))
        elif "k8s.io/initial-events-end" in event["object"]["metadata"].get("annotations", {}):
            break
    else:
        yield "the stream had no bookmark that ends the initial events"
    yield from differences(sorted(listed), sorted(load.current.values()))


def check_log(load: Workload) -> Iterator[str]:
    yield from filter(DISABLED_FEATURE.search, load.api.log.read_text().splitlines())


CHECKS = {
    "a ConfigMap with 1 MiB of data is stored and read back": check_large_object,
    "the watch delivered every acknowledged write, once and in order": check_watch,
    "reads from the store return the last acknowledged versions": check_reads,
    "a consistent list returns them from the watch cache": check_cached_list,
    "a streaming list (sendInitialEvents) returns them": check_streaming_list,
    "the apiserver logged no disabled storage feature": check_log,
}


def verify(load: Workload) -> bool:
    passed = True
    for claim, check in CHECKS.items():
        try:
            problems = list(check(load))
        except REQUEST_ERRORS as error:
            problems = [str(error)]
        tell("\n            ".join([f"{'FAILED' if problems else 'ok'}: {claim}", *problems[:5]]))
        passed = passed and not problems
    return passed


def show(stage: Path, at_end: contextlib.ExitStack) -> None:
    cluster = Cluster(stage, at_end, "kubernetes", "")
    api = ApiServer(stage / "apiserver", cluster.gateway, at_end)
    tell(f"kube-apiserver {api.call('GET', '/version')['gitVersion']} is ready, with the gateway as its etcd.")
    try:
        load = Workload(api)
        at_end.callback(load.over.set)
        load.await_writes()
        tell("One client keeps creating, updating and deleting ConfigMaps, and another watches them.")
        cluster.betray()
        load.await_writes()
        tell(f"Killed the primary, replica {cluster.kill_primary()}.")
        load.await_writes()
        load.stop()
    except REQUEST_ERRORS as error:
        sys.exit(f"a request to the apiserver failed: {error}")
    tell(f"The apiserver acknowledged all {len(load.acknowledged)} writes. Checking them, with both faults in place:")
    if not verify(load):
        sys.exit("the demo failed: see the checks marked FAILED")
    tell("Kubernetes saw exactly what was acknowledged.")


def require_apiserver() -> None:
    """Exits with 2 unless PATH has a kube-apiserver that enables streaming lists by default."""
    problem = "kube-apiserver is not in PATH"
    if shutil.which("kube-apiserver"):
        version = subprocess.run(["kube-apiserver", "--version"], capture_output=True, text=True, check=False).stdout
        if [int(number) for number in re.findall(r"\d+", version)[:2]] >= [1, 34]:
            return
        problem = f"the kube-apiserver in PATH reports the version {version.strip()!r}"
    print(f"demo: {problem}. Install version 1.34 or later, for example from conda-forge's package "
          "kubernetes-server (see docs/develop/kubernetes.md)", file=sys.stderr)
    sys.exit(2)


if __name__ == "__main__":
    require_apiserver()
    if sys.argv[1:] != ["--check"]:  # script/demo checks before it spends minutes on the build
        run_demo(show, "apiserver/log")
