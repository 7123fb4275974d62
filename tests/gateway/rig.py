"""Servers for the tests, on ports that the kernel picks, and the ways to talk to them."""
import base64
import http.client
import json
import os
import queue
import shutil
import signal
import subprocess
import sys
import threading
import time
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "operations"))
from format_2 import rewrite_as_format_2  # noqa: E402
from reserved_ports import init_on_reserved_ports  # noqa: E402

ROOT = Path(__file__).resolve().parents[2]
PROGRAMS = ROOT / "build/release/bin"
GATEWAY = os.environ.get("LOYAL_GATEWAY", PROGRAMS / "loyal-gateway")  # say, one with sanitizers
ENVIRONMENT = {"PATH": f"{PROGRAMS}:{Path(sys.executable).parent}:/usr/bin:/bin"}
PATIENCE_S = 60
SEED = int(os.environ.get("LOYAL_TEST_SEED", "1"))


def b64(text):
    return base64.b64encode(text.encode("latin-1")).decode()


def prefix(text):
    return {"key": b64(text), "range_end": b64(text[:-1] + chr(ord(text[-1]) + 1))}


def soon(holds):
    end = time.monotonic() + PATIENCE_S
    while not (found := holds()):
        assert time.monotonic() < end, "it did not come about"
        time.sleep(0.02)
    return found


def logged(_capfd, text):
    """Waits for `text` in the captured standard error, and returns all of it. readouterr() could lose a line."""
    def log():
        return os.pread(2, os.fstat(2).st_size, 0).decode()

    soon(lambda: text in log())
    return log()


def run(*words, code=0, stdin=""):
    done = subprocess.run(words, input=stdin, capture_output=True, text=True, env=ENVIRONMENT, timeout=5 * PATIENCE_S)
    assert code in (None, done.returncode), done
    return done.stdout + (done.stderr if code else "")


class Running:
    """A process whose lines are waited for; it ends with its scope."""

    def __init__(self, *words):
        self.process = subprocess.Popen(words, stdout=subprocess.PIPE, text=True, env=ENVIRONMENT)
        self.lines = queue.Queue()
        threading.Thread(target=lambda: list(map(self.lines.put, self.process.stdout)), daemon=True).start()

    def read(self, count=1):
        return [self.lines.get(timeout=PATIENCE_S).strip() for _ in range(count)]

    def stop(self):
        self.process.terminate()
        return self.process.wait(PATIENCE_S)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.process.kill()
        self.process.wait()


class Endpoint:
    def __init__(self, url, pid=None):
        self.url, self.port, self.pid = url, int(url.rpartition(":")[2]), pid
        self.ctl = ["etcdctl", f"--endpoints={url}", "--dial-timeout=60s", "--command-timeout=60s"]

    def etcdctl(self, line, **how):
        return run(*self.ctl, *line.split(), **how)

    def http(self, path, body=None, **headers):
        link = http.client.HTTPConnection("127.0.0.1", self.port, timeout=PATIENCE_S)
        link.request("GET" if body is None else "POST", path, body, {"Connection": "close", **headers})
        return link.getresponse()

    def post(self, path, **request):
        response = self.http(f"/v3/{path}", json.dumps(request))
        return {"http": response.status, **json.load(response)}

    def put(self, key, value="", **more):
        return int(self.post("kv/put", key=b64(key), value=b64(value), **more)["header"]["revision"])

    def fill(self, keys, **more):
        for at in range(0, len(keys), 128):
            puts = [{"request_put": {"key": b64(key), **more}} for key in keys[at:at + 128]]
            assert self.post("kv/txn", success=puts)["succeeded"]

    def metric(self, name):
        lines = self.http("/metrics").read().decode().splitlines()
        return next(float(line.split()[1]) for line in lines if line.startswith(name))


class Cluster:
    def __init__(self, folder, at_end, options="", state_format=3):
        self.folder, self.at_end = folder / "cluster", at_end
        self.kills = 0
        init = "cluster init --replicas 4 --base-port 0 --experiments --client reader=read --client writer=write "
        init_on_reserved_ports(lambda: self.loyal(init + options), self.folder, at_end)
        if state_format == 2:
            rewrite_as_format_2(self.folder)
        at_end.callback(self.loyal, "cluster down")
        self.loyal("cluster up")

    def loyal(self, line, **how):
        return run("loyal", "--cluster", self.folder, *line.split(), **how)

    def gateway(self, *options):
        running = self.at_end.enter_context(
            Running(GATEWAY, "--cluster", self.folder, "--listen=127.0.0.1:0", "--url-file=/dev/stdout", *options))

        def stop():
            assert running.stop() == 0

        self.at_end.callback(stop)
        return Endpoint(running.read()[0], running.process.pid)

    def take_snapshot(self):
        """Restarts all replicas, and keeps a copy of their data for roll_back()."""
        self.loyal("cluster down")
        run("cp", "-a", self.folder / "data", self.folder.parent / "snapshot")
        self.loyal("cluster up")

    def roll_back(self):
        self.loyal("cluster down")
        shutil.rmtree(self.folder / "data")
        (self.folder.parent / "snapshot").rename(self.folder / "data")
        self.loyal("cluster up")

    def kill_primary(self):
        """And starts it again when another one leads."""
        def primaries():
            replicas = json.loads(self.loyal("status -w json", code=None))["replicas"]
            return [each["id"] for each in replicas if each.get("role") == "primary"]

        os.kill(int((self.folder / f"run/replica-{soon(primaries)[0]}.pid").read_text()), signal.SIGKILL)
        self.kills += 1
        self.loyal("lease grant 1s --timeout 60s")
        self.loyal("cluster up")
