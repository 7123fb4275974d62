"""The offline page, opened from file:// in a real browser. Screenshots are left in pytest's temporary directory."""
import hashlib
import os
import shutil
from pathlib import Path

import pytest

import signed_journals as journals
import signed_proofs as signed

webdriver = pytest.importorskip("selenium.webdriver", reason="no Selenium; script/bootstrap installs it")
waiting = pytest.importorskip("selenium.webdriver.support.wait")
PROOFS = Path(__file__).parent / "proofs"
ALTERED = signed.with_checksum(signed.state(value=b"100 EUR")[:-32].replace(b"100 EUR", b"900 EUR"))


@pytest.fixture(scope="module")
def browser():
    if not shutil.which("chromium") or not shutil.which("chromedriver"):
        pytest.skip("no chromium and chromedriver in the PATH")
    options = webdriver.ChromeOptions()
    options.binary_location = shutil.which("chromium")
    flags = "headless disable-gpu no-first-run disable-background-networking disable-component-update disable-sync"
    for flag in flags.split() + ["no-sandbox"] * (os.geteuid() == 0):
        options.add_argument("--" + flag)
    options.set_capability("goog:loggingPrefs", {"browser": "ALL"})
    with webdriver.Chrome(service=webdriver.chrome.service.Service(shutil.which("chromedriver")),
                          options=options) as driver:
        yield driver


def result(browser):
    waiting.WebDriverWait(browser, 60, 0.05).until(lambda _: texts(browser, "#verdict strong") != ["Verifying"])
    return browser.find_element("tag name", "main").text


@pytest.fixture
def pick(browser, dist, tmp_path):
    def run(proof, cluster=signed.CLUSTER_TOML):
        browser.get((dist / "verify.html").as_uri())
        for name, content in ("a.proof", proof), ("cluster.toml", cluster.encode()):
            (tmp_path / name).write_bytes(content)
            browser.find_element("id", "files").send_keys(str(tmp_path / name))
        return result(browser)
    yield run
    assert browser.get_log("browser") == []
    assert browser.execute_script("return performance.getEntriesByType('resource')") == []


def check_widths(browser, directory):
    def resize(width, height):
        browser.execute_cdp_cmd("Emulation.setDeviceMetricsOverride",
                                dict(width=width, height=height, deviceScaleFactor=1, mobile=False))
    for width in 1280, 360:
        resize(width, 600)
        assert browser.execute_script("return document.documentElement.scrollWidth") <= width
        resize(width, min(4000, browser.execute_script("return document.documentElement.scrollHeight")))
        browser.save_screenshot(str(directory / f"{width}.png"))


def texts(browser, selector):
    return browser.execute_script("return [...document.querySelectorAll(arguments[0])].map((e) => e.textContent)",
                                  selector)


def test_the_verifier_web_page_shows_a_write_once_record_and_escapes_html_in_its_value(pick, browser, tmp_path):
    text = pick(signed.state(value="<img src=x>\u202e\n".encode() + b"w" * 90, author=b"app\0\5\5org-a\2\1A\1B"))
    for words in ("The proof is valid", r'"<img src=x>\u{202e}\nww', '"app" of the organization "org-a"', '"A", "B"',
                  "Write-once", "2023-11-14 22:13:20", "only as trustworthy as", "later changes", "single dishonest"):
        assert words in text
    assert not browser.find_elements("tag name", "img")
    assert "default-src 'none'" in browser.find_element("css selector", "[http-equiv]").get_attribute("content")
    check_widths(browser, tmp_path)


def test_a_crafted_value_cannot_fake_an_approval_row_on_the_verifier_web_page(pick, browser, tmp_path):
    value = '90000 EUR\\"' + " " * 120 + "\U0001d5d4pproved by" + " " * 120 + '"org-a", "org-b\\'
    text = pick(signed.state(value=value.encode()))
    assert "No rule is recorded" in text and "No approval is recorded" in text
    assert texts(browser, "dd samp") == [
        '"k"', r'"90000 EUR\\\"\s{120}\u{1d5d4}pproved by\s{120}\"org-a\", \"org-b\\"', '"app"']
    box, label = (browser.find_element("css selector", selector) for selector in ("dd samp", "dt"))
    for style in "font-family", "background-color":
        assert box.value_of_css_property(style) != label.value_of_css_property(style)
    check_widths(browser, tmp_path)


def test_the_verifier_web_page_shows_a_cluster_restore_at_its_position_in_a_key_history(pick, browser, tmp_path):
    proof = journals.proof(journals.records(restored_after=4), journals.HISTORY, restored_after=4)
    assert "comes from a restored cluster" in pick(proof, signed.RESTORED.toml)
    assert texts(browser, ".timeline h3") == ["Entry 2: created", "Entry 3: erased", "Entry 4: created", "Restore",
                                              "Entry 6: changed", "Entry 8: deleted"]
    check_widths(browser, tmp_path)
    text = pick(journals.proof(journals.records(), journals.HISTORY), signed.RESTORED.toml)
    assert "Not verified" in text and "from before a restore" in text and "EUR" not in text


def test_the_verifier_web_page_lists_erased_records_first_and_can_search_a_large_range(pick, browser, tmp_path):
    contents = {b"k%03d" % i: signed.content(author=b"app\0\1\1A") for i in range(60)}
    text = pick(signed.many(contents | {b"k999": signed.content(b"", b"app\0\x09\0", 0)}, (b"a", b"z")))
    assert "60 keys and 1 erased record" in text and "50 of 61" in text and "k999" in texts(browser, "dl")[0]
    check_widths(browser, tmp_path)
    browser.find_element("css selector", "details button").click()
    assert len(texts(browser, "dl")) == 61
    browser.find_element("css selector", "[type=search]").send_keys("K059")
    assert texts(browser, "dd:first-of-type") == ['"k059"']


def test_the_verifier_web_page_states_what_a_proof_does_not_prove(pick):
    assert "had been erased" in pick(signed.state(value=b"", author=b"app\0\x09\0", version=0))
    assert "nor that the range became empty" in pick(signed.receipt(signed.OPERATIONS[3]))
    assert "did not take effect" in pick(signed.receipt(signed.PUT, status=8))
    text = pick(signed.receipt(signed.OPERATIONS[7]))
    assert "had filters" in text and "no value is proven" in text and "past state" in text and '"v"' not in text


def test_the_verifier_web_page_rejects_invalid_cluster_files_and_malformed_or_tampered_proofs(pick):
    assert "cluster file cannot be used" in pick(signed.state(), "[cluster]\n[")
    assert "neither a LoyalKV proof nor a cluster file" in pick(b"hello")
    text = pick(ALTERED)
    assert "The proof is not valid" in text and "EUR" not in text


def drop(browser, files):
    browser.execute_script("""const dataTransfer = new DataTransfer();
        for (const [name, bytes] of arguments[0]) dataTransfer.items.add(new File([new Uint8Array(bytes)], name));
        document.body.dispatchEvent(new DragEvent('drop', {dataTransfer, bubbles: true}));""",
                           [[name, list(content)] for name, content in files.items()])
    return result(browser)


def remove(browser, name):
    browser.find_element("css selector", f"""[aria-label='Remove "{name}"']""").click()
    return result(browser)


def verdicts(browser):
    names = [name.strip('"') for name in texts(browser, ".file header samp")]
    return dict(zip(names, texts(browser, ".file .verdict strong"), strict=True))


def is_green(browser):
    return bool(browser.find_elements("css selector", "#verdict.valid"))


@pytest.fixture
def page(browser, dist):
    browser.get((dist / "verify.html").as_uri())
    yield browser
    assert browser.get_log("browser") == []


def test_the_verifier_web_page_accepts_dropped_files_and_its_input_is_reachable_by_keyboard(page):
    webdriver.ActionChains(page).send_keys(webdriver.Keys.TAB).perform()
    assert page.switch_to.active_element.get_attribute("id") == "files"
    files = {name: (PROOFS / "checkpoint" / name).read_bytes() for name in ("cluster.toml", "range.bin")}
    assert "held exactly 3 keys" in drop(page, files)


@pytest.mark.parametrize("way", ["together", "reversed", "one_by_one", "chosen"])
def test_the_verifier_web_page_gives_each_file_its_verdict_and_is_not_green_if_one_fails(page, tmp_path, way):
    files = {"altered": ALTERED, "receipt": signed.receipt(signed.PUT), "state": signed.state(),
             "cluster.toml": signed.CLUSTER_TOML.encode()}
    if way == "chosen":
        for name, content in files.items():
            (tmp_path / name).write_bytes(content)
        page.find_element("id", "files").send_keys("\n".join(str(tmp_path / name) for name in files))
    elif way == "one_by_one":
        for name, content in files.items():
            drop(page, {name: content})
    else:
        drop(page, dict(reversed(files.items())) if way == "reversed" else files)
    assert "1 of 4 files failed" in result(page) and not is_green(page)
    assert verdicts(page) == {"altered": "The proof is not valid", "receipt": "The proof is valid",
                              "state": "The proof is valid", "cluster.toml": "The cluster file"}
    check_widths(page, tmp_path)
    assert "All 2 proofs are valid" in remove(page, "altered") and is_green(page)
    assert "Add cluster.toml" in remove(page, "cluster.toml") and not page.find_elements("css selector", ".valid")


def test_the_verifier_web_page_recognizes_files_by_their_contents(page):
    drop(page, {"download.txt": signed.CLUSTER_TOML.encode(), "cluster.toml": signed.state()})
    assert verdicts(page)["download.txt"] == "A cluster file under another name"
    assert not page.find_elements("css selector", ".valid"), "a forger could have hidden it among the proofs"
    page.find_element("css selector", "button.confirm").click()
    result(page)
    assert verdicts(page) == {"download.txt": "The cluster file", "cluster.toml": "The proof is valid"}
    assert is_green(page)
    drop(page, {"notes.toml": b"a = 1", "empty": b""})
    assert verdicts(page)["notes.toml"] == verdicts(page)["empty"] == "The file cannot be used" and not is_green(page)


def test_a_cluster_file_among_the_proofs_does_not_replace_the_trusted_one_on_the_verifier_web_page(page):
    trusted = (PROOFS / "bft/cluster.toml").read_bytes()
    drop(page, {"cluster.toml": trusted, "copy": trusted, "get.bin": (PROOFS / "bft/get.bin").read_bytes()})
    assert is_green(page)
    drop(page, {"forged-1.proof": signed.state(), "forged-2.proof": signed.CLUSTER_TOML.encode()})
    assert verdicts(page)["forged-2.proof"] == "The cluster files differ"
    assert hashlib.sha256(trusted).hexdigest() in result(page)
    assert not page.find_elements("css selector", ".valid")
    remove(page, "forged-2.proof")
    assert verdicts(page)["forged-1.proof"] == "The proof is not valid for this cluster" and not is_green(page)
    for name in "cluster.toml", "copy":
        remove(page, name)
    drop(page, {"other.toml": signed.CLUSTER_TOML.encode()})
    assert verdicts(page)["get.bin"] == "The proof is not valid for this cluster"
