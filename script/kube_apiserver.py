"""A real kube-apiserver on a loopback port, for `script/demo kubernetes` and for the tests of the manifest."""
import contextlib
import http.client
import json
import re
import secrets
import shutil
import ssl
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from demo_common import PATIENCE_S, hold_port, wait_for


def find_program(name: str) -> str | None:
    """Looks in PATH, and then in the directory that `script/bootstrap kubernetes` creates."""
    installed = Path(__file__).resolve().parents[1] / "build/kubernetes/bin"
    return shutil.which(name) or shutil.which(name, path=installed)


def require_apiserver() -> str:
    """Returns the path of a kube-apiserver that enables streaming lists by default, or exits with 2."""
    problem = "kube-apiserver is not installed. Put micromamba in PATH, and run `script/bootstrap kubernetes`"
    if program := find_program("kube-apiserver"):
        version = subprocess.run([program, "--version"], capture_output=True, text=True, check=False).stdout
        if [int(number) for number in re.findall(r"\d+", version)[:2]] >= [1, 34]:
            return program
        problem = f"{program} reports the version {version.strip()!r}. Put version 1.34 or later first in PATH"
    print(f"demo: {problem} (see docs/develop/kubernetes.md)", file=sys.stderr)
    sys.exit(2)


class ApiError(Exception):
    """The apiserver returned an error status, either as its response or as an event of a watch."""

    def __init__(self, code: int, text: str) -> None:
        super().__init__(f"status {code}: {text[:500]}")
        self.code = code


class ApiServer:
    """Runs kube-apiserver with its default features, until `at_end` closes. Stores its data at `etcd`."""

    def __init__(self, directory: Path, etcd: str, at_end: contextlib.ExitStack, *more_options: str) -> None:
        self.port, self.token = hold_port(at_end), secrets.token_hex()
        self.log, self.certificate = directory / "log", directory / "apiserver.crt"
        directory.mkdir(0o700)
        (directory / "tokens.csv").write_text(f"{self.token},demo,demo,system:masters\n")
        # The apiserver generates apiserver.crt and apiserver.key. That key also signs service account tokens here.
        options = [f"--etcd-servers={etcd}", "--bind-address=127.0.0.1", f"--secure-port={self.port}",
                   "--advertise-address=127.0.0.1", "--endpoint-reconciler-type=none", "--cert-dir=.",
                   "--token-auth-file=tokens.csv", "--authorization-mode=RBAC",
                   "--service-cluster-ip-range=10.96.0.0/24", "--service-account-issuer=https://loyalkv.invalid",
                   "--service-account-key-file=apiserver.key", "--service-account-signing-key-file=apiserver.key",
                   *more_options]
        with self.log.open("wb") as log:
            self.process = subprocess.Popen([require_apiserver(), *options], cwd=directory, stdout=log, stderr=log)
        at_end.callback(self.process.wait)
        at_end.callback(self.process.kill)
        wait_for("kube-apiserver to become ready", self._is_ready)

    def _is_ready(self) -> bool:
        if self.process.poll() is not None:
            sys.exit(f"kube-apiserver exited with code {self.process.returncode}")
        try:
            return self.text("/readyz") == "ok"
        except (OSError, ApiError):
            return False

    def _send(self, method: str, path: str, body: object = None) -> http.client.HTTPResponse:
        context = ssl.create_default_context(cafile=self.certificate)
        connection = http.client.HTTPSConnection("127.0.0.1", self.port, timeout=PATIENCE_S, context=context)
        connection.request(method, path, None if body is None else json.dumps(body), {
            "Authorization": f"Bearer {self.token}", "Content-Type": "application/json", "Connection": "close"})
        response = connection.getresponse()
        if response.status >= 300:
            raise ApiError(response.status, f"{method} {path}: {response.read().decode()}")
        return response

    def text(self, path: str) -> str:
        return self._send("GET", path).read().decode()

    def call(self, method: str, path: str, body: object = None) -> Any:
        return json.load(self._send(method, path, body))

    def watch(self, path: str, query: str) -> Iterator[Any]:
        """Yields the events of a watch."""
        with self._send("GET", f"{path}?watch=true&{query}") as response:
            for event in map(json.loads, response):
                if event["type"] == "ERROR":
                    raise ApiError(event["object"]["code"], event["object"]["message"])
                yield event

    def metric(self, name: str, **labels: str) -> float:
        """Returns the sum of the series that have these labels."""
        return sum(float(line.split()[-1]) for line in self.text("/metrics").splitlines()
                   if line.startswith(name + "{") and all(f'{key}="{value}"' in line for key, value in labels.items()))
