"""A pytest plugin that prints the totals as the last line, which script/test reads."""
import pytest


def pytest_unconfigure(config: pytest.Config) -> None:
    stats = getattr(config.pluginmanager.get_plugin("terminalreporter"), "stats", {})
    passed, failed, errors, skipped = (len(stats.get(kind, [])) for kind in ("passed", "failed", "error", "skipped"))
    print(f"{passed} passed, {failed + errors} failed, {skipped} skipped")
