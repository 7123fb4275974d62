"""Types the commands of a page in docs/operate/runbooks, where their prompts say."""
import contextlib
import os
import re
import shlex
import shutil
import signal
import string
import subprocess
from collections.abc import Sequence
from pathlib import Path

import rig
from consortium import Consortium, Desk, Machine, Site

RUNBOOKS = rig.ROOT / "docs/operate/runbooks"


def commands(page: str, heading: str) -> list[tuple[str, str]]:
    section = (RUNBOOKS / page).read_text().split(f"\n## {heading}\n")[1].split("\n## ")[0]
    found = re.findall(r"^(\w+)\$ (.*)$", section, re.M)
    assert found, f"{page} has no commands under {heading}"
    return found


def stand_in(words: list[str], machine: Machine) -> str | None:
    """For the programs that manage a whole machine."""
    match words:
        case ["systemctl", "reload", _]:
            machine.running.process.send_signal(signal.SIGHUP)
        case ["systemctl", "start" | "stop" | "restart" as verb, _]:
            with contextlib.suppress(subprocess.TimeoutExpired):
                machine.running.process.terminate()
                machine.running.process.wait(5)
            machine.running.kill()
            if verb != "stop":
                machine.start()
        case ["journalctl", "-u", _, "-n", count]:
            return "\n".join(machine.log.read_text().splitlines()[-int(count):])
        case ["apt", "install", _]:
            machine.stop()
            machine.programs = rig.PROGRAMS
            machine.start()
        case ["lvextend", *_]:
            rig.run(f"mount -o remount,size=10G {machine.data.parent}")
        case ["chronyc", "makestep"]:
            pass  # the clock was wrong for that process alone
        case ["loyald", *options] if "--check" not in options:
            machine.start(shlex.join(words))
        case _:
            return None
    return ""


class Operators:
    """Of all organisations. "Your" replica is number 0."""

    def __init__(self, cluster: Consortium) -> None:
        self.cluster = cluster
        self.sent: dict[str, Path] = {}
        self.waiting: list[subprocess.Popen[bytes]] = []

    def follow(self, page: str, heading: str, peer: Sequence[Machine] = (), new: Sequence[Machine] = (),
               only: slice = slice(None), code: int | None = 0, **variables: object) -> str:
        """All that the commands printed."""
        sites: dict[str, Sequence[Site]] = {"admin": [self.cluster.admin], "others": self.cluster.admins[1:3],
                                            "replica": [self.cluster.members[0]], "peer": peer, "new": new}
        printed = ""
        for prompt, line in commands(page, heading)[only]:
            assert sites[prompt], f"nobody is there to type {prompt}$ {line}"
            for site in sites[prompt]:
                own = {"ME": site.name, "KEY": site.key.name, "DATA": site.data, "NEW": site.name,
                       "HOST": site.host.address} if isinstance(site, Machine) else {}
                printed += self._type(shlex.split(string.Template(line).substitute(own, **variables)), site, code)
            while self.waiting and prompt == "others":
                process = self.waiting.pop()
                printed += process.communicate(timeout=2 * rig.PATIENCE_S)[0].decode()
                assert process.returncode == 0, f"{process.args!r}: exit {process.returncode}\n{printed}"
        if exported := self.sent.pop("now.toml", None):
            exported.unlink()  # so that the next one can be written
        return printed

    def _type(self, words: list[str], site: Site, code: int | None) -> str:
        for word in words:
            if word in self.sent and self.sent[word].parent != site.folder:
                shutil.copy(self.sent[word], site.folder)
        if isinstance(site, Machine) and (printed := stand_in(words, site)) is not None:
            return printed
        settings = f"LOYAL_CLUSTER={site.folder} LOYAL_KEY={site.key}" if isinstance(site, Desk) else ""
        line = f"env {settings} {shlex.join(words)}"
        if words[1:3] in (["members", "replace"], ["members", "set"], ["members", "approve"], ["propose", "compact"]):
            self._begin(line, site)
            if words[2] != "approve":
                rig.soon(lambda: self.waiting[-1].poll() is not None or self._is_proposed(), "a proposal")
            return ""
        before = self._public_files(site)
        printed = site.run(line, None if words[1] in ("status", "--check") else code)
        self.sent |= {file.name: file for file, _ in self._public_files(site) - before}
        return printed

    def _is_proposed(self) -> bool:
        return bool(self.cluster.admin.json("members")["changes"])

    def _begin(self, line: str, site: Site) -> None:
        """At a terminal of its own, where somebody answers "yes"."""
        keyboard, terminal = os.openpty()
        os.write(keyboard, b"yes\n")
        process = subprocess.Popen(shlex.split(f"{site.host.run} {line}"), stdin=terminal, stdout=subprocess.PIPE,
                                   stderr=subprocess.STDOUT, cwd=site.folder, env=rig.environment())
        os.close(terminal)
        self.cluster.at_end.callback(os.close, keyboard)
        self.cluster.at_end.callback(process.wait)
        self.cluster.at_end.callback(process.kill)
        self.waiting.append(process)

    @staticmethod
    def _public_files(site: Site) -> set[tuple[Path, bytes]]:
        return {(file, file.read_bytes()) for file in site.folder.iterdir()
                if file.suffix in (".toml", ".json") and file.name != "cluster.toml"}
