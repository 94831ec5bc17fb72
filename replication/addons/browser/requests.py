"""Answers the requests of the browser pages, with the code that the command line uses.

Imports take seconds in a browser, so each request imports only what it needs.
"""

import json
import sys
from base64 import b64decode
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack, chdir, redirect_stderr, redirect_stdout
from hashlib import sha256
from io import StringIO
from pathlib import Path
from shlex import split
from tempfile import TemporaryDirectory
from typing import TYPE_CHECKING, Any, TypedDict

from msgspec.structs import replace

from replication.addons.browser.links import SiteScenarios, require_no_code
from replication.addons.live.engine import Engine
from replication.errors import ConfigError, ReplicationError, check_format
from replication.plan.files import read_toml
from replication.plan.units import to_toml
from replication.util.portability import LATEST, linked_folder
from replication.util.tasks import running_loop_suspended

if TYPE_CHECKING:
    from replication.lab.checking.graded_parts import PartResult
    from replication.lab.definition.catalogue import Lab, Task

# A site adds the lecturer's scenario files here, and a list of the backends that came with them.
SITE_FOLDER = Path(__file__).with_name("course")
BACKENDS = "backends.json"
RUNS = Path("runs")
SCENARIO = "scenario.toml"
Response = dict[str, Any]


class Work(TypedDict):
    """A student's work on a lab. ``files`` has the text of each file by its name."""

    lab: str
    student: str
    course: str
    format: int  # of ``lab.lock`` when the work began
    files: Mapping[str, str]


class Requests:
    """The requests that a page can make: ``answer`` calls the method that a request names.

    Each request starts in a new working directory, which lasts until the next one. So a student's
    code is loaded only for the requests that contain it.
    """

    def __init__(self, on_progress: Callable[[str], None] = lambda text: None) -> None:
        self._on_progress = on_progress
        self._cleanup = ExitStack()
        self._engine: Engine | None = None

    def answer(self, name: str, arguments: str) -> str:
        """Handle a request with JSON ``arguments``; return JSON, with "error" if it failed."""
        try:
            with running_loop_suspended():
                return json.dumps(getattr(self, name)(**json.loads(arguments)))
        except ConfigError as error:
            return json.dumps({"error": "\n".join(error.problems)})
        except ReplicationError as error:
            return json.dumps({"error": str(error)})

    def close(self) -> None:
        """Stop the live page's clusters, unload the student's code, and delete all files."""
        if self._engine is not None:
            self._engine.close()
            self._engine = None
        self._cleanup.close()

    def assignment(self, work: Work) -> Response:
        """Return what depends on the student: the seed, the twist and the parts of a lab."""
        import replication.lab.checking.explanation  # noqa: F401  # so that the first check need not wait
        from replication.lab.definition.catalogue import Task
        from replication.lab.definition.courses import find_lab

        task = Task(work["lab"], work["student"], work["course"])
        return describe_task(find_lab(task.lab), task)

    def check(self, work: Work) -> Response:
        """Do what ``lab check`` does; return the result of each part, and the reports."""
        from replication.lab.checking.explanation import explain_failure, write_failure_report
        from replication.lab.checking.graded_parts import check_lab, read_source

        def show(results: "Sequence[PartResult]") -> None:
            self._on_progress(json.dumps([*map(_describe_result, results)]))

        lab, task = self._start_lab(work)
        parts = []
        for result in check_lab(lab, task, Path(), on_results=show):
            page = trace = None
            if result.failure is not None and not result.part.question:
                result.failure, trace = explain_failure(lab, result, read_source(Path(lab.file))[0])
                page = write_failure_report(RUNS, result.number, result.failure, trace)
            report = {"report": page and page.as_posix(), "hasTrace": trace is not None}
            parts.append(_describe_result(result) | report)
        return {"parts": parts, "pages": _read_reports(), "unanswered": _describe_unanswered(lab)}

    def unanswered(self, work: Work) -> Response:
        """Return the warning of ``lab submit`` about missing and unreadable answers, or ""."""
        lab, _ = self._start_lab(work)
        return {"unanswered": _describe_unanswered(lab)}

    def open_file(self, lab: str, name: str, content: str) -> Response:
        """Return the files of ``lab`` and the assignment in a file, whose bytes are in Base64."""
        from replication.addons.browser.opening import read_work
        from replication.lab.definition.courses import find_lab

        self._enter_new_folder()
        path = Path("opened", Path(name).name)
        path.parent.mkdir()
        path.write_bytes(b64decode(content))
        files, task = read_work(path, find_lab(lab), Path("unpacked"))
        return {"files": files, "task": task and task.to_table()}

    def move_lock(self, work: Work) -> Response:
        """Do what ``lab upgrade`` does; return the student's files, and what to do next."""
        from replication.lab.definition.locks import MEASURE_AGAIN, move_to_this_release

        return {"files": move_to_this_release(work["files"]), "advice": MEASURE_AGAIN}

    def simulate_lab(self, work: Work, command: str, solutions: Mapping[str, str]) -> Response:
        """Run a ``replication simulate`` command of a lab's sheet; return its reports.

        ``solutions`` has the student's files of other labs that the command runs, by their names.
        """
        lab, task = self._start_lab(work)
        if f"{Path(lab.file).stem}:backend" in command:
            _load_protocol(lab.file)
        for name, text in solutions.items():
            _write_text(name, text)
            self._cleanup.callback(sys.modules.pop, Path(name).stem, None)
            _load_protocol(name)
        return _simulate(split(command.replace("{seed}", str(task.experiment_seed)))[2:])

    def simulate_scenario(self, text: str, seed: int | None) -> Response:
        """Simulate the text of a scenario; return its reports."""
        note = self._start_scenario(text)
        return _simulate([SCENARIO, *([] if seed is None else [f"--seed={seed}"])]) | {"note": note}

    def watch_lab(self, work: Work) -> Response:
        """Let the live page run the student's protocol."""
        lab, _ = self._start_lab(work)
        self._engine = Engine(SiteScenarios(Path(), [_load_protocol(lab.file)]))
        return {}

    def watch_failure(self, work: Work, number: int, seed: int) -> Response:
        """Let the live page replay the failure of a part, as ``lab watch`` does."""
        from replication.addons.live.failure_replay import load_failure
        from replication.lab.checking.graded_parts import check_lab

        lab, task = self._start_lab(work)
        result = check_lab(lab, task, Path(), only=number, seed=seed)[number - 1]
        if result.failure is None:
            raise ConfigError([f"part {number} passes, so there is nothing to watch"])
        self._engine = Engine(SiteScenarios(Path()), failure=load_failure(lab, result, Path()))
        return {}

    def watch_scenario(self, text: str) -> Response:
        """Let the live page run the text of a scenario."""
        note = self._start_scenario(text)
        library = SiteScenarios(Path())
        library.plan(SCENARIO, ())  # reports errors next to the editor
        self._engine = Engine(library)
        return {"note": note}

    def live(self, request: Any) -> Response:
        """Answer the live page. Unless a ``watch`` request came first, it shows the lessons."""
        if self._engine is None:
            backends = json.loads((SITE_FOLDER / BACKENDS).read_bytes())
            self._engine = Engine(SiteScenarios(SITE_FOLDER, backends))
        return self._engine.answer(request)

    def _enter_new_folder(self) -> None:
        self.close()
        self._cleanup.enter_context(chdir(self._cleanup.enter_context(TemporaryDirectory())))

    def _start_scenario(self, text: str) -> str:
        """Write the scenario's file; return a note for the user, or "".

        Saved work and links are stored data, and may have the key ``run.lab_format`` of 0.11.0.
        """
        self._enter_new_folder()
        _write_text(SCENARIO, text)
        tables = read_toml(Path(SCENARIO))
        require_no_code(tables)
        run = tables.get("run")
        if not isinstance(run, dict) or "lab_format" not in run:
            return ""
        del run["lab_format"]
        _write_text(SCENARIO, to_toml(tables))
        return "This release ignores run.lab_format, so you can delete that line."

    def _start_lab(self, work: Work) -> "tuple[Lab, Task]":
        """Do what ``lab start`` does, and replace the starter files with the student's."""
        from replication.lab.definition.catalogue import FORMAT, LOCK, read_task
        from replication.lab.definition.courses import find_lab

        check_format(LOCK, work["format"], FORMAT)
        self._enter_new_folder()
        options = f"--student={work['student']}", f"--course={work['course']}"
        code, output = _run_command("lab", "start", work["lab"], ".", *options)
        if code:
            raise ConfigError([output])
        task = replace(read_task(Path()), format=work["format"])
        lab = task.assigned(find_lab(task.lab))
        for name in lab.files:
            _write_text(name, work["files"][name])
        self._cleanup.callback(sys.modules.pop, Path(lab.file).stem, None)
        return lab, task


def describe_task(lab: "Lab", task: "Task") -> Response:
    """Return the seed, the name of the twist and the parts of an assignment, for a page."""
    twist = task.twist(lab)
    parts = [
        {
            "name": part.name,
            "points": part.points,
            "isPrivate": part.private,
            "isSecret": part.is_secret,
        }
        for part in task.parts(lab)
    ]
    return {"seed": task.experiment_seed, "twist": twist and twist.name, "parts": parts}


def _describe_result(result: "PartResult") -> Response:
    from replication.lab.checking.graded_parts import failure_reasons

    failure, part = result.failure, result.part
    has_run = failure is not None and failure.history is not None and result.seed is not None
    return {
        "name": part.name,
        "points": part.points,
        "isPrivate": part.private,
        "isSecret": part.is_secret,
        "isUndecided": result.is_undecided,
        "score": result.score,
        "ran": result.ran,
        # The release that alone can grade this part, or "" if its score counts.
        "ownRelease": result.own_release if result.ran and not result.is_graded else "",
        "skipReason": result.skip_reason,
        "reasons": [*failure_reasons(result)],
        "printed": failure.printed if failure else result.printed,
        "replaySeed": result.seed if has_run else None,
    }


def _describe_unanswered(lab: "Lab") -> str:
    from replication.lab.questions.unanswered import find_unanswered

    return find_unanswered(lab.part, lab, Path()).describe()


def _write_text(name: str, text: str) -> None:
    # JavaScript's strings may contain lone surrogates, which UTF-8 cannot encode.
    Path(name).write_text(text, encoding="utf-8", errors="replace")


def _load_protocol(name: str) -> str:
    """Import the student's file and return the name of its backend, or raise ConfigError."""
    from replication.lab.checking.graded_parts import read_source
    from replication.lab.student_code.sandboxed_runs import describe_error, load_submission

    source, errors = read_source(Path(name))
    if errors:
        raise ConfigError(errors)
    try:
        load_submission(source)
    except (Exception, SystemExit) as error:
        raise ConfigError([describe_error(error)]) from None
    return f"{source.module}:backend"


def _run_command(*arguments: str) -> tuple[int, str]:
    """Run ``replication`` in this process; return its exit code and all its output."""
    from replication.cli import main

    output, code = StringIO(), 0
    try:
        with redirect_stdout(output), redirect_stderr(output):
            main(arguments, "replication")
    except SystemExit as exited:
        code = int(exited.code or 0)
    return code, output.getvalue().strip()


def _simulate(arguments: Sequence[str]) -> Response:
    from replication.report.storage.run_directory import PAGE

    _, output = _run_command("simulate", *arguments, "--workers=1")
    folder, pages = linked_folder(RUNS / LATEST), _read_reports()
    if folder is None or (report := (folder / PAGE).as_posix()) not in pages:
        raise ConfigError([output])
    # With these a user can confirm that the command line gives the same run.
    for path in sorted(folder.glob("*/history.jsonl")):
        digest = sha256(path.read_bytes()).hexdigest()
        output += f"\nSHA-256 of {path.relative_to(folder)}: {digest}"
    return {"report": report, "pages": pages, "output": output}


def _read_reports() -> dict[str, str]:
    """Return the HTML pages of all runs by their paths, since they link to each other."""
    pages = [path for path in RUNS.rglob("*.html") if LATEST not in path.parts]
    return {path.as_posix(): path.read_text(encoding="utf-8") for path in pages}
