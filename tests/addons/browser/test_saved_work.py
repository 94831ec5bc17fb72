"""A student's work survives tabs, other students, Reset, a rebuilt site and full storage.

Each test has a new profile of Chromium, in which Python fails to load.
"""

import csv
import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from zipfile import ZipFile

import pytest

from replication.lab.definition.catalogue import FORMAT, LOCK, Task, read_task
from replication.lab.definition.courses import built_in_course, find_lab
from replication.lab.grading.unpacking import unpack
from tests.support.harness.lab_site import LabSite, open_site
from tests.support.harness.small_suite import invoke
from tests.support.labs import read_solution, skip_hidden_seeds

pytestmark = pytest.mark.needs("chromium", "npm")
QUORUMS = find_lab("5")
STARTER = QUORUMS.starter_text()
TWISTED_STARTER = Task(QUORUMS.name, course="autumn26").assigned(QUORUMS).starter_text()
EARLIER = Path(__file__).parents[2] / "earlier/d679dd64/browser.json"
MARKUP = "<img src=x id=injected>"
COUNT_WRITES = """
window.writes = 0;
for (const name of ["setItem", "removeItem", "clear"]) {
  const method = Storage.prototype[name];
  Storage.prototype[name] = function (...values) { writes++; return method.apply(this, values); };
}"""
FILL_STORAGE = """() => {
  let text = "";
  for (let size = 1 << 23; size; size >>= 1) {
    const longer = text + "x".repeat(size);
    try { localStorage.setItem("other", longer); text = longer; } catch {}
  }
}"""


@pytest.fixture(scope="module")
def first_profile(course_folder: Path) -> Iterator[LabSite]:
    with open_site(course_folder) as site:
        yield site


@pytest.fixture
def site(first_profile: LabSite) -> Iterator[LabSite]:
    site = LabSite(first_profile.browser, first_profile.host, "course")
    with site.context:
        site.block_python()
        site.context.add_init_script(COUNT_WRITES)
        site.page.on("dialog", lambda dialog: dialog.accept())
        yield site
    assert site.errors == []


def stored(site: LabSite) -> dict[str, str]:
    return dict(site.page.evaluate("Object.entries(localStorage)"))


def restore(site: LabSite, text: str) -> None:
    site.page.click(".restore")
    site.page.locator("#restore li", has_text=text).locator(".use").click()
    assert site.text() == text


def copies(site: LabSite) -> list[str]:
    site.page.click(".restore")
    texts: list[str] = site.page.locator("#restore pre").all_text_contents()
    site.page.keyboard.press("Escape")
    return texts


def downloaded_task(site: LabSite, folder: Path) -> Task:
    assert unpack(site.download(folder), folder / "unpacked", built_in_course()) == ""
    return read_task(folder / "unpacked")


def store_work_of_d679dd64(site: LabSite, **changes: Any) -> dict[str, str]:
    entries: dict[str, str] = json.loads(EARLIER.read_bytes())["localStorage"]
    entries |= {f"/course/:{name}": text for name, text in changes.items()}
    site.page.goto(f"{site.address}browser/packages.txt")
    site.page.evaluate("entries => Object.assign(localStorage, entries) && null", entries)
    return entries


@pytest.mark.core_cases("lab=5")
@pytest.mark.parametrize("fragment", ["lab=5", "scenario"])
def test_typing_with_three_tabs_and_a_slow_cpu_leaves_exactly_the_typed_text(
    site: LabSite, fragment: str
) -> None:
    typed = " # count every replica only once"
    site.open(fragment)
    first, *rest = site.text().split("\n")
    expected = "\n".join([first + typed, *rest])
    idle = [site.new_tab(fragment), site.new_tab(fragment)]
    for tab, rate in zip(idle, (2, 6), strict=True):
        site.context.new_cdp_session(tab).send("Emulation.setCPUThrottlingRate", {"rate": rate})
    site.page.focus(".cm-content")
    site.page.keyboard.press("Control+Home")
    site.page.keyboard.press("End")
    site.page.keyboard.type(typed)
    assert site.text() == expected
    for tab in idle:
        tab.locator(".cm-line", has_text=typed).wait_for()
        # Another tab's change is not in this tab's undo history.
        tab.press(".cm-content", "Control+z")
        assert (site.text(tab), tab.evaluate("writes")) == (expected, 0)
        tab.close()
    site.page.reload()
    assert site.text() == expected


def test_a_tab_that_missed_another_tabs_change_keeps_a_copy_of_it(site: LabSite) -> None:
    site.page.add_init_script("addEventListener('storage', e => e.stopImmediatePropagation())")
    site.open("lab=5")
    site.new_tab("lab=5").fill(".cm-content", "# newer")
    site.page.wait_for_function("Object.values(localStorage).join().includes('# newer')")
    site.paste("# older")
    assert (site.text(), copies(site)) == ("# older", ["# newer"])


def test_work_is_kept_by_student_and_all_tabs_follow_the_id(site: LabSite) -> None:
    site.open("lab=5")
    site.paste("# before the id")
    idle = site.new_tab("lab=5")
    site.enter_id("ada")
    assert site.text() == "# before the id"

    # A click into the editor also ends the input of the id.
    site.page.fill("#student", MARKUP)
    site.page.click(".cm-content")
    site.page.keyboard.press("Control+z")
    assert (site.text(), copies(site)) == (STARTER, [])
    assert site.page.locator("#injected").count() == 0
    site.paste("# the other student's")
    idle.locator(".cm-line", has_text="other student").wait_for()
    assert (idle.input_value("#student"), idle.evaluate("writes")) == (MARKUP, 0)
    site.page.click(".reset")

    site.enter_id("")
    assert site.text() == STARTER
    site.paste("# again without an id")
    site.enter_id("ada")
    assert (site.text(), copies(site)) == ("# before the id", ["# again without an id"])


def test_a_corrected_id_can_take_the_work_of_all_labs_along(site: LabSite) -> None:
    site.start_lab(2, "adda", {"election.py": "# lab 2"})
    site.start_lab(5, "adda", {QUORUMS.file: "# lab 5"})
    site.enter_id("ada")
    assert site.text() == STARTER
    site.page.click("#other-id .copy")
    assert site.text() == "# lab 5"
    site.open("lab=2")
    assert site.text() == "# lab 2"
    site.enter_id("adda")
    assert site.text() == "# lab 2"


@pytest.mark.core_cases("lab=5")
@pytest.mark.parametrize("fragment", ["lab=5", "scenario"])
def test_reset_and_restore_keep_a_copy_beyond_a_reload(site: LabSite, fragment: str) -> None:
    site.open(fragment)
    original = site.text()
    site.paste(MARKUP)
    site.page.click(".reset")
    site.page.reload()
    assert site.text() == original
    site.paste("# second")
    restore(site, MARKUP)
    assert copies(site) == ["# second", MARKUP]
    assert site.page.locator("#injected").count() == 0
    site.page.click(".restore")
    site.page.locator("#restore .delete").last.click()
    site.page.reload()
    assert (site.text(), copies(site)) == (MARKUP, ["# second"])


def test_work_of_another_course_is_separate_and_can_be_restored(site: LabSite) -> None:
    site.start_lab(5, "ada", {QUORUMS.file: "# last year"})
    site.change_course("autumn26")
    site.page.reload()
    assert site.text() == TWISTED_STARTER
    assert site.page.is_visible("#message")
    restore(site, "# last year")
    site.paste("# this year")
    site.change_course("")
    site.page.reload()
    assert site.text() == "# last year"


def test_work_and_points_of_d679dd64_are_carried_over(site: LabSite, tmp_path: Path) -> None:
    entries = store_work_of_d679dd64(site)
    for fragment, name in {
        "scenario=leader-crash": "scenario/leader-crash",
        "lab=1": "01-one-crash/answers.toml",
        "lab=5": "05-quorums/quorum.py",
    }.items():
        site.open(fragment)
        assert site.text() == entries[f"/course/:{name}"]
    solution = site.text()
    assert site.points(5).startswith("10 of 10 points")
    assert site.page.evaluate("writes") == 0

    site.change_course("autumn26", lockFormat=FORMAT + 1)
    site.page.reload()
    assert site.points(5) == "", "the lab now has 12 points"
    site.open("lab=5")
    assert site.text() == solution
    site.paste("# edited")
    assert downloaded_task(site, tmp_path) == Task(QUORUMS.name, "ada", "autumn26", format=4)
    site.page.click(".reset")
    site.page.reload()
    assert site.text() == TWISTED_STARTER
    site.enter_id("bob")
    assert (site.text(), copies(site)) == (TWISTED_STARTER, [solution])
    assert stored(site).items() >= entries.items()


def test_work_of_d679dd64_without_an_id_goes_to_the_first_id(site: LabSite) -> None:
    entries = store_work_of_d679dd64(site, student="")
    site.open("lab=5")
    site.enter_id("cy")
    site.open("lab=1")
    assert site.text() == entries["/course/:01-one-crash/answers.toml"]


def test_work_of_storage_format_2_opens(site: LabSite) -> None:
    entries = json.loads((EARLIER.parents[1] / "browser-2.json").read_bytes())
    site.page.goto(f"{site.address}browser/packages.txt")
    site.page.evaluate("entries => Object.assign(localStorage, entries) && null", entries)
    site.open("lab=5")
    assert site.page.input_value("#student") == "ada"
    assert (site.text(), copies(site)) == ("# second", ["# first"])
    assert site.points(5).startswith("7 of 10 points")


def test_full_storage_is_reported_and_no_file_is_replaced_before_its_copy_is_stored(
    site: LabSite,
) -> None:
    text = "# mine " * 50
    site.start_lab(5, "ada", {QUORUMS.file: text})
    site.page.evaluate(FILL_STORAGE)
    before = stored(site)
    site.page.click(".reset")
    assert site.page.is_visible("#unsaved")
    assert stored(site) == before
    site.page.evaluate("localStorage.removeItem('other')")
    site.paste("# new")
    assert site.page.is_hidden("#unsaved")
    site.page.reload()
    assert (site.text(), copies(site)) == ("# new", [text])


def test_with_blocked_storage_work_lasts_until_the_tab_closes_which_it_warns_of(
    site: LabSite, tmp_path: Path
) -> None:
    site.page.add_init_script(
        "Object.defineProperty(window, 'localStorage', {get() { throw new DOMException(); }})"
    )
    site.start_lab(5, "ada", {QUORUMS.file: "# mine"})
    site.open("lab=5")
    assert site.page.is_visible("#unsaved")
    with ZipFile(site.download(tmp_path)) as archive:
        assert archive.read(QUORUMS.file) == b"# mine"
    with site.page.expect_event("dialog") as warning:
        site.page.reload()
    assert warning.value.type == "beforeunload"


def test_a_download_without_python_is_graded(
    site: LabSite, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    student = '.zoë "z" \\ / \x7f'
    site.start_lab(5, student, {QUORUMS.file: read_solution(QUORUMS)})
    site.page.wait_for_selector("#python[data-state=failed]")
    with ZipFile(site.download(tmp_path / "submissions")) as archive:
        assert archive.namelist() == [LOCK, QUORUMS.file]
    monkeypatch.chdir(tmp_path)
    skip_hidden_seeds(monkeypatch)
    result = invoke("lab", "grade", "submissions", "--workers", 1)
    assert result.exit_code == 0, result.output
    [grade] = csv.DictReader(Path("grades/grades.csv").read_text("utf-8-sig").splitlines())
    assert grade["points"] == "10"
    [lock] = Path("grades").glob(f"*/{LOCK}")
    assert read_task(lock.parent) == Task(QUORUMS.name, student)
