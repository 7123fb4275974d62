"""The files of docs/monitoring by themselves; test_alarms.py has them look at a cluster."""
import re
import shutil

import pytest

import rig
from monitor import MONITORING
from runbook import RUNBOOKS

HERE = rig.ROOT / "tests/operations"


@pytest.mark.skipif(not shutil.which("promtool"), reason="prometheus is not installed")
def test_rules():
    rig.run(f"promtool check rules --lint-fatal {MONITORING}/rules.yml")
    rig.run(f"promtool test rules {HERE}/rules_test.yml")


def test_each_alarm_has_its_page_and_its_tests():
    rules = (MONITORING / "rules.yml").read_text()
    alarms = re.findall(r"- alert: (\w+).*?runbook: (\S+)", rules, re.S)
    assert len(alarms) == rules.count("- alert:")
    for alarm, page in alarms:
        assert alarm in (RUNBOOKS / page).read_text().splitlines()[0]
        assert f"`{alarm}`" in (MONITORING / "README.md").read_text()
        assert f"alertname: {alarm}\n" in (HERE / "rules_test.yml").read_text()
        assert f'raises("{alarm}")' in (HERE / "test_alarms.py").read_text()
