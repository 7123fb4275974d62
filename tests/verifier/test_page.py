"""The offline page, opened from file:// in a real browser. Screenshots are left in pytest's temporary directory."""
import os
import shutil
from pathlib import Path

import pytest

import signed_journals as journals
import signed_proofs as signed

webdriver = pytest.importorskip("selenium.webdriver", reason="no Selenium; script/bootstrap installs it")
waiting = pytest.importorskip("selenium.webdriver.support.wait")
PROOFS = Path(__file__).parent / "proofs"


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
    waiting.WebDriverWait(browser, 60, 0.05).until(lambda b: b.find_elements("css selector", ".valid, .invalid"))
    return browser.find_element("tag name", "main").text


@pytest.fixture
def pick(browser, dist, tmp_path):
    def run(proof, cluster=signed.CLUSTER_TOML):
        browser.get((dist / "verify.html").as_uri())
        for field, name, content in ("proof", "a.proof", proof), ("cluster", "cluster.toml", cluster.encode()):
            (tmp_path / name).write_bytes(content)
            browser.find_element("id", field).send_keys(str(tmp_path / name))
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
    browser.find_element("tag name", "button").click()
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
    assert "cluster file cannot be used" in pick(signed.state(), "[")
    assert "not a LoyalKV proof" in pick(b"hello")
    text = pick(signed.with_checksum(signed.state(value=b"100 EUR")[:-32].replace(b"100 EUR", b"900 EUR")))
    assert "The proof is not valid" in text and "EUR" not in text


def test_the_verifier_web_page_accepts_dropped_files_and_its_inputs_are_reachable_by_keyboard(browser, dist):
    browser.get((dist / "verify.html").as_uri())
    for field in "proof", "cluster":
        webdriver.ActionChains(browser).send_keys(webdriver.Keys.TAB).perform()
        assert browser.switch_to.active_element.get_attribute("id") == field
    browser.execute_script("""const dataTransfer = new DataTransfer();
        for (const [name, bytes] of arguments[0]) dataTransfer.items.add(new File([new Uint8Array(bytes)], name));
        document.body.dispatchEvent(new DragEvent('drop', {dataTransfer, bubbles: true}));""",
                           [[n, list((PROOFS / "checkpoint" / n).read_bytes())] for n in ("cluster.toml", "range.bin")])
    assert "held exactly 3 keys" in result(browser)
