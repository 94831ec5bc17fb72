"""The report of a failed lab begins with the steps that violated its guarantee."""

import re
from dataclasses import replace
from pathlib import Path

import pytest
from click.testing import CliRunner

from replication import api
from replication.cli import main
from replication.history.steps import Arrow, Row, Trace
from replication.lab.checking.explanation import explain_failure, write_failure_report
from replication.lab.checking.failure_time import find_failure_point
from replication.lab.checking.graded_parts import check_lab, read_source
from replication.lab.definition.catalogue import Task
from replication.lab.definition.courses import find_lab
from replication.report.charts.svg import text_width
from replication.report.charts.trace import trace_page
from replication.report.notes.collect import collect_notes
from replication.report.storage.run_directory import read_trace
from tests.support.labs import KnownBug, apply_edits, known_bugs, read_solution

ODD = [  # a student's class that prints HTML
    (
        "backend = make(",
        "class Odd:\n    __repr__ = lambda self: '<i>odd</i>'\n\n\nbackend = make(",
    ),
    ("    def start(self):\n", "    def start(self):\n        self.odd = Odd()\n"),
]


def planted_bug(name: str) -> KnownBug:
    return next(candidate for candidate in known_bugs() if str(candidate) == name)


def run_failing(bug: KnownBug, folder: Path, *edits: tuple[str, str]) -> tuple[Trace | None, str]:
    """Run a lab with a planted bug; return the trace and the report."""
    (folder / bug.lab.file).write_text(apply_edits(read_solution(bug.lab), [*bug.edits, *edits]))
    result = check_lab(bug.lab, Task(bug.lab.name, "ada"), folder, only=bug.part)[bug.part - 1]
    miss, trace = explain_failure(bug.lab, result, read_source(folder / bug.lab.file)[0])
    if trace is not None and miss.history is not None:
        result.failure = miss
        moment = find_failure_point(bug.lab, result)
        assert moment is not None
        assert moment.at_ns == trace.rows[-1].at_ns - trace.origin_ns
    page = write_failure_report(folder / "runs", bug.part, miss, trace)
    return trace, "" if page is None else page.read_text()


def test_a_long_label_next_to_the_first_column_is_not_cut_off() -> None:
    trace = Trace(
        headline="c1 was not served",
        words="",
        causes=[],
        key="k",
        holds=[],
        clients=["c1"],
        nodes=["n1"],
        rows=[Row(0, "n1", "n1 returns an error")],
        arrows=[Arrow("n1", "c1", "error: not answered in time", since=0, kind="wrong")],
    )
    middles = re.findall(r'<text x="([^"]+)"[^>]*class="label middle wrong"', trace_page(trace))
    assert middles
    assert min(map(float, middles)) >= text_width(trace.arrows[0].words, 15) / 2


@pytest.mark.long
def test_the_report_of_a_failed_part_does_not_warn_about_the_labs_load(tmp_path: Path) -> None:
    """The starter answers no request, so all clients of the scenario are busy."""
    lab = find_lab("5")
    (tmp_path / lab.file).write_text(lab.starter_text())
    findings = check_lab(lab, Task(lab.name, "ada"), tmp_path, only=1)[0].failure.findings
    notes = collect_notes([findings])
    assert "busy-clients" in {note.kind for note in notes}
    assert [note for note in notes if note.is_warning] == []


@pytest.mark.long
def test_a_failed_script_has_a_report_with_its_trace(tmp_path: Path) -> None:
    trace, page = run_failing(planted_bug("02-election-votes_for_all"), tmp_path, *ODD)
    assert trace is not None
    assert [row.words for row in trace.rows] == [
        "n2 sends Ask; n1 sends Vote",
        "n3 sends Ask; n1 sends Vote",
    ]
    assert trace.rows[1].changes == [("vote", "n2", "n3")]
    assert [(arrow.receiver, arrow.kind) for arrow in trace.arrows if arrow.words == "Vote"] == [
        ("n2", "answer"),
        ("n3", "wrong"),
    ]
    assert page.index('id="trace"') < page.index("n1 voted for n2 and for n3 in term 2")
    assert "odd &lt;i&gt;odd&lt;/i&gt;" in page


def test_text_from_students_is_escaped() -> None:
    def page_with(text: str) -> str:
        row = Row(0, "n1", text, text, [(text, text)], [(text, text, text)], [(text, text)], text)
        arrows = [Arrow("n2", "n1", text, None, 0), Arrow("n1", "n2", text, 0, None, "lost")]
        nodes, kinds = ["n1", "n2"], {"c1:1": "missed"}
        trace = Trace(text, text, [text], "k", [], nodes, [row], arrows, [], kinds, title=text)
        return trace_page(trace)

    page = page_with("</script><script>alert(1)</script>⟦c1:1⟧")
    assert "<script>alert" not in page
    own_scripts = page_with("harmless").count("<script>")
    assert page.count("<script>") == page.count("</script>") == own_scripts
    assert '<b class="version missed">A</b>' in page


@pytest.mark.long
def test_equal_seeds_give_equal_traces(tmp_path: Path) -> None:
    lab5 = planted_bug("05-quorums-counts_itself_twice")
    traces = []
    for name in ("one", "two"):
        (tmp_path / name).mkdir()
        traces.append(run_failing(lab5, tmp_path / name))
    (first, page), (second, _) = traces
    assert first == second
    assert first is not None
    assert re.search(r"read the old .*A.* after .*B.* was acknowledged", page)
    assert "if len(heard) + 1" not in page
    assert "self.answer(request, newest, counted=heard)" in first.rows[-1].code


KINDS = {  # the headline, and how the last step ends
    "02-election-never_beats": ("n2 became leader although n4 was leader", "leads term 2"),
    "02-election-waits_equally_long": ("no leader is known", "receives Ask from n1"),
    "03-log-answers_at_once": ("was acknowledged and is lost", "nothing"),
    "03-log-reads_at_once": ("read the old", "answers c3: ⟦c6:3⟧"),
    "04-primary-answers_alone": ("was acknowledged and is lost", "nothing"),
    "05-quorums-waits_for_all": ("did not answer the client", "100 ms pass"),
    "05-quorums-one_dict_for_all": ("Quorum.values belongs to no replica", "⟧"),
    "07-siblings-the_clock_decides": ("overwrote it", "drops ⟦c6:12⟧"),
    "07-siblings-drops_the_context": ("as siblings", "⟧ ⟦c5:2⟧"),
    "08-repair-no_fallback_node": ("was not served", "not answered in time"),
    "08-repair-hints_in_memory": ("and did not send it", "300 ms pass"),
    "09-gossip-no_anti_entropy": ("At the end n1 and n3 lack", "lacks ⟦c3:21⟧"),
    "09-gossip-always_the_same_peers": ("read the old", "⟧"),
    "09-gossip-broadcasts_rumours": ("messages between nodes", "receives Rumour from n20"),
    "09-gossip-forgets_deletes": ("was acknowledged and is lost", "⟧"),
}


@pytest.mark.long
@pytest.mark.core_cases("02-election-never_beats", "04-primary-answers_alone")
@pytest.mark.parametrize("name", KINDS)
def test_each_kind_of_failure_has_a_trace(name: str, tmp_path: Path) -> None:
    headline, end = KINDS[name]
    trace, page = run_failing(planted_bug(name), tmp_path)
    assert trace is not None
    assert headline in trace.headline
    assert trace.rows[-1].words.endswith(end)
    assert 'id="trace"' in page


@pytest.mark.long
def test_code_that_raises_or_never_ends_has_a_trace(tmp_path: Path) -> None:
    bug = planted_bug("05-quorums-counts_itself_twice")
    typo = ("self.waiting = {}", "self.waitin = {}")
    trace, _ = run_failing(bug, tmp_path, typo)
    assert trace is not None
    assert trace.rows[-1].words.endswith("raises AttributeError")
    assert "self.waiting[request.id]" in trace.rows[-1].code
    right = replace(bug, edits=[])  # otherwise that part's script finds the bug first
    take = "    def receive(self, sender: str, message: Record):\n"
    trace, page = run_failing(
        right, tmp_path, (take, take + 2 * "        self.send(sender, message)\n")
    )
    assert trace is not None
    assert any(row.words.endswith(" again") for row in trace.rows)
    assert "processor time" in page


@pytest.mark.long
def test_explain_adds_the_trace_to_the_report_of_a_simulated_run(tmp_path: Path) -> None:
    run = api.simulate(api.load_scenario("sloppy-stale:sloppy"), runs=tmp_path)
    assert run.folder is not None
    page = Path(run.folder, "report.html")
    assert 'id="trace"' not in page.read_text()  # no guarantee was violated
    result = CliRunner().invoke(main, ["explain", "--out", str(tmp_path)])
    assert result.output.endswith(f"Report: {page}\n")
    assert 'id="trace"' in page.read_text()


@pytest.mark.long
def test_transactions_are_shown_with_their_keys_and_versions(tmp_path: Path) -> None:
    """Regression test: the trace showed "write :0", and blamed a correct read."""
    shorter = ("run.duration=1s", "run.warmup=0s", "fault=[]", "moment=[]")
    half = "cluster.leader=tests.running.client.test_transactions:half_raft"
    scenario = api.load_scenario("transfers", [*shorter, half], ["leader"])
    found = api.simulate(scenario, 1, tmp_path, families=["leader"])
    trace = read_trace(Path(found.folder or ""))
    assert trace is not None
    assert trace.headline.endswith("explains it")
    requests = [row.words for row in trace.rows if " asks " in row.words]
    assert requests
    assert all(
        re.search(r"(read|write ⟦c\d+:\d+⟧ ⟦.*⟧) k\d{4} and k\d{4}", request)
        for request in requests
    )
