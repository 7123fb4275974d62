"""Making trouble: clicks, futures, what is saved and shared, and real processes."""
import json
import os
import random
import signal

import pytest
from conftest import DESKTOP, PHONE, loyal, serving, soon
from test_lessons import INSPECTION, card

STEPS = [("kill", "0"), ("pause", "1 1s"), ("clock", "2 offset=-5s"), ("disk", "1 full"), ("lose-disk", "3"),
         ("net", "0 -> 1,2 cut"), ("net", "clients -> 0 drop=0.5"), ("net", "1 -> clients delay=300ms"),
         ("fault", "0 byzantine equivocate"), ("ask", "ben put meeting 11:00"), ("pause", "ada 3s")]


@pytest.fixture(scope="module")
def catalogue(server):
    return server.post("lessons", {})


def run_of(server, chapter, clicks=(), **more):
    return server.post("run", {"name": chapter["name"], "scenario": chapter["text"], "clicks": list(clicks), **more})


def do(page, who, button, **choices):
    clicks = page.js("return lab.future.clicks.length")
    page.click(f'.card[data-id="{who}"]')
    page.press("do")
    for name, value in choices.items():
        page.js("const e = document.getElementsByName(arguments[0])[0]; e.value = arguments[1];"
                "e.dispatchEvent(new Event('change'))", name, value)
    page.press(button)
    page.until(f"lab.future.clicks.length > {clicks}")


def test_the_playground_starts_playing_automatically(page, server):
    page.open(server.url + "/playground")
    page.until("document.querySelector('#air .message')")
    first = page.js("return document.querySelector('#air .message').getAttribute('transform')")
    page.until(f"document.querySelector('#air .message')?.getAttribute('transform') !== '{first}'")
    assert page.js("return performance.getEntriesByType('resource').every((e) => e.name.startsWith(location.origin))")


@pytest.mark.parametrize("key, value", STEPS)
def test_adding_a_step_to_a_simulated_scenario_does_not_change_earlier_events(server, catalogue, key, value):
    def past(run):
        return ([{**message, "r": None} for message in run["messages"] if message["t"] < 1045],
                [fact for fact in run["facts"] if fact["t"] < 1045])

    before = run_of(server, catalogue["chapters"][0])
    after = run_of(server, catalogue["chapters"][0], [{"at": 1045, "key": key, "value": value}])
    assert len(past(before)[0]) > 10 and past(after) == past(before)
    assert after["hash"] != before["hash"]


def test_one_byzantine_replica_plus_random_faults_never_violates_safety(server, catalogue):
    help_text = loyal("traitor", "--help").stdout
    dice = random.Random(17)
    for behaviour in catalogue["behaviours"]:
        assert behaviour["name"] in help_text
        if behaviour["hasFriend"]:
            continue
        argument = "3" if behaviour["needsReplica"] else behaviour["example"]
        trouble = [step for step in STEPS if step[0] not in ("fault", "lose-disk")]
        steps = [("fault", f"{dice.randrange(2)} byzantine {behaviour['name']}{'=' + argument if argument else ''}"),
                 *dice.sample(trouble, 3)]
        clicks = [{"at": 900 + 70 * i + dice.randrange(60), "key": k, "value": v} for i, (k, v) in enumerate(steps)]
        run = run_of(server, catalogue["chapters"][0], clicks)
        assert (run["breach"], run["outcome"]) == (None, "as-expected"), run["text"]


def test_a_playground_run_with_injected_faults_is_saved_as_a_scenario_that_replays_identically(page, server, tmp_path):
    page.open(server.url + "/playground/0/0.2")
    do(page, 1, "Crash")
    assert "Replica 1 crashes" in page.text("#say") and "dead" in card(page, 1)
    page.js("lab.move((p) => p.go(p.show.placeOf(lab.future.clicks[0].at)))")
    do(page, 2, "Freeze for 1 s")
    sentences = " ".join(page.to_the_end())
    assert ("Only 2 of the 3 required commit votes have arrived. "
            "Missing: replica 1 (crashed) and replica 2 (frozen).") in sentences
    assert "Replica 2 wakes up" in sentences and "Ada gets 2 matching replies: saved." in sentences
    assert page.js(INSPECTION, 2, False) == []
    saved = page.download("save")
    verdict = json.loads(loyal("-w", "json", "lab", "run", saved, "--out", tmp_path).stdout)
    assert verdict["trace_hash"] == page.js("return lab.playback.show.run.hash") and verdict["trace_hash"]

    assert "The first message that differs" in page.text("#futures")
    page.press("future Without that change")
    assert page.js("return lab.playback.show === lab.earlier[1].show")
    page.press("undo")
    page.press("undo")
    assert page.js("return [lab.future.clicks, lab.earlier]") == [[], []] and "dead" not in page.text("#cast")


def test_a_user_action_in_the_playground_is_scheduled_right_after_the_last_displayed_event(page, server):
    page.open(server.url + "/playground/0/1")
    for _ in range(4):
        page.js("lab.move((p) => p.go(Infinity))")
        replied = page.js("return lab.playback.show.run.facts.findLast((fact) => fact.what === 'told').t")
        do(page, 1001, "Read")
        assert 0 < page.js("return lab.future.clicks.at(-1).at") - replied < 50


def test_the_playground_runs_fifty_consecutive_user_actions_without_an_error(page, server):
    page.open(server.url + "/playground/0/1")
    steps = [step for i in range(10) for step in (
        ("kill", str(i % 4)), ("ask", f"ada put k v{i}"), ("restart", str(i % 4)), ("ask", f"ben put k w{i}"),
        ("ask", "ada get k"))]
    notices = page.driver.execute_async_script("""
        const [steps, done] = arguments, notices = [];
        (async () => {
          for (const [key, value] of steps) {
            lab.playback.go(Infinity);
            await lab.act(key, [{key, value}]);
            if (lab.notice) notices.push(lab.notice);
          }
          lab.move((p) => p.go(Infinity));
        })().then(() => done(notices));""", steps)
    assert notices == [] and page.js("return lab.future.clicks.length") == 50
    assert "read w9" in card(page, 1000)


def test_the_trace_of_a_playground_run_with_fifty_writes_contains_the_proposal_of_every_write(server, catalogue):
    clicks = [{"at": 2000 + 150 * i, "key": "ask", "value": f"ada put k v{i}"} for i in range(50)]
    run = run_of(server, catalogue["chapters"][0], clicks, set={"cluster.replicas": "7"})
    assert {message["says"] for message in run["messages"] if message["kind"] == "PROPOSE"} >= {
        f"v{i}" for i in range(50)}


def test_the_playground_simulator_executes_a_write_scheduled_40_seconds_into_the_run(server, catalogue):
    """Simulate sends the actions of a real run with their original times."""
    run = run_of(server, catalogue["chapters"][0], [{"at": 40_000, "key": "ask", "value": "ben put k late"}])
    told = [fact for fact in run["facts"] if fact["what"] == "told"][-1]
    assert told["t"] > 40_000 and told["outcome"] == "saved" and run["outcome"] == "as-expected"


def test_two_colluding_replicas_violate_safety_both_in_the_playground_and_in_a_cli_replay(page, server, tmp_path):
    page.open(server.url + "/playground/0/0")
    do(page, 0, "Turn traitor", behaviour="collude", whom="1")
    page.to_the_end()
    assert page.text("#say").startswith("Safety violated")
    assert "because replicas 0 and 1 voted twice" in page.text("#say")
    assert page.js("return document.querySelectorAll('#ground .cause').length") == 4
    verdict = json.loads(loyal("-w", "json", "lab", "run", page.download("save"), "--out", tmp_path, code=1).stdout)
    assert (verdict["verdict"], verdict["agreement"]) == ("violated", False)
    assert verdict["trace_hash"] == page.js("return lab.playback.show.run.hash")


def test_messages_on_a_cut_connection_are_drawn_as_lost(page, server):
    from selenium.webdriver import ActionChains
    page.open(server.url + "/playground/0/0")
    ActionChains(page.driver).move_to_element(page.find('.touch[data-line="0-1"]')).click().perform()
    page.press("Cut")
    page.until("lab.future.clicks.length === 2")
    assert "between replica 0 and replica 1 no longer get through" in page.text("#say")
    page.js("lab.move((p) => p.go(p.show.flights.find((flight) => flight.r === null).lands - 1))")
    assert page.js("return document.querySelectorAll('#air .lost').length") > 0


def test_the_narration_describes_a_lock_request_as_such_and_not_as_a_write_of_a_value(page, tmp_path):
    (tmp_path / "door.toml").write_text("title = 't'\nparagraph = 'p'\nworkload = {clients = 0, people = ['Ada']}\n"
                                        "step = [{at = 1, ask = 'ada lock door 9s'}]\n")
    with serving(tmp_path / "door.toml") as server:
        page.open(server.url)
        sentences = " ".join(page.to_the_end())
    assert "handles the lock request" in sentences and "commits “lock”" not in sentences


def test_a_run_exported_as_html_replays_without_a_server_and_escapes_user_input(page, tmp_path):
    value = "<i>**a**</script"
    with serving() as server:
        page.open(server.url + "/playground/0/1")
        do(page, 1001, "Write", value=value)
        page.js("lab.move((p) => p.go(p.show.placeOf(lab.future.clicks[0].at)))")  # Playback has moved on meanwhile.
        sentences = page.to_the_end()
        picture = page.js("return document.getElementById('cast').innerHTML")
        shared = page.download("share").rename(tmp_path / "shared.html")
    assert f"Ben sends a request to write “{value}”." in " ".join(sentences).replace("\u2060", "")
    page.open(shared.as_uri())
    assert page.to_the_end()[-len(sentences):] == sentences
    assert page.js("return document.getElementById('cast').innerHTML") == picture
    assert page.js("return performance.getEntriesByType('resource').length") == 0
    assert "Save" not in page.text("#tools") and shared.stat().st_size < 200_000


@pytest.mark.parametrize("size, scheme", [(DESKTOP, "dark"), (PHONE, "light")])
def test_the_playground_with_seven_replicas_stays_safe_with_two_traitors(page, server, size, scheme):
    page.open(server.url + "/playground/0/0", size, scheme)
    page.press("7 replicas")
    page.until("lab.playback.show.run.n === 7")
    page.js("lab.move((p) => p.go(0))")
    do(page, 0, "Turn traitor", behaviour="collude", whom="1")
    assert page.js(INSPECTION, 12, True) == []
    assert page.text("#say h2") == "Safe"


def test_the_playground_rejects_a_write_without_a_value_and_shows_the_correct_syntax(browser, server):
    browser.open(server.url + "/playground/0/1")
    browser.click('.card[data-id="1000"]')
    browser.press("do")
    browser.find("input[name=value]").clear()
    browser.press("Write")
    soon(lambda: "put KEY VALUE" in browser.text("#notice"), "the remedy")
    assert browser.js("return lab.future.clicks") == []


def test_the_lab_server_refuses_requests_with_a_wrong_access_token_host_or_origin(server, catalogue):
    wish = {"name": "x", "scenario": catalogue["chapters"][0]["text"]}
    assert server.key not in server.ask("")[1]
    assert server.ask("run", wish)[0] == 200
    for headers in ({"X-Lab-Key": ""}, {"X-Lab-Key": server.key[:-1]}, {"Origin": "http://other.test"},
                    {"Host": "other.test"}):
        assert server.ask("run", wish, **headers)[0] == 403
    assert server.ask("../CMakeLists.txt")[0] == server.ask("real", wish)[0] == 404


@pytest.mark.parametrize("change, status, words", [
    ({"scenario": "title = 1"}, 422, "line 1"),
    ({"scenario": "#" * 70_000 + "\ntitle='t'\nparagraph='p'"}, 422, "64 kB"),
    ({"variant": 3}, 422, "no variant 4"), ({"set": {"cluster.replicas": "10"}}, 422, "runs at most 7"),
    ({"set": {"../x": "1"}}, 422, "unknown setting"),
    ({"clicks": [{"key": "at", "value": "1"}]}, 422, "unknown step type"),
    ({"clicks": [{"at": 301_000, "key": "kill", "value": "0"}]}, 422, "first 300 s"),
    ({"set": {"workload.clients": "1"}, "clicks": [{"at": 29_000, "key": "kill", "value": "0"}]}, 422, "30 s"),
    ({"clicks": 7}, 400, "malformed request"),
    ({"clicks": [{"at": 1, "key": "restart", "value": "0"}]}, 422, "no earlier step stopped it"),
    ({"deep": json.loads("[" * 50 + "]" * 50)}, 400, "too deeply")])
def test_the_lab_server_gives_the_reason_for_refusing_an_invalid_run_request(server, catalogue, change, status, words):
    answer = server.ask("run", {"name": "x", "scenario": catalogue["chapters"][0]["text"], **change})
    assert answer[0] == status and words in answer[1]


def test_lab_live_refuses_to_start_with_an_unknown_scenario_an_unsupported_mode_or_a_busy_port(server):
    assert "add --real" in loyal("lab", "live", "zombie-holder", code=2).stderr
    assert "omit --real" in loyal("lab", "live", "twins", "--real", code=2).stderr
    assert "equivocating-primary" in loyal("lab", "live", "equivocating-primari", code=2).stderr
    assert "choose another" in loyal("lab", "live", "--port", server.root.split(":")[2].strip("/"), code=2).stderr


def replicas_in(folder):
    return [int(file.read_text()) for file in folder.glob("loyal-lab.*/cluster/run/*.pid")]


def test_the_playground_runs_real_replica_processes_and_stops_them_on_a_switch_to_simulation(page, tmp_path):
    def shown(who, words):
        soon(lambda: page.js("lab.move((p) => p.go(Infinity))") or words in card(page, who), f"{words} at {who}")

    with serving("--real", env={**os.environ, "TMPDIR": str(tmp_path)}) as server:
        page.open(server.url)
        shown(1001, "read 10:00")
        shown(3, "calendar 10:00")  # The read needs only three replicas.
        assert "real time" in page.text("#clock")
        assert {"ask", "offer", "vote", "answer", "read", "value"} <= set(
            page.js("return lab.playback.show.flights.map((flight) => flight.plain)"))
        do(page, 0, "Crash")
        shown(1, "primary")
        do(page, 1000, "Cut")
        do(page, 1000, "Write", value="12:00")
        page.until("lab.playback.show.flights.some((flight) => flight.from === 1000 && flight.r === null)")
        do(page, 1000, "Repair")
        do(page, 1000, "Write", value="12:00")  # she may have given up by now
        shown(2, "calendar 12:00")
        page.press("simulate")
        page.until("lab.playback.show.run.simulated")
        soon(lambda: not list(tmp_path.iterdir()), "the end of the processes")
        page.to_the_end()
        assert "dead" in card(page, 0) and "calendar 12:00" in card(page, 2)

        page.press("playground")
        soon(lambda: len(replicas_in(tmp_path)) == 4, "new processes")
        page.driver.get("about:blank")
        soon(lambda: not list(tmp_path.iterdir()), "their end with the page")
        server.process.send_signal(signal.SIGINT)
    assert [error for error in page.errors() if "/real/now" not in error] == [], "a question may cross their end"
