"""One pass through each page in Firefox. All other browser tests use Chromium."""
import shutil
import sys
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
sys.path.append(str(ROOT))
from tests.player.conftest import Page, loyal, numbered, running, serving, soon  # noqa: E402

PROOFS = Path(__file__).parent / "proofs/bft"


@pytest.fixture(scope="module")
def page(tmp_path_factory):
    webdriver = pytest.importorskip("selenium.webdriver", reason="no Selenium; script/bootstrap installs it")
    firefox = shutil.which("firefox-esr") or shutil.which("firefox")
    geckodriver = shutil.which("geckodriver") or shutil.which(ROOT / "build/geckodriver/bin/geckodriver")
    if not firefox or not geckodriver:
        pytest.skip("no Firefox and geckodriver; script/bootstrap installs them if micromamba is in the PATH")
    directory = tmp_path_factory.mktemp("firefox")
    options = webdriver.FirefoxOptions()
    options.binary_location = firefox
    options.add_argument("--headless")
    # Without a proxy and DNS, Firefox cannot call its vendor's services.
    options.set_preference("network.proxy.type", 0)
    options.set_preference("network.dns.disabled", True)
    service = webdriver.firefox.service.Service(geckodriver, log_path=str(directory / "geckodriver.log"))
    with webdriver.Firefox(service=service, options=options) as driver:
        yield Page(driver, directory)


def shows(page, selector, text):
    soon(lambda: text in page.text(selector), f"{text!r} in {selector}")


def test_a_lesson_runs_from_its_question_to_its_summary_in_firefox(page):
    with serving() as server:
        page.driver.get(server.url)
        page.press(numbered("lesson")[7])
        page.press("guess-1")
        page.until("!lab.asking")
        assert len(set(page.to_the_end())) > 3
        shows(page, "#say h2", "Safe")


def test_the_console_shows_a_healthy_cluster_and_a_key_in_firefox(page, tmp_path):
    cluster = tmp_path / "cluster"
    try:
        loyal("cluster", "up", cluster, "--replicas", 4, "--base-port", 0)
        loyal("--cluster", cluster, "--timeout", "60s", "put", "drink", "green tea")
        with running("console", "--cluster", cluster) as console:
            page.driver.get(console.url)
            shows(page, "body", "Writes commit")
            page.driver.get(f"{console.url}/keys///{b'drink'.hex()}")
            shows(page, "body", "green tea")
    finally:
        loyal("--cluster", cluster, "cluster", "down")


def test_the_verifier_accepts_a_proof_and_rejects_an_altered_one_in_firefox(page, dist, tmp_path):
    page.driver.get((dist / "verify.html").as_uri())
    page.find("#files").send_keys(f"{PROOFS / 'cluster.toml'}\n{PROOFS / 'put.bin'}")
    shows(page, "#verdict.valid", "The proof is valid")
    (tmp_path / "altered").write_bytes((PROOFS / "put.bin").read_bytes()[:-1])
    page.find("#files").send_keys(str(tmp_path / "altered"))
    shows(page, "#verdict.invalid", "1 of 3 files failed")
