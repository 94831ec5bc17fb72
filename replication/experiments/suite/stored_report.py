"""Reads a stored report with many runs, whichever release wrote it.

A report of an earlier release is never drawn again, because its verdicts followed other rules.
It is shown as the ``report.md`` that it stored. This module therefore reads only the fields of
``suite.json`` that list the runs for scripts, and treats ``page.json`` as plain JSON.
"""

import json
import re
from collections.abc import Iterator
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import Any, TypeVar

import msgspec

from replication.analysis.findings import RunFindings, Verdict
from replication.errors import ConfigError, check_format
from replication.experiments.built_in.shared.records import FORMAT as PAGE_FORMAT
from replication.experiments.suite.pipeline import metric_row
from replication.experiments.suite.results import FIRST_PAGE, Role
from replication.report.documents.series import Run, Series
from replication.report.storage.run_directory import (
    FINDINGS,
    PAGE_FILE,
    RUNS,
    SUITE_FILE,
    SUITE_FORMAT,
    read_findings,
)
from replication.version import VERSION

_Record = TypeVar("_Record")
_ROLES: tuple[Role, ...] = ("measured", "simulated", "controls")
# The paragraphs and the sentence in which the releases have offered to add runs to a report.
_RESUME_OFFERS = re.compile(
    r"\n\n(?:Finish: `|Full report: `|The full report adds |`--full` adds ).*"
    r"| Run [^.\n]* --resume[^.\n]*\."
)


class _Case(msgspec.Struct):
    family: str
    system: str
    runs: dict[Role, list[str]]


class _Index(msgspec.Struct):
    """The fields of ``suite.json``. Those with a default are absent from some formats."""

    format: int
    command: str
    suite: dict[str, Any]
    cases: dict[str, _Case]
    missing: int = 0
    request: dict[str, Any] = {}
    remainder: dict[str, Any] | None = None  # up to format 8: what a comparison's first page lacked
    version: str = ""


class _Outcome(msgspec.Struct):
    verdict: Verdict


@dataclass
class StoredReport:
    """The folder of a suite, a failover report or a conflict report."""

    folder: Path
    index: _Index
    page: dict[str, Any]  # the contents of ``page.json``; empty if the report has none

    @classmethod
    def read(cls, folder: Path) -> "StoredReport":
        """Raise ConfigError if the files are unreadable, or have the format of a later release."""
        index = _convert(folder / SUITE_FILE, _read_json(folder / SUITE_FILE, SUITE_FORMAT), _Index)
        has_page = (folder / PAGE_FILE).is_file()
        return cls(folder, index, _read_json(folder / PAGE_FILE, PAGE_FORMAT) if has_page else {})

    @property
    def is_earlier(self) -> bool:
        """Whether one of its files has an earlier format, or another version wrote it."""
        if self.page and (self.page["format"], self.page.get("version")) != (PAGE_FORMAT, VERSION):
            return True
        return (self.index.format, self.index.version) != (SUITE_FORMAT, VERSION)

    @cached_property
    def release(self) -> str:
        """The version that made the report; "" if neither the report nor a run recorded it."""
        if version := self.page.get("version") or self.index.version:
            return str(version)
        return next((run.versions.get("replication", "") for run in self.findings()), "")

    @property
    def origin(self) -> str:
        """The release as the subject of a sentence."""
        return f"Release {self.release}" if self.release else "An earlier release"

    @property
    def caveat(self) -> str:
        """The line that goes above a report of an earlier release."""
        return f"{self.origin} made this report, and its verdicts followed other rules."

    @property
    def title(self) -> str:
        return str(self.index.suite.get("title", self.folder.name))

    @property
    def verdict(self) -> Verdict:
        """The stored verdict; unknown if the report was killed before it had one."""
        path = self.folder / FINDINGS
        if not path.is_file():
            return Verdict.UNKNOWN
        return _convert(path, _read_json(path), _Outcome).verdict

    @property
    def lacks_sections(self) -> bool:
        """Whether ``--full`` would have added runs to the report."""
        has_all = "--full" in self.index.command.split()
        return bool(self.index.remainder or (self.page.get("has_one_setup") and not has_all))

    def markdown(self) -> str | None:
        """Return ``report.md`` without its offers to resume it; None if the file is missing."""
        try:
            text = (self.folder / "report.md").read_text(encoding="utf-8", errors="replace")
        except FileNotFoundError:
            return None
        return _RESUME_OFFERS.sub("", text)

    def run_families(self) -> dict[Path, str]:
        """Return the side of each finished run, by its folder."""
        return {
            self.folder / RUNS / name: case.family
            for case in self.index.cases.values()
            for names in case.runs.values()
            for name in names
        }

    def findings(self) -> Iterator[RunFindings]:
        return map(read_findings, self.run_families())

    def metric_rows(self) -> Iterator[dict[str, Any]]:
        """Yield the identity and all metrics of each run, beginning with those of a first page."""
        cases = self.index.cases
        for key in sorted(cases, key=lambda key: not key.startswith(FIRST_PAGE)):
            case, case_id = cases[key], key.removeprefix(FIRST_PAGE)
            is_on_page = key != case_id or bool(self.page and not self.index.request)
            series = Series(case.family, case.system, "")
            series.is_in_measured_report = not is_on_page and bool(self.index.request.get("real"))
            for role in _ROLES:
                for name in case.runs.get(role, ()):
                    findings = read_findings(self.folder / RUNS / name)
                    [side] = findings.sides.values()
                    row = metric_row(case_id, series, Run(side, "", findings.again))
                    # A first page does not count every run without a fault as a control run.
                    yield row | {"control": role == "controls"} if is_on_page else row


def _read_json(path: Path, newest_format: int | None = None) -> dict[str, Any]:
    try:
        record = json.loads(path.read_bytes())
    except (OSError, ValueError) as error:
        raise ConfigError([f"{path} cannot be read: {error}"]) from None
    record = _convert(path, record, dict[str, Any])
    if newest_format is not None:
        check_format(path, record.get("format"), newest_format)
    return record


def _convert(path: Path, record: object, record_type: type[_Record]) -> _Record:
    try:
        return msgspec.convert(record, record_type)
    except msgspec.ValidationError as error:
        raise ConfigError([f"{path} cannot be read: {error}"]) from None
