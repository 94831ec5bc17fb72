"""Rewinding, stepping and reloading in a browser: a run has exactly the actions that it shows."""

from random import Random
from typing import Any
from urllib.parse import urlencode

import pytest

from replication.addons.live.server import PAGE
from tests.support.live_page import Page

pytestmark = pytest.mark.needs("chromium")

MS = 1_000_000
NODES = ("n1", "n2", "n3", "n4", "n5")
SPLIT = "cut:n1,n2:n3,n4,n5"
MOVES = 30


class Student:
    """Acts at random on a paused page, and keeps a list of the actions that it has not undone."""

    def __init__(self, page: Page, seed: int) -> None:
        self.page, self.rng = page, Random(seed)
        self.actions: list[tuple[int, str]] = []
        self.undone = 0
        self._writes = 0

    def move(self) -> None:
        rng, page = self.rng, self.page
        match rng.choices(["act", "back", "forward", "event", "reload"], [10, 6, 3, 4, 1])[0]:
            case "act":
                rng.choice([self.write, self.write, self.read, self.click_node, self.switch])()
            case "back":
                page.press(*"," * rng.choice([1, 1, 2, 3, 6]))
            case "forward":
                page.press(*"." * rng.choice([1, 2, 4, 12]))
            case "event":
                # Without a request to follow, a step forward may simulate seconds of idle time.
                is_waiting = "waiting" in page.texts(".status")
                page.press("ArrowRight" if is_waiting and rng.random() < 0.7 else "ArrowLeft")
            case "reload":
                before = page.shown()
                page.reload()
                assert page.shown() == before
        self.check_shown_actions()

    def write(self) -> None:
        self._writes += 1
        node, value, now_ns = self.rng.choice(NODES), f"v{self._writes}", self.page.now_ns
        self.page.send(node, value)
        self.record(now_ns, f"write:{node}:drink:{value}")

    def read(self) -> None:
        node, now_ns = self.rng.choice(NODES), self.page.now_ns
        self.page.send(node)
        self.record(now_ns, f"read:{node}:drink")

    def click_node(self) -> None:
        node, now_ns = self.rng.choice(NODES), self.page.now_ns
        states = {label.split(", ")[1] for label in self.page.shown()["nodes"] if node in label[:2]}
        if "starting" not in states:
            self.page.page.mouse.click(*self.page.node_position("leader", node))
            self.record(now_ns, f"{'start' if 'down' in states else 'kill'}:{node}")

    def switch(self) -> None:
        now_ns = self.page.now_ns
        background = "off" if "Stop" in self.page.page.inner_text("#background") else "on"
        buttons = {"#split": SPLIT, "#heal": "heal", "#background": f"background:{background}"}
        button = self.rng.choice([*buttons])
        self.page.page.click(button)
        self.record(now_ns, buttons[button])

    def record(self, now_ns: int, action: str) -> None:
        """An action replaces all later ones, and takes place at the next multiple of 10 ms."""
        self.page.wait_until_drawn()
        kept = [each for each in self.actions if each[0] < now_ns]
        self.undone += len(self.actions) - len(kept)
        self.actions = [*kept, (now_ns + -now_ns % (10 * MS), action)]
        assert self.page.log == self.actions, "the run has other actions than the page showed"

    def check_shown_actions(self) -> None:
        """The page shows each action before its time, and no other."""
        now_ns = self.page.now_ns
        requests, down, is_split, is_stopped = [], set(), False, False
        for action in (action for at_ns, action in self.actions if at_ns < now_ns):
            match action.split(":"):
                case ["write", node, key, value]:
                    requests.append(f"{node}: {key} = {value}")
                case ["read", node, key]:
                    requests.append(f"{node}: read {key}")
                case ["kill" | "start", node]:
                    down ^= {node}
                case ["cut", *_]:
                    is_split = True
                case ["heal"]:
                    down, is_split = set(), False
                case ["background", state]:
                    is_stopped = state == "off"
        assert self.page.texts(".asked") == requests * 2
        labels = [label for label in self.page.shown()["nodes"] if label.endswith(", down")]
        assert labels == [f"{node}, down" for node in sorted(down)] * 2
        assert self.page.page.locator(".net .partition").count() == 2 * is_split
        assert ("Start" in self.page.page.inner_text("#background")) == is_stopped


def play_at_random(page: Page, seed: int) -> Student:
    page.rewind_to_start()
    student = Student(page, seed)
    for _ in range(MOVES):
        student.move()
    student.write()
    return student


@pytest.mark.core_cases("1")
@pytest.mark.parametrize("seed", range(1, 21))
def test_a_run_equals_a_new_run_with_the_actions_that_it_shows(
    browser: Any, address: str, seed: int
) -> None:
    page = Page(browser, f"{address}#seed={seed}")
    student = play_at_random(page, seed)
    log = ";".join(f"{at_ns}:{action}" for at_ns, action in student.actions)
    new = Page(browser, f"{address}#{urlencode({'seed': seed, 'log': log})}")
    new.skip_to_end()
    page.page.click("#speeds button:last-child")  # which decides how long a caption stays
    for keys in ([], ["ArrowRight"], ["."] * 15):
        for each in (page, new):
            each.press(*keys)
        assert page.shown() == new.shown()
    assert page.errors == new.errors == []


def test_the_random_actions_find_a_page_that_ignores_short_rewinds(
    browser: Any, address: str
) -> None:
    """The planted page branches only if it is further behind its engine than while it plays."""
    source = (PAGE / "main.js").read_text(encoding="utf-8")
    correct, wrong = "if (needsBranch() &&", "if (now < end - Math.max(60, 160 * speed) * MS &&"
    assert correct in source
    page = Page(browser, f"{address}#seed=1")
    planted = {"content_type": "text/javascript", "body": source.replace(correct, wrong)}
    page.page.route("**/main.js", lambda route: route.fulfill(**planted))
    page.reload()
    page.rewind_to_start()
    page.page.click("#heal")  # branches, so that the engine is no longer ahead
    page.wait_until_drawn()
    student = Student(page, 1)
    student.actions = page.log
    with pytest.raises(AssertionError, match="other actions than the page showed"):  # noqa: PT012
        for _ in range(MOVES):
            student.move()


@pytest.fixture
def page(browser: Any, address: str) -> Any:
    """A page that is paused near the start, without background clients."""
    page = Page(browser, address)
    page.rewind_to_start()
    page.page.click("#background")
    page.wait_until_drawn()
    yield page
    assert page.errors == []


def test_an_undone_write_stays_undone_if_the_page_plays_again(page: Page) -> None:
    page.press(*"." * 50)
    page.send("n3", "tea")
    page.press(*"....", *"," * 50)
    page.page.click("#speeds button:first-child")
    page.page.fill("#request [name=value]", "milk")
    # Both at once, so that the page cannot reach the first write in between.
    page.page.evaluate("play.click(), document.querySelector('[value=write]').click()")
    page.page.click("#speeds button:last-child")
    page.run_for(1)
    assert [action for _, action in page.log] == ["background:off", "write:n3:drink:milk"]
    assert [*page.stored("leaderless").values()] == [["milk"]] * 3


def test_a_dropped_message_is_undone_by_a_rewind_to_before_it_was_sent(
    browser: Any, address: str
) -> None:
    """Its number would stand for another message in the new branch."""
    page = Page(browser, f"{address}#log={25 * MS}:drop:leader:90")
    page.rewind_to_start()
    page.press(*"...", "h")
    assert page.log == [(30 * MS, "heal")]


def test_the_next_event_follows_the_users_request(page: Page) -> None:
    page.send("n1", "tea")
    sent_ns, copies = page.now_ns, []
    while "waiting" in page.texts(".status"):
        before = page.shown()
        page.press("ArrowRight")
        after = page.shown()
        assert before.pop("now_ns") < after.pop("now_ns") < sent_ns + 500 * MS
        assert before != after
        copies.append(len(page.stored("leader")))
    assert page.texts(".status") == ["acknowledged"] * 2
    assert any(0 < count < len(NODES) for count in copies), "a step shows the replication"
    page.press("ArrowLeft")
    assert "waiting" in page.texts(".status")


def test_a_search_without_an_event_moves_the_clock_and_yields_to_a_click(page: Page) -> None:
    page.page.evaluate("next.click(), document.getElementById('heal').click()")
    page.wait_until_drawn()
    assert page.log[-1] == (10 * MS, "heal")
    page.press("ArrowRight")
    assert page.seconds == 5.02
    assert "no event" in page.page.inner_text("#notice p")


def test_a_reload_returns_to_the_same_place_and_keeps_later_actions(page: Page) -> None:
    for node, value in (("n2", "tea"), ("n4", "milk")):
        page.send(node, value)
        page.press(*"." * 15)
    page.press(*"," * 18)
    before, log = page.shown(), page.log
    page.reload()
    assert (page.shown(), page.log) == (before, log)
    assert page.texts("#play, #speeds .on") == ["Play", "1 "]
    assert page.page.input_value("#request [name=node]") == "n4"

    page.press(*"." * 18)
    page.reload()
    page.send("n4")
    assert page.log[:-1] == log
