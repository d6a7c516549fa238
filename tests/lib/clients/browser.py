"""A headless Chromium for the console's tests and screenshots, driven by WebDriver.

    with Browser(web.port) as page:
        page.go("#/topics")
        page.click("New topic")
        page.fill("Name", "orders")
        page.see("Created topic orders")

Elements are identified by what a user sees: buttons and links by their text, fields by their label.
Each method waits until its element appears. The browser can reach no host except this machine. Any
message in the browser's console, such as an error or a Content-Security-Policy violation, fails the
test when it ends.
"""
import base64
import contextlib
import http.client
import json
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from typing import Any

LIMIT_S = 30
AXE_FILE = "/build/axe/axe_playwright_python/axe.min.js"
ARGS = ["--headless=new", "--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage",
        "--no-first-run", "--disable-background-networking", "--disable-component-update",
        "--disable-sync", "--disable-default-apps", "--disable-extensions", "--disable-breakpad",
        "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", "--lang=en",
        "--force-color-profile=srgb", "--hide-scrollbars"]

# Finds the smallest visible element with this text, label or name. If a dialog is open, only the
# dialog is searched.
FIND = r"""
const [kind, name] = arguments;
const top = [...document.querySelectorAll("dialog[open]")].at(-1) ?? document;
const kinds = { button: "button, a, summary", field: "input, select, textarea", any: "*" };
const named = (e) => e.getAttribute("aria-label")
  ?? (kind === "field" ? [...(e.labels ?? [])].map((l) => l.textContent).join(" ") : e.textContent);
const found = [...top.querySelectorAll(kinds[kind])].filter((e) => e.checkVisibility()
  && !e.disabled && e.ariaDisabled !== "true" && !e.closest("[inert]")
  && (kind === "any" ? named(e).includes(name) : named(e).trim() === name));
return found.at(kind === "any" ? -1 : 0) ?? null;
"""


class Browser:
    def __init__(self, port: int, size: tuple[int, int] = (1280, 900),
                 is_dark: bool = False) -> None:
        if not shutil.which("chromedriver"):
            print("chromedriver is not installed")
            sys.exit(77)
        self.base = f"http://127.0.0.1:{port}/"
        self.home = tempfile.mkdtemp(prefix="topicfs-browser-")
        self.log = open(f"{self.home}/driver.log", "w+")
        self._start_driver()
        self.session = ""
        self.clicked_s = 0.0
        try:
            self.http = http.client.HTTPConnection("127.0.0.1", self._driver_port(), timeout=60)
            args = [*ARGS, f"--user-data-dir={self.home}/profile"]
            made = self._ask("POST", "/session", {"capabilities": {"alwaysMatch": {
                "browserName": "chrome", "goog:loggingPrefs": {"browser": "ALL"},
                "goog:chromeOptions": {"args": args}}}})
            self.session = f"/session/{made['sessionId']}"
            self._ask("POST", "/timeouts", {"script": LIMIT_S * 1000})
            self.command("Emulation.setDeviceMetricsOverride", {
                "width": size[0], "height": size[1], "deviceScaleFactor": 1, "mobile": False})
            self.command("Emulation.setEmulatedMedia", {"features": [
                {"name": "prefers-color-scheme", "value": "dark" if is_dark else "light"}]})
        except BaseException:
            self.close()
            raise

    def _start_driver(self) -> None:
        self.log.seek(0)
        self.log.truncate()
        self.driver = subprocess.Popen(
            ["chromedriver", "--port=0"], stdin=subprocess.DEVNULL, stdout=self.log,
            stderr=self.log, start_new_session=True, cwd=self.home,
            # It creates a socket in TMPDIR, and a socket path must be short.
            env=os.environ | {"HOME": self.home, "TMPDIR": "/proc/self/cwd"})

    def _driver_port(self) -> int:
        def output() -> str:
            with open(self.log.name) as f:
                return f.read()

        def find_port() -> Any:
            # The driver picks a free IPv6 port, and exits if IPv4 already uses that number.
            if self.driver.poll() is not None and "IPv4 port not available" in output():
                self._start_driver()
            return re.search(r"started successfully on port (\d+)", output())
        return int(wait_for(find_port, "chromedriver is ready", output)[1])

    def _ask(self, method: str, path: str, body: Any = None) -> Any:
        self.http.request(method, self.session + path, None if body is None else json.dumps(body),
                          {"Content-Type": "application/json"})
        answer = json.loads(self.http.getresponse().read())["value"]
        if isinstance(answer, dict) and "error" in answer:
            raise AssertionError(f"{method} {path}: {answer['message'][:1000]}")
        return answer

    def command(self, name: str, params: Any) -> Any:
        """Runs a Chromium-specific command."""
        return self._ask("POST", "/goog/cdp/execute", {"cmd": name, "params": params})

    # ---- User actions ----

    def go(self, where: str = "") -> None:
        self._ask("POST", "/url", {"url": self.base + where})

    def leave(self) -> None:
        """Leaves the console, which then sends no more requests. For another page of the server,
        the browser would request /favicon.ico later, when the server may have stopped."""
        self._ask("POST", "/url", {"url": "about:blank"})

    def reload(self) -> None:
        self._ask("POST", "/refresh", {})

    def js(self, script: str, *args: Any) -> Any:
        return self._ask("POST", "/execute/sync", {"script": script, "args": args})

    def js_async(self, script: str, *args: Any) -> Any:
        """Runs a script whose last argument is a callback that receives the result."""
        return self._ask("POST", "/execute/async", {"script": script, "args": args})

    def find(self, kind: str, name: str) -> Any:
        return wait_for(lambda: self.js(FIND, kind, name), f"{kind} {name!r} is there", self.text)

    def click(self, name: str) -> None:
        """Clicks a button or link. The click runs inside the page, which may change at any time."""
        def clicked() -> Any:
            return self.js("const e = (function () {" + FIND + "})(...arguments);"
                           "e?.click(); return !!e;", "button", name)
        wait_for(clicked, f"button {name!r} can be used", self.text)

    def fill(self, name: str, value: str) -> None:
        """Fills in the field with this label. For a drop-down, `value` is the option's text."""
        self.js("""const [e, value] = arguments;
            if (e.type === "checkbox") e.checked = Boolean(value);
            else if (e.nodeName === "SELECT")
              e.value = [...e.options].find((o) => o.text === value).value;
            else e.value = value;
            e.dispatchEvent(new Event("input", { bubbles: true }));
            e.dispatchEvent(new Event("change", { bubbles: true }));""",
                self.find("field", name), value)

    def keys(self, text: str) -> None:
        """Types into the focused element. In WebDriver, "\ue004" is Tab and "\ue007" is Enter."""
        strokes = [{"type": kind, "value": c} for c in text for kind in ("keyDown", "keyUp")]
        self._ask("POST", "/actions", {
            "actions": [{"type": "key", "id": "keys", "actions": strokes}]})

    @contextlib.contextmanager
    def double_click(self, element: Any, gap_ms: int) -> Iterator[None]:
        """Clicks with the mouse before and after the block, both times where the element was at
        first. The timestamps of the clicks are gap_ms apart, however long the block takes."""
        x, y = self.js("""arguments[0].scrollIntoView({ block: "nearest" });
            const box = arguments[0].getBoundingClientRect();
            return [box.x + box.width / 2, box.y + box.height / 2]""", element)

        def click(when_s: float) -> None:
            for kind in "mousePressed", "mouseReleased":
                self.command("Input.dispatchMouseEvent", {
                    "type": kind, "x": x, "y": y, "button": "left", "clickCount": 1,
                    "timestamp": when_s})
        self.clicked_s = max(time.time(), self.clicked_s + 2)
        click(self.clicked_s)
        yield
        click(self.clicked_s + gap_ms / 1000)

    # ---- Page contents ----

    def text(self) -> str:
        return self.js("return document.body.innerText")

    def see(self, text: str) -> None:
        wait_for(lambda: text in self.text(), f"{text!r} is seen", self.text)

    def miss(self, text: str) -> None:
        wait_for(lambda: text not in self.text(), f"{text!r} is gone", self.text)

    def see_health(self, mount: str) -> None:
        """Waits until the overview has the problems that the mount's `health` has."""
        def is_same() -> bool:
            shown = self.js("""return document.querySelector(".problems") && [
                ...document.querySelectorAll("[data-problem]")].map((e) => e.dataset.problem)""")
            with open(mount + "/health", encoding="utf-8") as f:
                return shown is not None and sorted(shown) == sorted(line.split()[1] for line in f)
        wait_for(is_same, "the overview shows health", self.text)

    def picture(self, path: str) -> None:
        with open(path, "wb") as f:
            f.write(base64.b64decode(self._ask("GET", "/screenshot")))

    def inspect(self, what: str) -> None:
        """Checks the accessibility and the width of the page. If PICTURES names a directory, saves
        a screenshot there."""
        if not self.js("return Boolean(window.axe)"):
            with open(os.environ["SOURCE"] + AXE_FILE, encoding="utf-8") as f:
                self.js(f.read())
        width = self.js("return innerWidth")
        if "PICTURES" in os.environ:
            self.picture(f"{os.environ['PICTURES']}/{width}-{what.replace('/', '-')}.png")
        # A button that changes its color has too little contrast on the way.
        faults = self.js_async("""Promise.allSettled(
            document.getAnimations().map((animation) => animation.finished))
            .then(() => axe.run())
            .then(({ violations }) => arguments[0](violations.flatMap((found) =>
              found.nodes.map((node) => [found.id, node.html.slice(0, 200)]))))""")
        assert not faults, f"{what}: {faults}"
        wide = self.js("""return [document.documentElement,
            ...document.querySelectorAll(".scroll, dialog")]
            .filter((e) => e.scrollWidth > e.clientWidth).map((e) => e.nodeName)""")
        assert not wide, f"{what}: elements that scroll sideways: {wide}"

    def complaints(self) -> list[str]:
        """Returns the browser's console messages since the last call. Requests that the server
        rejected are omitted, because the page itself must report those."""
        return [entry["message"] for entry in self._ask("POST", "/se/log", {"type": "browser"})
                if entry["level"] in ("SEVERE", "WARNING")
                and "the server responded with a status of" not in entry["message"]]

    def close(self) -> None:
        try:
            if self.session:
                self._ask("DELETE", "")
        finally:
            # The driver and all of its descendants form their own process group.
            try:
                os.killpg(self.driver.pid, signal.SIGKILL)
            except ProcessLookupError:
                pass
            self.driver.wait()
            self.log.close()
            shutil.rmtree(self.home, ignore_errors=True)

    def __enter__(self) -> "Browser":
        return self

    def __exit__(self, kind: Any, value: Any, trace: Any) -> None:
        try:
            said = self.complaints() if kind is None else []
        finally:
            self.close()
        if said:
            raise AssertionError(f"the browser complains: {said}")


def wait_for(look: Any, what: str, tell: Any = None, limit_s: float = LIMIT_S) -> Any:
    """Calls look() until it returns a true value, and returns that value."""
    end = time.monotonic() + limit_s
    while True:
        found = look()
        if found:
            return found
        if time.monotonic() > end:
            raise AssertionError(f"not within {limit_s} s: {what}; there is: "
                                 f"{tell()[:1500] if tell else ''}")
        signal.sigtimedwait([], 0.03)
