"""Runs the two multi-machine examples of the manual: the demo of four organisations, and the Compose file."""
import json
import os
import re
import shlex
import shutil

import pytest
import yaml

import network
import rig

CONTAINERS = rig.ROOT / "docs/containers"
MAIN_SECTIONS, EXPERIMENTS_SECTION = (rig.ROOT / "docs/operate/containers.md").read_text().split("## Run experiments")
needs_namespaces = pytest.mark.skipif(bool(network.why_not()), reason=str(network.why_not()))


@needs_namespaces
def test_the_demo_of_four_organizations_runs_and_leaves_a_valid_proof(tmp_path):
    kept = tmp_path / "kept"
    shown = rig.run(f"env TMPDIR={tmp_path} LOYAL_DEMO_OUTPUT={kept} {rig.ROOT}/script/demo_organisations")
    assert "\nhello\n" in shown and "\nwelcome\n" in shown and "epoch 1: 4 replicas" in shown
    assert "\n500 EUR\n" in shown and "1200 EUR" in shown.split("invoice.proof --cluster")[-1]
    assert '"approved_by":["org-a","org-b"]' in shown and "no longer contains" in shown
    copied = [json.loads(line) for line in shown.splitlines() if line.startswith('{"number"')]
    assert [each["change"] for each in copied] == ["rule", "put", "put", "erase", "put"] and "EUR" not in str(copied)
    assert list(tmp_path.iterdir()) == [kept] and f"{kept}/invoice.proof" in shown
    assert (kept / "verify.html").exists() == (rig.ROOT / "client/verifier/dist/verify.html").exists()
    verified = rig.run(f"loyal verify {kept}/invoice.proof --cluster {kept}/cluster.toml")
    assert "1200 EUR" in verified
    signers, count = re.search(r"signed by  replica (.*) of 4.* \((\d) signatures\)", verified).groups()
    assert len(signers.split(", ")) == int(count)


@pytest.mark.skipif(not shutil.which("docker-compose"), reason="docker-compose is not installed")
def test_the_compose_file_is_valid():
    rig.run(f"{shutil.which('docker-compose')} --file {CONTAINERS}/compose.yaml --profile spare config --quiet")


class Compose:
    """Simulates `docker compose`, with network namespaces for containers and directories for volumes."""

    def __init__(self, folder, at_end, **variables):
        self.folder, self.at_end, self.running, self.change = folder, at_end, {}, None
        self.variables = variables
        self.services = yaml.safe_load((CONTAINERS / "compose.yaml").read_text())["services"]
        switch = network.Network(at_end)
        self.hosts = {name: switch.add() for name in self.services}
        (folder / "hosts").write_text("".join(f"{host.address} {name}\n" for name, host in self.hosts.items()))

    def line(self, name, words):
        service = self.services[name]
        volumes = {path: self.folder / volume for volume, path in (each.split(":") for each in service["volumes"])}
        for volume in volumes.values():
            volume.mkdir(exist_ok=True)
        settings = [re.sub(r"\$\{(\w+):-(\w+)}", lambda found: self.variables.get(*found.groups()), f"{key}={value}")
                    for key, value in service["environment"].items()]
        words = [word.replace("/shared", str(volumes["/shared"])) for word in settings + words]
        path = os.pathsep.join([str(CONTAINERS), rig.environment()["PATH"]])
        # The mount over /etc/hosts is visible only to this process.
        return (f"{self.hosts[name].run} unshare --mount sh -c 'mount --bind $0 /etc/hosts && exec \"$@\"' "
                f"{self.folder}/hosts env -C {volumes['/var/lib/loyalkv']} PATH={path} {shlex.join(words)}")

    def start(self, name):
        self.running[name] = rig.Running(self.line(name, self.services[name]["command"]), self.folder / f"{name}.log",
                                         self.at_end)

    def status_says(self, verdict):
        rig.soon(lambda: verdict in rig.run(self.line("org-a", "loyal status --as org-a-admin".split()), None), verdict)

    def type(self, words):
        match words:
            case ["up", "--detach"]:
                founders = [name for name, service in self.services.items() if "profiles" not in service]
                for name in founders:
                    self.start(name)
                self.status_says("healthy: 4 replicas")
            case ["--profile", "spare", "up", "--detach", name]:
                self.start(name)
                rig.soon((self.folder / name / "cluster.toml").exists)
            case ["rm", "--stop", "--force", name]:
                assert self.running[name].stop() == 0
            case ["exec", name, *command]:
                command = [self.change if word == "ID" else word for word in command]
                shown = rig.run(self.line(name, command + ["--timeout", "120s"]), 4 if "--no-wait" in command else 0)
                if "replace" in command:
                    self.change = re.search("[0-9a-f]{64}", shown)[0]
                return shown
            case _:
                raise AssertionError(f"unsupported docker compose command: {words}")


def compose_commands(text):
    return [line.split()[2:] for line in text.splitlines() if line.startswith("docker compose ")]


@needs_namespaces
def test_the_lab_attaches_to_a_compose_cluster_whose_switch_is_on(tmp_path, at_end):
    compose = Compose(tmp_path, at_end, **dict(re.findall(r"([A-Z_]+)=(\w+)", EXPERIMENTS_SECTION)))
    for words in compose_commands(EXPERIMENTS_SECTION):
        compose.type(words)
    verdict = json.loads((tmp_path / "org-a/loyal-lab/equivocating-primary/verdict.json").read_text())
    assert verdict["verdict"] == "as-expected"


@needs_namespaces
def test_the_commands_on_the_containers_page_work(tmp_path, at_end):
    compose = Compose(tmp_path, at_end)
    assert "hello" in [compose.type(words) for words in compose_commands(MAIN_SECTIONS)]
    attach = compose.line("org-a", "loyal lab run steady-load --attach --as org-a-admin".split())
    assert "does not allow injected faults" in rig.run(attach, 5)
    compose.variables["LOYAL_EXPERIMENTS"] = "true"
    assert "created without experiments" in rig.run(compose.line("org-a", ["run-replica", "org-a"]), 2)
    compose.variables.clear()
    # The new approver gets its permissions even though no client writes after the change.
    count = compose.line("org-e", "loyal get --prefix e/ --count --as org-e-admin".split())
    rig.soon(lambda: rig.run(count, None) == "0\n")

    # With org-c gone and org-d stopped, org-a and org-e must both restart to form a quorum with org-b.
    for name in ("org-a", "org-e", "org-d"):
        compose.running[name].kill()
    compose.start("org-a")
    compose.start("org-e")
    compose.status_says("writes commit, and no further fault")
    compose.type("exec org-a loyal put a/greeting again --as org-a-admin".split())

    # A container that lost its volume must refuse to start as a new replica.
    shutil.rmtree(tmp_path / "org-d")
    compose.start("org-d")
    assert compose.running["org-d"].wait() == 5 and not (tmp_path / "org-d/data").exists()
