"""A pytest plugin that names the skipped tests and prints the totals as the last line, for script/test."""
import pytest


def pytest_unconfigure(config: pytest.Config) -> None:
    stats = getattr(config.pluginmanager.get_plugin("terminalreporter"), "stats", {})
    for report in stats.get("skipped", []):
        _, _, reason = report.longrepr
        print(f"skipped: {report.nodeid}: {' '.join(reason.removeprefix('Skipped: ').split())}")
    passed, failed, errors, skipped = (len(stats.get(kind, [])) for kind in ("passed", "failed", "error", "skipped"))
    print(f"{passed} passed, {failed + errors} failed, {skipped} skipped")
