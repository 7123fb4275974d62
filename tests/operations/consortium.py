"""A cluster of four organisations, each machine a network namespace with a folder of its own. Nothing goes from one
folder to another but public descriptions and cluster files."""
import contextlib
import json
import shutil
from pathlib import Path
from typing import Any

import rig
from network import Host, Network

ORGANISATIONS = ["org-a", "org-b", "org-c", "org-d"]


class Site:
    """A folder on a host: where somebody types."""

    def __init__(self, name: str, parent: Path, host: Host) -> None:
        self.name, self.folder, self.host = name, parent / name, host
        self.key, self.description = self.folder / f"{name}.key", self.folder / f"{name}.toml"
        self.folder.mkdir()

    def run(self, line: str, code: int | None = 0, programs: Path = rig.PROGRAMS) -> str:
        return rig.run(f"{self.host.run} {line}", code, self.folder, programs=programs)


class Desk(Site):
    """Of an organisation's operator, or of an application: a client's key and the first cluster.toml."""

    @property
    def command(self) -> str:
        return f"{self.host.run} loyal --cluster {self.folder} --key {self.key}"

    def loyal(self, line: str, code: int | None = 0) -> str:
        return rig.run(f"{self.command} {line}", code, self.folder)

    def json(self, line: str, code: int | None = 0) -> Any:
        return json.loads(self.loyal(f"-w json {line}", code))


class Machine(Site):
    def __init__(self, name: str, parent: Path, host: Host, at_end: contextlib.ExitStack) -> None:
        super().__init__(name, parent, host)
        self.at_end, self.programs = at_end, rig.PROGRAMS
        self.data, self.log = self.folder / "disk/data", self.folder / "loyald.log"
        self.data.parent.mkdir()
        self.options = self.line = ""
        self.running: rig.Running

    @property
    def loyald(self) -> str:
        return f"loyald --config cluster.toml --key {self.key.name} --data {self.data} {self.options}"

    def start(self, line: str = "") -> None:
        """Another `line` holds for later starts, too."""
        self.line = line or self.line
        self.running = rig.Running(f"{self.host.run} {self.line or self.loyald}", self.log, self.at_end, self.programs)

    def stop(self) -> None:
        assert (code := self.running.stop()) == 0, f"{self.name} ended with {code}"

    def retires(self) -> None:
        assert (code := self.running.wait()) == 72, f"{self.name} ended with {code}"


class Consortium:
    """With `release`, the folder of older programs, these make the cluster and run it. They know no other way than
    `cluster init`, whose keys are then handed out, and no approvals: see `share_approvals`. A governed cluster
    is always assembled."""

    def __init__(self, folder: Path, at_end: contextlib.ExitStack, options: str = "",
                 release: Path | None = None) -> None:
        folder.mkdir(parents=True, exist_ok=True)
        self.folder, self.at_end, self.network = folder, at_end, Network(at_end)
        self.office = self.network.add()
        self.admins = [Desk(f"{name}-admin", folder, self.office) for name in ORGANISATIONS]
        self.admin, self.app = self.admins[0], Desk("app", folder, self.office)
        self.members = {number: self.machine(name) for number, name in enumerate(ORGANISATIONS)}
        self.governed = "--governed" in options
        self.approvals = 1 if release and not self.governed else 3
        shared = Site("shared", folder, self.office)
        if release and not self.governed:
            self._init(shared, options, release)
        else:
            self._assemble(shared, options, release or rig.PROGRAMS)
        for site in [*self.members.values(), *self.admins, self.app]:
            shutil.copy(shared.folder / "cluster/cluster.toml", site.folder)
        shutil.rmtree(shared.folder)
        for machine in self.members.values():
            machine.run(f"{machine.loyald} --init", programs=machine.programs)

    def _assemble(self, shared: Site, options: str, programs: Path) -> None:
        for machine, admin in zip(self.members.values(), self.admins):
            machine.programs = programs
            machine.run(f"loyal key new {machine.name} --host {machine.host.address}", programs=programs)
            (machine.folder / admin.key.name).rename(admin.key)
            shutil.copy(machine.description, shared.folder)
        self.app.run("loyal key new app --client", programs=programs)
        shutil.copy(self.app.description, shared.folder)
        files = " ".join(machine.description.name for machine in self.members.values())
        usual = "--client app.toml=auditor" if self.governed else "--client app.toml=read,write --experiments"
        usual += "" if self.governed else " --ungoverned"
        shared.run(f"loyal cluster assemble cluster {files} {usual} {options}", programs=programs)

    def _init(self, shared: Site, options: str, release: Path) -> None:
        hosts = ",".join(machine.host.address for machine in self.members.values())
        admins = " ".join(f"--client {admin.name}=read,write,admin" for admin in self.admins)
        shared.run(f"loyal cluster init cluster --replicas 4 --hosts {hosts} {admins} --client app=read,write "
                   f"--experiments {options}", programs=release)
        keys = shared.folder / "cluster/keys"
        for number, machine in self.members.items():
            (keys / f"replica-{number}.key").rename(machine.key)
            machine.programs, machine.options = release, f"--id {number}"
        for desk in [*self.admins, self.app]:
            (keys / f"client-{desk.name}.key").rename(desk.key)

    def machine(self, name: str = "") -> Machine:
        host = self.network.add()
        return Machine(name or f"machine-{self.network.made}", self.folder, host, self.at_end)

    def start(self) -> None:
        for machine in self.members.values():
            machine.start()

    def discard(self, machine: Machine) -> None:
        """With its disk and its address. Its log stays."""
        self.network.remove(machine.host)
        machine.running.kill()
        shutil.rmtree(machine.data)

    # ---- Looking

    def is_whole(self) -> bool:
        for machine in self.members.values():
            assert (code := machine.running.process.poll()) is None, f"{machine.name} ended with {code}: {machine.log}"
        status = json.loads(self.admin.loyal("-w json status", None) or "{}")
        return status.get("healthy") is True and status["taking_part"] == status["n"] == len(self.members)

    def becomes_whole(self) -> None:
        rig.soon(self.is_whole, "a cluster in which all take part")

    def primary(self) -> int:
        def named() -> tuple[int, int] | None:
            rows = self.admin.json("status", None)["replicas"]
            return max(((row["view"], row["id"]) for row in rows if row.get("role") == "primary"), default=None)
        return rig.soon(named, "a primary")[1]

    # ---- Changes

    def change(self, words: str) -> None:
        self.agree(f"members {words}")

    def agree(self, line: str) -> None:
        """One proposes, and as many others approve as it takes. The last waits until the change is in force."""
        for admin in self.admins[:self.approvals - 1]:
            line = rig.approval_of(admin.loyal(f"{line} --no-wait", 4))
        self.admins[self.approvals - 1].loyal(f"--timeout {2 * rig.PATIENCE_S}s {line}")

    def share_approvals(self) -> None:
        self.change(f"set approvers={','.join(admin.name for admin in self.admins)} approvals=3")
        self.approvals = 3

    def newcomer(self) -> Machine:
        machine = self.machine()
        machine.run(f"loyal key new {machine.name} --host {machine.host.address} --no-admin-key")
        (machine.folder / "cluster.toml").write_text(self.admin.loyal("members export -"))
        machine.options = f"--join {machine.description.name}"
        machine.start()
        return machine

    def _sent(self, machine: Machine) -> str:
        shutil.copy(machine.description, self.admin.folder)
        return machine.description.name

    def replace(self, number: int) -> None:
        machine = self.newcomer()
        self.change(f"replace {number} {self._sent(machine)}")
        self.members[number] = machine

    def next_key(self, number: int) -> None:
        machine = self.members[number]
        machine.run(f"loyal key next {machine.key.name}")
        key = Path(f"{machine.key}.next").read_bytes()
        self.change(f"replace {number} {self._sent(machine)}")
        rig.soon(lambda: machine.key.read_bytes() == key, "the next key in the place of the old one")

    def add(self, count: int) -> None:
        machines = [self.newcomer() for _ in range(count)]
        self.change("add " + " ".join(map(self._sent, machines)))
        numbers = {member["name"]: member["id"] for member in self.admin.json("members")["members"]}
        self.members |= {numbers[machine.name]: machine for machine in machines}

    def remove(self, numbers: list[int]) -> None:
        self.change(f"remove {' '.join(map(str, numbers))} --fewer-faults --keep-approvers")
        for machine in map(self.members.pop, numbers):
            machine.retires()
            self.discard(machine)
