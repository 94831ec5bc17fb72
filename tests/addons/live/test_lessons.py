"""Every caption and badge of the live page is true in every frame in which it is on screen.

The page's own modules run in Chromium on the facts of a session. What they show is compared with
the state of the simulator, which ``tests.support.lesson_truth`` records independently.
"""

import json
import re
from collections.abc import Iterator
from dataclasses import dataclass, replace
from random import Random
from typing import Any

import pytest

from replication.addons.live.engine import Engine
from replication.addons.live.lessons import lesson_fields
from replication.addons.live.library import InstalledScenarios
from replication.addons.live.server import PAGE
from replication.addons.live.side import SimulatedClusterObserver
from replication.addons.live.simulation import adapt_for_viewing
from replication.plan.files import read_toml
from replication.plan.load import list_scenarios
from replication.plan.moments import CHANGED, OBSERVATIONS, PLACEHOLDER, parse_condition
from replication.protocol import Family
from tests.support.lesson_truth import MS, Recording, Truth
from tests.support.live_page import Page, open_modules, serve

pytestmark = [pytest.mark.long, pytest.mark.needs("chromium")]

LIBRARY = InstalledScenarios()
TABLES = {scenario.name: read_toml(scenario.path) for scenario in list_scenarios()}
LESSONS = {name: tables["moment"] for name, tables in TABLES.items() if "moment" in tables}
VARIANTS = [
    f"{name}:{each['name']}" for name in LESSONS for each in TABLES[name].get("variant", ())
]
TEXTS = [f"{each.get('ask', '')} {each['say']}" for moments in LESSONS.values() for each in moments]
RECOMMENDED = sorted({name for text in TEXTS for name in re.findall(r"[\w-]+:[\w-]+", text)})
# The page finds a loss only once a request proves it, and names one of several writers.
PARTIAL = ("lost", "writer")

# Wording that makes a claim, whatever the conditions of its caption are.
CLAIMS = {
    "not detected the crash": lambda raft, _: not raft.candidates() and not raft.leader(),
    "has replaced|new (leader|primary)": lambda raft, _: raft.new_leader(),
    "No acknowledged write is lost|never acknowledged them": lambda raft, _: not raft.lost(),
    "was stale|has missed a write|returned the deleted": lambda _, dynamo: dynamo.stale_reads(),
    "[Nn]o read has been stale": lambda _, dynamo: not dynamo.stale_reads(),
    "without an error": lambda _, dynamo: dynamo.lost(),
    "lost no acknowledged item": lambda _, dynamo: not dynamo.lost(),
    "delivered": lambda _, dynamo: dynamo.hints_delivered(),
    "has isolated|during the partition": lambda _, dynamo: dynamo.partition(),
    "has healed": lambda _, dynamo: dynamo.healed(),
    "restarted|is back and": lambda *sides: any(side.restarted() for side in sides),
}

# Returns what the page shows at each of the times.
DRAW_FRAMES = """async text => {
    const {session, log, times} = JSON.parse(text), [key] = session.keys;
    const [{Side}, {Ring}, {Captions}, {badge, recentEvents}] = await Promise.all(
        ["state", "draw", "lesson", "status"].map(name => import(`/${name}.js`)));
    const sides = {}, rings = {};
    for (const [name, facts] of Object.entries(session.sides)) {
        sides[name] = new Side(Object.keys(session.clients));
        sides[name].addFacts(facts, session.now);
        const svg = document.createElementNS("http://www.w3.org/2000/svg", "svg");
        rings[name] = new Ring(svg, session.nodes, session.clients);
    }
    const captions = new Captions(session, sides, log);
    captions.findStops(times.at(-1));
    const drawSide = (side, ring, t) => {
        ring.t = t;
        ring.draw(side, key, t, side.lost.filter(write => write.t <= t));
        const waiting = [...ring.svg.querySelectorAll(".client.waiting")];
        return {
            badge: badge(side, key, t).text,
            waiting: waiting.map(figure => figure.dataset.client).sort(),
            events: recentEvents(side, key, t, .1).map(e => [e.kind, e.fault?.number ?? e.n]),
        };
    };
    const frames = times.map(t => {
        const caption = captions.at(t), names = Object.keys(caption?.moment.conditions ?? {});
        return {
            caption: caption && {
                number: session.moments.indexOf(caption.moment), ask: caption.ask, say: caption.say,
                values: Object.fromEntries(names.map(name => [name, captions.observe(name, t)])),
            },
            sides: Object.keys(sides).map(name => drawSide(sides[name], rings[name], t)),
        };
    });
    return JSON.stringify({frames, stops: captions.stops.map(stop => stop.t)});
}"""


@dataclass
class Session:
    """A simulated session: the engine's response to the page, and what really happened."""

    response: dict[str, Any]
    log: list[Any]
    recordings: list[Recording]
    end_ns: int


def simulate(options: dict[str, Any], end_ns: int = 0) -> Session:
    """Simulate the session that the page opens with ``options``, by default to its end."""
    plan = LIBRARY.plan(options["scenario"], options.get("set", ()), options.get("seed"))
    end_ns = end_ns or plan.timing.duration_ns
    recordings: dict[SimulatedClusterObserver, Recording] = {}
    poll = SimulatedClusterObserver._poll

    def record_and_poll(observer: SimulatedClusterObserver) -> None:
        if observer not in recordings:
            family = [*Family][len(recordings)]
            recordings[observer] = Recording(observer, adapt_for_viewing(plan), family)
        recordings[observer].sample(observer)
        poll(observer)

    engine = Engine(LIBRARY)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(SimulatedClusterObserver, "_poll", record_and_poll)
        # The oracle needs the outcomes of the requests that are in flight in the last frame.
        until_ns = end_ns + plan.timing.operation_timeout_ns + 50 * MS
        response = engine.answer({"open": {**options, "until": until_ns}})
    engine.close()
    assert not response.get("error")
    assert not response["problem"]
    for facts in response["sides"].values():
        facts[:] = [fact for fact in facts if fact["f"] != "sent"]  # most facts, and only drawn
    return Session(response, options.get("log", []), [*recordings.values()], end_ns)


@dataclass
class Playback:
    """The false statements in a session, and the moments that it showed."""

    errors: list[str]
    shown: set[str]  # as their templates
    texts: set[str]
    stops_ns: list[int]
    announced: set[tuple[str, int]]  # the faults and heals that got a caption on both sides


def play(page: Any, session: Session) -> Playback:
    """Draw every frame of a session with the page's code, and compare it with the simulation."""
    times = [t for t in session.recordings[0].nodes if t <= session.end_ns]
    request = {"session": session.response, "log": session.log, "times": times}
    drawn = json.loads(page.evaluate(DRAW_FRAMES, json.dumps(request)))
    playback = Playback([], set(), set(), drawn["stops"], set())
    for t, frame in zip(times, drawn["frames"], strict=True):
        truths = [Truth(recording, t) for recording in session.recordings]
        errors = []
        for truth, side in zip(truths, frame["sides"], strict=True):
            errors += [f"{truth.run.family}: {error}" for error in side_errors(side, truth)]
        playback.announced |= set.intersection(
            *({*map(tuple, s["events"])} for s in frame["sides"])
        )
        if caption := frame.get("caption"):
            moment = session.response["moments"][caption["number"]]
            playback.shown.add(moment["say"])
            playback.texts |= {caption["ask"], caption["say"]}
            is_changed = any(at_ns < t for at_ns, _ in session.log)
            for error in caption_errors(caption, moment, truths, is_changed=is_changed):
                errors.append(f'"{caption["say"]}": {error}')
        playback.errors += [f"{t / 1e9:.2f} s: {error}" for error in errors]
    return playback


def side_errors(side: dict[str, Any], truth: Truth) -> Iterator[str]:
    """Yield what is wrong with the badge, the figures of the clients and the captions of events."""
    unserved = sorted(truth.unserved())
    counted = re.match(r"(\d+) of \d+ wait", side["badge"])
    if side["waiting"] != unserved or int(counted[1] if counted else 0) != len(unserved):
        yield f"{unserved} wait, but it draws {side['waiting']} and says {side['badge']}"
    active = [fault.number for fault in truth.active_faults()]
    ended = [fault.number for fault in truth.injected_faults() if fault.number not in active]
    leading = [name for name, node in truth.nodes.items() if node.role == "leader"]
    subjects = {"fault": active, "healed": ended, "elected": leading}
    subjects["election_started"] = truth.candidates()
    for kind, subject in side["events"]:
        if subject not in subjects.get(kind, [subject]):
            yield f"the caption of {kind} {subject} is out of date"


def caption_errors(
    caption: dict[str, Any], moment: dict[str, Any], truths: list[Truth], *, is_changed: bool
) -> Iterator[str]:
    """Yield each condition, name, figure or claim of a lesson's caption that is false."""
    text = f"{caption['ask']} {caption['say']}"
    by_side = {truth.run.family.value: truth for truth in truths}
    placeholders = PLACEHOLDER.findall(f"{moment['ask']} {moment['say']}")
    for name, has_to_hold in moment["conditions"].items():
        side, _, observation = name.partition(".")
        actual = is_changed if name == CHANGED else by_side[side].observe(observation)
        if bool(actual) != has_to_hold:
            yield f"{name} is {actual}"
        elif name in placeholders:
            said = caption["values"][name]
            if not ({*said} <= {*actual} if observation in PARTIAL else said == actual):
                yield f"{name} is {actual}, not {said}"
            if not all(str(each) in text for each in (said if type(said) is list else [said])[:4]):
                yield f"the text lacks {said}"
    for wording, is_true in CLAIMS.items():
        if re.search(wording, text) and not is_true(*truths):
            yield f'"{wording}" is false'


def key_captions(scenario: str) -> set[str]:
    """Return the moments that a lesson has to show without a click, as their templates.

    A variant has to show the moments that are written for it, but not the harm that it prevents.
    """
    plan = LIBRARY.plan(scenario, ())
    quorums = lesson_fields(plan, Family, is_free_play=False)["constants"]["leaderless"]
    impossible = {(CHANGED, True), ("leaderless.overlap", not quorums["overlap"])}
    possible = {each.say for each in plan.moments if impossible.isdisjoint(each.conditions.items())}
    lesson, _, variant = scenario.partition(":")
    return possible - key_captions(lesson) if variant else possible


@pytest.fixture(scope="module")
def live_page(chromium: Any) -> Iterator[Any]:
    """The live page on a projector. All lessons share it, so each follows another's seed."""
    with serve() as server:
        page = Page(chromium, server.address).page
        yield page
        page.close()


@pytest.fixture(scope="module")
def modules(chromium: Any) -> Any:
    return open_modules(chromium)


def choose_in_setup(page: Any, scenario: str) -> dict[str, Any]:
    """Open a scenario through Setup, and return the options that the page sends to its engine."""
    page.click("#setup-button")
    page.select_option("select[name=scenario]", scenario)
    with page.expect_request(lambda request: '"open"' in (request.post_data or "")) as opening:
        page.click("#begin")
    page.wait_for_selector("#setup", state="hidden")
    page.keyboard.press(",")  # pauses, so that the server stops simulating
    return opening.value.post_data_json["open"]


FIND_CLIPPED = """texts => {
    const box = document.getElementById("moment"), [paragraph, button] = box.children;
    box.className = "now";
    button.textContent = "Continue";
    return texts.filter(text => {
        paragraph.textContent = text;
        return paragraph.offsetHeight > box.clientHeight;
    });
}"""


@pytest.mark.parametrize("scenario", [*LESSONS, *RECOMMENDED])
def test_a_lesson_shows_its_captions_and_they_are_true(
    live_page: Any, modules: Any, scenario: str
) -> None:
    """Setup opens the lesson with its own seed and settings, whichever lesson ran before."""
    options = choose_in_setup(live_page, scenario)
    chosen = LIBRARY.plan(options["scenario"], options["set"], options.get("seed"))
    assert chosen == LIBRARY.plan(scenario, ())

    session = simulate(options)
    playback = play(modules, session)
    assert playback.errors == []
    assert key_captions(scenario)
    assert key_captions(scenario) - playback.shown == set()
    assert len(playback.stops_ns) == len(playback.shown)
    assert live_page.evaluate(FIND_CLIPPED, sorted(playback.texts)) == []
    for fault in session.recordings[0].faults:
        assert ("fault", fault.number) in playback.announced
        assert ("healed", fault.number) in playback.announced


def test_killing_the_slow_leader_ends_the_wait_as_the_lesson_suggests(modules: Any) -> None:
    [leader] = Truth(simulate({"scenario": "slow-leader"}, MS).recordings[0], 0).leader()
    log = [[2000 * MS, ["kill", leader]]]
    session = simulate({"scenario": "slow-leader", "log": log}, 5500 * MS)
    playback = play(modules, session)
    assert playback.errors == []
    moments = session.response["moments"]
    for moment in (moment for moment in moments if CHANGED in moment["conditions"]):
        assert (moment["say"] in playback.shown) == moment["conditions"][CHANGED]


def random_clicks(seed: str) -> list[Any]:
    """Return the log of a student who kills and pauses nodes, partitions the network and heals."""
    rng, log, at_ns = Random(seed), [], 0
    for _ in range(3):
        nodes = rng.sample(["n1", "n2", "n3", "n4", "n5"], 5)
        size = rng.choice([1, 2])
        cut = ["cut", [nodes[:size], nodes[size:]]]
        fault = rng.choice([["kill", nodes[0]], ["pause", nodes[0]], cut])
        # A fault follows a heal at once, since the lesson's own fault may have taken the node down.
        at_ns += rng.randrange(50, 150) * 10 * MS
        log += [[at_ns, ["heal"]], [at_ns + 500 * MS, fault]]
        at_ns += 500 * MS
    return log


OTHER_RUNS = {
    "three-nodes": {"scenario": "leader-crash", "set": ["cluster.nodes=3"], "seed": 8},
    "other-systems": {
        "scenario": "leader-partition",
        "set": ["cluster.leader=primary_backup", "cluster.leaderless=epaxos"],
    },
    "larger-quorums": {"scenario": "shopping-cart", "set": ["w=3", "quorum=strict"]},
    **{name: {"scenario": name} for name in VARIANTS},
    **{
        f"{name}-{seed}": {"scenario": name, "seed": seed} for name in LESSONS for seed in (5, 6, 7)
    },
    **{
        f"{name}-clicks-{number}": {"scenario": name, "log": random_clicks(f"{name}/{number}")}
        for name in LESSONS
        for number in (1, 2)
    },
}


@pytest.mark.core_cases(
    "three-nodes",
    "other-systems",
    "sloppy-quorum-clicks-1",
)
@pytest.mark.parametrize("name", OTHER_RUNS)
def test_a_lesson_says_nothing_false_about_another_run(modules: Any, name: str) -> None:
    assert play(modules, simulate(OTHER_RUNS[name])).errors == []


def test_a_scenario_without_moments_pauses_when_a_fault_begins_or_ends(modules: Any) -> None:
    session = simulate({"scenario": "zombie-delete"}, 7000 * MS)
    [run, _], playback = session.recordings, play(modules, session)
    assert playback.errors == []
    changes_ns = [ns - run.zero_ns for f in run.faults for ns in (f.injected_ns, f.healed_ns)]
    assert playback.stops_ns == pytest.approx(changes_ns, abs=10 * MS)


def test_free_play_announces_a_heal_and_a_restart_but_never_pauses(modules: Any) -> None:
    commands = ["cut", [["n1"], ["n2", "n3"]]], ["heal"], ["kill", "n3"], ["start", "n3"]
    log = [[(number + 1) * 300 * MS, command] for number, command in enumerate(commands)]
    options = {"scenario": "", "set": ["cluster.nodes=3"], "log": log}
    playback = play(modules, simulate(options, 2000 * MS))
    assert (playback.errors, playback.stops_ns) == ([], [])
    assert playback.announced >= {(kind, n) for kind in ("fault", "healed") for n in (1, 2)}


@pytest.fixture(scope="module")
def leader_crash() -> Session:
    """The crash and the election, after which the student restarts the old leader at once."""
    return simulate({"scenario": "leader-crash", "log": [[2900 * MS, ["heal"]]]}, 3500 * MS)


def test_a_lesson_follows_an_early_restart(modules: Any, leader_crash: Session) -> None:
    """This is also the control for the planted errors below."""
    playback = play(modules, leader_crash)
    assert playback.errors == []
    assert any("{leader.restarted}" in moment for moment in playback.shown)


def test_a_planted_caption_for_a_fixed_time_is_found_false(
    modules: Any, leader_crash: Session
) -> None:
    text = "The followers have not detected the crash yet."
    planted = {"say": text, "ask": "", "conditions": {}, "at_ns": 2740 * MS, "held_for_ns": 0}
    response = {**leader_crash.response, "moments": [planted]}
    errors = play(modules, replace(leader_crash, response=response)).errors
    assert errors
    assert all(text in error for error in errors)


@pytest.mark.parametrize(
    ("module", "correct", "wrong"),
    [
        ("observe", "this.leaders.slice(1, 2)", "this.leaders.slice(0, 1)"),
        ("status", "${unserved.length} of", "${unserved.length - 1} of"),
        ("status", "return side.activeFaults(t).includes(event.fault)", "return true"),
    ],
)
def test_a_planted_bug_in_the_page_is_found(
    chromium: Any, leader_crash: Session, module: str, correct: str, wrong: str
) -> None:
    source = (PAGE / f"{module}.js").read_text(encoding="utf-8")
    assert correct in source
    page = open_modules(chromium, **{module: source.replace(correct, wrong)})
    assert play(page, leader_crash).errors
    page.close()


def test_the_page_has_every_observation_and_the_lessons_use_them(modules: Any) -> None:
    """An observation that no lesson uses would never be compared with the simulation."""
    script = "async () => Object.keys((await import('/observe.js')).OBSERVATIONS)"
    assert modules.evaluate(script) == [*OBSERVATIONS]
    moments = [moment for moments in LESSONS.values() for moment in moments]
    names = [parse_condition(text)[0] for moment in moments for text in moment["while"]]
    names += PLACEHOLDER.findall(" ".join(TEXTS))
    assert {*OBSERVATIONS} - {name.partition(".")[2] for name in names} == {"last-change"}


def test_a_caption_recommends_settings_only_as_a_variant() -> None:
    """Only then do the tests above play what it recommends."""
    assert {*RECOMMENDED} <= {*VARIANTS}
    for text in TEXTS:
        assert not re.search(r"\w=\w", text)
        if re.search(r"\b(Setup|[Cc]hoose|[Tt]ry)\b", text):
            assert any(name in text for name in RECOMMENDED), text


def test_a_caption_names_only_the_systems_on_the_page() -> None:
    titles = {"Raft": ("leader", "raft"), "Dynamo": ("leaderless", "dynamo")}
    for moment in (moment for moments in LESSONS.values() for moment in moments):
        for title, (side, backend) in titles.items():
            if title in f"{moment.get('ask')} {moment['say']}":
                assert backend in moment["when"][side], moment["say"]
