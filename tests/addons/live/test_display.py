"""What the live page says about values, votes and keys, in a browser."""

import json
from typing import Any

import pytest

from replication.addons.live.engine import Engine
from replication.addons.live.library import InstalledScenarios
from tests.support.live_page import Page, open_modules

pytestmark = pytest.mark.needs("chromium")
MS = 1_000_000

# Returns the value of an expression of `side` and `t` for each time.
EVALUATE = """async text => {
    const [facts, clients, times, expression] = JSON.parse(text);
    const {Side} = await import("/state.js"), side = new Side(clients);
    side.addFacts(facts, times.at(-1));
    const evaluate = new Function("side", "t", `return ${expression}`);
    return times.map(t => evaluate(side, t));
}"""


def simulate(scenario: str, until_ms: int) -> dict[str, Any]:
    engine = Engine(InstalledScenarios())
    response = engine.answer({"open": {"scenario": scenario, "until": until_ms * MS}})
    engine.close()
    for facts in response["sides"].values():
        facts[:] = [fact for fact in facts if fact["f"] != "sent"]  # most facts, and only drawn
    return response


def evaluate(browser: Any, response: Any, side: str, times: list[int], expression: str) -> Any:
    # Playwright passes one string much faster than many objects.
    arguments = json.dumps([response["sides"][side], [*response["clients"]], times, expression])
    return open_modules(browser).evaluate(EVALUATE, arguments)


def open_at_end(browser: Any, address: str, *actions: tuple[int, str]) -> Page:
    """Open a run without background clients, just after the last of the (ms, action)."""
    log = ";".join(f"{at_ms * MS}:{action}" for at_ms, action in ((0, "background:off"), *actions))
    page = Page(browser, f"{address}#log={log}")
    page.skip_to_end()
    return page


@pytest.mark.parametrize(
    ("fault", "rest"), [("kill:n2", ""), ("cut:n2:n1,n3,n4,n5", "; still on n2")]
)
def test_a_write_is_replaced_by_its_successor_although_a_node_has_missed_that(
    browser: Any, address: str, fault: str, rest: str
) -> None:
    writes = (100, "write:n1:drink:tea"), (400, "write:n1:drink:milk")
    later = (700, fault), (2000, "write:n1:drink:cocoa"), (2500, "background:off")
    page = open_at_end(browser, address, *writes, *later)
    assert page.texts("[data-side=leader] .detail") == [
        "then replaced by milk",
        f"then replaced by cocoa{rest}",
        "on n1, n3, n4, n5",
    ]


def test_a_write_whose_replicas_have_all_crashed_is_not_called_replaced(
    browser: Any, address: str
) -> None:
    kills = [(400, f"kill:{node}") for node in ("n3", "n4", "n5")]
    page = open_at_end(browser, address, (100, "write:n1:drink:tea"), *kills)
    assert page.texts(".detail") == ["on n1, n2", "only on n3, n4, n5 (down)"]


def test_long_values_and_all_keys_are_shown_in_full(browser: Any, address: str) -> None:
    values = ["strawberry-milkshake", "strawberry-smoothie"]
    writes = [(100, f"write:n{n}:drink:{value}") for n, value in enumerate(values, 1)]
    page = open_at_end(browser, address, *writes, (500, "write:n1:food:rice"))
    page.page.click("#keys button:text-is('yours/drink')")
    page.wait_until_drawn()
    assert sorted(page.texts("[data-side=leaderless] [data-node=n3] .values text")) == values
    is_clipped = "boxes => boxes.some(box => box.scrollWidth > box.clientWidth + 1)"
    assert not page.page.locator(".outcomes, .outcomes bdi, #keys button").evaluate_all(is_clipped)

    is_at_end = "lists => lists.map(at => at.scrollHeight - at.scrollTop - at.clientHeight < 2)"
    assert page.page.locator(".outcomes").evaluate_all(is_at_end) == [True, True]

    page.page.fill("#request [name=key]", " drink ")
    page.send("n1")
    page.wait_until_drawn()
    assert page.log[-1][1] == "read:n1:drink"
    assert page.texts("#keys button")[-2:] == ["yours/drink", "yours/food"]
    page.page.fill("#request [name=key]", " ")
    page.page.click("#request [value=read]")
    assert page.page.inner_text("#request-error") == "Type a key."

    page.press("g")
    assert page.page.locator("#legend [fill='var(--candidate)'][opacity]").count() == 1
    assert page.page.evaluate("legend.scrollHeight <= legend.clientHeight"), "the help fits"
    assert page.errors == []


def test_a_node_shows_only_its_vote_in_the_election_that_is_going_on(browser: Any) -> None:
    response = simulate("leader-crash", 6000)
    facts = response["sides"]["leader"]
    times = sorted({fact["t"] for fact in facts if fact["f"] in ("node", "log") and fact["t"] > 0})
    followers = "Object.keys(side.nodes).filter(n => side.role(n, t).role === 'follower')"
    votes = evaluate(
        browser, response, "leader", times, f"{followers}.map(n => side.openVote(n, t))"
    )
    [crash] = [fact for fact in facts if fact["f"] == "fault"]
    candidates = {
        fact["n"] for fact in facts if fact.get("role") == "candidate" and fact["t"] > crash["t"]
    }
    shown = {vote for each in votes for vote in each if vote}
    assert shown
    assert shown <= candidates - {*crash["nodes"]}


@pytest.mark.parametrize("scenario", ["shopping-cart", "shopping-cart:dvv"])
def test_the_badge_counts_two_carts_until_the_replicas_have_exchanged_them(
    browser: Any, scenario: str
) -> None:
    response = simulate(scenario, 8000)
    [healed_ns] = [fact["t"] for fact in response["sides"]["leaderless"] if fact["f"] == "healed"]
    times = [healed_ns - 1, healed_ns, healed_ns + 10 * MS, 8000 * MS]
    counts = evaluate(browser, response, "leaderless", times, "side.conflictCount('cart', t)")
    assert counts == [2, 2, 2, 1]


# Returns the partitions whose line touches a node, or does not have the groups on its two sides.
WRONG_PARTITION_LINES = """async () => {
    const {Ring} = await import("/draw.js"), wrong = [];
    const svg = document.createElementNS("http://www.w3.org/2000/svg", "svg");
    document.body.append(svg);
    for (const [width, height] of [[620, 240], [620, 400], [380, 200], [380, 380]]) {
        svg.style = `width: ${width}px; height: ${height}px`;
        for (let count = 2; count <= 9; count++) {
            const nodes = Array.from({length: count}, (_, i) => `n${i + 1}`);
            const ring = new Ring(svg, nodes, {});
            for (let first = 0; first < count; first++) for (let size = 1; size < count; size++) {
                const group = [...nodes, ...nodes].slice(first, first + size);
                const sides = [group, nodes.filter(node => !group.includes(node))];
                ring.drawLinks({number: `${first}/${size}`, sides});
                const line = svg.querySelector(".partition"), points = [...line.points];
                const isTouched = node => {
                    const [x, y] = ring.position(node);
                    line.setAttribute("stroke-width", 2 * ring.r + 9);
                    line.removeAttribute("stroke-dasharray");
                    return line.isPointInStroke(new DOMPoint(x, y));
                };
                const isLeft = (a, b, c) => (b.x - a.x) * (c.y - a.y) > (b.y - a.y) * (c.x - a.x);
                const isCut = link => {
                    const [a, b] = link.map(node => new DOMPoint(...ring.position(node)));
                    return points.slice(1).some((d, i) =>
                        isLeft(a, b, points[i]) !== isLeft(a, b, d)
                        && isLeft(points[i], d, a) !== isLeft(points[i], d, b));
                };
                const links = nodes.flatMap((a, i) => nodes.slice(0, i).map(b => [a, b]));
                const isAcross = ([a, b]) => group.includes(a) !== group.includes(b);
                if (nodes.some(isTouched) || links.some(link => isAcross(link) && !isCut(link)))
                    wrong.push([width, height, count, group.join()]);
            }
        }
    }
    return wrong;
}"""


def test_the_line_of_a_partition_lies_between_the_groups_and_touches_no_node(browser: Any) -> None:
    assert open_modules(browser).evaluate(WRONG_PARTITION_LINES) == []


def test_a_write_that_an_overlapping_one_replaced_says_so(browser: Any, address: str) -> None:
    actions = {400: "cut:n1,n2:n3,n4,n5", 450: "write:n1:drink:tea", 600: "write:n5:drink:coffee"}
    actions |= {800: "heal", 1000: "background:off"}
    log = ";".join(f"{at_ms * MS}:{action}" for at_ms, action in actions.items())
    page = Page(browser, f"{address}#seed=1&set=versions%3Dlww&log={log}")
    page.skip_to_end()
    side = "[data-side=leaderless]"
    assert page.texts(f"{side} .loss") == ["Nothing lost"]
    assert "replaced by tea; the writes overlapped" in page.texts(f"{side} .detail")[1]
    assert "discards" not in page.texts(f"{side} .captions")[0]


def test_lost_updates_are_not_counted_as_lost_writes(browser: Any) -> None:
    script = """async () => {
        const {drawLoss} = await import("/loss.js"), section = document.createElement("section");
        section.innerHTML = "<div class=loss></div>";
        const lost = [false, true, true].map(overwritten => ({n: "c1", value: "a", overwritten}));
        drawLoss(section, lost, [], []);
        return [...section.querySelectorAll(".count, .reads")].map(each => each.textContent);
    }"""
    assert open_modules(browser).evaluate(script) == ["✕ 1 LOST WRITE", "2 lost updates"]
