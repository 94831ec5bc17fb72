"""Writes the generated parts of ``docs/``: ``uv run python tests/support/manual.py``.

A part lies between ``<!-- generated: NAME -->`` and ``<!-- end -->``, and NAME is a key of
``PARTS``. ``tests/manual/test_pages.py`` fails when a part is out of date. It also writes
``scenarios/README.md`` from ``replication/plan/scenarios.md``, ``record.md``, and
``replication/backends/measured.json``, the figures that ``decide`` takes from the database results.
The pages and lists that only the website has come from ``replication.addons.record.manual``.

With ``--measure`` it also reruns the commands whose output the guide shows (see ``page_outputs``).
"""

import re
import sys
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path

from replication import api
from replication.addons.record import files as record_files
from replication.addons.record.databases import load_databases
from replication.addons.service import state as cluster_state
from replication.analysis import findings
from replication.backends import measured
from replication.backends.models import load_models
from replication.backends.registry import LIKE, installed_backends, load_backend
from replication.experiments.fuzz import campaign
from replication.plan.fault_kinds import FaultKind
from replication.plan.load import scenarios_page
from replication.protocol import Backend, Family
from replication.report.storage import results_db
from replication.running.host import store_format
from tests.support import teaching_parts
from tests.support.page_outputs import with_current_outputs
from tests.support.pages import DOCS, table
from tests.support.paths import ROOT

PART = re.compile(r"(<!-- generated: ([\w-]+) -->\n).*?(<!-- end -->)", re.DOTALL)

SMALL_RUN = ("run.duration=3s", "fault[1].at=1s", "fault[1].for=1s", "workload.arrival.rate=20/s")


# Faults and systems.


def fault_rows() -> Iterator[str]:
    rows = ([f"`{kind}`", kind.spec.description, fault_keys(kind)] for kind in FaultKind)
    return table(("`kind`", "what happens", "its own keys"), rows)


def fault_keys(kind: FaultKind) -> str:
    """List the keys of a kind of fault, with the required one in bold."""
    required = [f"**`{key}`**" for key in kind.spec.example]
    return ", ".join([*required, *(f"`{key}`" for key in kind.spec.optional_keys)])


def backends(family: Family) -> list[Backend]:
    found = map(load_backend, installed_backends())
    return sorted(
        (backend for backend in found if backend.family is family), key=lambda backend: backend.name
    )


def describe_guarantees(backend: Backend) -> str:
    return backend.promises(backend.settings_type(), 5).sentence


def system_rows() -> Iterator[str]:
    rows = (
        [f"`--{family} {backend.name}`", backend.title, describe_guarantees(backend)]
        for family in Family
        for backend in backends(family)
        if backend.engine is None
    )
    return table(("option", "system", "guarantees with the default settings"), rows)


def database_rows() -> Iterator[str]:
    rows = (
        [
            f"`--{family} {backend.name}`",
            backend.title,
            f"{backend.engine.package.memory_mb} MB",
            describe_guarantees(backend),
        ]
        for family in Family
        for backend in backends(family)
        if backend.engine is not None
    )
    heading = ("option", "database", "memory per node", "guarantees as configured here")
    return table(heading, rows)


def model_rows() -> Iterator[str]:
    def row(name: str) -> list[str]:
        model = load_models()[name]
        backend = load_backend(model.backend)
        return [f"`--{backend.family} {LIKE}{name}`", model.system, backend.title]

    return table(("option", "modelled on", "built on"), map(row, load_models()))


# The output of a run.


def simulate_small_run(runs: Path) -> Path:
    """Simulate a short run below ``runs`` and return its folder."""
    found = api.simulate(api.load_scenario("leader-crash", SMALL_RUN), runs=runs)
    assert found.folder is not None
    return Path(found.folder)


def format_rows() -> Iterator[str]:
    from replication.addons.record import runs as record_runs
    from replication.experiments.built_in.shared import records as page_records
    from replication.experiments.suite import results
    from replication.history import files
    from replication.lab.definition import catalogue, courses
    from replication.plan import plan
    from replication.util import ownership

    rows = {
        "`history.jsonl`, `events.jsonl`": files.FORMAT,
        "`findings.json`": findings.FORMAT,
        "`run.json`": api.RUN_FORMAT,
        "`plan.json`": plan.FORMAT,
        "`suite.json`": results.FORMAT,
        "`page.json`": page_records.FORMAT,
        "`results.db` (`PRAGMA user_version`)": results_db.SCHEMA_VERSION,
        "`campaigns/*.jsonl`": campaign.FORMAT,
        "`spec.json` of a cluster that is up": cluster_state.SPEC_FORMAT,
        "`store.log` of a node": store_format.MAGIC[-1],
        "`lab.lock`": catalogue.FORMAT,
        "`course.toml`": courses.COURSE_FORMAT,
        "`record.json` of [`replication record`](../add-ons/record.md)": record_runs.FORMAT,
        "`.replication-files.json`": ownership.MANIFEST_FORMAT,
    }
    return table(("file", "format"), ([name, str(number)] for name, number in rows.items()))


PARTS: dict[str, Callable[[], Iterable[str]]] = {
    "faults": fault_rows,
    "systems": system_rows,
    "databases": database_rows,
    "models": model_rows,
    "formats": format_rows,
    **teaching_parts.PARTS,
}


def regenerate(text: str) -> str:
    """Return a page with all its generated parts brought up to date."""

    def part(match: re.Match[str]) -> str:
        begin, name, end = match.groups()
        lines = PARTS[name]()
        return begin + "\n".join(lines).strip("\n") + f"\n{end}"

    return PART.sub(part, text)


def rewrite(page: Path, after: str) -> None:
    if not page.exists() or after != page.read_text(encoding="utf-8"):
        page.write_text(after, encoding="utf-8")
        print(f"rewrote {page.relative_to(ROOT)}", file=sys.stderr)


def write_database_results() -> None:
    """Write ``record.md``, and remove the other files that ``replication record`` put there."""
    folder = DOCS / "add-ons"
    (folder / record_files.PAGE).unlink(missing_ok=True)  # no manifest lists the committed page
    record_files.write_pages(folder, load_databases(), subpages=False)
    (folder / record_files.MANIFEST).unlink()


if __name__ == "__main__":
    rewrite(ROOT / "scenarios/README.md", scenarios_page())
    rewrite(measured.FILE, measured.measurements_json(DOCS / "add-ons/record.json"))
    write_database_results()
    measure = "--measure" in sys.argv[1:]
    for page in [ROOT / "README.md", *sorted(DOCS.rglob("*.md"))]:
        text = regenerate(page.read_text(encoding="utf-8"))
        rewrite(page, with_current_outputs(text) if measure else text)
