"""The live page's Setup, saved URLs and errors, in a browser."""

from typing import Any

import pytest

from replication.addons.live.server import Server
from tests.support.live_page import Page, serve

pytestmark = pytest.mark.needs("chromium")


def setup_values(page: Page, *names: str) -> list[str]:
    return [page.page.input_value(f"#setup [name={name}]") for name in names]


def test_setup_shows_the_values_of_the_run_and_of_a_chosen_lesson(
    browser: Any, address: str
) -> None:
    page = Page(browser, f"{address}#scenario=shopping-cart:dvv&seed=7")
    fields = ("scenario", "seed", "nodes", "n", "w", "r", "quorum", "versions")
    page.page.click("#setup-button")
    page.page.wait_for_selector("#setup[open]")
    assert setup_values(page, *fields) == ["shopping-cart:dvv", *"75322", "sloppy", "dvv"]
    page.page.select_option("#setup [name=scenario]", "quorum-table")
    page.wait_until("document.querySelector('#setup [name=w]').value === '1'")
    assert setup_values(page, *fields) == ["quorum-table", *"25311", "strict", "dvv"]

    page.page.select_option("#setup [name=scenario]", "")
    page.page.fill("#setup [name=set]", "pr=9")
    page.page.click("#begin")
    page.page.wait_for_selector("#setup-error:has-text('pr is 9')")
    assert "steady" not in page.page.inner_text("#setup-error")
    assert page.page.evaluate("(box => box.scrollHeight <= box.clientHeight)(setup)")
    page.page.fill("#setup [name=set]", "")
    page.page.click("#setup [value=cancel]")

    page.restart_with(scenario="", nodes="2")
    assert page.page.locator("[data-side=leader] .node").count() == 2
    assert "N=2" in page.page.inner_text("[data-side=leaderless] .settings")
    page.restart_with(nodes="9", n="7")
    assert "N=7" in page.page.inner_text("[data-side=leaderless] .settings")
    assert page.errors == []


def test_a_click_has_an_effect_while_the_page_is_paused(browser: Any, address: str) -> None:
    page = Page(browser, address)
    page.page.click("#play")
    for state in ("down", "starting"):
        page.page.mouse.click(*page.node_position("leader", "n2"))
        for side in ("leader", "leaderless"):
            page.page.wait_for_selector(f"[data-side={side}] [aria-label='n2, {state}']")
    page.send("n1", "tea")
    assert page.statuses("leader") == page.statuses("leaderless") == ["waiting"]
    assert page.page.inner_text("#play") == "Play"

    page.page.keyboard.press("g")
    page.page.wait_for_selector("#legend")
    page.page.keyboard.press("Escape")
    assert page.page.is_hidden("#legend")
    page.page.press("#setup-button", "Space")
    page.page.wait_for_selector("#setup[open]")
    assert page.errors == []


def test_a_url_of_an_earlier_release_opens_and_survives_a_click(browser: Any, address: str) -> None:
    log = (
        "500000000%3Adrop%3Aleader%3A90%3B900000000%3Acut%3An1%2Cn2%3An3%2Cn4%2Cn5%3B"
        "1500000000%3Aheal%3B45000000000%3Akill%3An3"
    )
    page = Page(browser, f"{address}#seed=1&set=w%3D1&log={log}")
    page.page.click("#play")
    saved = page.page.url
    assert saved.endswith(log)
    assert "replaying a saved run with 4 actions" in page.page.inner_text("#notice p")
    page.page.click("#notice button:text('OK')")
    assert "W=1" in page.page.inner_text("[data-side=leaderless] .settings")
    page.page.click("#time", position={"x": 185, "y": 50})
    page.wait_until_drawn()
    assert page.seconds < 2, "the timeline reaches the start of a long run"

    page.page.mouse.click(*page.node_position("leader", "n4"))
    page.wait_until("location.hash.endsWith('n4')")
    page.page.click("#notice button:text('Undo')")
    page.wait_until(f"location.href === {saved!r}")
    assert page.errors == []


@pytest.mark.parametrize(
    ("fragment", "message"),
    [("scenario=leader-crsh", "leader-crash"), ("log=x:kill:n1", "x:kill:n1")],
)
def test_a_page_that_does_not_open_offers_setup(
    browser: Any, address: str, fragment: str, message: str
) -> None:
    page = Page(browser, f"{address}#{fragment}")
    assert message in page.page.inner_text("#notice p:visible")
    page.page.click("#notice button:text('Setup')")
    page.page.select_option("#setup [name=scenario]", "leader-crash")
    page.page.click("#begin")
    page.run_for(0.1)
    assert "scenario=leader-crash" in page.page.url
    assert page.errors == []


def test_an_evicted_page_continues_its_run(browser: Any, server: Server) -> None:
    page = Page(browser, server.address)
    page.send("n1", "tea")
    page.wait_for_outcomes()
    with server._lock:
        server._engines.popitem()[1].close()
    page.page.wait_for_selector("#notice button")
    assert page.page.inner_text("#play") == "Play"
    page.page.click("#notice button")
    page.run_for(0.2)
    assert page.statuses("leader") == ["acknowledged"]
    assert page.errors == []


def test_a_page_reconnects_to_a_restarted_server(browser: Any) -> None:
    with serve() as server:
        page = Page(browser, server.address)
        page.send("n1", "tea")
        page.page.route("**/engine", lambda route: route.abort())
    assert f"--port {server.server_port}" in page.page.inner_text("#notice p:visible")
    with serve(server.server_port):
        page.page.unroute("**/engine")
        with page.page.expect_navigation():
            page.page.click("#notice button")
        page.page.wait_for_selector("[data-side=leader] [data-status=acknowledged]")
    assert page.errors == []


@pytest.mark.parametrize(
    ("sides", "has_conflict"), [("n1,n5:n2,n3,n4", False), ("n1,n2:n3,n4,n5", True)]
)
def test_the_badge_counts_versions_only_if_both_sides_have_written(
    browser: Any, address: str, sides: str, has_conflict: bool
) -> None:
    page = Page(browser, f"{address}#log=1000000000:cut:{sides};4000000000:heal")
    page.page.click("#play")
    page.page.dispatch_event("#notice button:text('OK')", "click")
    assert "c1 and c5" in page.page.inner_text("#hint")
    page.page.click("#time", position={"x": 1200, "y": 50})
    page.wait_until_drawn()
    assert ("2 versions" in page.page.inner_text("[data-side=leaderless] .state")) == has_conflict


def test_each_write_gets_a_new_value_despite_a_double_click_or_a_reload(
    browser: Any, address: str
) -> None:
    page = Page(browser, address)
    page.rewind_to_start()
    page.page.dblclick("#request [value=write]")
    page.wait_until_drawn()
    page.reload()
    for _ in range(6):
        page.page.click("#request [value=write]")
        page.wait_until_drawn()
    values = [action.rpartition(":")[2] for _, action in page.log]
    assert values == ["tea", "coffee", "juice", "water", "milk", "cocoa", "tea2"]


def test_a_shortcut_works_as_the_capital_that_help_lists(browser: Any, address: str) -> None:
    page = Page(browser, address)
    page.rewind_to_start()
    page.press("Shift+P", "Shift+H")
    assert [action.partition(":")[0] for _, action in page.log] == ["cut", "heal"]


def test_the_page_says_so_while_it_simulates_a_run_again(browser: Any, address: str) -> None:
    page = Page(browser, f"{address}#log=200000000:kill:n1")
    page.skip_to_end()
    page.press(",", ",")
    held: list[Any] = []
    page.page.route(
        "**/engine",
        lambda route: held.append(route) if "open" in route.request.post_data else route.fallback(),
    )
    for start in (lambda: page.page.keyboard.press("p"), page.page.reload):  # the first branches
        start()
        page.page.wait_for_selector("#progress:has-text('Simulating the run again up to 0.')")
        held.pop().fallback()
        page.page.wait_for_selector("#progress", state="hidden")
        page.wait_until_drawn()


@pytest.mark.parametrize(("width", "height"), [(1280, 720), (390, 844)])
def test_a_notice_covers_nothing(browser: Any, address: str, width: int, height: int) -> None:
    page = Page(browser, f"{address}#log=9000000000:kill:n1")
    page.page.set_viewport_size({"width": width, "height": height})
    page.rewind_to_start()
    page.press("p")
    page.page.wait_for_selector("#notice button:text('Undo')")
    sides, notice, *below = (
        page.page.locator(f"#{name}").bounding_box()
        for name in ("sides", "notice", "actions", "time", "bar")
    )
    assert sides["y"] + sides["height"] <= notice["y"]
    assert all(notice["y"] + notice["height"] <= box["y"] < height for box in below)
