"""The runs of a suite, and their file ``suite.json``."""

import json
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import asdict, dataclass, field, replace
from pathlib import Path
from typing import Any, Literal

from msgspec import to_builtins

from replication.analysis.findings import (
    ExpectationResult,
    RunFindings,
    SideFindings,
    Verdict,
    indented_json,
)
from replication.backends.registry import load_backend
from replication.checker.findings import worst_verdict
from replication.errors import ConfigError
from replication.experiments.built_in.first_pages import page_of
from replication.experiments.built_in.shared.records import Report
from replication.experiments.built_in.shared.storage import list_cases, run_names, write_report_file
from replication.experiments.suite.definition.references import Reference
from replication.experiments.suite.definition.schema import Suite
from replication.experiments.suite.definition.setup_facts import describe_setup
from replication.experiments.suite.planner.cases import REPEATS, Case
from replication.experiments.suite.planner.expectations import has_own_expectations
from replication.experiments.suite.planner.resume_inputs import digest_inputs
from replication.experiments.suite.user_setup.request import Request
from replication.experiments.suite.user_setup.setup_file import SetupFile
from replication.experiments.suite.user_setup.setup_overrides import (
    added_settings,
    replaced_settings,
)
from replication.history.outline import PlaceNoun
from replication.plan.configuration import setup_phrases
from replication.plan.load import find_suite, is_shipped, overrides_any
from replication.plan.resolution.stretch import stretch_notice
from replication.report.documents.series import Figure, Run, Series, needs_simulated_runs
from replication.report.notes.hosts import is_driver_saturated
from replication.report.storage import run_directory
from replication.util.portability import shell_join
from replication.version import VERSION
from replication.wording.notes import Note
from replication.wording.phrases import pluralize

FORMAT = run_directory.SUITE_FORMAT
# In suite.json, this begins the keys that only list the runs of a first page for scripts.
FIRST_PAGE = "main:"
RUNS = "runs"  # the subfolder that holds the individual runs
Role = Literal["measured", "simulated", "controls"]  # the list of a ``Series`` that a run is in


@dataclass(slots=True)
class StoredCase:
    """One variant of an experiment, and the folder names of its runs by role."""

    family: str
    system: str
    label: str
    generic: bool  # it ran without the variant's settings, which this system lacks
    unavailable: str
    runs: dict[Role, list[str]] = field(default_factory=dict)
    redundancy: str = ""  # the nodes, copies and tolerated failures, as text
    designs: Sequence[str] = ()  # the designs that the system belongs to
    fixed_system: bool = False  # the variant names its own system, whichever the user chose
    setup: dict[str, str] = field(default_factory=dict)  # see ``describe_setup``
    replaced: dict[str, str] = field(default_factory=dict)  # see ``replaced_settings``
    added: dict[str, str] = field(default_factory=dict)  # see ``added_settings``
    placement: dict[str, str] = field(default_factory=dict)  # the outermost place of each node
    place_noun: PlaceNoun = "region"  # "zone" if the places in ``placement`` are zones
    refusal: str = ""  # see ``Case.refusal``
    settings: list[str] = field(default_factory=list)  # see ``setup_phrases``
    is_needless: bool = False  # it has nothing to show for the setup, so no report misses it
    has_expectations: bool = False  # see ``has_own_expectations``


@dataclass(slots=True)
class Results:
    """A suite and the runs that have finished so far."""

    suite: Suite
    request: Request  # the choices of the command, from which the suite can be resumed
    cases: dict[str, StoredCase]
    notes: list[Note] = field(default_factory=list)  # on the execution; see ``suite_notes``
    # If true, ``report.md`` also has the parts that the page collapses. ``--full`` sets this, and
    # it is stored so that a later ``report --fresh`` keeps those parts.
    full_markdown: bool = False
    # The remaining fields are for resuming the suite.
    missing: int = 0  # runs that failed, have not finished, or found the machine too busy
    finished: dict[str, str] = field(default_factory=dict)  # identity of a run -> its folder's name
    inputs: dict[str, str] = field(default_factory=dict)  # see ``digest_inputs``
    directory: str = field(default_factory=lambda: str(Path.cwd()))  # where the command ran
    is_resumable: bool = field(default=True, init=False)  # if false, no command is offered for it
    is_running: bool = field(default=False, init=False)  # the missing runs are still to come
    series: dict[str, Series] = field(init=False)
    findings: dict[str, list[RunFindings]] = field(default_factory=dict, init=False)  # by case
    pages: dict[str, str] = field(default_factory=dict, init=False)  # by ``Run.href``
    folder: Path | None = field(default=None, init=False)  # None until ``find_pages``
    # The page above the sections of a built-in report, which has its own file.
    first_page: Report | None = field(default=None, init=False)

    def __post_init__(self) -> None:
        self.series = {
            case_id: Series(case.family, case.system, case.label, unavailable=case.unavailable)
            for case_id, case in self.cases.items()
        }
        for experiment in self.suite.experiment:
            for variant in experiment.variants:
                case_id = f"{experiment.name}.{variant.name}"
                series = self.series[case_id]
                series.gives_estimates = True
                series.is_in_measured_report = self.request.real
                series.refusal = self.cases[case_id].refusal
                series.redundancy = self.cases[case_id].redundancy
                series.relative_to = self.series.get(f"{experiment.name}.{variant.relative_to}")

    @property
    def command(self) -> str:
        """The command line that repeats the suite."""
        return self.request.command

    @property
    def is_built_in(self) -> bool:
        """Whether the suite comes with the tool."""
        return any((path := find_suite(name)) and is_shipped(path) for name in self.request.sources)

    def resume_command(self, *options: str) -> str:
        """Return the command line that continues this report, whichever report ran last."""
        assert self.folder is not None, "the results have been read or written"
        return shell_join([*self.command.split()[:2], "--resume", str(self.folder), *options])

    @property
    def verdict(self) -> Verdict:
        """The verdict on the guarantees and the user's expectations; a false claim is a result."""
        if self.violations() or self.expectations(Verdict.VIOLATED):
            return Verdict.VIOLATED
        own = Verdict.UNKNOWN if self.doubts() else Verdict.VALID
        return worst_verdict([own, page_of(self.first_page).verdict]) if self.first_page else own

    def add_run(
        self, case_id: str, role: Role, folder_name: str, findings: RunFindings, position: int
    ) -> None:
        """Insert a finished run of one side into a list of its case."""
        [side] = findings.sides.values()
        self.cases[case_id].runs.setdefault(role, []).insert(position, folder_name)
        self.findings.setdefault(case_id, []).append(findings)
        run = Run(side, f"#run-{folder_name}", findings.again)
        getattr(self.series[case_id], role).insert(position, run)

    def runs(self) -> dict[str, Run]:
        """Return all runs by the names of their folders."""
        return {
            name: run
            for case_id, case in self.cases.items()
            for role, names in case.runs.items()
            for name, run in zip(names, getattr(self.series[case_id], role), strict=True)
        }

    def measured_sides(self) -> list[SideFindings]:
        """Return the findings of the runs on real processes."""
        return [run.side for run in self.runs().values() if not run.side.simulated]

    def find_pages(self, folder: Path) -> None:
        """Note the suite's ``folder``, and the path of each run's page if it has one there."""
        self.folder = folder
        paths = {
            run.href: f"{RUNS}/{name}/{run_directory.PAGE}" for name, run in self.runs().items()
        }
        self.pages = {href: path for href, path in paths.items() if (folder / path).is_file()}

    @property
    def left_out_of_answer(self) -> set[str]:
        """The ids of the cases that the top of the report omits: they ignore the setup file."""
        return self.suite.own_setup_cases if self.request.setup else set()

    def set_unavailable(self, case_id: str, reason: str) -> None:
        """Record why a case has no result, in case none of its runs finishes."""
        self.cases[case_id].unavailable = self.series[case_id].unavailable = reason

    def select(self, selectors: list[str]) -> list[Series]:
        """Return the series that case ids select, and the useful ones of experiment names."""
        selected = []
        for case_id in self.suite.case_ids(selectors):
            if case_id in selectors or not self.cases[case_id].is_needless:
                selected.append(self.series[case_id])
        return selected

    def main_case(self, side: str) -> StoredCase:
        """Return a case of the system that the user chose for one side, with its usual redundancy.

        If the suite has no case on that side, the result is a placeholder.
        """
        cases = [case for case in self.cases.values() if case.family == side]
        cases = [case for case in cases if not case.fixed_system] or cases
        counts = Counter(case.redundancy for case in cases if case.redundancy)
        placeholder = StoredCase(side, side.title(), "", generic=False, unavailable="")
        same_system = (case for case in cases if case.system == cases[0].system)
        return max(same_system, key=lambda case: counts[case.redundancy], default=placeholder)

    def system(self, side: str) -> str:
        """Return the title of the system on one side."""
        return self.main_case(side).system

    def chosen_backends(self) -> set[str]:
        """Return the names of the systems that the user chose, as far as they ran."""
        chosen = (self.series[key] for key, case in self.cases.items() if not case.fixed_system)
        return {series.runs[0].side.backend for series in chosen if series.runs}

    def needs_simulated_runs(self, references: Sequence[Reference]) -> bool:
        """Return whether only the simulator has runs for all of these references."""
        return needs_simulated_runs(self.series[reference.case_id] for reference in references)

    def figure(self, reference: Reference, *, simulated: bool = False) -> Figure | None:
        """Return the value and spread that a reference denotes; None if no run has it.

        With ``simulated``, measured runs are left out.
        """
        series = self.series[reference.case_id]
        series = replace(series, measured=[]) if simulated else series
        return (series.control_figure if reference.control else series.figure)(reference.metric)

    def violations(self) -> list[tuple[Series, Run]]:
        """Return the runs in which a system unexpectedly violated one of its own guarantees."""
        as_expected = {
            id(side)
            for _, findings in self._runs_with_expectations()
            if findings.verdict is not Verdict.VIOLATED
            for side in findings.sides.values()
        }
        return [
            (series, run)
            for series in self.series.values()
            for run in (*series.measured, *series.simulated, *series.controls)
            if run.side.verdict is Verdict.VIOLATED and id(run.side) not in as_expected
        ]

    def expectations(self, verdict: Verdict) -> list[tuple[str, RunFindings, ExpectationResult]]:
        """Return the user's expectations that have this verdict, each with its case and its run."""
        return [
            (case_id, findings, result)
            for case_id, findings in self._runs_with_expectations()
            for result in findings.expectations
            if result.verdict is verdict
        ]

    def _runs_with_expectations(self) -> Iterator[tuple[str, RunFindings]]:
        for case_id, case in self.cases.items():
            runs = self.findings.get(case_id, ()) if case.has_expectations else ()
            # Runs finish in any order.
            for findings in sorted(runs, key=lambda run: (run.seed, run.again)):
                if findings.expectations:  # a control run has none
                    yield case_id, findings

    def _doubts_about_expectations(self) -> Iterator[str]:
        """Yield a sentence for each of the user's expectations that is undecided or did not run."""
        for case_id, findings, result in self.expectations(Verdict.UNKNOWN):
            yield (
                f'It is undecided whether {self.cases[case_id].system} meets "{result.words}" '
                f"in {findings.name}: {result.observed}."
            )
        for case_id, case in self.cases.items():
            if case.has_expectations and case.unavailable and not self.series[case_id].runs:
                variant = self.suite.variant(case_id)
                yield (
                    f"The expectations of {variant.scenario or case_id} were not evaluated for "
                    f"{case.system}: {case.unavailable}."
                )
        setup = self.request.setup
        is_replaced = overrides_any(self.request.overrides, ["expect"])
        if setup and setup.has_expectations and not (self.first_page or is_replaced):
            yield (
                f"This report does not evaluate the expectations of {setup.source}. Run that file "
                "by itself to evaluate them, or add --set 'expect=[]' to run the report without."
            )

    def doubts(self) -> list[str]:
        """Return a sentence for each reason why the suite's verdict is inconclusive."""
        ran = [series for series in self.series.values() if series.runs]
        doubts = [
            f"A run of {series.full_name} is inconclusive: {run.side.inconclusive_reason}."
            for series in ran
            for run in series.runs
            if _is_inconclusive(run.side)
        ]
        limited = sum(is_driver_saturated(run.side) for series in ran for run in series.measured)
        if limited:
            doubts.append(
                f"The load generator limited the throughput in {pluralize(limited, 'run')}."
            )
        expecting = {case.family for case in self.cases.values() if case.has_expectations}
        # A variant may guarantee nothing on purpose, but each side needs one that can be checked.
        for family in dict.fromkeys(series.family for series in ran):
            sides = [run.side for series in ran if series.family == family for run in series.runs]
            own = [side for side in sides if side.title == self.system(family)] or sides
            is_checked = family in expecting and any(side.has_data_expectations for side in own)
            if not is_checked and all(side.verdict is Verdict.UNKNOWN for side in own):
                reason = own[0].inconclusive_reason or "no check reached a verdict"
                doubts.append(f"{own[0].title} could not be checked: {reason}.")
        doubts += self._doubts_about_expectations()
        if self.missing and not self.is_running:
            runs = pluralize(self.missing, "run")
            doubts.insert(0, f"The suite lacks {runs}, so this report is incomplete.")
        return [*dict.fromkeys(doubts)] if ran else ["No run finished."]


def _is_inconclusive(side: SideFindings) -> bool:
    """Return whether a run's figures prove nothing, whatever its system guarantees."""
    lacks_capacity = side.capacity is not None and side.capacity.rate_per_s is None
    return bool(side.unserved or side.has_unreliable_timing or lacks_capacity)


def start_results(suite: Suite, request: Request, cases: Sequence[Case]) -> Results:
    """Return the results of a suite before its first run."""
    stored = {
        case.id: StoredCase(
            case.family,
            case.system,
            case.label,
            case.generic,
            case.unavailable,
            redundancy=case.redundancy,
            designs=case.designs,
            fixed_system=case.fixed_system,
            refusal=case.refusal,
            is_needless=case.unavailable == REPEATS,
            has_expectations=has_own_expectations(case, suite, request),
            setup=describe_setup(case.scenario.plan, case.family) if case.scenario else {},
        )
        for case in cases
    }
    for case in cases:
        if case.scenario is None:
            continue
        plan, own = case.scenario.plan, stored[case.id]
        own.placement = dict(plan.member_placement.outermost)
        own.place_noun = plan.place_noun
        own.settings = setup_phrases(
            plan, case.family, load_backend(plan.backends[case.family].path)
        )
        if request.setup:
            own.replaced = replaced_settings(request.setup, request.overrides, plan, case.family)
            own.added = added_settings(request.setup, request.overrides, plan, case.family)
    notes = []
    if notice := stretch_notice(case.scenario.plan.stretch for case in cases if case.scenario):
        notes.append(Note("stretched", notice))
    for name in dict.fromkeys(case.experiment for case in cases if case.unshared):
        text = f'Each node has its own machine, so "{name}" runs without CPU shares.'
        notes.append(Note("no-cpu-shares", text))
    return Results(suite, request, stored, notes, inputs=digest_inputs(request, cases))


def write_results(folder: Path, results: Results) -> None:
    """Write ``suite.json``."""
    request = asdict(results.request)
    record: dict[str, Any] = {
        "format": FORMAT,
        "version": VERSION,
        "command": request.pop("command"),
        "request": request,
        "missing": results.missing,
        "finished": results.finished,
        "inputs": results.inputs,
        "directory": results.directory,
        "full_markdown": results.full_markdown,
        "warnings": [note.text for note in results.notes],
        "cases": to_builtins(results.cases),
        "suite": results.suite.model_dump(exclude_defaults=True),
    }
    if page := results.first_page:
        record["cases"] |= {FIRST_PAGE + name: case for name, case in list_cases(page).items()}
        record["finished"] = results.finished | {FIRST_PAGE + run: run for run in run_names(page)}
    run_directory.write_atomically(folder / run_directory.SUITE_FILE, indented_json(record))
    if page:
        write_report_file(folder, page, page_of(page).TITLE)


def read_results(folder: Path) -> Results:
    """Return the results that this release stored in a suite's folder.

    Raises ConfigError if they are unreadable. ``StoredReport`` reads those of any release.
    """
    path = folder / run_directory.SUITE_FILE
    try:
        record = json.loads(path.read_text(encoding="utf-8"))
        if record["format"] != FORMAT:
            raise ValueError(f"its format is {record['format']}, expected {FORMAT}")
        for key in ("cases", "finished"):
            record[key] = {k: v for k, v in record[key].items() if not k.startswith(FIRST_PAGE)}
        stored = {case_id: StoredCase(**case) for case_id, case in record["cases"].items()}
        names = {case_id: case.runs for case_id, case in stored.items()}
        for case in stored.values():
            case.runs = {}
        suite = Suite.model_validate(record["suite"])
        choices = record["request"]
        resumable = {key: record[key] for key in ("missing", "finished", "inputs", "directory")}
        if choices["setup"]:
            choices["setup"] = SetupFile(**choices["setup"])
        request = Request(record["command"], **choices)
        notes = [Note("execution", text) for text in record["warnings"]]
        results = Results(suite, request, stored, notes, **resumable)
        results.full_markdown = record["full_markdown"]
    except (OSError, ValueError, KeyError, TypeError, AttributeError) as error:
        raise ConfigError([f"{path} cannot be read: {error}"]) from None
    for case_id, by_role in names.items():
        for role, folder_names in by_role.items():
            for position, name in enumerate(folder_names):
                findings = run_directory.read_findings(folder / RUNS / name)
                results.add_run(case_id, role, name, findings, position)
    results.find_pages(folder)
    return results
