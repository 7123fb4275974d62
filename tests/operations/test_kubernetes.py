"""Follows docs/operate/kubernetes.md with docs/containers/kubernetes.yaml: against a real kube-apiserver, which runs no
pods, and against a stand-in for the kubelet, which runs the pod's real commands. Also runs the Kubernetes demo."""
import json
import os
import re
import shlex
import shutil
import signal
import sys

import pytest
import yaml

import network
import rig
from kubelet import Node, Pod
from local import edit

sys.path.append(str(rig.ROOT / "script"))
from kube_apiserver import ApiServer, find_program  # noqa: E402

MANIFEST = rig.ROOT / "docs/containers/kubernetes.yaml"
GATEWAY_HOST = "loyalkv-gateway.loyalkv.svc"
OTHERS = ["org-b", "org-c", "org-d"]
needs_root = pytest.mark.skipif(bool(network.why_not()), reason=str(network.why_not()))
needs_kubernetes = pytest.mark.skipif(not (find_program("kube-apiserver") and find_program("kubectl")),
                                      reason="no kube-apiserver and kubectl; script/bootstrap kubernetes installs them")
needs_etcd = pytest.mark.skipif(not shutil.which("etcd"), reason="no etcd; script/bootstrap servers installs it")


def documents(text=None):
    """Returns the manifest's Services and its StatefulSet."""
    *services, stateful_set = yaml.safe_load_all(text or MANIFEST.read_text())
    return services, stateful_set


def commands(heading):
    section = (rig.ROOT / "docs/operate/kubernetes.md").read_text().split(f"\n## {heading}\n")[1].split("\n## ")[0]
    found = re.findall(r"(?m)^a\$ (.*)$", section.replace("\\\n", ""))
    assert found, heading
    return found


def assemble(directory):
    """Steps 1 and 2 of the deployment guide. Only org-a uses the default ports."""
    rig.run("loyal key new org-a --host a.example", cwd=directory)
    for number, name in enumerate(OTHERS, 1):
        rig.run(f"loyal key new {name} --host 127.0.0.1 --base-port {7400 + number}", cwd=directory)
    others = " ".join(f"{name}.toml" for name in OTHERS)
    rig.run(f"loyal cluster assemble . org-a.toml {others} --governed", cwd=directory)
    shutil.copy(MANIFEST, directory)


def test_the_kubernetes_services_route_to_a_pod_even_before_it_is_ready():
    services, stateful_set = documents()
    template = stateful_set["spec"]["template"]
    ports = {port["name"]: port["containerPort"] for each in template["spec"]["containers"] for port in each["ports"]}
    assert ports == {"peer": 7400, "client": 7500, "etcd": 2379}
    assert {port["targetPort"]: port["port"] for each in services for port in each["spec"]["ports"]} == ports
    for service in services:
        assert service["spec"]["publishNotReadyAddresses"]
        assert service["spec"]["selector"].items() <= template["metadata"]["labels"].items()


def test_the_docker_image_has_the_packages_and_version_that_the_kubernetes_manifest_needs():
    dockerfile = (MANIFEST.parent / "Dockerfile").read_text()
    assert all(package in dockerfile for package in ("loyalkv-server", "loyalkv-client", "loyalkv-gateway", "curl"))
    version = rig.run("loyald --version").split()[1]
    assert documents()[1]["spec"]["template"]["spec"]["containers"][0]["image"].endswith(f":{version}")


@pytest.mark.parametrize("in_file", ["false", "true"])
def test_the_pod_starts_only_if_the_switch_for_experiments_agrees_with_the_cluster_file(tmp_path, in_file):
    rig.run(f"loyal cluster init {tmp_path} {'--experiments' * (in_file == 'true')}")
    (hold,) = documents()[1]["spec"]["template"]["spec"]["initContainers"]
    assert {"name": "EXPERIMENTS", "value": "false"} in hold["env"]
    command = shlex.join(word.replace("/etc/loyalkv", str(tmp_path)) for word in hold["command"])
    for switch in "false", "true":
        shown = rig.run(f"env POD_NAME=loyalkv-0 EXPERIMENTS={switch} {command}", int(switch != in_file))
        assert ("make them equal" in shown) == (switch != in_file)


class Operator:
    """Organization A's operator, with a stand-in for kubectl. The other organizations run plain processes."""

    def __init__(self, directory, at_end):
        self.directory, self.at_end = directory, at_end
        self.objects, self.others, self.printed = {}, {}, ""
        self.pod = self.lost_volume = None
        self.node = Node(directory, ["a.example", "e.example", GATEWAY_HOST], at_end)
        assemble(directory)
        edit(directory / "cluster.toml", "recovery_rotation_ms = 10000", "recovery_rotation_ms = 500")
        for name in OTHERS:
            self.run(f"loyald --init --config . --key {name}.key --data {name}")
            self.start(name)

    def run(self, line, code=0):
        return rig.run(f"{self.node.run} {line}", code, self.directory)

    def start(self, name):
        self.others[name] = rig.Running(f"{self.node.run} loyald --config . --key {name}.key --data {name}",
                                        self.directory / f"{name}.log", self.at_end)

    def etcdctl(self, line):
        return self.run(f"etcdctl --endpoints https://{GATEWAY_HOST}:2379 --cacert ca.crt --cert app-tls.crt "
                        f"--key app-tls.key --dial-timeout 60s --command-timeout 60s {line}").strip()

    def follow(self, heading):
        for line in commands(heading):
            self.type(line)

    def type(self, line):
        if " HEX " in line:
            line = line.replace("HEX", re.findall(r"public key (\w{64})", self.printed)[-1])
        match shlex.split(line):
            case ["kubectl", *words]:
                self.kubectl(words)
            case ["loyal", "members", "replace", *_]:
                approve = rig.approval_of(self.run(f"{line} --no-wait --timeout 60s", 4))
                self.run(f"loyal {approve} --as org-b-admin --no-wait --timeout 60s", 4)
                self.run(f"loyal {approve} --as org-c-admin --timeout 120s")
            case ["loyal", "auth" | "members", *_]:
                self.run(f"{line} --timeout 60s")
            case ["etcdctl", *_]:
                self.run(f"{line} --dial-timeout 60s --command-timeout 60s")
            case _:
                self.printed += self.run(line)

    def store(self, kind, name, options):
        self.objects[kind, name] = files = {}
        for option, *source in (each.split("=") for each in options):
            if option == "--from-file":
                files[source[0]] = (self.directory / source[-1]).read_bytes()
            elif option == "--from-literal":
                files[source[0]] = source[1].encode()
        if self.pod:
            self.pod.update_volumes()

    def kubectl(self, words):
        match words:
            case ["create", "configmap", name, *options]:
                self.store("configMap", name, options)
            case ["create", "secret", "generic", name, *options]:
                self.store("secret", name, options)
            case ["apply", "--filename", file]:
                stateful_set = documents((self.directory / file).read_text())[1]
                self.pod = Pod(stateful_set, self.objects, self.node, self.directory / "pod", self.at_end)
                self.create_pod()
            case ["exec", self.pod.name, "--container", container, "--", *command]:
                done = self.pod.exec(container, command)
                assert done.returncode == 0, done
            case ["exec", self.pod.name, "--", *command]:
                self.kubectl(["exec", self.pod.name, "--container", "replica", "--", *command])
            case ["delete", "configmap", name]:
                del self.objects["configMap", name]
                self.pod.update_volumes()
                self.pod.start_containers()
            case ["delete", "persistentvolumeclaim", name, "--wait=false"]:
                self.lost_volume = name.removesuffix(f"-{self.pod.name}")
            case ["delete", "pod", self.pod.name]:
                assert self.pod.delete() == {"replica": 0, "gateway": 0}
                if self.lost_volume:
                    shutil.rmtree(self.pod.directory / self.lost_volume)
                    self.lost_volume = None
                self.create_pod()
            case ["wait", *_, "--for=condition=Ready"]:
                rig.soon(lambda: self.pod.passes("startup") and self.pod.passes("readiness"), "a ready pod")
            case ["create" | "label", "namespace", *_] | ["config" | "get" | "wait" | "port-forward", *_]:
                pass
            case _:
                raise AssertionError(f"unsupported kubectl command: {words}")

    def create_pod(self):
        self.pod.create()
        if ("configMap", "loyalkv-hold") in self.objects:
            self.pod.running["hold"].says("waiting until")
        else:
            self.pod.start_containers()

    def await_ready(self):
        self.type("kubectl wait --for=condition=Ready")

    def is_amnesiac_at_start(self):
        self.pod.running["replica"].says("event=start")
        return "will not vote until it has recovered" in self.pod.running["replica"].log.read_text()


@pytest.fixture
def operator(tmp_path, at_end):
    return Operator(tmp_path, at_end)


@needs_root
def test_the_documented_kubernetes_procedures_for_deploying_and_operating_a_replica_work(operator):
    operator.follow("Create the configuration and the Secrets")
    operator.follow("Start the replica for the first time")
    operator.follow("Connect an application")
    pod = operator.pod
    assert not operator.is_amnesiac_at_start()
    assert operator.etcdctl("get a/app/greeting --print-value-only") == "hello"
    version = f"curl -s --cacert ca.crt https://{GATEWAY_HOST}:2379/version"
    assert operator.run(f"{version} --cert app-tls.crt --key app-tls.key") and not operator.run(version, None)
    assert pod.exec("replica", ["id", "-u"]).stdout == "10001\n"
    assert pod.exec("gateway", ["ls", "/run/keys"]).stdout == "gateway.key\n"

    # With org-d stopped, a write needs the vote of the replica in the pod.
    operator.others["org-d"].kill()
    operator.etcdctl("put a/app/greeting again")

    # Without a quorum, both containers are unready but alive. Only one that does not respond fails its liveness probe.
    operator.others["org-c"].kill()
    rig.soon(lambda: not pod.probe("replica", "readiness") and not pod.probe("gateway", "readiness"), "an unready pod")
    assert pod.passes("liveness")
    operator.type("kubectl delete pod loyalkv-0")
    rig.soon(lambda: pod.passes("startup") and pod.passes("liveness"), "a start without a quorum")
    assert not operator.is_amnesiac_at_start()
    operator.start("org-c")
    operator.start("org-d")
    operator.await_ready()

    operator.follow("Rotate the replica's key")
    operator.etcdctl("put a/app/greeting rotated")
    rig.soon(lambda: list((pod.directory / "gateway-cache").rglob("*.epochs")), "the gateway's cache")

    operator.follow("After losing the volume")
    # The empty volume itself must stop the replica from voting. The other ways to detect a loss can miss it.
    pod.running["replica"].says("the data directory was recreated")

    # The tasks of the page's last table. The first renews the certificate, together with its CA.
    for line in commands("Create the configuration and the Secrets") + commands("Connect an application"):
        if line.startswith("openssl") or "loyalkv-gateway-tls" in line:
            operator.type(line)
    rig.soon(lambda: operator.run(f"{version} --cert app-tls.crt --key app-tls.key", None), "the new certificate")
    (operator.directory / "replica.local.toml").write_text('[log]\nlevel = "info"\n')
    operator.type("kubectl create configmap loyalkv --from-file=cluster.toml=now.toml --from-file=replica.local.toml")
    operator.type("kubectl exec loyalkv-0 -- sh -c 'kill -HUP 1'")
    pod.running["replica"].says("event=hangup settings=new")
    operator.type("kubectl create configmap loyalkv-hold --from-literal=reason=inspect")
    operator.type("kubectl delete pod loyalkv-0")
    operator.type("kubectl exec loyalkv-0 --container hold -- loyal inspect /var/lib/loyalkv --cluster /etc/loyalkv")
    operator.type("kubectl delete configmap loyalkv-hold")
    operator.await_ready()
    assert operator.etcdctl("get a/app/greeting --print-value-only") == "rotated"

    pod.signal("replica", signal.SIGSTOP)
    assert not pod.probe("replica", "liveness")


@needs_root
def test_a_pod_can_join_as_a_new_member_but_a_second_pod_of_the_same_statefulset_refuses_to_start(operator):
    operator.run("loyal key new org-e --host e.example")
    edit(operator.directory / "kubernetes.yaml", "# - --join", "- --join")
    for line in commands("Create the configuration and the Secrets"):
        operator.type(line.replace("=org-a.key", "=org-e.key")
                      .replace("=cluster.toml", "=cluster.toml --from-file=join.toml=org-e.toml"))
    operator.type("kubectl apply --filename kubernetes.yaml")
    rig.soon(lambda: operator.pod.passes("startup") and operator.pod.passes("liveness"), "a live learner")
    operator.type("loyal members replace 0 org-e.toml --as org-d-admin")
    rig.soon(lambda: operator.pod.probe("replica", "readiness"), "a ready replica")

    operator.pod.delete()
    operator.pod.name = "loyalkv-1"
    operator.pod.create()
    assert operator.pod.running["hold"].wait() == 1


@needs_kubernetes
def test_a_real_apiserver_accepts_the_manifest(cluster, tmp_path, at_end):
    gateway = cluster.json("cluster up --gateway --gateway-listen 127.0.0.1:0")["gateway"]["url"]
    api = ApiServer(tmp_path / "apiserver", gateway, at_end)
    (tmp_path / "kubeconfig").write_text(json.dumps({
        "apiVersion": "v1", "kind": "Config", "current-context": "test",
        "clusters": [{"name": "test", "cluster": {"server": f"https://127.0.0.1:{api.port}",
                                                  "certificate-authority": str(api.certificate)}}],
        "users": [{"name": "test", "user": {"token": api.token}}],
        "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}]}))
    kubectl = f"{find_program('kubectl')} --kubeconfig=kubeconfig --cache-dir=cache --warnings-as-errors "

    def shell(line, code=0, stdin=""):
        return rig.run(shlex.join(["bash", "-o", "pipefail", "-c", line.replace("kubectl ", kubectl)]), code, tmp_path,
                       stdin)

    assemble(tmp_path)
    for line in commands("Create the configuration and the Secrets"):
        shell(line)
    shell("kubectl apply --validate=strict --filename kubernetes.yaml")

    # No controller manager runs, so create the pod as it would.
    spec = json.loads(shell("kubectl get statefulset loyalkv --output=json"))["spec"]
    pod = {"apiVersion": "v1", "kind": "Pod", **spec["template"]}
    pod["metadata"]["name"] = "loyalkv-0"
    for claim in spec["volumeClaimTemplates"]:
        name = claim["metadata"]["name"]
        claim["metadata"]["name"] = f"{name}-loyalkv-0"
        shell("kubectl create --validate=strict --filename -", stdin=json.dumps(claim))
        pod["spec"]["volumes"].append({"name": name, "persistentVolumeClaim": {"claimName": f"{name}-loyalkv-0"}})
    shell("kubectl create serviceaccount default")
    as_root = json.dumps(pod).replace('"runAsUser": 10001', '"runAsUser": 0')
    assert 'violates PodSecurity "restricted' in shell("kubectl create --filename -", 1, as_root)
    shell("kubectl create --validate=strict --filename -", stdin=json.dumps(pod))

    # Report the init container as running, as a kubelet would, for the page's `kubectl wait`.
    status = {"initContainerStatuses": [{"name": "hold", "state": {"running": {"startedAt": "2026-01-01T00:00:00Z"}}}]}
    shell(f"kubectl patch pod loyalkv-0 --subresource=status --patch '{json.dumps({'status': status})}'")
    shutil.copy(tmp_path / "cluster.toml", tmp_path / "now.toml")
    for line in commands("Start the replica for the first time") + commands("Rotate the replica's key"):
        if not line.startswith(("kubectl exec", "loyal members")):
            shell(line)
    assert list(json.loads(shell("kubectl get secret loyalkv-replica-key --output=json"))["data"]) == ["replica.key"]


@needs_kubernetes
@pytest.mark.parametrize("option", ["", "--governed", pytest.param("--from-etcd", marks=needs_etcd)],
                         ids=["default", "governed", "from_etcd"])
def test_the_kubernetes_demo_passes_its_checks(option):
    shown = rig.run(f"env PATH={rig.PROGRAMS}:{shlex.quote(os.environ['PATH'])} {sys.executable} "
                    f"{rig.ROOT}/script/demo_kubernetes.py {option}")
    assert "Kubernetes saw exactly what was acknowledged" in shown


@pytest.mark.parametrize("option", ["", "--governed"], ids=["default", "governed"])
def test_the_kubernetes_demo_starts_a_cluster_that_accepts_the_keys_of_an_apiserver(tmp_path, option):
    (tmp_path / "kube-apiserver").write_text("""#!/usr/bin/env bash
        [[ "$1" != --version ]] || exec echo Kubernetes v1.34.0
        for key in /registry/health compact_rev_key; do
            curl -fsS "${1#--etcd-servers=}/v3/kv/put" -d '{"key": "'"$(printf $key | base64)"'"}' || exit
        done
        exit 42""")
    (tmp_path / "kube-apiserver").chmod(0o755)
    shown = rig.run(f"env PATH={tmp_path}:{rig.environment()['PATH']} {rig.ROOT}/script/demo_kubernetes.py {option}", 1)
    assert "kube-apiserver exited with code 42" in shown
