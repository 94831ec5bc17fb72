"""The labs and scenarios in Chromium, which can reach only a local static server.

All tests share one tab, because Python takes long to load. The last ones stop it.
"""

import json
import subprocess
import sys
from collections.abc import Iterator
from hashlib import sha256
from pathlib import Path
from typing import Any

import pytest

from replication.addons.browser.catalogue import make_catalogue
from replication.addons.live.engine import Engine
from replication.addons.live.library import InstalledScenarios
from replication.lab.definition.catalogue import Lab, Task
from replication.lab.definition.courses import built_in_course, find_lab
from replication.lab.definition.locks import MEASURE_AGAIN
from replication.plan.load import find_scenario
from replication.plan.units import toml_value
from tests.support.harness.lab_site import PYTHON_LIMIT_MS, LabSite, open_site
from tests.support.labs import LABS, correct_answer, read_solution
from tests.support.paths import TESTS

pytestmark = pytest.mark.needs("chromium", "npm")
QUORUMS = find_lab("5")
DOWNLOAD_BYTES_MAX = 15_000_000
MARKUP = "<img src=x id=injected></script><b id=injected>"


@pytest.fixture(scope="module")
def tab(course_folder: Path) -> Iterator[LabSite]:
    with open_site(course_folder) as site:
        yield site


@pytest.fixture
def site(tab: LabSite) -> Iterator[LabSite]:
    yield tab
    errors, tab.errors[:] = [*tab.errors], []
    assert errors == []
    assert [url for url in tab.requested if not url.startswith((tab.address, "blob:"))] == []


def run_command(folder: Path, *arguments: str) -> None:
    command = [sys.executable, "-m", "replication", *arguments]
    done = subprocess.run(command, cwd=folder, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr


def store_work_of_0_11_0(site: LabSite, student: str) -> None:
    """Store ada's part of the sample under another id, which no other test of this tab uses."""
    entries = json.loads((TESTS / "earlier/browser-2.json").read_bytes())
    site.store({key.replace("ada", student): text for key, text in entries.items() if "ada" in key})


def focused(site: LabSite) -> str:
    return str(site.page.evaluate("document.activeElement.className"))


def test_sheet_and_editor_work_without_python_and_with_the_keyboard(tab: LabSite) -> None:
    with tab.browser.new_context() as context:
        context.route("**/worker.js", lambda route: route.fulfill(content_type="text/javascript"))
        page = context.new_page()
        page.goto(f"{tab.address}#lab=5")
        assert page.inner_text(".sheet h1") == QUORUMS.title
        page.wait_for_selector("#student:focus")
        page.keyboard.type("ada\n")
        editor = page.locator(".cm-content:focus")
        for _ in range(20):
            if not editor.count():
                page.keyboard.press("Tab")
        page.keyboard.type("# mine")
        page.keyboard.press("Tab")
        assert editor.count(), "Tab indents"
        page.keyboard.press("Escape")
        page.keyboard.press("Tab")
        assert page.locator(".results:focus").count()
        page.reload()
        tab.enter_id("ada", page)
        assert page.inner_text(".cm-line").startswith("    # mine")
        assert page.get_attribute("#python", "data-state") == "loading"


def test_lab_5_from_the_starter_to_full_points(site: LabSite) -> None:
    page = site.page
    site.start_lab(5, "ada", {})
    assert site.check() == "0 of 10 points"
    site.press("button:text-is('Show the trace')")
    trace = page.frame_locator("#viewer iframe")
    step = trace.locator(".trace details[open] summary")
    first = step.inner_text()
    step.press("ArrowRight")
    assert step.inner_text() != first
    # The key removes the report's frame, which has its own process. Chromium may then never confirm
    # a real key press, and Playwright would wait for that forever.
    step.dispatch_event("keydown", {"key": "Escape"})
    page.wait_for_selector("#viewer", state="hidden")

    site.paste(read_solution(QUORUMS))
    site.press(".watch")
    live = page.frame_locator("#viewer iframe")
    live.locator(".system:text-is('Quorum')").wait_for()
    live.locator("#request [value=write]").click()
    live.locator("[data-side=leaderless] .asked").wait_for()
    page.keyboard.press("Escape")
    page.wait_for_selector("#viewer", state="hidden")
    assert focused(site) == "watch"

    assert site.check() == "10 of 10 points"
    assert sum(path.stat().st_size for path in site.host.sent) < DOWNLOAD_BYTES_MAX

    assert site.points(5) == "10 of 10 points"
    site.open("lab=5")
    site.page.press(".check", "Enter")
    site.enter_id("bob")
    site.wait()
    assert page.locator(".results :is(.passed, .failed)").count() == 0, "ada asked for the check"
    assert site.points(5) == ""
    site.start_lab(5, "ada", {QUORUMS.file: "# edited"})
    assert site.points(5) == "10 of 10 points, edited since"

    # The total is the same, so only the course code tells the points apart.
    rebuilt = LabSite(site.browser, site.host, "course")
    with rebuilt.context:
        rebuilt.block_python()
        rebuilt.page.goto(site.address)
        entries = page.evaluate("({...localStorage})")
        rebuilt.store(entries)
        for course, points in (("", site.points(5)), ("autumn26", "")):
            rebuilt.change_course(course, labs=make_catalogue(built_in_course(), ())["labs"])
            rebuilt.page.reload()
            rebuilt.enter_id("ada")
            assert rebuilt.points(5) == points


def test_a_check_continues_when_the_student_leaves_the_lab(site: LabSite) -> None:
    page = site.page
    # Python is held up, so that the student is back before the check ends.
    site.start_lab(5, "hal", {QUORUMS.file: "# without a protocol"})
    with site.python_held():
        page.click(".check")
        assert site.points(5) == "checking…"
        site.open("lab=5")
        assert page.inner_text(".results h2") == "Checking…"
    site.wait()
    assert page.inner_text(".results h2") == "0 of 10 points"
    reason = page.inner_text(".results .failed")

    site.paste("# still without one")
    with site.python_held():
        page.click(".check")
        site.points(5)
    page.wait_for_selector("a[href='#lab=5'] .points:text-is('0 of 10 points')")
    site.open("lab=5")
    assert page.inner_text(".results .failed") == reason

    # A later visit has only the points.
    site.enter_id("hal")
    assert page.inner_text(".results h2") == "Last check: 0 of 10 points"
    site.paste("# edited")
    assert page.inner_text(".results h2") == f"Last check: {site.points(5)}"
    assert site.points(5) == "0 of 10 points, edited since"


def test_runs_of_one_scenario_with_different_options_get_different_tabs(site: LabSite) -> None:
    site.start_lab(1, "ada", {})
    site.page.wait_for_selector(".sheet:not(:has(.note))", timeout=PYTHON_LIMIT_MS)
    for number in (0, 1):
        site.page.locator(".command:has-text('simulate') button").nth(number).dispatch_event(
            "click"
        )
        site.wait()
    _, graded, control = site.page.locator(".reading .tabs button").all_inner_texts()
    assert control == f"{graded} --control"


def test_a_report_is_kept_if_the_student_leaves_the_lab_during_its_run(site: LabSite) -> None:
    site.start_lab(9, "ivy", {})
    with site.python_held():
        site.page.locator(".command:has-text('simulate') button").first.click()
        site.open("lab=9")
    site.page.click(".reading .tabs button:has-text('twenty.toml')", timeout=PYTHON_LIMIT_MS)
    assert "Gossip" in site.page.frame_locator(".reading iframe").locator("body").inner_text()


def test_a_download_opens_again_and_a_wrong_file_changes_nothing(
    site: LabSite, tmp_path: Path
) -> None:
    files = {"answers.toml": "lost-async = é", find_lab("4").file: "# mine"}
    site.start_lab(4, "cy", files)
    download = site.download(tmp_path)
    site.paste("# later")
    assert site.open_file(download) == ""
    assert site.text() == "# mine"
    site.page.click(".restore")
    assert site.page.locator("#restore pre").all_text_contents() == ["# later"]

    site.start_lab(5, "cy", {QUORUMS.file: "# lab 5"})
    assert "lab 04-primary" in site.open_file(download)
    assert site.text() == "# lab 5"


def test_a_download_of_another_id_is_opened_only_for_the_student_who_says_so(
    site: LabSite, tmp_path: Path
) -> None:
    site.start_lab(5, "dee", {QUORUMS.file: "# of dee"})
    download = site.download(tmp_path / "first")
    site.paste("# of dee, later")
    site.start_lab(5, "carol", {QUORUMS.file: "# of carol"})

    def answer(choice: str, text: str) -> str:
        site.open_file(download)
        site.page.click(f"#question button:has-text('{choice}')")
        site.page.wait_for_selector(f".cm-line:has-text('{text}')")
        return site.download(tmp_path / "second").name

    assert answer("Cancel", "# of carol") == "carol-05-quorums.zip"
    assert answer('I am "dee"', "# of dee") == "dee-05-quorums.zip"
    site.enter_id("carol")
    assert site.text() == "# of carol"
    site.enter_id("dee2")
    assert answer('I am "dee2"', "# of dee") == "dee2-05-quorums.zip"


def test_work_of_0_11_0_has_no_total_until_its_lock_is_moved(site: LabSite, tmp_path: Path) -> None:
    page = site.page
    site.start_lab(5, "eve", {})
    store_work_of_0_11_0(site, "eve")
    site.open("lab=5")
    assert "0.11.0" in page.inner_text(".lock")
    assert site.check() == "? of 10 points"
    assert "0.11.0" in page.inner_text(".results .ungraded")
    assert page.locator(".results .failed").count() == 0
    assert site.points(5) == "? of 10 points"

    site.open("lab=5")
    assert site.downloaded_task(tmp_path / "before").format == 13
    site.press(".lock button")
    assert (site.text(), page.inner_text("#message span")) == ("# second", MEASURE_AGAIN)
    assert page.is_hidden(".lock")
    assert site.downloaded_task(tmp_path / "after") == Task(QUORUMS.name, "eve")
    assert site.check() == "0 of 10 points"

    page.click(".restore")
    page.locator("#restore li", has_text="# second").locator(".use").click()
    assert page.is_visible(".lock")
    assert site.downloaded_task(tmp_path / "restored").format == 13


def test_a_saved_scenario_of_0_11_0_runs_and_only_its_student_sees_the_report(
    site: LabSite,
) -> None:
    site.start_lab(5, "fay", {})
    store_work_of_0_11_0(site, "fay")
    site.open("scenario=New scenario")
    assert "lab_format = 4" in site.text()
    site.press(".simulate")
    assert site.page.inner_text(".error") == ""
    assert "lab_format" in site.page.inner_text(".report .message")
    assert "From a lab" in site.page.frame_locator(".report iframe").locator("body").inner_text()
    site.enter_id("gus")
    assert site.page.locator(".report iframe").count() == 0


@pytest.mark.extended
@pytest.mark.parametrize("lab", [lab for lab in LABS if lab != QUORUMS], ids=lambda lab: lab.name)
def test_reference_solution_gets_full_points(site: LabSite, lab: Lab) -> None:
    """The answers to questions come from CPython's runs."""
    task = Task(lab.name, "ada")
    files = {name: read_solution(lab, name) for name in lab.files}
    for question in (question for part in task.parts(lab) for question in part.question):
        if (blank := f'{question.name} = "measured"') in files["answers.toml"]:
            answer = toml_value(correct_answer(question, lab, task.experiment_seed))
            filled = f"{question.name} = {answer}"
            files["answers.toml"] = files["answers.toml"].replace(blank, filled)
    site.start_lab(lab.number, task.student, files)
    points = sum(part.points for part in task.parts(lab))
    assert site.check() == f"{points} of {points} points", (
        lab.name,
        site.page.inner_text(".results"),
    )


def test_lab_10_compares_the_solutions_that_are_saved_in_the_browser(site: LabSite) -> None:
    """This student has solved only lab 5, so the built-in Raft runs in place of lab 3's."""
    site.start_lab(5, "short-course", {"quorum.py": read_solution(QUORUMS)})
    site.open("lab=10")
    site.page.wait_for_selector(".sheet:not(:has(.note))", timeout=PYTHON_LIMIT_MS)
    site.press(".command:has-text('log:backend') button")
    assert site.page.inner_text(".error") == ""
    assert "no log.py" in site.page.inner_text("#message")
    report = site.page.frame_locator(".reading iframe").locator("body").inner_text()
    assert "Raft and Quorum on 5 nodes, simulated" in report
    assert "Node crashes: longest write outage" in report


def test_a_shared_scenario_gives_the_history_of_the_command_line(
    site: LabSite, tmp_path: Path
) -> None:
    page = site.page
    text = find_scenario("leader-crash").read_text().partition("[[expect]]")[0]
    text = text.replace('"150/s"', '"20/s"')
    text = text.replace('question = "', f'question = "{MARKUP} é ')
    site.open("scenario")
    site.paste(text)
    page.fill(".seed", "7")
    site.press(".share")
    page.wait_for_selector(".message:has-text('clipboard')")
    site.open(page.evaluate("navigator.clipboard.readText()").partition("#")[2])
    site.press(".simulate")
    report = page.frame_locator(".report iframe")
    assert f"{MARKUP} é" in report.locator("body").inner_text()
    assert report.locator("#injected").count() == page.locator("#injected").count() == 0
    report.locator("a[href='#failover']").click()
    report.locator("#failover[open]").wait_for()

    (tmp_path / "scenario.toml").write_text(text, encoding="utf-8")
    run_command(tmp_path, "simulate", "scenario.toml", "--seed", "7")
    histories = [*tmp_path.glob("runs/latest/*/history.jsonl")]
    assert len(histories) == 2
    for history in histories:
        assert sha256(history.read_bytes()).hexdigest() in page.text_content("details pre")


def test_the_same_clicks_give_the_same_facts_on_the_live_page(site: LabSite) -> None:
    requests: list[dict[str, Any]] = [
        {"open": {"scenario": "", "seed": 1}},
        {"do": ["kill", "n2"]},
        {"run": 800},
        {"do": ["cut", [["n1", "n2"], ["n3", "n4", "n5"]]]},
        {"do": ["write", "n4", "drink", "tea ü"]},
        {"run": 800},
    ]
    engine = Engine(InstalledScenarios())
    expected = [engine.answer(request)["sides"] for request in requests]
    engine.close()
    site.open("scenario")
    found = site.page.evaluate(
        """async requests => {
            const {python} = await import("./browser/main.js");
            const calls = requests.map(request => python.call("live", {request}));
            return JSON.stringify((await Promise.all(calls)).map(response => response.sides));
        }""",
        requests,
    )
    assert json.loads(found) == json.loads(json.dumps(expected))


def test_using_a_report_or_the_live_page_keeps_the_student_signed_in(site: LabSite) -> None:
    page = site.page
    site.start_lab(9, "kim", {})
    page.locator(".command:has-text('simulate') button").first.click()
    page.wait_for_selector(".reading iframe", timeout=PYTHON_LIMIT_MS)
    # Playwright's own clock cannot be uninstalled, and the other tests share this tab.
    page.evaluate("""async () => {
        const {frameEvents} = await import("./browser/viewer.js"), {now} = Date;
        Object.assign(window, {aheadMs: 0, inputs: 0, restoreClock: () => { Date.now = now; }});
        Date.now = () => now() + aheadMs;
        frameEvents.addEventListener("input", () => inputs++);
    }""")
    try:
        for frame in (".reading iframe", "#viewer iframe"):
            if frame == "#viewer iframe":
                site.press(".watch")
                page.frame_locator(frame).locator("svg").first.wait_for(timeout=PYTHON_LIMIT_MS)
            for _ in range(2):
                inputs = page.evaluate("aheadMs += 20 * 60_000, inputs")
                page.frame_locator(frame).locator("body").dispatch_event("pointerdown")
                page.wait_for_function("before => inputs > before", arg=inputs)
                assert site.student() == "kim"
        page.evaluate("aheadMs += 31 * 60_000")
        page.keyboard.press("Shift")
        page.wait_for_selector("#who[open]")
    finally:
        page.evaluate("restoreClock()")


def test_signing_out_ends_the_students_run(site: LabSite) -> None:
    site.start_lab(5, "ada", {QUORUMS.file: "while True:\n    pass\n"})
    site.wait_for_python()
    site.page.click(".check")
    site.enter_id("bob")
    assert site.page.is_hidden("#stop")
    assert site.page.inner_text(".error") == ""
    site.wait_for_python()


def test_a_sheet_gets_its_seed_after_a_run_was_stopped(site: LabSite) -> None:
    site.start_lab(5, "ada", {QUORUMS.file: "while True:\n    pass\n"})
    site.wait_for_python()
    site.page.click(".check")
    site.open("lab=1")
    assert "YOUR-SEED" in site.page.inner_text(".sheet")
    site.page.click("#stop")
    seed = Task(find_lab("1").name, "ada").experiment_seed
    site.page.wait_for_selector(f".sheet:has-text('--seed {seed}')", timeout=PYTHON_LIMIT_MS)


def test_an_endless_loop_can_be_stopped(site: LabSite) -> None:
    site.start_lab(5, "ada", {QUORUMS.file: "while True:\n    pass\n"})
    site.wait_for_python()
    site.page.keyboard.press("Control+Enter")
    site.press("#stop")
    assert site.page.inner_text(".error").startswith("Stopped")
    assert site.page.get_attribute("#python", "data-state") == "loading"
