"""One replica of a cluster's folder, as its operator sees it: local file, SIGHUP, logs."""
import json
import os
import signal
from pathlib import Path
from typing import Any

from rig import Cluster, run, soon


class Local:
    def __init__(self, cluster: Cluster, number: int = 0) -> None:
        self.cluster, self.number = cluster, number
        self.file = cluster.folder / f"replica-{number}.local.toml"
        self.log = cluster.folder / f"run/replica-{number}.log"
        self.audit = cluster.folder / f"replica-{number}.audit.jsonl"

    def pid(self) -> int:
        return int(self.log.with_suffix(".pid").read_text())

    def reload(self, settings: str | None = None) -> str:
        """What the log says of it."""
        if settings is not None:
            self.file.write_text(settings)
        before = len(self.log.read_text()) if self.log.exists() else 0
        os.kill(self.pid(), signal.SIGHUP)
        soon(lambda: self.log.exists() and "event=hangup" in self.log.read_text()[before:], "event=hangup")
        return self.log.read_text()[before:]

    def audit_to_file(self, *prefixes: str) -> str:
        return f'[audit]\nfile = "{self.audit.name}"\nprefixes = {json.dumps(prefixes)}\n'

    def entries(self, event: str | None = None, **fields: Any) -> list[Any]:
        lines = self.audit.read_text().split("\n")[:-1] if self.audit.exists() else []
        wanted = fields | ({"event": event} if event else {})
        return [each for each in map(json.loads, lines) if wanted.items() <= each.items()]

    def entry(self, event: str, **fields: Any) -> Any:
        return soon(lambda: self.entries(event, **fields), f"{event} {fields} in {self.audit}")[-1]


def certificate(folder: Path, name: str, authority: str = "", days: int = 30) -> None:
    """NAME.pem and NAME.key, for 127.0.0.1."""
    signed = f"-CA {authority}.pem -CAkey {authority}.key -addext subjectAltName=IP:127.0.0.1" if authority else ""
    run(f"openssl req -x509 -newkey ec -pkeyopt group:P-256 -noenc -subj /CN={name} -keyout {name}.key "
        f"-out {name}.pem -days {days} {signed}", cwd=folder)


def edit(file: Path, old: str, new: str) -> int:
    """Its first occurrence; gives the line."""
    text = file.read_text()
    file.write_text(text.replace(old, new, 1))
    return text[:text.index(old)].count("\n") + 1
