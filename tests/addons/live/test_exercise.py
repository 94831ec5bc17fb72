"""The classroom exercise in a browser: split the network, write on both sides, heal it, and read.

What the page shows is compared with what the nodes store.
"""

from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest

from replication.addons.live.server import Server
from replication.addons.live.simulation import SimulatedSession
from replication.protocol import Family
from tests.support.live_page import Page, serve

pytestmark = pytest.mark.needs("chromium")
NODES = ("n1", "n2", "n3", "n4", "n5")


def values_of(copy: Any) -> list[str]:
    return sorted(version.value.decode() for version in (*copy.versions, *copy.fallback_versions))


def simulated_values(server: Server, side: str, key: str = "drink") -> dict[str, list[str]]:
    """Return the values that each simulated node stores for the user's key, if it has any."""
    with server._lock:
        session = next(reversed(server._engines.values()))._session
        assert isinstance(session, SimulatedSession)
        nodes = session.sides[Family(side)].world.nodes
        stored = {name: values_of(nodes[name].core.inspect_key(f"yours/{key}")) for name in NODES}
    return {name: values for name, values in stored.items() if values}


def split_and_write(page: Page, *writes: tuple[str, str]) -> None:
    """Partition the network, wait until the nodes have reacted, and send each (node, value)."""
    page.page.click("#background")
    page.page.click("#split")
    page.page.wait_for_selector("#exercise .next:text-is('Write at n1')")
    page.run_for(1)
    for node, value in writes:
        page.send(node, value)
        page.wait_for_outcomes()


@pytest.mark.parametrize(
    ("versions", "kept", "statuses"),
    [
        ("dvv", ["coffee", "tea"], ["siblings", "siblings", "siblings"]),
        ("lww", ["coffee"], ["lost", "acknowledged", "answered"]),
    ],
)
def test_the_page_shows_what_each_design_kept(
    browser: Any, server: Server, versions: str, kept: list[str], statuses: list[str]
) -> None:
    page = Page(browser, server.address)
    page.restart_with(versions=versions)
    split_and_write(page, ("n1", "tea"), ("n5", "coffee"))
    assert page.statuses("leader") == ["refused", "acknowledged"]
    assert page.statuses("leaderless") == ["acknowledged", "acknowledged"]
    assert page.stored("leaderless")["n1"] == ["tea"]
    assert page.page.inner_text("#exercise .next") == "Heal"

    page.page.click("#heal")
    page.run_for(3)
    page.send("n1")
    page.wait_for_outcomes()
    assert page.statuses("leader") == ["refused", "acknowledged", "answered"]
    assert page.statuses("leaderless") == statuses
    assert (page.values_read("leader"), sorted(page.values_read("leaderless"))) == (
        ["coffee"],
        kept,
    )
    raft, dynamo = (simulated_values(server, side) for side in ("leader", "leaderless"))
    assert page.stored("leader") == raft == {node: ["coffee"] for node in NODES}
    assert page.stored("leaderless") == dynamo
    assert [*dynamo.values()] == [kept] * 3
    assert page.page.locator(".side.lost").count() == statuses.count("lost")

    # The client at n1 has read all versions, so its write replaces them.
    page.send("n1", "juice")
    page.run_for(1)
    for side in ("leader", "leaderless"):
        assert page.stored(side) == simulated_values(server, side)
        assert {tuple(values) for values in page.stored(side).values()} == {("juice",)}
    assert page.errors == []


def test_a_read_with_w_and_r_of_one_is_stale_across_a_partition(
    browser: Any, server: Server
) -> None:
    page = Page(browser, server.address)
    page.restart_with(n="5", w="1", r="1", quorum="strict")
    assert "N=5 R=1 W=1, strict" in page.page.inner_text("[data-side=leaderless] .settings")
    page.send("n5", "tea")
    page.run_for(0.5)
    split_and_write(page, ("n5", "coffee"))
    page.send("n1")
    page.wait_for_outcomes()
    assert page.statuses("leaderless")[-1] == "stale"
    assert page.values_read("leaderless") == ["tea", "coffee"], "what it got, and what it missed"
    stored = simulated_values(server, "leaderless")
    assert (stored["n1"], stored["n5"]) == (["tea"], ["coffee"])
    assert page.statuses("leader")[-1] == "refused"
    assert page.errors == []


def test_any_text_survives_the_url_and_rewinding(browser: Any, server: Server) -> None:
    key, value = "k0001 c1:2;%&#=+", "<b>ü;:,%25 🍵</b>"
    page = Page(browser, server.address)
    page.page.fill("#request [name=key]", key)
    page.run_for(0.3)
    page.send("n3", value)
    page.page.click("#background")
    page.wait_until("location.hash.includes('background')")
    page.wait_for_outcomes()
    url = page.page.url
    page.page.close()

    page = Page(browser, url)
    page.page.wait_for_selector("[data-side=leader] [data-status=acknowledged]")
    page.page.wait_for_selector(".client.idle")
    page.run_for(0.5)
    assert page.page.url == url
    assert page.page.is_hidden("#notice"), "the replay of the saved actions is over"
    assert page.page.locator(".client.idle").count() == 10
    for side in ("leader", "leaderless"):
        assert page.page.text_content(f"[data-side={side}] .asked") == f"n3: {key} = {value}"
        assert page.stored(side) == simulated_values(server, side, key)
        assert [value] in page.stored(side).values()

    page.page.click("#time", position={"x": 1, "y": 50})
    page.wait_until_drawn()
    assert (page.statuses("leader"), page.stored("leader")) == ([], {})
    assert page.page.locator(".client.idle").count() == 0

    page.page.fill("#request [name=value]", "🍵" * 21)
    page.page.click("#request [value=write]")
    assert "at most 20" in page.page.inner_text("#request-error")
    assert page.page.url == url
    assert page.errors == []


@pytest.mark.processes
def test_the_exercise_works_on_real_clusters(browser: Any, clusters: list[Any]) -> None:
    from replication.addons.live.real import RealClusterSession
    from replication.addons.service.replicas import inspect_replicas

    with serve(real=lambda: RealClusterSession(clusters)) as server:
        page = Page(browser, server.address)
        assert "N=3 R=2 W=1" in page.page.inner_text("[data-side=leaderless] .settings")
        split_and_write(page, ("n1", "tea"))
        page.page.wait_for_selector(".node:not([data-node=n1])[aria-label*=leader]")
        page.send("n3", "coffee")
        page.wait_for_outcomes()
        assert page.statuses("leader") in (["refused", "acknowledged"], ["unknown", "acknowledged"])
        assert page.statuses("leaderless") == ["acknowledged", "acknowledged"]

        page.page.click("#heal")
        expected = {"leader": ["coffee"], "leaderless": ["coffee", "tea"]}
        for side, values in expected.items():
            for node in NODES[:3]:
                chips = f"[data-side={side}] [data-node={node}] .values text"
                page.page.locator(chips).nth(len(values) - 1).wait_for()
        with server._lock:
            [engine] = server._engines.values()
            key = engine._session._sides[0]._user_prefix + "yours/drink"
        for state, (side, values) in zip(clusters, expected.items(), strict=True):
            # Playwright occupies this thread's event loop.
            with ThreadPoolExecutor(1) as pool:
                copies = pool.submit(inspect_replicas, state, key, 60).result()
            stored = {copy.node: values_of(copy.stored) for copy in copies}
            assert page.stored(side) == stored == dict.fromkeys(NODES[:3], values)
        assert page.statuses("leaderless") == ["siblings", "siblings"]
        assert page.errors == []
