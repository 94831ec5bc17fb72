"""The page of a failed lab begins with the steps that broke its promise."""

import re
from dataclasses import replace
from pathlib import Path

import pytest
from click.testing import CliRunner

from replication import api
from replication.cli import main
from replication.history.steps import Arrow, Row, Trace
from replication.lab.catalogue import Task
from replication.lab.checker import check, read_source
from replication.lab.explanation import explained, write_page
from replication.lab.failure_time import moment_of
from replication.report.page import traced
from replication.report.run_directory import read_trace
from tests.lab.test_course import Mistake, edited, mistakes, solution

ODD = [  # a student's class that prints HTML
    (
        "backend = make(",
        "class Odd:\n    __repr__ = lambda self: '<i>odd</i>'\n\n\nbackend = make(",
    ),
    ("    def start(self):\n", "    def start(self):\n        self.odd = Odd()\n"),
]


def mistake(name: str) -> Mistake:
    return next(each for each in mistakes() if str(each) == name)


def fail(it: Mistake, folder: Path, *edits: tuple[str, str]) -> tuple[Trace | None, str]:
    """Return the trace of a mistake, and the page."""
    (folder / it.lab.file).write_text(edited(solution(it.lab), [*it.edits, *edits]))
    result = check(it.lab, Task(it.lab.name, "ada"), folder, only=it.part)[it.part - 1]
    miss, trace = explained(it.lab, result, read_source(folder / it.lab.file)[0])
    if trace is not None and miss.history is not None:
        result.miss = miss
        moment = moment_of(it.lab, result)
        assert moment is not None
        assert moment.at_ns == trace.rows[-1].at_ns - trace.origin_ns
    page = write_page(folder / "runs", it.part, miss, trace)
    return trace, "" if page is None else page.read_text()


def test_a_failed_script_has_a_page_with_its_steps(tmp_path: Path) -> None:
    trace, page = fail(mistake("02-election-votes_for_all"), tmp_path, *ODD)
    assert trace is not None
    assert [each.words for each in trace.rows] == [
        "n2 sends Ask; n1 sends Vote",
        "n3 sends Ask; n1 sends Vote",
    ]
    assert trace.rows[1].changes == [("vote", "n2", "n3")]
    assert [(each.receiver, each.kind) for each in trace.arrows if each.words == "Vote"] == [
        ("n2", "answer"),
        ("n3", "wrong"),
    ]
    assert page.index('id="trace"') < page.index("n1 voted for n2 and for n3 in term 2")
    assert "odd &lt;i&gt;odd&lt;/i&gt;" in page


def test_what_students_wrote_stays_text() -> None:
    evil = "</script><script>alert(1)</script>⟦c1:1⟧"
    row = Row(0, "n1", evil, evil, [(evil, evil)], [(evil, evil, evil)], [(evil, evil)], evil)
    arrows = [Arrow("n2", "n1", evil, None, 0), Arrow("n1", "n2", evil, 0, None, "lost")]
    kinds = {"c1:1": "missed"}
    trace = Trace(evil, evil, [evil], "k", [], ["n1", "n2"], [row], arrows, [], kinds, title=evil)
    page = traced(trace)
    assert "<script>alert" not in page
    assert page.count("<script>") == page.count("</script>") == 1
    assert '<b class="version missed">A</b>' in page


@pytest.mark.long
def test_equal_seeds_give_equal_traces(tmp_path: Path) -> None:
    lab5 = mistake("05-quorums-counts_itself_twice")
    traces = []
    for name in ("one", "two"):
        (tmp_path / name).mkdir()
        traces.append(fail(lab5, tmp_path / name))
    (first, page), (second, _) = traces
    assert first == second
    assert first is not None
    assert re.search(r"read the old .*A.* after .*B.* was acknowledged", page)
    assert "if len(heard) + 1" not in page
    assert "self.answer(request, newest, counted=heard)" in first.rows[-1].code


KINDS = {  # the headline, and how the last step ends
    "02-election-never_beats": ("n2 took the lead although n4 led", "leads term 2"),
    "02-election-waits_equally_long": ("no leader is known", "gets Ask from n1"),
    "03-log-answers_at_once": ("was acknowledged and is lost", "nothing"),
    "03-log-reads_at_once": ("read the old", "answers c9: ⟦c9:12⟧"),
    "04-primary-answers_alone": ("was acknowledged and is lost", "nothing"),
    "05-quorums-waits_for_all": ("was not served", "not answered in time"),
    "05-quorums-one_dict_for_all": ("Quorum.values belongs to no replica", "⟧"),
    "07-siblings-the_clock_decides": ("took its place, and had not read it", "drops ⟦c6:12⟧"),
    "07-siblings-drops_the_context": ("at once", "⟧ ⟦c5:2⟧"),
    "08-repair-nobody_stands_in": ("was not served", "not answered in time"),
    "08-repair-hints_in_memory": ("and has forgotten it", "300 ms pass"),
    "09-gossip-nobody_compares": ("At the end n1 and n3 lack", "lacks ⟦c2:20⟧"),
    "09-gossip-always_the_same_peers": ("read the old", "⟧"),
    "09-gossip-tells_everybody": ("messages between nodes", "gets Rumour from n5"),
    "09-gossip-forgets_deletes": ("was acknowledged and is lost", "⟧"),
}


@pytest.mark.long
@pytest.mark.parametrize("name", KINDS)
def test_each_kind_of_failure_has_its_steps(name: str, tmp_path: Path) -> None:
    headline, end = KINDS[name]
    trace, page = fail(mistake(name), tmp_path)
    assert trace is not None
    assert headline in trace.headline
    assert trace.rows[-1].words.endswith(end)
    assert 'id="trace"' in page


@pytest.mark.long
def test_code_that_raises_or_never_ends_has_its_steps(tmp_path: Path) -> None:
    it = mistake("05-quorums-counts_itself_twice")
    typo = ("self.waiting = {}", "self.waitin = {}")
    trace, _ = fail(it, tmp_path, typo)
    assert trace is not None
    assert trace.rows[-1].words.endswith("raises AttributeError")
    assert "self.waiting[request.id]" in trace.rows[-1].code
    right = replace(it, edits=[])  # or the script of that part finds the mistake
    take = "    def receive(self, sender: str, message: Record):\n"
    trace, page = fail(right, tmp_path, (take, take + 2 * "        self.send(sender, message)\n"))
    assert trace is not None
    assert any(each.words.endswith("once more") for each in trace.rows)
    assert "processor time" in page


@pytest.mark.long
def test_a_simulated_run_is_explained_on_its_page(tmp_path: Path) -> None:
    run = api.simulate(api.load_scenario("sloppy-stale:sloppy"), runs=tmp_path)
    assert run.folder is not None
    page = Path(run.folder, "report.html")
    assert 'id="trace"' not in page.read_text()  # no promise was broken
    result = CliRunner().invoke(main, ["explain", "--out", str(tmp_path)])
    assert result.output.endswith(f"Page:  {page}\n")
    assert 'id="trace"' in page.read_text()


def test_transactions_are_told_by_their_keys_and_versions(tmp_path: Path) -> None:
    """The page said "write :0", and that a right read had been a wrong one."""
    shorter = ("run.duration=1s", "run.warmup=0s", "fault=[]", "moment=[]")
    half = "cluster.leader=tests.client.test_transactions:half_raft"
    scenario = api.load_scenario("transfers", [*shorter, half], ["leader"])
    found = api.simulate(scenario, 1, tmp_path, families=["leader"])
    trace = read_trace(Path(found.folder or ""))
    assert trace is not None
    assert trace.headline.endswith("explains it")
    asked = [each.words for each in trace.rows if " asks " in each.words]
    assert asked
    assert all(re.search(r"(read|write ⟦c\d+:\d+⟧ ⟦.*⟧) k\d{4} and k\d{4}", each) for each in asked)
