"""A browser, and the `loyal` command that serves its page. Programs are in $LOYAL_BIN (default: build/release/bin)."""
import contextlib
import json
import os
import shutil
import signal
import subprocess
import time
import urllib.error
import urllib.request
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
LOYAL = Path(os.environ.get("LOYAL_BIN", ROOT / "build/release/bin")) / "loyal"
DESKTOP, LAPTOP, PHONE = (1280, 900), (1366, 768), (390, 800)


def numbered(kind):
    """The names of the built-in lessons or exercises, by number."""
    files = (ROOT / "lab/scenarios").glob(f"{kind}-*.toml")
    return dict(sorted((int(file.stem.split("-")[1]), file.stem) for file in files))


def soon(condition, what, seconds=60):
    deadline = time.monotonic() + seconds
    while not (result := condition()):
        assert time.monotonic() < deadline, f"waited in vain for {what}"
        time.sleep(0.02)
    return result


def loyal(*words, code=0, timeout=300, **options):
    """Runs the CLI. With `code=None`, it may exit with any code."""
    done = subprocess.run([LOYAL, *map(str, words)], capture_output=True, text=True, timeout=timeout, **options)
    assert code in (None, done.returncode), done.stdout + done.stderr
    return done


class Server:
    def __init__(self, process):
        self.process = process
        self.url = process.stdout.readline().strip()
        assert "#" in self.url, process.stderr.read()
        self.root, self.key = self.url.split("#")

    def ask(self, path, body=None, **headers):
        """Status and answer."""
        data = body if body is None or isinstance(body, bytes) else json.dumps(body).encode()
        request = urllib.request.Request(self.root + path, data, {"X-Lab-Key": self.key, **headers})
        try:
            with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=60) as answer:
                return answer.status, answer.read().decode()
        except urllib.error.HTTPError as refusal:
            return refusal.code, refusal.read().decode()

    def post(self, path, body):
        status, text = self.ask(path, body)
        assert status == 200, text
        return json.loads(text)


@contextlib.contextmanager
def running(*words, **options):
    """Runs a `loyal` command that prints a URL and serves it until Ctrl-C."""
    command = [LOYAL, *map(str, words)]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, **options) as process:
        try:
            yield Server(process)
        finally:
            process.send_signal(signal.SIGINT)
            try:
                process.wait(30)
            finally:
                process.kill()
    assert process.returncode == 0


def serving(*words, **options):
    return running("lab", "live", "--no-open", *words, **options)


@pytest.fixture(scope="session")
def server():
    with serving() as lab:
        yield lab


class Page:
    """What a person does to a page; `lab` in a script is the player's state (lab/player/lab.ts)."""

    def __init__(self, driver, downloads):
        self.driver, self.downloads = driver, downloads

    def emulate(self, size, scheme, motion="no-preference"):
        self.driver.execute_cdp_cmd("Emulation.setDeviceMetricsOverride", {
            "width": size[0], "height": size[1], "deviceScaleFactor": 1, "mobile": size == PHONE})
        self.driver.execute_cdp_cmd("Emulation.setEmulatedMedia", {"features": [
            {"name": "prefers-color-scheme", "value": scheme}, {"name": "prefers-reduced-motion", "value": motion}]})

    def open(self, url, size=DESKTOP, scheme="light", motion="no-preference", player=True):
        self.driver.get("about:blank")
        self.emulate(size, scheme, motion)
        self.driver.get(url)
        if player:
            self.until("window.lab?.playback !== undefined || window.lab?.atStart")
            # Its first picture gives the stage a size, and the frame after that draws all anew.
            self.driver.execute_async_script(
                "const frames = (n) => n ? requestAnimationFrame(() => frames(n - 1)) : arguments[0](); frames(4)")

    def js(self, script, *arguments):
        return self.driver.execute_script(script, *arguments)

    def until(self, expression):
        return soon(lambda: self.js("return " + expression), f"{expression}; the page says: {self.text('body')[:600]}")

    def find(self, selector):
        return soon(lambda: self.driver.find_elements("css selector", selector), selector)[0]

    def click(self, selector):
        """The page may draw it anew between the look and the click, which has then not happened."""
        from selenium.common.exceptions import StaleElementReferenceException

        def clicked():
            with contextlib.suppress(StaleElementReferenceException):
                element = self.find(selector)
                self.js("arguments[0].scrollIntoView({block: 'center', inline: 'center'})", element)
                element.click()
                return True

        soon(clicked, f"a click on {selector}")

    def press(self, name):
        self.click(f'button[name="{name}"]')

    def keys(self, *keys):
        from selenium.webdriver import ActionChains
        ActionChains(self.driver).send_keys(*keys).perform()

    def text(self, selector):
        return self.js("return document.querySelector(arguments[0])?.innerText ?? ''", selector)

    def to_the_end(self):
        """By the button for the next event. The sentences on the way."""
        if self.js("return lab.playback.playing"):
            self.click("#play")
        sentences = []
        while not self.js("return lab.playback.over"):
            sentences.append(self.text("#say"))
            self.js("document.getElementById('jump').click()")
        return sentences

    def download(self, button):
        for old in self.downloads.iterdir():
            old.unlink()
        self.press(button)

        def is_complete(file):  # Chromium reserves the name with an empty file, which the download then replaces.
            return file.suffix in (".toml", ".html", ".json", ".proof") and file.stat().st_size > 0
        return soon(lambda: list(filter(is_complete, self.downloads.iterdir())), button)[0]

    def errors(self):
        return [entry["message"] for entry in self.driver.get_log("browser") if entry["level"] == "SEVERE"]


@contextlib.contextmanager
def browsing(downloads):
    webdriver = pytest.importorskip("selenium.webdriver", reason="no Selenium; script/bootstrap installs it")
    if not shutil.which("chromium") or not shutil.which("chromedriver"):
        pytest.skip("no chromium and chromedriver in the PATH")
    options = webdriver.ChromeOptions()
    options.binary_location = shutil.which("chromium")
    flags = "headless disable-gpu disable-quic no-first-run disable-background-networking disable-component-update " \
        "disable-sync no-proxy-server"
    for flag in flags.split() + ["no-sandbox"] * (os.geteuid() == 0):
        options.add_argument("--" + flag)
    options.set_capability("goog:loggingPrefs", {"browser": "ALL"})
    driver = webdriver.Chrome(service=webdriver.chrome.service.Service(shutil.which("chromedriver")), options=options)
    try:
        driver.set_script_timeout(300)
        driver.execute_cdp_cmd("Browser.setDownloadBehavior", {"behavior": "allow", "downloadPath": str(downloads)})
        yield Page(driver, downloads)
    finally:
        driver.quit()


@pytest.fixture(scope="session")
def browser(tmp_path_factory):
    with browsing(tmp_path_factory.mktemp("downloads")) as page:
        yield page


@pytest.fixture
def page(browser):
    browser.errors()
    yield browser
    errors = browser.errors()
    browser.driver.get("about:blank")
    assert errors == []
