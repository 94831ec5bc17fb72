"""``replication live``: the engine's responses, and the server's access control."""

import gc
import json
import shutil
import time
from collections.abc import Iterator
from hashlib import blake2b
from itertools import pairwise
from pathlib import Path
from typing import Any, ClassVar
from urllib.error import HTTPError
from urllib.request import Request, urlopen
from weakref import ref

import pytest
from click.testing import CliRunner

from replication import connect
from replication.addons.cli.live import live_command
from replication.addons.live.engine import Engine
from replication.addons.live.library import InstalledScenarios
from replication.addons.live.observations import COLOURS
from replication.addons.live.real import RealClusterSession, choose_clusters
from replication.addons.live.server import SESSIONS_MAX, Server
from replication.addons.live.simulation import MESSAGE_DELAY_NS, SimulatedSession
from replication.addons.service.state import ClusterState
from replication.errors import ConfigError
from replication.protocol import Family
from replication.running.simulation.node import VirtualNode
from tests.support.paths import ROOT

pytestmark = pytest.mark.long

MS = 1_000_000
SIDES = ("leader", "leaderless")


INSTALLED = InstalledScenarios()


class Page:
    """Sends requests as the page does, and collects the facts in the responses."""

    engines: ClassVar[list[Engine]] = []

    def __init__(self, **options: Any) -> None:
        self.engine = Engine(INSTALLED)
        self.engines.append(self.engine)
        self.facts: dict[str, list[dict[str, Any]]] = {side: [] for side in SIDES}
        self.log = options.get("log", [])
        self.opened = self.ask({"open": options})

    def ask(self, question: dict[str, Any]) -> dict[str, Any]:
        answer = self.engine.answer(question)
        for side, facts in answer.get("sides", {}).items():
            self.facts[side] += facts
        return answer

    def run(self, ms: int) -> None:
        for _ in range(0, ms, 100):
            self.ask({"run": 100})

    def do(self, *command: Any) -> dict[str, Any]:
        answer = self.ask({"do": [*command]})
        if "error" not in answer:
            self.log.append([answer["now"], [*command]])
        return answer

    def leader(self) -> str:
        roles = (fact for fact in self.facts["leader"] if fact["f"] == "node")
        return str([fact["n"] for fact in roles if fact["role"] == "leader"][-1])

    def find_facts(self, side: str, fact_type: str, **fields: Any) -> list[dict[str, Any]]:
        return [
            fact
            for fact in self.facts[side]
            if fact["f"] == fact_type and all(fact[name] == value for name, value in fields.items())
        ]


@pytest.fixture(scope="module", autouse=True)
def _closed() -> Iterator[None]:
    yield
    for engine in Page.engines:
        engine.close()


@pytest.fixture(scope="module")
def faulted_page() -> Page:
    """A run in which the leader crashes and restarts, and then a network partition heals."""
    page = Page(seed=1)
    page.run(500)
    node = page.leader()
    page.do("kill", node)
    page.run(1200)
    page.do("start", node)
    page.run(800)
    page.do("cut", [["n1", "n2"], ["n3", "n4", "n5"]])
    page.run(1500)
    page.do("heal")
    page.run(700)
    return page


def longest_write_gap(page: Page, side: str) -> int:
    """Return the longest interval without an acknowledged write."""
    times = [fact["t"] for fact in page.find_facts(side, "ended", what="write", outcome="ok")]
    return max(later - earlier for earlier, later in pairwise(times))


def test_one_crash_stalls_the_leader_side_longer(faulted_page: Page) -> None:
    assert (
        len({fact["n"] for fact in faulted_page.find_facts("leader", "event", kind="elected")}) >= 2
    )
    assert longest_write_gap(faulted_page, "leader") > longest_write_gap(faulted_page, "leaderless")


def test_partition_creates_siblings_only_on_the_leaderless_side(faulted_page: Page) -> None:
    stored = faulted_page.find_facts("leaderless", "holds", key="cart")
    assert max(len(fact["values"]) for fact in stored) == 2
    assert max(len(fact["values"]) for fact in faulted_page.find_facts("leader", "holds")) == 1


def test_messages_have_an_arrival_unless_they_are_lost(faulted_page: Page) -> None:
    for side in SIDES:
        sent = faulted_page.find_facts(side, "sent")
        assert all(fact["at"] is None or fact["at"] >= fact["t"] for fact in sent)
        assert any(fact["at"] is None for fact in sent)


def test_command_log_reproduces_the_run(faulted_page: Page) -> None:
    """The same seed and commands give the same facts, whatever intervals the page requested."""
    again = Page(seed=1, log=faulted_page.log, until=4700 * MS)
    assert digest(again.facts) == digest(faulted_page.facts)


def test_bank_total_is_preserved_only_with_transactions() -> None:
    page = Page(scenario="transfers", seed=1)
    page.run(8000)
    assert page.opened["keys"] == ["Ann", "Bob", "Eve", "Joe"]
    sums = {
        side: {fact["total"] for fact in page.find_facts(side, "money", there=400)}
        for side in SIDES
    }
    assert sums["leader"] == {400}
    assert len(sums["leaderless"]) > 5
    # On both sides, a node shows the account's balance.
    stored = [
        fact["values"] for side in SIDES for fact in page.find_facts(side, "holds", key="Ann")
    ]
    assert all(value.isdecimal() for values in stored for value in values)


def test_opening_a_lesson_frees_the_previous_clusters() -> None:
    page = Page(seed=1)
    page.run(300)
    page.do("cut", [["n1", "n2"], ["n3", "n4", "n5"]])
    assert isinstance(page.engine._session, SimulatedSession)
    clusters = [ref(side) for side in page.engine._session.sides.values()]
    page.ask({"open": {"seed": 2}})
    gc.collect()
    assert [cluster() for cluster in clusters] == [None, None]


def digest(facts: Any) -> str:
    return blake2b(json.dumps(facts, sort_keys=True).encode()).hexdigest()


def test_run_can_branch_at_an_earlier_time(faulted_page: Page) -> None:
    fork = Page(seed=1, log=faulted_page.log[:1], until=900 * MS)
    assert fork.opened["now"] == 900 * MS
    fork.do("pause", "n3")
    fork.run(200)
    assert fork.find_facts("leader", "node", n="n3", role="paused")
    before = [fact for fact in faulted_page.facts["leader"] if fact["t"] < 890 * MS]
    assert [fact for fact in fork.facts["leader"] if fact["t"] < 890 * MS] == before


def test_epaxos_is_explained_and_keeps_the_total_of_the_accounts() -> None:
    page = Page(
        scenario="transfers", set=INSTALLED.systems["leaderless"]["EPaxos"], until=1500 * MS
    )
    assert "Linearizable" in page.opened["idle_captions"]["leaderless"]
    assert not page.opened["idle_captions"]["leader"]
    assert {fact["total"] for fact in page.find_facts("leaderless", "money")} == {400}
    assert not page.find_facts("leaderless", "event", kind="commands_executed")
    with_data = {fact["what"] for fact in page.find_facts("leaderless", "sent", carries=True)}
    assert "pre_accept" in with_data
    assert page.find_facts("leaderless", "sent", what="heartbeat", carries=False)


def test_custom_backend_runs_without_a_scenario(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    shutil.copy(
        ROOT / "tests" / "lab/solutions" / "05-quorums" / "solution.py", tmp_path / "own_quorum.py"
    )
    monkeypatch.syspath_prepend(tmp_path)
    page = Page(seed=1, set=["cluster.leaderless=own_quorum:backend"])
    assert page.opened["systems"]["leaderless"] == "Quorum"
    page.run(500)
    assert page.find_facts("leaderless", "ended", outcome="ok")


@pytest.mark.core_cases(
    *(
        f"{side}-{title}"
        for side, titles in INSTALLED.systems.items()
        for title in titles
        if not title.endswith("model)") or title.startswith(("PostgreSQL", "Cassandra"))
    )
)
@pytest.mark.parametrize(
    ("side", "title"),
    [(side, name) for side, titles in INSTALLED.systems.items() for name in titles],
)
def test_every_offered_system_runs(side: str, title: str) -> None:
    page = Page(seed=1, set=INSTALLED.systems[side][title])
    assert page.opened["systems"][side] in title or "Primary-backup" in title
    page.run(300)
    assert page.find_facts(side, "ended", outcome="ok")


def test_nodes_report_how_many_ranges_they_lead() -> None:
    """When a node crashes, the others take over the ranges that it led."""
    page = Page(seed=1, set=INSTALLED.systems["leader"]["Sharded Raft"])
    assert not page.opened["one_leader"]

    def led() -> dict[str, int]:
        return {fact["n"]: fact["led"] for fact in page.find_facts("leader", "node")}

    page.run(500)
    assert sum(led().values()) == 4
    dead = max(led(), key=lambda node: led()[node])
    page.do("kill", dead)
    page.run(2000)
    assert led()[dead] == 0
    assert sum(led().values()) == 4


def test_lesson_has_its_captions_and_faults() -> None:
    page = Page(scenario="deleted-item-returns")
    assert page.opened["moments"]
    page.run(6200)
    assert page.find_facts("leaderless", "event", kind="delete_undone")
    assert page.find_facts("leaderless", "event", kind="stale_read")
    assert not page.find_facts("leader", "event", kind="stale_read")


def test_votes_timers_and_logs_are_reported() -> None:
    """A deposed leader's uncommitted entries are visible, and truncated when it rejoins."""
    page = Page(scenario="old-leader-returns")
    page.run(6000)
    assert page.opened["moments"][0]["show"] == "log"

    def log(node: str, before_ms: int) -> dict[str, Any]:
        return [
            fact for fact in page.find_facts("leader", "log", n=node) if fact["t"] < before_ms * MS
        ][-1]

    minority, majority = sorted(page.find_facts("leader", "fault")[0]["sides"], key=len)
    old, new = log(minority[0], 4000), log(majority[0], 4000)
    alone = {(index, term) for index, term, _ in old["entries"] if index > old["commit"]}
    assert alone
    assert not alone & {(index, term) for index, term, _ in new["entries"]}
    assert new["vote"] in majority
    assert not alone & {(index, term) for index, term, _ in log(minority[0], 6000)["entries"]}
    assert page.find_facts("leader", "timer", n=minority[0])
    assert not page.find_facts("leaderless", "log")


def test_a_message_can_be_dropped_or_delayed() -> None:
    """The run branches before the message was sent; earlier facts are unchanged."""
    before = Page(seed=1, until=1000 * MS)
    sent = before.find_facts("leader", "sent", carries=True)
    one = next(fact for fact in sent if fact["t"] > 300 * MS and fact["at"])
    at_ns = one["t"] - 20 * MS
    for command, at in (("drop", None), ("delay", one["at"] + MESSAGE_DELAY_NS)):
        fork = Page(seed=1, until=1000 * MS, log=[[at_ns, [command, "leader", one["number"]]]])
        assert fork.find_facts("leader", "sent", number=one["number"]) == [{**one, "at": at}]
        early = [fact for fact in fork.facts["leader"] if fact["t"] < one["t"]]
        assert early == [fact for fact in before.facts["leader"] if fact["t"] < one["t"]]
        assert digest(fork.facts["leader"]) != digest(before.facts["leader"])
        assert digest(fork.facts["leaderless"]) == digest(before.facts["leaderless"])


def test_dropping_a_broadcast_message_affects_one_receiver(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """A leader sends the same message object to several followers."""
    arrived: list[tuple[int, str, str]] = []
    take_frame = VirtualNode.receive_frame

    def record_frame(node: VirtualNode, frame: Any) -> None:
        arrived.append((node.timeline.now_ns, frame[0], node.name))
        take_frame(node, frame)

    monkeypatch.setattr(VirtualNode, "receive_frame", record_frame)
    before = Page(seed=1, until=400 * MS)
    expected = [*arrived]
    *_, first, last = before.find_facts("leader", "sent", what="append_entries", carries=True)
    assert (first["source"], first["at"] < last["at"]) == (last["source"], True)
    arrived.clear()
    drop = ["drop", "leader", last["number"]]
    Page(seed=1, until=400 * MS, log=[[last["t"] - 20 * MS, drop]])
    gone = {*expected} - {*arrived}
    assert {to for _, source, to in gone if source == last["source"]} == {last["to"]}


def test_node_killed_by_a_lesson_can_be_restarted_manually() -> None:
    page = Page(scenario="leader-crash")
    page.run(2700)
    node = page.find_facts("leader", "fault")[0]["nodes"][0]
    assert "error" not in page.do("start", node)
    page.run(700)
    assert page.find_facts("leader", "healed")


@pytest.mark.parametrize(
    ("question", "message"),
    [
        ({"do": ["kill", "n9"]}, "unknown node n9"),
        ({"do": ["start", "n1"]}, "n1 is already running"),
        ({"do": ["cut", [["n1"], ["n1"]]]}, "invalid command"),
        ({"do": ["dance"]}, "invalid command"),
        ({"do": ["drop", "leader", "x"]}, "invalid command"),
        ({"do": ["clock", "n9"]}, "invalid command"),
        ({"open": {"log": [[None, ["kill", "n1"]]]}}, "log"),
        ({"open": {"seed": -1}}, "seed"),
        ({"run": "soon"}, "invalid request"),
        ({"open": {"scenario": "leader-crush"}}, "leader-crash"),
        ({"open": {"set": ["w=9"]}}, "w"),
    ],
)
def test_invalid_request_returns_an_error_message(question: Any, message: str) -> None:
    assert message in Page(seed=1).ask(question)["error"]


def fetch(server: Server, path: str, body: bytes | None = None, **headers: str) -> bytes:
    names = {name.replace("_", "-"): value for name, value in headers.items()}
    with urlopen(Request(server.origin + path, body, names), timeout=60) as reply:
        return bytes(reply.read())


def test_server_serves_the_page_and_its_engine(server: Server) -> None:
    assert b"Leader or leaderless" in fetch(server, "")
    assert b"export" in fetch(server, "state.js")
    asked = b'{"open": {"seed": 3}}'
    opened = json.loads(fetch(server, "engine", asked, X_Page="one", X_Key=server.key))
    assert opened["systems"] == {"leader": "Raft", "leaderless": "Dynamo"}


@pytest.mark.parametrize(
    ("path", "body", "headers", "status"),
    [
        ("", None, {"Host": "evil.example"}, 403),
        ("engine", b"{}", {"Origin": "http://evil.example"}, 403),
        ("engine", b'{"open": {}}', {"X-Key": "guessed"}, 403),
        ("engine", b'{"open": {}}', {"X-Key": "\xfc"}, 403),
        ("../server.py", None, {}, 404),
        ("engine", b"{", {}, 400),
    ],
)
def test_foreign_and_malformed_requests_are_rejected(
    server: Server, path: str, body: bytes | None, headers: dict[str, str], status: int
) -> None:
    with pytest.raises(HTTPError) as refused:
        fetch(server, path, body, **{"X-Key": server.key, **headers})
    assert refused.value.code == status
    refused.value.close()


def test_another_account_gets_no_key(server: Server, monkeypatch: pytest.MonkeyPatch) -> None:
    with urlopen(server.origin, timeout=60) as page:
        assert page.url == server.address, "the user's own browser is redirected to the key"
    # Each end of a connection gets an owner of its own.
    monkeypatch.setattr("replication.util.portability._socket_owner", lambda _, local, __: local[1])
    with pytest.raises(HTTPError) as refused:
        fetch(server, "")
    with refused.value as reply:
        assert (reply.code, server.key.encode() in reply.read()) == (403, False)
    assert b"Leader or leaderless" in fetch(server, f"?key={server.key}")


def test_browser_command_line_contains_no_key(monkeypatch: pytest.MonkeyPatch) -> None:
    opened: list[str] = []
    monkeypatch.setattr("webbrowser.open", opened.append)
    monkeypatch.setattr(Server, "serve_forever", lambda server: opened.append(server.key))
    printed = CliRunner().invoke(live_command, ["leader-crash", "--seed", "3"]).output
    address, key = opened
    assert key in printed
    assert key not in address
    assert address.endswith("/#scenario=leader-crash&seed=3")


class RealPage(Page):
    """A page for real clusters, which polls until the expected fact arrives."""

    def __init__(self, states: list[ClusterState]) -> None:
        self.engine = Engine(INSTALLED, lambda: RealClusterSession(states))
        self.facts = {side: [] for side in SIDES}
        self.log = []
        self.opened = self.ask({"open": {}})

    def wait_for(self, side: str, fact: str, **fields: Any) -> dict[str, Any]:
        """Return the first matching fact, and discard all facts up to it."""
        deadline = time.monotonic() + 60
        while not (found := self.find_facts(side, fact, **fields)):
            assert self.ask({"run": 0})["problem"] == ""
            assert time.monotonic() < deadline, f"{side}: no {fact} with {fields}"
            time.sleep(0.05)
        self.facts[side] = self.facts[side][self.facts[side].index(found[0]) + 1 :]
        return found[0]


@pytest.mark.processes
def test_the_page_changes_no_key_of_the_user(clusters: list[ClusterState]) -> None:
    for state in clusters:
        with connect([*state.endpoints.values()], timeout_s=60) as store:
            store.put("cart", b"milk")
    page = RealPage(clusters)
    try:
        for side in SIDES:
            page.wait_for(side, "asked", what="write", key="cart")
            page.wait_for(side, "ended", what="write", key="cart", outcome="ok")
    finally:
        page.engine.close()
    for state in clusters:
        with connect([*state.endpoints.values()], timeout_s=60) as store:
            assert store.get("cart").value == b"milk"


@pytest.mark.processes
def test_real_clusters_accept_the_same_fault_commands(clusters: list[ClusterState]) -> None:
    page = RealPage(clusters)
    try:
        assert page.opened["real"]
        leader = page.wait_for("leader", "node", role="leader")["n"]
        for side in SIDES:
            assert page.wait_for(side, "ended", what="write", outcome="ok")
            assert page.wait_for(side, "holds", key="cart")["values"][0] in COLOURS
        page.do("kill", leader)
        assert page.wait_for("leader", "event", kind="elected")["n"] != leader
        page.wait_for("leaderless", "fault", kind="kill", nodes=[leader])
        page.do("start", leader)
        page.wait_for("leaderless", "node", n=leader, role="replica")
        page.wait_for("leader", "healed")
        page.do("cut", [["n1"], ["n2", "n3"]])
        for side in SIDES:
            assert page.wait_for(side, "fault", kind="partition")["sides"] == [["n1"], ["n2", "n3"]]
        # The client at n1 cannot reach the majority, so it is refused or its outcome is unknown.
        outcomes = [page.wait_for("leader", "ended", c="c1")["outcome"] for _ in range(4)]
        assert "ok" not in outcomes[1:]
        page.do("heal")
        for side in SIDES:
            page.wait_for(side, "healed")
        assert "not a valid command" in page.do("clock", "n1")["error"]
    finally:
        page.engine.close()


def test_missing_cluster_is_reported_with_a_start_command() -> None:
    with pytest.raises(ConfigError) as refused:
        choose_clusters([], {Family.LEADER: None, Family.LEADERLESS: None})
    assert [problem.split("; ")[1] for problem in refused.value.problems] == [
        "start one: replication up raft",
        "start one: replication up dynamo",
    ]


def test_only_pages_that_stay_open_evict_another(server: Server) -> None:
    server.answer("first", {"open": {}})
    for number in range(SESSIONS_MAX):
        server.answer(f"reloaded {number}", {"open": {}})
        server.answer(f"reloaded {number}", "close")
    assert "error" not in server.answer("first", {"run": 20})
    for number in range(SESSIONS_MAX):
        server.answer(f"open {number}", {"open": {}})
    assert server.answer("first", {"run": 20})["evicted"]
