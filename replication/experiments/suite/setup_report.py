"""Runs a built-in report: its first page, and on request its suite's sections.

Both parts share one folder and one page. ``first_pages`` names the code of the first.
"""

from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass, field, replace
from pathlib import Path

from replication.backends.registry import load_addon
from replication.checker.findings import Verdict
from replication.errors import ConfigError
from replication.experiments.batch.digests import changed_inputs
from replication.experiments.batch.options import MAIN, RunOptions
from replication.experiments.batch.report_folder import (
    create_folder,
    delete_unfinished_runs,
    execute_and_write,
    locked,
)
from replication.experiments.built_in.first_pages import PAGES, page_of
from replication.experiments.built_in.shared import outputs, storage
from replication.experiments.built_in.shared.execute import Execution, Status
from replication.experiments.built_in.shared.records import Report
from replication.experiments.built_in.shared.timing import Experiment
from replication.experiments.suite.definition.schema import Suite
from replication.experiments.suite.execute import SuiteProgress
from replication.experiments.suite.folder import write_reports
from replication.experiments.suite.pipeline import execute_suite, make_request, plan_suite
from replication.experiments.suite.planner.cases import Case
from replication.experiments.suite.results import Results, read_results
from replication.experiments.suite.user_setup.request import Request
from replication.report.storage.run_directory import PAGE, PAGE_FILE, find_run
from replication.util.portability import sigterm_interrupts
from replication.wording.phrases import join_names

Check = Callable[[Suite, Request, Sequence[Case]], None]


def has_built_in_page(options: RunOptions) -> bool:
    """Return whether ``options`` ask for the first page, or resume a report that has one."""
    if options.resume:
        return (find_run(options.runs or Path(), options.resume) / PAGE_FILE).is_file()
    return bool(options.built_in_page)


@dataclass
class SetupReport:
    """The folder of a report, with its first page and its sections."""

    folder: Path
    page: Report
    sections: Results | None = None
    experiments: Sequence[Experiment] = ()  # of the first page, if it is to be executed
    cases: Sequence[Case] = ()  # of the sections, likewise
    errors: list[str] = field(default_factory=list)
    interrupted: bool = False

    @classmethod
    def read(cls, folder: Path) -> "SetupReport":
        page = storage.read_report(folder)
        sections = read_results(folder) if page.has_sections else None
        if sections:
            sections.first_page = page
        return cls(folder, page, sections)

    @classmethod
    def start(cls, options: RunOptions, check: Check) -> "SetupReport":
        """Plan both parts, and then create the folder. ``check`` may refuse the sections."""
        page, experiments = PAGES[options.built_in_page].plan(options)
        sections, cases = _plan_sections(options, page, check)
        if options.hosts:
            plans = [(each.setup.plan, [each.setup.family]) for each in experiments]
            load_addon("hosts.discovery:find_hosts")(options.hosts, plans)
        first_seed = (options.seed_numbers or [1])[0]
        folder = create_folder(options.runs, page.name, first_seed)
        return cls(folder, page, sections, experiments, cases)

    def resume(self, options: RunOptions, check: Check) -> None:
        """Plan the missing runs; raise ConfigError if they would not match the stored ones."""
        stored, earlier = self.page, self.sections
        options = replace(options, full=options.full or bool(earlier and not options.sections))
        self.page, self.experiments = PAGES[stored.name].plan(options)
        self.sections, self.cases = _plan_sections(options, self.page, check)
        changed = changed_inputs(stored.inputs, self.page.inputs)
        if earlier and self.sections:
            is_same_scope = earlier.cases.keys() == self.sections.cases.keys()
            changed += changed_inputs(earlier.inputs, self.sections.inputs) if is_same_scope else []
            self.sections.finished = earlier.finished
        if changed:
            names = join_names([*dict.fromkeys(changed)])
            problem = f"{self.folder}: {names} changed since the report began."
            raise ConfigError([problem, f"Start it again: {stored.command}"])
        self.page.started_unix_ns, self.page.has_sections = stored.started_unix_ns, bool(earlier)
        for case, old in zip(self.page.cases, stored.cases, strict=True):
            case.runs = old.runs

    @property
    def verdict(self) -> Verdict:
        has_begun = self.sections and self.page.has_sections
        return self.sections.verdict if self.sections and has_begun else page_of(self.page).verdict

    def execute_first_page(
        self,
        options: RunOptions,
        progress: AbstractContextManager[Callable[[Status], None]],
        notify: Callable[[str], None],
    ) -> None:
        """Execute the runs that the first page lacks, and write it, even after Ctrl-C."""
        folder, page = self.folder, self.page
        execution = Execution(PAGES[page.name], page, self.experiments, options, folder)
        self.errors = execution.errors

        def publish() -> None:
            outputs.write_page(folder, page_of(page))
            notify(f"A preliminary page is ready, and Ctrl-C keeps it: {folder / PAGE}")

        def execute() -> None:
            execution.on_preliminary = publish
            with progress as on_status:
                execution.run(on_status)
                execution.find_help(on_status)

        with locked(folder), sigterm_interrupts():
            finished = [
                *storage.run_names(page),
                *(self.sections.finished.values() if self.sections else ()),
            ]
            delete_unfinished_runs(folder, finished)
            self.interrupted = execute_and_write(
                folder, execute, self.write, self.errors, page.warnings.append, notify
            )

    def execute_sections(
        self,
        options: RunOptions,
        progress: AbstractContextManager[Callable[[SuiteProgress], None]],
        notify: Callable[[str], None],
    ) -> None:
        assert self.sections is not None, "the user asked for sections"
        self.page.has_sections = True
        errors, self.interrupted = execute_suite(
            options, self.folder, self.sections, self.cases, progress, notify
        )
        self.errors += errors

    def write(self) -> None:
        """Write the pages, with the sections if they have been read or executed."""
        if self.sections and self.sections.folder:
            write_reports(self.folder, self.sections)
        else:
            outputs.write_page(self.folder, page_of(self.page))


def _plan_sections(
    options: RunOptions, page: Report, check: Check
) -> tuple[Results | None, Sequence[Case]]:
    titles = [title for title in options.sections if title.casefold() != MAIN]
    if not (titles or (options.full and not options.sections)):
        return None, ()
    if not page.has_one_setup:
        problem = "the sections of this report take one setup, but this has several"
        raise ConfigError([f"{problem}; choose one value or variant, or run only the first page"])
    options = replace(options, sections=titles)
    command = page.command if titles else f"{page.command} --full"
    scope = plan_suite(options, replace(make_request(options), command=command), check)
    results = scope.start_results()
    results.first_page = page
    return results, scope.cases
