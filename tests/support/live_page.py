"""Serves the live page, and drives it in a browser on a projector's screen."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from threading import Thread
from typing import Any
from urllib.parse import parse_qs

from replication.addons.live.engine import AnySession
from replication.addons.live.server import PAGE, Server

LIMIT_MS = 120_000  # generous, for a busy machine; no assertion depends on it
DRAWN = "() => new Promise(done => requestAnimationFrame(() => requestAnimationFrame(done)))"

SHOWN = """() => {
    const all = selector => [...document.querySelectorAll(selector)];
    const boxes = all(".outcomes li, .state, .loss, .captions, #background, #keys .on");
    const nodes = all(".node").map(node => node.ariaLabel);
    return {nodes, texts: boxes.map(box => box.textContent)};
}"""


@contextmanager
def serve(port: int = 0, real: Callable[[], AnySession] | None = None) -> Iterator[Server]:
    with Server(port, real) as server:
        thread = Thread(target=server.serve_forever, kwargs={"poll_interval": 0.01})
        thread.start()
        try:
            yield server
        finally:
            server.shutdown()
            thread.join()


def open_modules(chromium: Any, **sources: str) -> Any:
    """Return an empty page that can import the live page's modules, or ``sources`` instead."""

    def respond(route: Any) -> None:
        name = route.request.url.rpartition("/")[2].removesuffix(".js")
        if not name:
            route.fulfill(content_type="text/html", body="")
            return
        source = sources.get(name) or (PAGE / f"{name}.js").read_text(encoding="utf-8")
        route.fulfill(content_type="text/javascript", body=source)

    page = chromium.new_page()
    page.route("**/*", respond)
    page.goto("http://localhost/")  # no request leaves the browser
    return page


class Page:
    """The live page, driven through Playwright."""

    def __init__(self, browser: Any, address: str) -> None:
        self.page = browser.new_page(viewport={"width": 1280, "height": 720})
        self.errors: list[str] = []
        self.page.on("pageerror", lambda error: self.errors.append(str(error)))
        self.page.set_default_timeout(LIMIT_MS)
        self.page.goto(address)
        self.page.wait_for_selector("#clock:not(:empty), #notice:not([hidden])")
        if self.page.is_visible("#speeds"):
            self.page.click("#speeds button:last-child")

    @property
    def seconds(self) -> float:
        return float(self.page.inner_text("#clock:not(:empty)").split()[0])

    @property
    def now_ns(self) -> int:
        """The exact time that the page shows."""
        return round(float(self.page.get_attribute("#time", "aria-valuenow")) * 1e9)

    @property
    def log(self) -> list[tuple[int, str]]:
        """The time and the text of each action in the page's URL."""
        fragment = parse_qs(self.page.evaluate("location.hash.slice(1)"))
        items = [item.split(":", 1) for log in fragment.get("log", ()) for item in log.split(";")]
        return [(int(at_ns), action) for at_ns, action in items]

    def wait_until(self, script: str) -> None:
        self.page.wait_for_function(script)

    def wait_for(self, side: str, text: str) -> None:
        state = f"[data-side={side}] .state"
        self.wait_until(f"document.querySelector('{state}').textContent.includes('{text}')")

    def wait_until_drawn(self) -> None:
        """Wait until the page has carried out all earlier keys and clicks, and has drawn them."""
        self.page.wait_for_selector("#sides[aria-busy=false]")
        self.page.evaluate(DRAWN)

    def press(self, *keys: str) -> None:
        for key in keys:
            self.page.keyboard.press(key)
        self.wait_until_drawn()

    def rewind_to_start(self) -> None:
        """Pause the page at 0 s, so that nothing that follows depends on the machine's speed."""
        self.page.click("#time", position={"x": 1, "y": 10})
        self.wait_until_drawn()

    def skip_to_end(self) -> None:
        """Pause a page that replays a saved run, and move to just after the last action."""
        self.page.click("#play")
        # The page hides the button if it has already played that far.
        self.page.dispatch_event("#notice button:text('Skip to the end')", "click")
        self.wait_until_drawn()

    def reload(self) -> None:
        self.page.reload()
        self.page.wait_for_selector("#clock:not(:empty)")
        self.wait_until_drawn()

    def texts(self, selector: str) -> list[str]:
        return list(self.page.locator(selector).all_text_contents())

    def shown(self) -> dict[str, Any]:
        """Return the time, and all that the page says about the clusters at that time."""
        return {"now_ns": self.now_ns, **self.page.evaluate(SHOWN)}

    def continue_to_question(self) -> None:
        """Continue a paused lesson through its captions, until it asks a question."""
        while not self.page.locator("#moment.asks").count():
            self.page.click("#moment button")
            self.wait_until_drawn()
            self.page.wait_for_selector("#moment.now")

    def node_position(self, side: str, node: str) -> tuple[float, float]:
        circle = f"[data-side={side}] [data-node={node}] circle"  # recreated when the node changes
        script = f"(() => {{ const at = document.querySelector('{circle}').getBoundingClientRect();"
        found = self.page.evaluate(
            f"{script} return [at.x + at.width / 2, at.y + at.height / 2] }})()"
        )
        return found[0], found[1]

    def run_for(self, seconds: float) -> None:
        clock = "parseFloat(document.getElementById('clock').textContent)"
        self.wait_until(f"{clock} >= {self.seconds + seconds}")

    def send(self, node: str, value: str | None = None) -> None:
        """Write ``value`` at ``node``, or read there, and wait until the page lists the request."""
        rows = self.page.locator("[data-side=leader] .outcomes li")
        count = rows.count()
        self.page.select_option("#request [name=node]", node)
        if value is not None:
            self.page.fill("#request [name=value]", value)
        self.page.click(f"#request [value={'read' if value is None else 'write'}]")
        rows.nth(count).wait_for()

    def wait_for_outcomes(self) -> None:
        self.wait_until("!document.querySelector('[data-status=waiting]')")

    def statuses(self, side: str) -> list[str]:
        return list(self.page.locator(f"[data-side={side}] .status").all_text_contents())

    def values_read(self, side: str) -> list[str]:
        """Return the values in the outcome of the latest request."""
        row = self.page.locator(f"[data-side={side}] .outcomes li").last
        return list(row.locator(".detail .value").all_text_contents())

    def stored(self, side: str) -> dict[str, list[str]]:
        """Return the sorted values that the drawing shows on each node that has any."""
        titles = self.page.locator(f"[data-side={side}] .values title").evaluate_all(
            "titles => titles.map(each => [each.closest('.node').dataset.node, each.textContent])"
        )
        return {node: sorted(text.split("\n")) for node, text in titles}

    def restart_with(self, **fields: str) -> None:
        """Change fields in Setup, and restart the run."""
        self.page.click("#setup-button")
        for name, value in fields.items():
            field = self.page.locator(f"#setup [name={name}]")
            is_number = field.get_attribute("type") == "number"
            field.fill(value) if is_number else field.select_option(value)
        self.page.click("#begin")
        self.page.wait_for_selector("#setup", state="hidden")
        self.wait_until_drawn()
