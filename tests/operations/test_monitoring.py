"""Tests the files in docs/monitoring without a cluster. test_alarms.py tests them against a running cluster."""
import re
import shutil
from pathlib import Path
from typing import Any

import pytest
import yaml

import rig
from monitor import MONITORING
from runbook import RUNBOOKS

HERE = rig.ROOT / "tests/operations"


def load_yaml(path: Path) -> Any:
    """Loads every scalar as a string, because promtool's series notation "0x2" is not a hexadecimal number."""
    return yaml.load(path.read_text(), yaml.BaseLoader)


RULES = [rule for group in load_yaml(MONITORING / "rules.yml")["groups"] for rule in group["rules"]]
PROMTOOL = shutil.which("promtool")
needs_promtool = pytest.mark.skipif(not PROMTOOL, reason="prometheus is not installed")


@needs_promtool
def test_the_alert_rules_pass_their_promtool_tests():
    rig.run(f"{PROMTOOL} check rules --lint-fatal {MONITORING}/rules.yml")
    rig.run(f"{PROMTOOL} test rules {HERE}/rules_test.yml")


def with_faulty_twin(case: dict[str, Any], forged_labels: set[str]) -> dict[str, Any]:
    """Adds to a case of rules_test.yml a faulty replica that repeats each series of replica a, with extra labels.
    Both replicas must raise the case's alerts, with the same labels."""
    forged = [{**each, "series": each["series"].replace('instance="a"', f'instance="faulty", {label}="{value}"')}
              for each in case["input_series"] if 'instance="a"' in each["series"]
              for label in sorted(forged_labels) for value in "xy"]
    checks = []
    for check in case["alert_rule_test"]:
        samples = [{"value": 1, "labels": "ALERTS{%s}" % ", ".join(f'{name}="{value}"' for name, value in {
            **alert["exp_labels"], "alertname": check["alertname"], "alertstate": "firing", "instance": instance
        }.items())} for alert in check.get("exp_alerts", []) for instance in ("a", "faulty")]
        checks.append({"expr": f'ALERTS{{alertname="{check["alertname"]}", alertstate="firing"}}',
                       "eval_time": check["eval_time"], "exp_samples": samples})
    return {"interval": case["interval"], "input_series": case["input_series"] + forged, "promql_expr_test": checks}


@needs_promtool
@pytest.mark.parametrize("rule", RULES, ids=lambda rule: rule["alert"])
def test_forged_metric_labels_neither_suppress_an_alert_nor_appear_in_its_labels(
        rule: dict[str, Any], tmp_path: Path) -> None:
    cases = [case for case in load_yaml(HERE / "rules_test.yml")["tests"]
             if case["input_series"] and any(check["alertname"] == rule["alert"] and "exp_alerts" in check
                                             for check in case["alert_rule_test"])]
    assert cases, "rules_test.yml has no case in which this alert fires"
    forged_labels = {"alertname", "alertstate", "anything", *rule["labels"]}
    (tmp_path / "rules.yml").write_text(yaml.safe_dump({"groups": [{"name": "one", "rules": [rule]}]}))
    (tmp_path / "test.yml").write_text(yaml.safe_dump({
        "rule_files": ["rules.yml"], "evaluation_interval": "1m",
        "tests": [with_faulty_twin(case, forged_labels) for case in cases]}))
    rig.run(f"{PROMTOOL} test rules {tmp_path}/test.yml")


def test_each_alert_has_a_runbook_and_tests():
    rules = (MONITORING / "rules.yml").read_text()
    alerts = re.findall(r"- alert: (\w+).*?runbook: (\S+)", rules, re.S)
    assert len(alerts) == rules.count("- alert:")
    for alert, page in alerts:
        assert alert in (RUNBOOKS / page).read_text().splitlines()[0]
        assert f"`{alert}`" in (MONITORING.parent / "operate/monitoring.md").read_text()
        assert f"alertname: {alert}\n" in (HERE / "rules_test.yml").read_text()
        assert f'raises("{alert}")' in (HERE / "test_alarms.py").read_text()
