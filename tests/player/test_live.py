"""Making trouble: clicks, futures, what is saved and shared, and real processes."""
import json
import os
import random
import signal

import pytest
from conftest import DESKTOP, LAPTOP, PHONE, loyal, serving, soon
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


def test_a_safe_run_with_more_traitors_than_the_cluster_tolerates_is_called_lucky(page, server):
    page.open(server.url + "/playground/0/0")
    for replica in (2, 3):
        page.js("lab.move((p) => p.go(0))")
        do(page, replica, "Turn traitor", behaviour="equivocate")
    page.js("lab.move((p) => p.go(Infinity))")
    assert page.text("#say h2.lucky") == "Safe only by luck"
    assert "The fault limit is exceeded, so this run was lucky. 4 replicas can tolerate 1" in page.text("#say")


def test_enter_writes_the_value_in_the_field_and_an_empty_field_asks_for_one(page, server):
    from selenium.webdriver import Keys
    page.open(server.url + "/playground/0/1", LAPTOP)
    page.keys("t")
    page.click('.card[data-id="1000"]')
    page.press("do")
    page.find("input[name=value]").clear()
    page.press("Write")
    assert page.until("notice.innerText") == "Type the value that you want to write."
    page.keys("tea", Keys.ENTER)
    assert page.until("lab.future.clicks[0]")["value"] == "ada put meeting tea" and page.text("#notice") == ""


def change_the_past(page, server):
    """Makes a run whose second future differs from the run that Undo returns to."""
    page.open(server.url + "/playground/0/1")
    do(page, 2, "Crash")
    page.js("lab.move((p) => p.go(0))")
    do(page, 1, "Cut")  # It adds two steps, and drops the later crash.
    assert page.js("return lab.before.show.run.hash !== lab.earlier.at(-1).show.run.hash")


def test_a_shared_page_has_the_two_futures_that_were_on_the_screen(page, server, tmp_path):
    change_the_past(page, server)
    futures = page.js("return [lab.future, lab.before].map((future) => future.show.run.hash)")
    page.open(page.download("share").rename(tmp_path / "shared.html").as_uri())
    assert page.js("return lab.current.runs.map((run) => run.hash)") == futures


def test_a_changed_run_survives_a_reload_and_the_back_button(page, server):
    state = "window.lab?.future && [lab.future, lab.before, ...lab.earlier].map((future) => future?.show.run.hash)"
    change_the_past(page, server)
    changed = page.until(state)
    page.driver.refresh()
    assert page.until(state) == changed

    page.js("lab.move((p) => p.go(1234))")
    page.until("history.state.at === 1234")
    page.press("next-chapter")
    page.until("!location.hash.includes('playground')")
    page.driver.back()
    page.until("window.lab?.future && lab.current.name === 'playground'")
    assert page.until(state) == changed and page.js("return lab.playback.at") == 1234

    page.press("playground")
    page.until("!lab.isChanged")
    page.driver.refresh()
    assert page.until("window.lab?.future && [lab.isChanged]") == [False]


def test_the_narration_makes_no_claim_about_messages_that_it_skips(page):
    with serving("crash-primary") as server:
        page.open(server.url)
        sentences = page.js("return lab.playback.show.beats.map((beat) => beat.say)")
    assert any(sentence.startswith("The player skips") for sentence in sentences), sentences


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


def errors_but_for_polls(page):
    """A poll of the real cluster fails if it crosses the cluster's end."""
    return [error for error in page.errors() if "/real/now" not in error]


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
    assert errors_but_for_polls(page) == []


def says_at_the_end(page, words):
    soon(lambda: page.js("lab.move((p) => p.go(Infinity))") or words in page.text("#say"), words)


def test_all_tabs_show_one_real_cluster_which_survives_a_reload_and_the_closing_of_a_tab(page, tmp_path):
    with serving("--real", env={**os.environ, "TMPDIR": str(tmp_path)}) as server:
        page.open(server.url)
        page.until("lab.playback.show.run.facts.some((fact) => fact.what === 'told' && fact.outcome === 'read')")
        do(page, 3, "Crash")
        directories, first = list(tmp_path.iterdir()), page.driver.current_window_handle
        page.driver.refresh()
        assert page.until("window.lab?.future && [lab.future.clicks.length]") == [1]

        page.driver.switch_to.new_window("tab")
        try:
            page.open(server.url)
            assert list(tmp_path.iterdir()) == directories
            do(page, 2, "Crash")
            page.press("simulate")  # Leaving like this stops a cluster at once, unless another page shows it.
            page.until("lab.playback.show.run.simulated")
        finally:
            page.driver.close()
            page.driver.switch_to.window(first)
        page.until("lab.future.clicks.length === 2")
        says_at_the_end(page, "Replicas 2 and 3 are down.")
        do(page, 2, "Restart")
        assert list(tmp_path.iterdir()) == directories and page.js("return lab.real")
        page.driver.get("about:blank")
    assert errors_but_for_polls(page) == []


def test_going_back_from_a_lesson_shows_the_same_real_run_and_its_excess_of_traitors(page):
    with serving("--real") as server:
        page.open(server.url)
        for replica in (2, 3):
            do(page, replica, "Turn traitor", behaviour="equivocate")
        page.until("location.hash.includes('playground')")
        page.js("lab.start(lab.chapter + 1)")
        page.until("location.hash.includes('lesson')")
        page.driver.back()
        page.until("window.lab?.real && lab.future?.clicks.length === 2")
        soon(lambda: page.js("lab.move((p) => p.go(Infinity))") or "limit is exceeded" in page.text("#say"), "a note")
        page.driver.get("about:blank")
    assert [error for error in page.errors() if "/real/now" not in error] == [], "a poll may cross the end of the run"


def test_the_page_says_what_state_a_real_run_is_in_and_why_it_has_no_verdict(page, tmp_path):
    with serving("--real") as server:
        page.open(server.url)
        page.until("lab.playback.show.run.facts.some((fact) => fact.what === 'told' && fact.outcome === 'read')")
        for replica in (0, 1):
            do(page, replica, "Crash")
        page.until("lab.playback.show.run.facts.filter((fact) => fact.what === 'crash').length === 2")
        page.js("lab.move((p) => p.go(Infinity))")
        down = "Replicas 0 and 1 are down. That leaves 2 of 4 and a quorum is 3, so no write can commit."
        assert down in page.text("#say")
        shared = page.download("share").rename(tmp_path / "shared.html")

        # The time limit is five minutes, so its response is made from the current one.
        page.js("""const look = lab.server.lookAtReal.bind(lab.server);
            lab.server.lookAtReal = async () => {
              const sight = await look();
              return {...sight, over: true, run: {...sight.run, unfinished: false, end: 300280}};
            }""")
        assert page.until("notice.innerText").startswith("The run has reached its time limit of 5 minutes.")
    page.open(shared.as_uri())
    page.js("lab.move((p) => p.go(Infinity))")
    assert page.text("#say h2") == "No violation so far"
    assert "while the run was still going" in page.text("#say") and down in page.text("#say")
