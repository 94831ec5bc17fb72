"""Prepares the reports of suites for the website: their HTML pages, without local paths."""

import html
import re
import subprocess
import sys
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import unquote

from replication.errors import ConfigError, ReplicationError
from replication.experiments.suite.stored_report import StoredReport
from replication.report.documents.html import enable_links
from replication.report.storage.run_directory import PAGE, SUITE_FILE
from replication.util.module_path import child_environment

_PAGE_LINK = re.compile(r'href="([^":#?]+\.html)[#?"]')
_FOLDER_NAME = re.compile(r"\d{8}T\d{6}Z-(.+)-[\d.]+")  # TIME-SUITE-SEED
_DIRECTORY_IN_COMMAND = re.compile(r"(?<=[ =:])(/[^\s']+)/|'[^'/]*(/[^']+)/[^'/]*'(?= |$)")
_PUBLISHABLE_EXIT_CODES = (0, 3)  # all guarantees held, or some runs were inconclusive


@dataclass(frozen=True, slots=True)
class SuiteReport:
    """The report of one finished suite, with the pages that it links to."""

    name: str  # its folder on the site
    title: str
    pages: dict[Path, str]  # path relative to the report's folder -> HTML

    def write(self, folder: Path) -> None:
        """Write the pages into ``folder``."""
        for path, text in self.pages.items():
            (folder / path).parent.mkdir(parents=True, exist_ok=True)
            (folder / path).write_text(text, encoding="utf-8")


def simulate_suite(suite: str, runs: Path) -> Path:
    """Simulate a suite in the new folder ``runs``, and return the folder of its report.

    Progress goes to standard error. Raises ReplicationError if a run failed or a system violated
    one of its guarantees.
    """
    command = [sys.executable, "-m", "replication", "simulate", suite, "--full", "--out", str(runs)]
    done = subprocess.run(command, stdout=subprocess.DEVNULL, env=child_environment(), check=False)
    code = done.returncode
    if code not in _PUBLISHABLE_EXIT_CODES:
        raise ReplicationError(
            f"`replication simulate {suite} --full` exited with code {code}; run it to see why, "
            "or publish with --no-reports"
        )
    return (runs / "latest").resolve()


def read_reports(folders: Sequence[Path]) -> list[SuiteReport]:
    """Return the report in each suite folder; raise ConfigError if one is missing or incomplete."""
    reports: list[SuiteReport] = []
    names: list[str] = []
    for given in folders:
        if not (given / SUITE_FILE).is_file():
            problem = f"{given} has no {SUITE_FILE}, expected the folder of a finished suite"
            raise ConfigError([problem])
        folder = given.resolve()
        stored = StoredReport.read(folder)
        title, commands = stored.title, [stored.index.command]
        commands += (run.again for run in stored.findings())
        match = _FOLDER_NAME.fullmatch(folder.name)
        names.append(re.sub(r"[^\w-]", "-", match[1] if match else folder.name))
        name, number = names[-1], names.count(names[-1])
        if number > 1:
            name, title = f"{name}.{number}", f"{title} ({number})"
        local = _local_directories(commands, folder)
        pages = {path: _remove_directories(text, local) for path, text in _linked_pages(stored)}
        if stored.is_earlier:
            line = f"</h1>\n<p>{html.escape(stored.caveat)}</p>"
            pages[Path(PAGE)] = pages[Path(PAGE)].replace("</h1>", line, 1)
        reports.append(SuiteReport(name, title, pages))
    return reports


def _linked_pages(stored: StoredReport) -> Iterator[tuple[Path, str]]:
    """Yield the suite's report and every page that can be reached from it by links."""
    folder = stored.folder
    waiting = [folder / PAGE]
    seen = set(waiting)
    while waiting:
        page = waiting.pop()
        if not (page.is_relative_to(folder) and page.is_file()):
            advice = f"`replication report {folder} --fresh` writes the pages again"
            if stored.is_earlier:
                advice = f"an earlier release made it, so start it again: {stored.index.command}"
            raise ConfigError([f"{page} is missing from the suite's folder; {advice}"])
        text = enable_links(page.read_text(encoding="utf-8"))
        yield page.relative_to(folder), text
        links = set(_PAGE_LINK.findall(text))
        linked = {(page.parent / unquote(html.unescape(link))).resolve() for link in links}
        waiting += linked - seen
        seen |= linked


def _local_directories(commands: Sequence[str], folder: Path) -> list[str]:
    """Return the directories of this machine that the pages may mention, longest first."""
    found = {
        plain or quoted
        for command in commands
        for plain, quoted in _DIRECTORY_IN_COMMAND.findall(command)
    }
    found |= {str(path) for path in (folder, Path.cwd(), Path.home()) if path.name}
    return sorted(found, key=len, reverse=True)


def _remove_directories(text: str, directories: Sequence[str]) -> str:
    """Make every absolute path that begins with one of ``directories`` relative to it."""
    for directory in directories:
        for form in {directory, html.escape(directory)}:
            if f"{form}/" in text:
                text = re.sub(rf"(?<![\w.<-]){re.escape(form)}/", "", text)
    return text
