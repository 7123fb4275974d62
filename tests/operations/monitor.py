"""One organisation's Prometheus, with the files of docs/monitoring: only the waiting is shorter."""
import contextlib
import json
import re
import secrets
import shlex
import shutil
from typing import Any

import rig
from consortium import Machine, Site

MONITORING = rig.ROOT / "docs/monitoring"
NEW_KEY = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"


class Monitor:
    """Scrapes `machine`, which is not started yet, from another host: over TLS and with a token."""

    def __init__(self, site: Site, machine: Machine, at_end: contextlib.ExitStack) -> None:
        self.site, self.machine = site, machine
        site.run(f"openssl req -x509 {NEW_KEY} -subj /CN=authority -keyout ca.key -out loyalkv-ca.pem")
        self.issue("http.pem", "http-key.pem", days=90)
        (site.folder / "loyalkv.token").touch(0o600)
        (site.folder / "loyalkv.token").write_text(secrets.token_hex(32))
        shutil.copy(site.folder / "loyalkv.token", machine.folder)
        (machine.folder / f"{machine.name}.local.toml").write_text(
            f'[http]\nlisten = "{machine.host.address}"\ncertificate_file = "http.pem"\nkey_file = "http-key.pem"\n'
            'token_file = "loyalkv.token"\n[key]\nmax_age = "365d"\n')
        rules = re.sub(r"for: \w+", "for: 1s", (MONITORING / "rules.yml").read_text())
        (site.folder / "rules.yml").write_text(re.sub(r"(_pending_seconds\S* >) \d+", r"\1 1", rules))
        settings, optional_jobs = (MONITORING / "prometheus.yml").read_text().split("# - job_name", 1)
        settings += "- job_name" + optional_jobs.replace("# ", "")
        (site.folder / "prometheus.yml").write_text(
            settings.replace("15s", "1s").replace("a.example", machine.host.address))
        rig.Running(f"{site.host.run} prometheus --config.file prometheus.yml --storage.tsdb.path data "
                    "--web.listen-address 127.0.0.1:9090", site.folder / "prometheus.log", at_end)

    def issue(self, certificate: str, key: str, days: int) -> None:
        folder = self.machine.folder
        self.site.run(f"openssl req -x509 -CA loyalkv-ca.pem -CAkey ca.key {NEW_KEY} -days {days} -subj /CN=replica "
                      f"-addext subjectAltName=IP:{self.machine.host.address} -addext basicConstraints=CA:false "
                      f"-keyout {folder / key} -out {folder / certificate}")

    def query(self, expression: str) -> list[Any]:
        text = self.site.run(f"curl --silent --data-urlencode {shlex.quote('query=' + expression)} "
                             "http://127.0.0.1:9090/api/v1/query", None)
        if not text.startswith("{"):  # it is still starting
            return []
        answer = json.loads(text)
        assert answer["status"] == "success", f"{expression}: {answer}"
        return list(answer["data"]["result"])

    def raises(self, alarm: str) -> list[dict[str, str]]:
        """Waits for it; the labels of each that fires."""
        found = rig.soon(lambda: self.query(f'ALERTS{{alertname="{alarm}", alertstate="firing"}}'), alarm)
        return [each["metric"] for each in found]

    def falls_silent(self) -> None:
        try:
            rig.soon(lambda: self.query("up == 1 unless on () ALERTS"))
        except AssertionError:
            raise AssertionError(f"no silence: {self.query('ALERTS or up or loyal_reason')}") from None
