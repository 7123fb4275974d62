"""Runs the pod of a StatefulSet without Kubernetes, with the user, files and mounts that a kubelet would give it.

The node is a network namespace that has only a loopback interface. In place of the image, a container gets this
machine's /usr and the programs under test. Needs root.
"""
import contextlib
import os
import shlex
import signal
import subprocess
import tempfile
from pathlib import Path
from typing import Any

import rig

# The files of each ConfigMap and Secret, by ("configMap" or "secret", name).
Objects = dict[tuple[str, str], dict[str, bytes]]


class Node:
    """A network namespace in which `names` resolve to 127.0.0.2. A server on 127.0.0.1 is unreachable there, as it is
    at a pod's address."""

    def __init__(self, directory: Path, names: list[str], at_end: contextlib.ExitStack) -> None:
        self.hosts = directory / "hosts"
        self.hosts.write_text(f"127.0.0.1 localhost\n127.0.0.2 {' '.join(names)}\n")
        script = f"ip link set lo up && mount --bind {self.hosts} /etc/hosts && echo ready && exec sleep infinity"
        holder = rig.Running(f"unshare --net --mount sh -c '{script}'", directory / "node.log", at_end)
        holder.says("ready")
        self.run = f"nsenter --target {holder.process.pid} --net --mount --wd=."  # a prefix for commands


def project(directory: Path, files: dict[str, bytes], mode: int, group: int) -> None:
    """Writes or updates a ConfigMap or Secret volume: each file is a link through ..data, which changes atomically."""
    directory.mkdir(exist_ok=True)
    version = Path(tempfile.mkdtemp(prefix="..", dir=directory))
    for name, content in files.items():
        (version / name).write_bytes(content)
    for path, bits in [(directory, 0o3777), (version, 0o2755), *((version / name, mode | 0o440) for name in files)]:
        os.chown(path, 0, group)
        path.chmod(bits)
    (directory / "..data_tmp").symlink_to(version.name)
    (directory / "..data_tmp").replace(directory / "..data")
    linked = {path.name for path in directory.iterdir() if not path.name.startswith("..")}
    for name in files.keys() - linked:
        (directory / name).symlink_to(f"..data/{name}")
    for name in linked - files.keys():
        (directory / name).unlink()


def give_to_group(volume: Path, group: int) -> None:
    """Applies an fsGroup to a persistent volume."""
    for path in [volume, *volume.rglob("*")]:
        os.chown(path, -1, group)
        path.chmod(path.stat().st_mode | (0o2770 if path.is_dir() else 0o660))


class Pod:
    def __init__(self, stateful_set: Any, objects: Objects, node: Node, directory: Path,
                 at_end: contextlib.ExitStack) -> None:
        self.objects, self.node, self.directory, self.at_end = objects, node, directory, at_end
        self.name = stateful_set["metadata"]["name"] + "-0"
        self.spec = stateful_set["spec"]["template"]["spec"]
        self.security = self.spec["securityContext"]
        self.claims = [claim["metadata"]["name"] for claim in stateful_set["spec"]["volumeClaimTemplates"]]
        self.containers = {each["name"]: each for each in self.spec["initContainers"] + self.spec["containers"]}
        self.running: dict[str, rig.Running] = {}
        (directory / "root").mkdir(parents=True)

    def create(self) -> None:
        """Mounts the volumes and starts the init container. The fsGroup is applied every time, the stricter case."""
        for claim in self.claims:
            (self.directory / claim / "lost+found").mkdir(0o700, parents=True, exist_ok=True)
            give_to_group(self.directory / claim, self.security["fsGroup"])
        self.update_volumes()
        self._start(*self.spec["initContainers"])

    def update_volumes(self) -> None:
        for volume in self.spec["volumes"]:
            kind = "secret" if "secret" in volume else "configMap"
            source = volume[kind]
            key = (kind, source["secretName" if kind == "secret" else "name"])
            files = self.objects.get(key, {}) if source.get("optional") else self.objects[key]
            project(self.directory / volume["name"], files, source.get("defaultMode", 0o644), self.security["fsGroup"])

    def start_containers(self) -> None:
        """Waits for the init container to succeed, and starts the others."""
        init = self.running.pop(self.spec["initContainers"][0]["name"])
        assert init.wait() == 0, init.log.read_text()
        for container in self.spec["containers"]:
            self._start(container)

    def delete(self) -> dict[str, int]:
        """Sends SIGTERM to each container, and returns their exit codes."""
        for name in self.running:
            self.signal(name, signal.SIGTERM)
        return {name: self.running.pop(name).wait() for name in list(self.running)}

    def signal(self, name: str, number: int) -> None:
        os.kill(self._pid(name), number)

    def exec(self, name: str, words: list[str]) -> subprocess.CompletedProcess[str]:
        assert self.running[name].process.poll() is None, self.running[name].log.read_text()
        line = f"nsenter --target {self._pid(name)} --net --mount --pid --root --wd {self._as_user(name, words)}"
        return subprocess.run(shlex.split(line), env=rig.environment(), capture_output=True, text=True,
                              timeout=rig.PATIENCE_S)

    def probe(self, name: str, kind: str) -> bool:
        """A container without a probe of this kind passes."""
        probe = self.containers[name].get(f"{kind}Probe")
        return not probe or self.exec(name, probe["exec"]["command"]).returncode == 0

    def passes(self, kind: str) -> bool:
        return all(self.probe(container["name"], kind) for container in self.spec["containers"])

    def _pid(self, name: str) -> int:
        return int((self.directory / f"{name}.pid").read_text())

    def _as_user(self, name: str, words: list[str]) -> str:
        fields = {"metadata.name": self.name}
        settings = [f"{each['name']}={each.get('value') or fields[each['valueFrom']['fieldRef']['fieldPath']]}"
                    for each in self.containers[name].get("env", [])]
        return ("setpriv --reuid {runAsUser} --regid {runAsGroup} --groups {fsGroup} ".format(**self.security)
                + "--no-new-privs --bounding-set -all --pdeathsig keep "
                + shlex.join(["env", "-i", "PATH=/programs:/usr/bin", "HOME=/", *settings, *words]))

    def _start(self, container: Any) -> None:
        name = container["name"]
        assert container["securityContext"]["readOnlyRootFilesystem"]
        mounts = [(Path(path), path, True) for path in ("/usr", "/dev/null", "/dev/urandom")]
        mounts += [(rig.PROGRAMS, "/programs", True), (self.node.hosts, "/etc/hosts", True)]
        mounts += [(self.directory / each["name"], each["mountPath"], each.get("readOnly", False))
                   for each in container["volumeMounts"]]
        # /proc is still the machine's at first, so it gives the process ID that is valid outside the container.
        script = [f"read -r pid _ < /proc/self/stat; echo $pid > {self.directory}/{name}.pid",
                  f"mount -t tmpfs -o mode=755 none {self.directory}/root", f"cd {self.directory}/root",
                  "mkdir dev etc proc", "mount -t proc none proc", "ln -s usr/bin usr/sbin usr/lib usr/lib64 ."]
        for source, target, read_only in mounts:
            script += [f"{'mkdir -p' if source.is_dir() else 'touch'} .{target}",
                       f"mount --bind -o {'ro' if read_only else 'rw'} {source} .{target}"]
        script += ["mount -o remount,bind,ro .",
                   f"exec chroot . sh -c 'echo started; exec \"$@\"' sh {self._as_user(name, container['command'])}"]
        log = self.directory / f"{name}.log"
        log.unlink(missing_ok=True)
        line = f"{self.node.run} unshare --mount --pid --kill-child sh -ec {shlex.quote('; '.join(script))}"
        # A container's output is a pipe.
        self.running[name] = rig.Running(shlex.join(["bash", "-c", f"exec {line} &> >(cat)"]), log, self.at_end)
        self.running[name].says("started")
