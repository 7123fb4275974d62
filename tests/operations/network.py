"""Machines as network namespaces, on a switch that has a namespace of its own: nothing of the host's network is
touched, and nothing can leave. Needs root and iproute2."""
import contextlib
import functools
import os
import secrets
import subprocess

import rig


@functools.cache
def why_not() -> str | None:
    """Why there can be no such network here."""
    if os.geteuid() != 0:
        return "network namespaces need root"
    try:
        with contextlib.ExitStack() as at_end:
            Network(at_end).add()
    except (AssertionError, OSError) as error:
        return f"network namespaces cannot be made here: {error}"
    return None


class Host:
    def __init__(self, namespace: str, port: str, address: str) -> None:
        self.namespace, self.port, self.address = namespace, port, address
        self.run = f"ip netns exec {namespace}"  # before a command; the process id stays the command's own


class Network:
    def __init__(self, at_end: contextlib.ExitStack) -> None:
        self.switch = f"loyal-{secrets.token_hex(3)}"
        self.namespaces: list[str] = []
        self.made = 0
        at_end.callback(self._remove_all)
        self._add_namespace(self.switch)
        for bridge in ("joined", "apart"):
            rig.run(f"ip -n {self.switch} link add {bridge} up type bridge")

    def add(self) -> Host:
        """With an address that nobody had before, of the range for tests (RFC 2544)."""
        self.made += 1
        host = Host(f"{self.switch}-{self.made}", f"port{self.made}",
                    f"198.18.{self.made // 250}.{self.made % 250 + 1}")
        self._add_namespace(host.namespace)
        rig.run(f"ip -n {self.switch} link add {host.port} up master joined type veth "
                f"peer name eth0 netns {host.namespace}")
        rig.run(f"ip -n {host.namespace} -batch -",
                stdin=f"address add {host.address}/16 dev eth0\nlink set eth0 up\nlink set lo up\n")
        return host

    def remove(self, host: Host) -> None:
        """From now on nothing answers at its address, not even with a refusal."""
        rig.run(f"ip -n {self.switch} link delete {host.port}")
        rig.run(f"ip netns delete {host.namespace}")
        self.namespaces.remove(host.namespace)

    def part(self, hosts: list[Host]) -> None:
        """They reach only each other. Packets are lost without a word, as behind a switch that failed."""
        self._plug(hosts, "apart")

    def join(self, hosts: list[Host]) -> None:
        self._plug(hosts, "joined")

    def _plug(self, hosts: list[Host], bridge: str) -> None:
        rig.run(f"ip -n {self.switch} -batch -", stdin="".join(f"link set {h.port} master {bridge}\n" for h in hosts))

    def _add_namespace(self, name: str) -> None:
        self.namespaces.append(name)
        rig.run(f"ip netns add {name}")

    def _remove_all(self) -> None:
        for name in self.namespaces:
            subprocess.run(["ip", "netns", "delete", name], env=rig.environment(), stderr=subprocess.DEVNULL)
