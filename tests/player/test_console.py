"""`loyal console` in a browser, against real clusters.

The tests share two clusters. A conviction is permanent, so that test is the last one on the fixture `cluster`.
"""
import base64
import contextlib
import json
import os
import shutil
import signal
import subprocess
from pathlib import Path

import pytest
from conftest import DESKTOP, LOYAL, PHONE, loyal, running, soon

LOOKS = (Path(__file__).parent / "looks.js").read_text()
SHOTS = os.environ.get("LOYAL_SCREENSHOTS")  # If set, the directory in which look() saves screenshots.
ORGANIZATIONS = ["org-a", "org-b", "org-c", "org-d"]
MARKUP = "<img src=x onerror=window.injected=1><script>window.injected=1<\\script>"


class Cluster:
    def __init__(self, directory):
        self.directory = directory

    def run(self, *words, code=0):
        return loyal("--cluster", self.directory, "--timeout", "60s", *words, code=code, cwd=self.directory).stdout

    def json(self, *words, code=0):
        return json.loads(self.run("-w", "json", *words, code=code).splitlines()[0])

    def console(self, *words):
        return running("console", "--cluster", self.directory, *words, cwd=self.directory)

    def pids(self):
        return {replica["id"]: replica["pid"] for replica in self.json("cluster", "up")["replicas"]}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    cluster = Cluster(tmp_path_factory.mktemp("console") / "it's a cluster")
    try:
        cluster.started = loyal("cluster", "up", cluster.directory, "--replicas", 4, "--base-port", 0, "--experiments")
        yield cluster
    finally:
        cluster.run("cluster", "down")


@pytest.fixture(scope="module")
def console(cluster):
    with cluster.console() as server:
        yield server


@pytest.fixture(scope="module")
def governed(tmp_path_factory):
    directory = tmp_path_factory.mktemp("governed")
    for name in ORGANIZATIONS:
        loyal("key", "new", name, "--host", "127.0.0.1", "--base-port", 0, cwd=directory)
    loyal("key", "new", "audit", "--client", cwd=directory)
    loyal("cluster", "assemble", ".", *(f"{name}.toml" for name in ORGANIZATIONS), "--governed",
          "--set", "quota.org-b=4KiB", "--client", "audit.toml=auditor", cwd=directory)
    with contextlib.ExitStack() as stack:
        for name in ORGANIZATIONS:
            line = [LOYAL.with_name("loyald"), "--config", "cluster.toml", "--key", f"{name}.key", "--data", name]
            subprocess.run([*line, "--init"], cwd=directory, check=True, capture_output=True)
            log = stack.enter_context(open(directory / f"{name}.log", "w"))
            stack.callback(stack.enter_context(subprocess.Popen(line, cwd=directory, stdout=log, stderr=log)).kill)
        cluster = Cluster(directory)
        status = [LOYAL, "status", "--as", "audit"]
        soon(lambda: subprocess.run(status, cwd=directory, capture_output=True).returncode == 0, "a quorum")
        key = json.loads(loyal("-w", "json", "key", "new", "b-app", "--client", cwd=directory).stdout)["public_key"]
        cluster.run("--as", "org-b-admin", "auth", "add-client", "b-app", "--public-key", key, "--rights", "rw",
                    "--prefix", "b/")
        cluster.run("--as", "org-a-admin", "put", "a/private", "only for A")
        cluster.run("--as", "b-app", "put", "b/ledger", "balance " + "7" * 1000)
        yield cluster


def visit(page, server, route="overview"):
    page.open(f"{server.url}/{route}", player=False)


def keys_route(prefix, key=b""):
    return f"keys/{prefix.hex()}//{key.hex()}"


def shows(page, selector, *texts):
    try:
        soon(lambda: all(text in page.text(selector) for text in texts), f"{texts} in {selector}")
    except AssertionError as error:
        raise AssertionError(f"{error}; the page shows: {page.text('body')}") from None


def texts(page, selector):
    return page.js("return [...document.querySelectorAll(arguments[0])].map((each) => each.textContent)", selector)


def command(page, label):
    return page.find(f'button[aria-label="Copy: {label}"]').get_attribute("data-copy")


def paste(line, cwd, code=0):
    """Runs a command from the page in a shell."""
    environment = {**os.environ, "PATH": f"{LOYAL.parent}:{os.environ['PATH']}"}
    done = subprocess.run(["sh", "-c", line], cwd=cwd, env=environment, capture_output=True, text=True, timeout=120)
    assert done.returncode == code, line + done.stdout + done.stderr
    return done.stdout


def look(page, name):
    """Checks the layout and contrast at both widths and in both color schemes."""
    others = [(PHONE, "light"), (DESKTOP, "dark")] if SHOTS else []
    for size, scheme in ((PHONE, "dark"), *others, (DESKTOP, "light")):
        page.emulate(size, scheme)
        assert page.js(LOOKS + "return [...layoutFaults(), ...contrastFaults()]") == [], (name, size, scheme)
        if SHOTS:
            page.driver.save_screenshot(f"{SHOTS}/{name}-{size[0]}-{scheme}.png")


def follow_remedy(page, title, heading):
    link = f"[...document.querySelectorAll('.alert')].find((each) => each.innerText.includes({title!r}))"
    page.until(f"{link}?.querySelector('.remedy').click() ?? document.querySelector('#manual')")
    shows(page, "#manual h2", heading)
    page.click("#tab-overview")


def test_cluster_up_prints_a_command_that_opens_the_console(cluster):
    assert len(cluster.started.stdout.splitlines()) == 4
    words = paste("printf '%s\\n' " + cluster.started.stderr.split("run: loyal ")[1], cluster.directory).splitlines()
    with running(*words) as server:
        assert server.post("about", {})["client"] == "admin"


def test_an_open_console_page_shows_the_new_cluster_after_a_cluster_reset(page, tmp_path):
    own = Cluster(tmp_path)
    try:
        own.run("cluster", "up", "--base-port", 0, "--experiments")
        own.run("put", "old-key", "1")
        with own.console() as server:
            visit(page, server, keys_route(b""))
            shows(page, "main", "old-key")
            new_id = own.json("cluster", "reset", "--yes")["cluster_id"]
            own.run("put", "new-key", "2")
            shows(page, "body", new_id[:8], "new-key")
            assert "old-key" not in page.text("main")
            page.driver.get("about:blank")
    finally:
        own.run("cluster", "down")


def test_the_page_says_why_the_consoles_keyring_does_not_fit_a_reset_cluster(page, tmp_path):
    own, keyring = Cluster(tmp_path / "cluster"), tmp_path / "app.keyring"
    own.directory.mkdir()
    try:
        own.run("cluster", "up", "--base-port", 0, "--experiments")
        own.run("keyring", "new", "secret/", "--keyring", keyring)
        with own.console("--keyring", keyring) as server:
            visit(page, server)
            shows(page, "#summary", "All 4 replicas")
            new_id = own.json("cluster", "reset", "--yes")["cluster_id"]
            shows(page, "#summary", "Status unknown", "the keyring belongs to cluster", new_id[:8])
            look(page, "wrong-keyring")
            keyring.unlink()
            own.run("keyring", "new", "secret/", "--keyring", keyring)
            shows(page, "body", new_id[:8], "All 4 replicas")
            page.driver.get("about:blank")
    finally:
        own.run("cluster", "down")


def test_the_console_refuses_requests_with_a_wrong_access_token_host_or_origin(page, cluster, console):
    cluster.run("put", "guarded", "a private value")
    request = {"key": b"guarded".hex()}
    assert console.root.startswith("http://127.0.0.1:")
    assert "a private value" in console.ask("history", request, Origin=console.root[:-1])[1]
    port = console.root[:-1].rsplit(":", 1)[1]
    for headers in ({"X-Lab-Key": ""}, {"X-Lab-Key": console.key[:-1]}, {"X-Lab-Key": "0" * len(console.key)},
                    {"Host": f"other.example:{port}"}, {"Origin": "http://other.example"}, {"Origin": "null"},
                    {"Host": f"other.example:{port}", "Origin": f"http://other.example:{port}"}):
        status, text = console.ask("history", request, **headers)
        assert status == 403 and "private" not in text, headers
    assert console.ask("", Host=f"other.example:{port}")[0] == 403
    assert console.ask("status")[0] == 404, "GET serves only the page"
    assert console.key not in console.ask("")[1]

    page.open(console.root, player=False)
    shows(page, "main", "Cannot open the console", "open the full URL")
    page.driver.get("about:blank")
    assert all("403" in error for error in page.errors())


def test_the_console_rejects_malformed_api_requests_and_unusable_options(cluster, console, tmp_path):
    for path, body in (("keys", b"{"), ("keys", b"[]"), ("keys", b"[" * 10_000), ("keys", {"prefix": "xyz"}),
                       ("keys", {"prefix": 7}), ("keys", {"prefix": "61", "from": "62"}), ("history", {}),
                       ("watch", {"prefix": "61" * 4097}), ("history", {"key": "61", "revision": -1})):
        assert console.ask(path, body)[0] == 400, (path, body)
    assert console.ask("put", {"key": "61", "value": "62"})[0] == 404
    assert "failure" in console.post("manual", {"path": "../README.md"})

    def refusal(*words, code=2):
        return loyal("console", "--cluster", cluster.directory, *words, code=code).stderr
    assert "choose another port" in refusal("--port", console.root[:-1].rsplit(":", 1)[1])
    assert "keyring" in refusal("--keyring", tmp_path / "missing")
    loyal("key", "new", "stranger", "--client", cwd=tmp_path)
    assert "do not recognize" in refusal("--key", tmp_path / "stranger.key", code=5)


def test_the_console_shows_the_replicas_and_plots_of_a_healthy_cluster(page, cluster, console):
    visit(page, console)
    shows(page, "#summary", "Writes commit", "All 4 replicas participate")
    assert texts(page, "#tolerates dd")[0] == "1"
    rows = cluster.json("status")["replicas"]
    for row in rows:
        shows(page, f"#replica-{row['id']}", row["version"], " block", " ms", " free")
    page.until("document.querySelectorAll('#round-trips .measured').length === 12")
    shows(page, "#replicas .basis", "claim")

    def has_measured():
        cluster.run("put", "load", "1")
        samples = console.post("status", {})["samples"]
        return all(any(sample[name] for sample in samples) for name in ("operations", "write_ms", "read_ms"))
    soon(has_measured, "throughput and latencies")
    page.until("[...document.querySelectorAll('.plot .line')].filter((line) => line.getAttribute('d')).length === 3")
    assert page.js("return performance.getEntriesByType('resource').every((e) => e.name.startsWith(location.origin))")
    look(page, "healthy")
    page.click("#tab-evidence")
    shows(page, "main", "No evidence against any replica")


def test_the_console_serves_every_runbook_that_its_alerts_link_to(page, console):
    source = (Path(__file__).parents[2] / "cli/console/alerts.cpp").read_text()
    remedies = {word for word in source.split('"') if ".md" in word and " " not in word}
    assert len(remedies) > 10
    visit(page, console)
    for remedy in sorted(remedies):
        path, _, anchor = f"operate/{remedy}".partition("#")
        title = console.post("manual", {"path": path})["markdown"].splitlines()[0].removeprefix("# ")
        page.js("location.hash = arguments[0]", f"{console.key}/manual/operate/{remedy}")
        shows(page, "#manual h2", title)
        assert not anchor or page.find(f"#section-{anchor}")
    look(page, "manual")


def test_the_key_browser_updates_live_and_shows_the_author_of_each_write(page, cluster, console):
    cluster.run("put", "shop/stock/apples", "12")
    visit(page, console, keys_route(b"shop/"))
    shows(page, "#listing", "stock/", "Live")
    cluster.run("put", "shop/open", "yes")
    shows(page, "#listing", "open")
    shows(page, "#feed", "shop/open", "by default")
    look(page, "keys")
    page.click('#listing a[title="open"]')
    shows(page, "#history .latest", "yes", "by default")
    cluster.run("--as", "admin", "put", "shop/open", '{"from": "09:00",\n "to": "17:00"}')
    shows(page, "#history .latest", "09:00", "by admin")
    look(page, "history")
    page.click("#commands summary")
    page.click('button[aria-label="Copy: Delete"]')
    paste(command(page, "Delete"), cluster.directory)
    shows(page, "#history .latest", "Deleted by admin")
    assert texts(page, "#history pre")[1] == "yes"


def test_the_console_shows_the_correct_value_while_one_replica_lies_to_clients(page, cluster, console):
    cluster.run("put", "truth", "the real value")
    cluster.run("traitor", 1, "lie-to-clients")
    try:
        visit(page, console, keys_route(b"truth", b"truth"))
        shows(page, "#history", "by default")
        assert texts(page, "#history pre") == ["the real value"]
    finally:
        cluster.run("fault", "clear")


def test_long_key_listings_and_key_histories_are_paginated(page, cluster, console, tmp_path):
    names = [f"{number:03}" for number in range(130)]
    (tmp_path / "keys.json").write_text(json.dumps({f"many/{name}": "v" for name in names}))
    cluster.run("import", tmp_path / "keys.json")
    loyal("shell", "--cluster", cluster.directory, input="".join(f"put many/129 v{i}\n" for i in range(21)))
    visit(page, console, keys_route(b"many/"))
    soon(lambda: texts(page, "#listing li .literal") == names[:100], "the first page")
    page.click("#next")
    soon(lambda: texts(page, "#listing li .literal") == names[100:], "the second page")
    page.click("#previous")
    soon(lambda: texts(page, "#listing li .literal") == names[:100], "the first page again")
    assert texts(page, "#previous") == []
    page.click("#next")
    page.click('#listing a[title="129"]')
    page.click("#older")
    soon(lambda: texts(page, "#history pre") == ["v0", "v"], "the oldest versions")


def test_a_client_with_one_prefix_opens_on_it_and_pages_both_ways(page, cluster, tmp_path):
    names = [f"{number:03}/" if number % 7 == 2 else f"{number:03}" for number in range(230)]
    keys = [name + leaf for name in names for leaf in (["a", "b"] if name.endswith("/") else [""])]
    (tmp_path / "keys.json").write_text(json.dumps({f"team/{key}": "v" for key in keys}))
    cluster.run("import", tmp_path / "keys.json")
    cluster.run("auth", "add-client", "alice", "--rights", "rw", "--prefix", "team/")
    with cluster.console("--as", "alice") as server:
        visit(page, server)
        page.click("#tab-keys")
        for link, start in (None, 0), ("#next", 100), ("#next", 200), ("#previous", 100), ("#previous", 0):
            if link:
                page.click(link)
            soon(lambda: texts(page, "#listing li .literal") == names[start:start + 100], f"the page at {start}")
            assert (bool(texts(page, "#previous")), bool(texts(page, "#next"))) == (start > 0, start < 200)
            if start == 200:
                look(page, "last-page")
        page.click("#listing .crumbs a")
        shows(page, "#listing", "No permission", "Try team/")
        page.driver.get("about:blank")


def test_the_printed_command_verifies_the_downloaded_proof_of_its_own_key(page, cluster, console, tmp_path):
    values, commands = {"proven/a.b": "first value", "proven/a b": "second value"}, {}
    for key, value in values.items():
        cluster.run("put", key, value)
    for key, value in values.items():
        visit(page, console, keys_route(b"proven/", key.encode()))
        shows(page, "#history", value)
        shutil.copy(page.download("prove"), tmp_path)
        commands[key] = command(page, "Verify")
    for key, value in values.items():
        assert value in paste(commands[key], tmp_path)


def test_markup_and_control_characters_in_keys_and_values_are_escaped(page, cluster, console, tmp_path):
    shown_as = {
        **{name.encode(): json.dumps(name) for name in (
            MARKUP, "'; touch injected; '$(touch injected)`touch injected`\"", "#?%2f ..")},
        b"line\n\x1b\x00\xff": "0x6c696e650a1b00ff (binary)",
        "exe.\u202etxt".encode(): r'"exe.\u{202e}txt"', "inv\u043eice\u200b".encode(): r'"inv\u{43e}ice\u{200b}"',
        b"__proto__": None, b"W" * 4000: None}
    visit(page, console, keys_route(b"hostile/"))
    shows(page, "#listing", "Live")
    for name in shown_as:
        cluster.run("put", "--hex", (b"hostile/" + name).hex(), MARKUP.encode().hex())
    expected = [shown_as[name] or name.decode() for name in sorted(shown_as)]
    shows(page, "#feed", "WWWW")
    soon(lambda: len(texts(page, "#listing li")) == len(expected), "all keys")
    assert texts(page, "#listing li .literal") == [name.replace("W" * 4000, "W" * 400 + "…") for name in expected]
    look(page, "hostile-keys")
    for number, name in enumerate(expected, 1):
        page.click(f"#listing li:nth-child({number}) a")
        whole = ('"hostile/' + name[1:] if name[0] == '"' else
                 "0x" + b"hostile/".hex() + name[2:] if name.startswith("0x") else "hostile/" + name)
        soon(lambda: texts(page, "#history .key") == [whole], name)
        assert texts(page, "#history pre") == [MARKUP]
        assert paste(command(page, "Read"), tmp_path).strip() in (MARKUP, MARKUP.encode().hex())
        if len(name) == 4000:
            look(page, "hostile-history")
    cluster.run("put", "--hex", (b"hostile/" + max(shown_as)).hex(), "00ff3c62")
    shows(page, "#history .latest", "00 ff 3c 62", "Binary")
    assert page.js("return [window.injected, document.querySelectorAll('#app img, #app script').length]") == [None, 0]
    assert not list(tmp_path.iterdir())


def test_the_console_marks_encrypted_values_and_decrypts_them_only_with_the_keyring(page, cluster, console):
    keyring = cluster.directory / "app.keyring"
    cluster.run("put", "secret/token", "written without the keyring")
    cluster.run("keyring", "new", "secret/", "--keyring", keyring)
    visit(page, console, keys_route(b"secret/", b"secret/token"))
    shows(page, "#listing", "Live")
    cluster.run("put", "secret/token", "open sesame", "--keyring", keyring)
    shows(page, "#history .latest", "Encrypted")
    assert texts(page, "#history pre") == ["written without the keyring"]
    assert command(page, "Change").endswith("--keyring KEYRING"), "the command must not write plaintext"
    look(page, "encrypted")

    with cluster.console("--keyring", keyring) as server:
        visit(page, server, keys_route(b"secret/", b"secret/token"))
        shows(page, "#history", "Decrypted", "is plaintext under an encrypted prefix")
        assert texts(page, "#history pre") == ["open sesame"]
        assert paste(command(page, "Read"), cluster.directory) == "open sesame"
        look(page, "decrypted")
        cluster.run("keyring", "rotate", "--keyring", keyring)
        cluster.run("put", "secret/token", "under a new key", "--keyring", keyring)
        shows(page, "#history .latest", "under a new key")
        page.driver.get("about:blank")


def test_the_console_reports_a_killed_primary_a_lost_quorum_and_the_recovery(page, cluster, console):
    pids = cluster.pids()
    visit(page, console)
    shows(page, "#summary", "All 4 replicas")
    primary = int(page.until("/Replica (\\d)/.exec(document.querySelector('#primary').innerText)")[1])
    os.kill(pids[primary], signal.SIGKILL)
    shows(page, "#summary", "Writes commit", "3 of 4 replicas participate")
    shows(page, f"#replica-{primary}", "Unreachable")
    page.until(f"/Replica [^{primary}]/.test(document.querySelector('#primary').innerText)")
    assert texts(page, "#tolerates dd")[0] == "0"
    look(page, "replica-killed")
    follow_remedy(page, f"Replica {primary} is unreachable", "down")
    restart = command(page, "Restart")

    os.kill(pids[(primary + 1) % 4], signal.SIGKILL)
    shows(page, "#summary", "Writes cannot commit", "2 of 4 replicas respond", "no working quorum")
    assert page.driver.title.startswith("Writes cannot commit")
    look(page, "no-quorum")
    follow_remedy(page, "Writes cannot commit", "quorum")
    page.click("#tab-keys")
    page.find("#listing .note.warning")
    assert texts(page, "#listing li") == [] and "Not live" in page.text("#watch")
    look(page, "no-quorum-keys")

    paste(restart, cluster.directory)
    cluster.run("put", "recovered", "1")
    shows(page, "#listing", "recovered", "Live")
    cluster.run("cluster", "up")
    page.click("#tab-overview")
    shows(page, "#summary", "All 4 replicas")


def test_the_console_shows_the_actions_of_a_replica_with_an_injected_byzantine_fault(page, tmp_path):
    cluster = Cluster(tmp_path)  # Not the shared one, because the traitor is convicted if it becomes the primary.
    with contextlib.ExitStack() as stack:
        stack.callback(cluster.run, "cluster", "down")
        cluster.run("cluster", "up", "--base-port", 0, "--experiments")
        visit(page, stack.enter_context(cluster.console()), "traitors")
        shows(page, "#traitors-tab", "No replica reports a Byzantine behaviour")
        cluster.run("traitor", 2, "censor=key:censored")
        shows(page, "#traitor-2", "Waiting", "a key with that prefix")
        cluster.run("traitor", 2, "wrong-execution")
        cluster.run("put", "markup", MARKUP)
        soon(lambda: cluster.run("get", "markup", "--responses") and "came from 1" in page.text("#traitor-2"), "a lie")
        assert "What it did" not in page.text("#traitor-2")
        page.click("#traitor-2 summary")
        soon(lambda: cluster.run("get", "markup", "--responses") and "<img src=x" in page.text("#traitor-2"), "markup")
        shows(page, "#traitor-2", "What it did", "What stopped it", "1 of 2 matching replies")
        assert page.js("return window.injected") is None
        look(page, "traitors")
        page.driver.get("about:blank")


def test_the_console_shows_a_convicted_replica_with_verifiable_evidence(page, cluster, console, tmp_path):
    cluster.run("traitor", 3, "double-vote")
    soon(lambda: cluster.run("put", "vote", "1") and console.post("status", {})["overview"]["convicted"], "evidence")
    visit(page, console)
    shows(page, "#alerts", "Replica 3 is convicted")
    shows(page, "#replica-3", "Convicted")
    assert texts(page, "#tolerates dd")[0] == "0"
    look(page, "convicted")
    cluster.run("fault", "clear")
    page.click("#tab-evidence")
    shows(page, "#culprit-3", "Replica 3 violated the protocol", "Still a member")
    page.click(".proof summary")
    page.find(".statements .differs")
    look(page, "evidence")
    proof = page.download("download")
    shutil.copy(proof, tmp_path)
    verify = page.find(f'button[data-copy*="{proof.name}"]').get_attribute("data-copy")
    assert "replica 3" in paste(verify, tmp_path)


def test_the_console_shows_the_approvals_of_a_configuration_proposal_until_it_is_applied(page, governed):
    with governed.console("--as", "org-b-admin") as server:
        visit(page, server, "members")
        shows(page, "#changes", "No proposal is pending")
        shows(page, "#member-2", "org-c-admin")
        shows(page, "#organization-org-b", "b/", "4 KiB", "1.1 KiB of data")
        shows(page, "#organization-org-a", "8 GiB", "Not visible")
        governed.run("--as", "org-a-admin", "members", "set", "quota.org-b=8KiB", "retention=7d", "--no-wait", code=4)
        shows(page, "#changes", "the quota of org-b becomes 8KiB instead of 4KiB", "retention becomes 7d",
              "1 of 3 approvals", "org-a-admin approved", "org-b-admin not yet", "Proposed by org-a-admin (org-a)")
        look(page, "pending-change")
        paste(command(page, "Approve") + " --yes --no-wait", governed.directory, code=4)
        shows(page, "#changes", "2 of 3 approvals", "org-b-admin approved")
        page.click("#tab-overview")
        shows(page, "#alerts", "A proposal is pending")
        page.click("#tab-members")
        paste(command(page, "Approve").replace("APPROVER", "org-c-admin") + " --yes", governed.directory)
        shows(page, "main", "No proposal is pending", "Members of epoch 1", "kept for 7 days")
        shows(page, "#organization-org-b", "8 KiB")
        look(page, "organizations")
        page.click("#tab-keys")
        shows(page, "#listing", "ledger", "Live")
        page.driver.get("about:blank")


def test_the_console_shows_a_full_quota_only_to_permitted_clients(page, governed):
    usage = governed.json("--as", "b-app", "usage")["organizations"][0]
    free = usage["quota_bytes"] - usage["data_bytes"] - usage["history_bytes"]
    governed.run("--as", "b-app", "put", "b/large", "x" * (free - 200))
    with governed.console("--as", "org-b-admin") as server:
        visit(page, server)
        shows(page, "#alerts", "The storage quota of org-b is full", "Agreed")
        shows(page, "#summary", "Writes commit")
        look(page, "quota-full")
        follow_remedy(page, "storage quota", "Quota full")
        page.driver.get("about:blank")
    assert "org-b is full" in governed.run("--as", "audit", "status")
    assert "quota of org-b" not in governed.run("--as", "org-a-admin", "status")
    for row in governed.json("--as", "org-a-admin", "status")["replicas"]:
        assert [each["organization"] for each in row["quotas"]] == ["org-a"]


def test_an_auditor_sees_write_authors_and_admin_proposals_but_no_stored_values(page, governed):
    with governed.console("--as", "audit") as server:
        governed.run("--as", "org-d-admin", "propose", "grant", "org-d-admin", "read", "--prefix", "a/" + MARKUP,
                     "--no-wait", code=4)
        visit(page, server, "members")
        shows(page, "#changes", 'org-d-admin (org-d) is granted read on keys that begin with "a/<img src=x')
        paste(command(page, "Approve").replace("APPROVER", "org-c-admin") + " --yes --no-wait", governed.directory,
              code=4)
        shows(page, "#changes", "2 of 3 approvals", "org-c-admin approved")
        paste(command(page, "Withdraw").replace("APPROVER", "org-c-admin"), governed.directory)
        governed.run("--as", "org-d-admin", "members", "withdraw")
        shows(page, "#changes", "No proposal is pending")
        page.click("#tab-overview")
        page.until("!document.querySelector('#alerts').innerText.includes('proposal')")
        page.click("#tab-evidence")
        shows(page, "main", "No evidence against any replica")
        page.click("#tab-keys")
        page.click('#listing a[title="a/"]')
        page.click('#listing a[title="private"]')
        shows(page, "#history", "Version 1 by org-a-admin (org-a)", "but not values")
        governed.run("--as", "org-a-admin", "put", "a/private", "only for A, again")
        shows(page, "#history", "Version 2")
        assert "only for A" not in server.ask("history", {"key": b"a/private".hex()})[1]
        assert "org-a-admin" in paste(command(page, "History"), governed.directory)
        governed.run("--as", "audit", "watch", "a/private", code=5)
        look(page, "auditor")
        soon(lambda: any(sample["read_ms"] for sample in server.post("status", {})["samples"]), "the read latency")
        page.driver.get("about:blank")


def test_a_non_admin_client_sees_cluster_health_and_only_the_keys_it_may_read(page, governed):
    with governed.console("--as", "b-app") as server:
        visit(page, server)
        shows(page, "#summary", "Writes commit")
        page.click("#tab-members")
        shows(page, "main", "may not read proposals", "org-d-admin")
        page.click("#tab-evidence")
        shows(page, "main", "may not read evidence")
        page.click("#tab-keys")
        page.click("#listing .crumbs a")
        shows(page, "#listing", "No permission", "permissions within")
        look(page, "no-permission")
        page.click("#listing .prefixes a")
        page.click('#listing a[title="ledger"]')
        shows(page, "#history", "balance 777", "by b-app")
        page.click("button[name=prove]")
        shows(page, "#history", "The file proves")
        absent = base64.b64decode(server.post("proof", {"key": b"b/ledge".hex()})["base64"])
        assert b"b/ledge" in absent and b"b/ledger" not in absent
        assert server.post("proof", {"key": b"a/private".hex()})["failure"]["denied"]
        assert server.post("history", {"key": b"a/private".hex()})["failure"]["denied"]
        assert server.post("keys", {"prefix": b"a/".hex()})["failure"]["denied"]

    shows(page, "#health", "Status unknown")
    page.driver.get("about:blank")
    assert all("net::ERR_" in error for error in page.errors())
