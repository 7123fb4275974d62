"""What the demos of etcd applications share: a LoyalKV cluster in a temporary directory, and its faults."""
import contextlib
import json
import os
import signal
import socket
import subprocess
import sys
import tempfile
import time
import tomllib
from collections.abc import Callable
from pathlib import Path
from typing import Any

PATIENCE_S = 180
BEGAN = time.monotonic()


def tell(text: str) -> None:
    print(f"[{time.monotonic() - BEGAN:5.1f} s] {text}", flush=True)


def wait_for(what: str, holds: Callable[[], object]) -> None:
    end = time.monotonic() + PATIENCE_S
    while not holds():
        if time.monotonic() > end:
            sys.exit(f"timed out after {PATIENCE_S} s waiting for {what}")
        time.sleep(0.2)


def hold_port(at_end: contextlib.ExitStack, port: int = 0) -> int:
    """Returns `port` or a free one, and keeps it bound without listening so that no outgoing connection takes it."""
    holder = at_end.enter_context(socket.socket())
    holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    holder.bind(("127.0.0.1", port))
    return int(holder.getsockname()[1])


def loyal(*words: str) -> Any:
    done = subprocess.run(["loyal", "-w", "json", *words], stdout=subprocess.PIPE, check=words[0] != "status")
    return json.loads(done.stdout)


def primary() -> int | None:
    claims = [(each["view"], int(each["id"])) for each in loyal("status")["replicas"] if each.get("role") == "primary"]
    return max(claims)[1] if claims else None


class Cluster:
    """Seven replicas and a gateway. A Byzantine replica and a killed one are two faults, which four cannot tolerate."""

    def __init__(self, stage: Path, at_end: contextlib.ExitStack, client: str, prefix: str,
                 snapshot: Path | None = None, gateway_port: int = 0, account: str | None = None) -> None:
        """`client` may use all keys if `prefix` is empty, or if the cluster starts from an etcd snapshot, whose
        leases it then owns. The gateway also serves the local `account`."""
        self.stage = stage
        self.traitor: int | None = None
        shape = ["--replicas", "7", "--experiments", "--base-port", "0"]
        if snapshot:
            loyal("restore", str(snapshot), str(stage / "cluster"), *shape, "--client", f"{client}=read,write",
                  "--lease-owner", client)
        else:
            loyal("cluster", "init", *shape)
        at_end.callback(loyal, "cluster", "down")
        loyal("cluster", "up")
        if not snapshot:
            keys = ["--prefix", prefix] if prefix else ["--all"]
            loyal("auth", "add-client", client, "--rights", "read,write", *keys)
        started = loyal("cluster", "up", "--gateway", "--as", client, "--gateway-listen", f"127.0.0.1:{gateway_port}",
                        *(["--gateway-allow-accounts", account] if account else []))
        self.pids: list[int] = [replica["pid"] for replica in started["replicas"]]
        self.gateway: str = started["gateway"]["url"]
        tell(f"Started seven replicas, which tolerate two faulty ones, and an etcd gateway at {self.gateway}.")

    def betray(self) -> None:
        """Makes the primary Byzantine. Retries if the primary rotates before it is convicted."""
        while self.traitor is None:
            chosen = primary() or 0
            loyal("fault", "set", str(chosen), "byzantine", "equivocate", "lie-to-clients")
            wait_for("a new primary", lambda: loyal("put", "noise", "1", "--timeout", "60s") and primary() != chosen)
            logs = self.stage.glob("cluster/run/*.log")
            if any(f"event=accuse culprit={chosen} " in log.read_text() for log in logs):
                self.traitor = chosen
            else:
                loyal("fault", "set", str(chosen), "none")
        tell(f"Replica {self.traitor} equivocated as the primary and is convicted. It keeps sending false responses.")

    def kill_primary(self) -> int:
        """Kills the primary and returns its ID. Waits for a correct primary, so that this is a second fault."""
        def kill() -> bool:
            victim = primary()
            if victim is not None and victim != self.traitor:
                os.kill(self.pids[victim], signal.SIGKILL)
                killed.append(victim)
            return bool(killed)

        killed: list[int] = []
        wait_for("a correct primary", kill)
        return killed[0]


class GovernedCluster(Cluster):
    """Four organizations with a replica each. org-a owns `prefixes`, and runs the gateway for its `client`. A governed
    cluster allows no fault injection, so betray() fails."""

    def __init__(self, stage: Path, at_end: contextlib.ExitStack, client: str, prefixes: list[str]) -> None:
        def start(name: str, *words: str) -> int:
            with (directory / f"run/{name}.log").open("wb") as log:
                process = at_end.enter_context(subprocess.Popen(words, cwd=directory, stdout=log, stderr=log))
            at_end.callback(process.kill)
            return process.pid

        self.stage, self.traitor, self.pids = stage, None, []
        directory, names = stage / "cluster", [f"org-{letter}" for letter in "abcd"]
        (directory / "run").mkdir(parents=True)
        for name in names:
            loyal("key", "new", name, "--host", "127.0.0.1", "--base-port", "0", "--out", str(directory))
            description = tomllib.loads((directory / f"{name}.toml").read_text())
            for port in ("peer_port", "client_port", "http_port"):
                hold_port(at_end, description[port])
        loyal("cluster", "assemble", str(directory), *(f"{directory}/{name}.toml" for name in names), "--governed",
              "--set", f"prefixes.org-a={','.join(prefixes)}")
        for name in names:
            replica = ["loyald", "--config", "cluster.toml", "--key", f"{name}.key", "--data", f"{name}-data"]
            subprocess.run([*replica, "--init"], cwd=directory, stdout=subprocess.DEVNULL, check=True)
            self.pids.append(start(name, *replica))
        os.environ["LOYAL_KEY"] = str(directory / "org-a-admin.key")
        loyal("auth", "add-client", client, "--rights", "read,write", "--prefix", prefixes[0], "--timeout", "60s")
        for prefix in prefixes[1:]:
            loyal("auth", "grant", client, "read,write", "--prefix", prefix, "--timeout", "60s")
        url = directory / "run/gateway.url"
        start("gateway", "loyal-gateway", f"--as={client}", "--ignore-compact", "--listen=127.0.0.1:0",
              f"--url-file={url}")
        wait_for("the gateway to listen", lambda: url.exists() and url.read_text())
        self.gateway = url.read_text().strip()
        tell(f"Started a governed cluster of four organizations, and org-a's etcd gateway at {self.gateway}.")


def run_demo(show: Callable[[Path, contextlib.ExitStack], None], logs: str) -> None:
    """Runs `show` in a temporary directory. If it fails, prints the end of the gateway's log and of those in `logs`."""
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
    with contextlib.ExitStack() as at_end:
        stage = Path(at_end.enter_context(tempfile.TemporaryDirectory(prefix="loyal-demo.")))
        stage.chmod(0o711)
        os.environ["LOYAL_CLUSTER"] = str(stage / "cluster")
        os.environ.pop("LOYAL_KEY", None)
        try:
            show(stage, at_end)
        except (SystemExit, Exception):
            for log in [*stage.glob(logs), *stage.glob("cluster/run/gateway.log")]:
                print(log, *log.read_text().splitlines()[-25:], sep="\n  ", file=sys.stderr)
            raise
