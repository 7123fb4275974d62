"""Hosts with a real sshd each, and a laptop that logs in to them, as network namespaces.

Everything runs as an ordinary user who exists only in these namespaces. Each machine has its own home directory, with
keys and an ssh configuration that are generated here."""
import contextlib
import os
import shlex
import shutil
import signal
import subprocess
from pathlib import Path

import network
import rig
from jobs import process_status

USER, UID, HOME, SSH_PORT = "student", 54321, "/srv", 2222
NAMES = ["a", "b", "c", "d"]


def why_not() -> str | None:
    if not all(shutil.which(each, path=rig.environment()["PATH"]) for each in ("ssh", "sshd")):
        return "sshd is not installed; run script/bootstrap servers"
    return network.why_not()


class Machine:
    def __init__(self, directory: Path, host: network.Host, at_end: contextlib.ExitStack) -> None:
        self.directory, self.host, self.home = directory, host, directory / "home"
        (self.home / ".ssh").mkdir(parents=True)
        (directory / "passwd").write_text(f"root:x:0:0::/root:/bin/sh\n{USER}:x:{UID}:{UID}::{HOME}:/bin/sh\n")
        self.key = self.home / ".ssh/key"
        rig.run(f"ssh-keygen -q -t ed25519 -N '' -f {self.key}")
        self.public_key = self.key.with_suffix(".pub").read_text()
        self.mounts = [f"mount --bind {directory}/passwd /etc/passwd", f"mount --bind {self.home} {HOME}"]
        at_end.callback(self.kill_all)

    def write(self, name: str, text: str) -> Path:
        path = self.home / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
        rig.run(f"chown -R {UID}:{UID} {self.home}")
        return path

    def line(self, command: str) -> str:
        """Returns the line that runs a command on this machine. The process ID stays the command's own."""
        script = " && ".join([*self.mounts, f"cd {HOME}", 'exec "$@"'])
        return (f"{self.host.run} unshare --mount sh -c {shlex.quote(script)} sh "
                f"setpriv --reuid {UID} --regid {UID} --clear-groups env --default-signal HOME={HOME} TMPDIR={HOME} "
                f"PATH=/mnt:/usr/bin:/bin:/usr/sbin {command}")

    def processes(self) -> dict[int, str]:
        pids = map(int, rig.run(f"ip netns pids {self.host.namespace}").split())
        return {pid: name for pid in pids if (name := process_status(pid).get("Name"))}

    def replicas(self) -> list[int]:
        return [pid for pid, name in self.processes().items() if name == "loyald"]

    def files(self) -> list[Path]:
        return [path for path in self.home.rglob("*") if ".ssh" not in path.relative_to(self.home).parts]

    def kill_all(self) -> None:
        for pid in self.processes():
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)


class Hosts:
    """The hosts are known to the laptop only by the aliases in NAMES."""

    def __init__(self, directory: Path, at_end: contextlib.ExitStack) -> None:
        self.at_end = at_end
        self.sshd: dict[str, rig.Running] = {}
        switch = network.Network(at_end)
        self.laptop = Machine(directory / "laptop", switch.add(), at_end)
        self.laptop.mounts.insert(0, f"mount --bind {rig.PROGRAMS} /mnt")
        self.machines = {name: Machine(directory / name, switch.add(), at_end) for name in NAMES}
        self.laptop.write(".ssh/config", "".join(
            f"Host {name}\n  HostName {each.host.address}\n" for name, each in self.machines.items())
            + f"Host *\n  Port {SSH_PORT}\n  IdentityFile ~/.ssh/key\n  IdentitiesOnly yes\n")
        self.trust(NAMES)
        for name, each in self.machines.items():
            each.write(".ssh/authorized_keys", self.laptop.public_key)
            each.write(".ssh/sshd_config",
                       f"ListenAddress {each.host.address}:{SSH_PORT}\nHostKey {HOME}/.ssh/key\nPidFile none\n"
                       f"PasswordAuthentication no\nKbdInteractiveAuthentication no\n"
                       f"SetEnv PATH={HOME}/.ssh/bin:/usr/bin:/bin\n")
            self.start_sshd(name)

    def __getitem__(self, name: str) -> Machine:
        return self.machines[name]

    def trust(self, names: list[str]) -> None:
        self.laptop.write(".ssh/known_hosts",
                          "".join(f"[{self[name].host.address}]:{SSH_PORT} {self[name].public_key}" for name in names))

    def start_sshd(self, name: str) -> None:
        log = self[name].directory / "sshd.log"
        log.unlink(missing_ok=True)
        sshd = shutil.which("sshd", path=rig.environment()["PATH"])
        self.sshd[name] = rig.Running(self[name].line(f"{sshd} -D -e -f {HOME}/.ssh/sshd_config"), log, self.at_end)
        self.sshd[name].says("Server listening")

    def loyal(self, line: str, code: int | None = 0) -> str:
        return rig.run(self.laptop.line(f"loyal {line}"), code)

    def start(self, line: str) -> rig.Running:
        """Starts `loyal` in a process group of its own, like a job of an interactive shell."""
        log = self.laptop.directory / "job.log"
        log.unlink(missing_ok=True)
        return rig.Running(self.laptop.line(f"setsid loyal {line}"), log, self.at_end)

    def replica_counts(self) -> list[int]:
        return [len(each.replicas()) for each in self.machines.values()]

    def leftovers(self) -> list[object]:
        return [found for each in self.machines.values() for found in (*each.replicas(), *each.files())]


def press_ctrl_c(process: subprocess.Popen[bytes]) -> None:
    os.killpg(process.pid, signal.SIGINT)
