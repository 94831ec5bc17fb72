"""Serves a site of ``replication publish``, and uses its lab page in Chromium as a student does."""

import gzip
import json
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from functools import partial
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from threading import Thread
from typing import Any

from replication.addons.browser.catalogue import make_catalogue
from replication.lab.definition.catalogue import Task, read_task
from replication.lab.definition.courses import built_in_course, open_course
from replication.lab.grading.unpacking import unpack
from tests.support.requirements import CHROMIUM

# Generous, for a busy machine; no assertion depends on them.
LIMIT_MS, PYTHON_LIMIT_MS = 60_000, 280_000
LAPTOP = {"width": 1366, "height": 768}
# Without a GPU, and without any host but the local server.
ARGUMENTS = [
    *("--no-sandbox", "--disable-gpu", "--disable-background-networking"),
    "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
]


class StaticHost(ThreadingHTTPServer):
    """A web server without compression, which records the files that it has sent."""

    def __init__(self, root: Path) -> None:
        self.sent: set[Path] = set()
        super().__init__(("127.0.0.1", 0), partial(_Handler, directory=str(root)))


class _Handler(SimpleHTTPRequestHandler):
    def copyfile(self, source: Any, output: Any) -> None:
        self.server.sent.add(Path(source.name))
        super().copyfile(source, output)

    def log_message(self, format: str, *args: Any) -> None:
        pass


class LabSite:
    """One browser tab on the site. Its Python stays loaded from one view to the next."""

    def __init__(self, browser: Any, host: StaticHost, folder: str) -> None:
        self.browser, self.host = browser, host
        self.address = f"http://127.0.0.1:{host.server_port}/{folder}/"
        self.context = browser.new_context(
            viewport=LAPTOP, permissions=["clipboard-read", "clipboard-write"]
        )
        self.context.set_default_timeout(LIMIT_MS)
        self.requested: list[str] = []
        self.errors: list[str] = []
        self.context.on("request", lambda request: self.requested.append(request.url))
        self.context.on("weberror", lambda error: self.errors.append(str(error.error)))
        self.page = self.context.new_page()

    def block_python(self) -> None:
        """Make Python fail to load in the pages that are loaded from now on."""
        self.context.route("**/worker.js", lambda route: route.abort())

    def change_course(self, course: str, **changes: Any) -> None:
        """Serve the catalogue of a site that was rebuilt with another course code."""
        body = gzip.compress(json.dumps(make_catalogue(open_course(course), ()) | changes).encode())
        self.context.route("**/catalogue.json.bin", lambda route: route.fulfill(body=body))

    def new_tab(self, fragment: str, student: str) -> Any:
        tab = self.context.new_page()
        tab.goto(f"{self.address}#{fragment}")
        self.enter_id(student, tab)
        return tab

    def open(self, fragment: str) -> None:
        """Show a lab or scenario, by way of the front page so that the view is a new one."""
        self.page.goto(f"{self.address}#")
        self.page.wait_for_selector(".home")
        self.page.goto(f"{self.address}#{fragment}")
        self.page.wait_for_selector(".cm-content", state="attached")

    def start_lab(self, number: int, student: str, files: Mapping[str, str]) -> None:
        self.open(f"lab={number}")
        self.enter_id(student)
        for name, text in files.items():
            self.page.click(f".files button:text-is('{name}')")
            self.paste(text)

    def enter_id(self, student: str, tab: Any = None) -> None:
        """Begin a visit, after signing out if there is one."""
        tab = tab or self.page
        tab.wait_for_selector("main > *")
        if tab.is_hidden("#who"):
            tab.click("header :is(#sign-in, #sign-out):visible")
        tab.fill("#student", student)
        tab.press("#student", "Enter")

    def student(self, tab: Any = None) -> str:
        """Return the id that the page shows."""
        return str((tab or self.page).text_content("#signed-in b"))

    def reload(self) -> None:
        """Load the page again, and enter the same id."""
        student = self.student()
        self.page.reload()
        self.enter_id(student)

    def text(self, tab: Any = None) -> str:
        """Return the whole text of the visible editor, which draws only the lines on screen."""
        script = """async editor => {
            const {EditorView} = await import("@codemirror/view");
            return EditorView.findFromDOM(editor).state.doc.toString();
        }"""
        return str((tab or self.page).locator(".cm-editor:visible").evaluate(script))

    def points(self, number: int) -> str:
        """Go to the list of labs, and return the points that it shows for one."""
        self.page.goto(f"{self.address}#")
        return str(self.page.text_content(f"a[href='#lab={number}'] .points"))

    def download(self, folder: Path) -> Path:
        with self.page.expect_download() as download:
            self.page.click(".download")
        download.value.save_as(path := folder / download.value.suggested_filename)
        return path

    def downloaded_task(self, folder: Path) -> Task:
        """Download the lab, and return the lock that the grader finds in it."""
        assert unpack(self.download(folder), folder / "unpacked", built_in_course()).problem == ""
        return read_task(folder / "unpacked")

    def store(self, entries: Mapping[str, str]) -> None:
        """Add entries to the browser's storage."""
        self.page.evaluate("entries => Object.assign(localStorage, entries) && null", entries)

    def open_file(self, path: Path) -> str:
        """Open a file in the lab, and return the error that the page shows."""
        with self.page.expect_file_chooser() as chooser:
            self.page.click(".open")
        chooser.value.set_files(path)
        answer = ".error:not(:empty), #message:has-text('Opened'), #question[open]"
        self.page.wait_for_selector(answer, timeout=PYTHON_LIMIT_MS)
        return str(self.page.inner_text(".error"))

    def paste(self, text: str) -> None:
        """Replace the text in the visible editor."""
        self.page.focus(".cm-content:visible")
        self.page.evaluate("text => navigator.clipboard.writeText(text)", text)
        self.page.keyboard.press("Control+a")
        self.page.keyboard.press("Control+v")

    def press(self, selector: str) -> None:
        """Press a button with the keyboard, and wait until Python has done its work."""
        self.page.press(selector, "Enter")
        self.wait()

    def wait(self) -> None:
        self.page.wait_for_selector(".split:not([aria-busy=true])", timeout=PYTHON_LIMIT_MS)

    def check(self) -> str:
        """Check the lab, and return the points as the page shows them."""
        self.press(".check")
        assert self.page.inner_text(".error") == ""
        return self.page.inner_text(".results h2")

    @contextmanager
    def python_held(self) -> Iterator[None]:
        """Let the page's requests reach Python only at the end of the block."""
        self.page.evaluate("""() => {
            const {postMessage} = Worker.prototype, held = [];
            Worker.prototype.postMessage = function (message) { held.push([this, message]); };
            window.releasePython = () => {
                Worker.prototype.postMessage = postMessage;
                for (const [worker, message] of held) worker.postMessage(message);
            };
        }""")
        try:
            yield
        finally:
            self.page.evaluate("releasePython()")

    def wait_for_python(self) -> None:
        self.page.wait_for_selector("body:has([data-state=ready])", timeout=PYTHON_LIMIT_MS)

    def cpu_seconds(self) -> float:
        """Return the CPU time of all the browser's processes so far."""
        session = self.browser.new_browser_cdp_session()
        return sum(p["cpuTime"] for p in session.send("SystemInfo.getProcessInfo")["processInfo"])


@contextmanager
def open_site(site: Path) -> Iterator[LabSite]:
    """Serve ``site`` from a subfolder of a host, and open a browser."""
    from playwright.sync_api import sync_playwright

    with StaticHost(site.parent) as host, sync_playwright() as driver:
        thread = Thread(target=host.serve_forever, kwargs={"poll_interval": 0.05})
        thread.start()
        try:
            with driver.chromium.launch(executable_path=CHROMIUM, args=ARGUMENTS) as browser:
                yield LabSite(browser, host, site.name)
        finally:
            host.shutdown()
            thread.join()
