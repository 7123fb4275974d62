"""The console's headline, evidence and proposals are the command line's, or unknown."""
import contextlib
import json
import os
import signal
import subprocess

import pytest
from conftest import LOYAL, loyal, soon
from test_console import Cluster, command, keys_route, look, paste, shows, texts, visit

HEADLINES = {"healthy": "Writes commit", "degraded": "Writes commit", "unavailable": "Writes cannot commit",
             "unknown": "Unknown from here"}
REFUSALS_LOGGED_MAX = 20  # For each client, in each replica's audit log.


@pytest.fixture
def start(tmp_path, page):
    """Starts a cluster and its console, and shows the console."""
    with contextlib.ExitStack() as stack:
        def start(*options):
            cluster = Cluster(tmp_path)
            stack.callback(cluster.run, "cluster", "down")
            cluster.run("cluster", "up", "--base-port", 0, "--experiments", *options)
            server = stack.enter_context(cluster.console())
            stack.callback(page.driver.get, "about:blank")
            visit(page, server)
            return cluster, server
        yield start


@contextlib.contextmanager
def suspended(pid):
    os.kill(pid, signal.SIGSTOP)
    try:
        yield
    finally:
        os.kill(pid, signal.SIGCONT)


def ask(cluster, *words):
    """Runs a command whose exit code depends on the cluster's health."""
    return subprocess.run([LOYAL, "--cluster", cluster.directory, *words], capture_output=True, text=True, timeout=120)


def document(cluster, *words):
    return json.loads(ask(cluster, "-w", "json", *words).stdout or "null")


def propose(cluster, key):
    cluster.run("propose", "put", key, "100", "--as", "default", "--no-wait", code=4)


def same_headline(page, cluster, *conditions):
    page.click("#tab-overview")

    def matches():
        status = document(cluster, "status")
        return (status["condition"] in conditions and page.text("#summary h2") == HEADLINES[status["condition"]]
                and texts(page, "#tolerates dd") == [str(status["tolerates"]),
                                                     f"of {status['f']}, {status['failure_model']} model"])
    soon(matches, f"the headline for {conditions}")


def same_evidence(page, cluster, verdict):
    page.click("#tab-evidence")
    listed = ask(cluster, "evidence", "list")
    assert listed.returncode == (3 if verdict == "unknown" else 0), listed.stdout
    assert document(cluster, "evidence", "list")["verdict"] == verdict
    if verdict == "found":
        culprits = {f"culprit-{proof['culprit']}" for proof in document(cluster, "evidence", "list")["evidence"]}
        soon(lambda: set(page.js("return [...document.querySelectorAll('main section')].map((each) => each.id)"))
             == culprits, "the culprits")
    else:
        soon(lambda: page.text(f"#verdict-{verdict} h3").lower() == listed.stdout.strip(), listed.stdout)


def same_proposals(page, cluster, count):
    """`count` is None if the cluster has no quorum."""
    page.click("#tab-members")
    listed = document(cluster, "proposals")
    if count is None:
        assert listed is None
        shows(page, "main", "Unknown.")
        assert texts(page, ".change") == [] and "No proposal" not in page.text("main")
        return
    assert len(listed["proposals"]) == count
    soon(lambda: texts(page, ".change h3 code") == [each["change"] for each in listed["proposals"]], "the proposals")
    for each in listed["proposals"]:
        shows(page, f"#proposal-{each['change']}", *each["differences"],
              f"{len(each['approved_by'])} of {each['approvals_needed']} approvals")
    shows(page, "#changes", "Proposal" if count else "No proposal is pending")


@pytest.mark.parametrize("model, replicas", [("byzantine", 4), ("crash-recovery", 3), ("crash-stop", 3)])
def test_the_console_agrees_with_the_cli_through_kills_and_its_remedies_work(page, start, model, replicas):
    cluster, _ = start("--fault-model", model, "--replicas", replicas)
    clear, unclear = ("none", "unknown") if model == "byzantine" else ("impossible", "impossible")
    same_headline(page, cluster, "healthy")
    same_evidence(page, cluster, clear)
    same_proposals(page, cluster, 0)
    cluster.run("rule", "set", "pay/", "approved", "--approvals", 2, "--parties", "default,admin")
    propose(cluster, "pay/1")
    same_proposals(page, cluster, 1)
    look(page, f"key-proposal-{model}")

    os.kill(cluster.pids()[2], signal.SIGKILL)
    same_headline(page, cluster, "degraded")
    same_evidence(page, cluster, clear)
    same_proposals(page, cluster, 1)
    page.click("#tab-overview")
    remedy = command(page, "Replace" if model == "crash-stop" else "Restart")
    assert ("`loyal members replace 2`" in ask(cluster, "status").stdout) == (model == "crash-stop")
    look(page, f"killed-{model}")
    paste(remedy, cluster.directory)
    same_headline(page, cluster, "healthy")

    for pid in list(cluster.pids().values())[:2]:
        os.kill(pid, signal.SIGKILL)
    same_headline(page, cluster, "unavailable", "unknown")
    if model == "crash-stop":
        setting = 'crash_mode = "recovery"'
        shows(page, "#alerts", setting)
        assert setting in ask(cluster, "status").stdout and texts(page, "#alerts .command") == []
    same_evidence(page, cluster, unclear)
    same_proposals(page, cluster, None)
    if model == "crash-stop":
        file = cluster.directory / "cluster.toml"
        file.write_text(file.read_text().replace('crash_mode = "stop"', setting))
    cluster.run("cluster", "up")
    same_headline(page, cluster, "healthy")


def test_every_fact_expires_while_the_console_hangs(page, start):
    cluster, server = start()
    cluster.run("put", "drink", "tea")
    pids = cluster.pids()
    for route, claim in ((keys_route(b"", b"drink"), "Current"), ("evidence", "No evidence"),
                         ("members", "No proposal is pending"), ("overview", "All 4 replicas participate")):
        visit(page, server, route)
        shows(page, "body", claim, "Writes commit")
        with suspended(server.process.pid):
            if route == "overview":
                for replica in 2, 3:
                    os.kill(pids[replica], signal.SIGKILL)
            shows(page, "body", "Status unknown", "Nothing was confirmed")
            soon(lambda: not any(text in page.text("main") for text in (claim, "tea", "Agreed")), "no claim")
            assert page.driver.title.startswith("Status unknown")
            look(page, f"hung-{route.split('/')[0]}")
            page.js("window.titles = []; new MutationObserver(() => titles.push(document.title))"
                    ".observe(document.querySelector('title'), {childList: true})")
    same_headline(page, cluster, "unavailable")
    assert not [title for title in page.js("return titles") if title.startswith("Writes commit")]


def test_a_current_value_expires_when_the_replicas_hang(page, start):
    cluster, server = start()
    cluster.run("put", "drink", "tea")
    pids = cluster.pids()
    visit(page, server, keys_route(b"", b"drink"))
    shows(page, "#history", "Current", "tea")
    with suspended(pids[2]), suspended(pids[3]):
        shows(page, "#history", "Unknown.")
        assert "tea" not in page.text("#history")
    shows(page, "#history", "Current", "tea")


def test_the_configuration_is_unknown_without_a_quorum(page, start):
    cluster, server = start()
    pids = cluster.pids()
    visit(page, server, "members")
    shows(page, "main", "A change needs")
    with suspended(pids[2]), suspended(pids[3]):
        shows(page, "main", "The current approvers and settings are unknown")
        assert "Agreed" not in page.text("main") and "A change needs" not in page.text("main")
    shows(page, "main", "A change needs")


def test_a_hanging_replica_does_not_hide_the_report_on_the_traitors(start):
    cluster, _ = start()
    with cluster.console("--timeout", "5m") as server, suspended(cluster.pids()[3]):
        assert len(server.post("traitors", {})["missing"]) == 1


def test_a_culprit_can_neither_hide_the_evidence_by_hanging_nor_clear_itself(page, start):
    cluster, _ = start()
    pids = cluster.pids()
    cluster.run("traitor", 3, "double-vote")
    soon(lambda: cluster.run("put", "vote", "1") and document(cluster, "status")["convicted"], "a conviction")
    cluster.run("fault", "clear")
    with suspended(pids[3]):
        same_evidence(page, cluster, "found")
    for replica in range(3):
        os.kill(pids[replica], signal.SIGKILL)
    same_evidence(page, cluster, "unknown")
    look(page, "evidence-unknown")


def test_a_party_sees_the_proposals_under_its_rule_and_polling_repeats_no_denied_read(page, start):
    cluster, _ = start()
    cluster.run("auth", "add-client", "clerk", "--rights", "rw", "--prefix", "pay/")
    for prefix, party in ("pay/", "clerk"), ("hire/", "admin"):
        cluster.run("rule", "set", prefix, "approved", "--approvals", 2, "--parties", f"default,{party}")
        propose(cluster, prefix + "1")
    [listed] = document(cluster, "proposals", "--as", "clerk")["proposals"]

    def refusals():
        return max(log.read_text().count('"refused"') for log in cluster.directory.rglob("*.log"))
    with cluster.console("--as", "clerk") as server:
        visit(page, server, "members")
        shows(page, "#changes", listed["change"], "may not read every kind of proposal")
        assert len(texts(page, ".change")) == 1
        paste(command(page, "Approve").replace("APPROVER", "clerk") + " --yes", cluster.directory)
        shows(page, "#changes", "No proposal that this key may read is pending")
        for _ in range(REFUSALS_LOGGED_MAX):
            server.post("members", {})
        assert 0 < refusals() < REFUSALS_LOGGED_MAX
        page.driver.get("about:blank")


def test_the_html_report_names_the_crash_stop_model(tmp_path):
    loyal("lab", "run", "crash-stop-restart-refused", "--out", tmp_path)
    report = (tmp_path / "report.html").read_text()
    assert "in the crash-stop fault model (tolerating" in report and "in the crash fault model (" not in report
