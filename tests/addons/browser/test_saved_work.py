"""A student's work is shown only to that student.

It survives tabs, other students, Reset, a rebuilt site and full storage. Each test has a new
profile of Chromium, in which Python fails to load.
"""

import csv
import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from zipfile import ZipFile

import pytest

from replication.lab.definition.catalogue import LOCK, Task, read_task
from replication.lab.definition.courses import find_lab
from replication.lab.grading.save_times import read_save_time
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
    if site.page.is_visible("#restore summary"):
        site.page.click("#restore summary")
    site.page.locator("#restore li", has_text=text.partition("\n")[0]).locator(".use").first.click()
    assert site.text() == text


def copies(site: LabSite, *, without_id: bool = False) -> list[str]:
    """Return the texts that Restore shows, or those that it shows only on request."""
    site.page.click(".restore")
    selector = "#restore details pre" if without_id else "#restore pre:visible"
    texts: list[str] = site.page.locator(selector).all_text_contents()
    site.page.keyboard.press("Escape")
    return texts


def asks_instead_of_showing(tab: Any, text: str) -> bool:
    tab.wait_for_selector("#who[open]")
    return text not in tab.content() and tab.input_value("#student") == ""


def store_work_of_d679dd64(site: LabSite, **changes: Any) -> dict[str, str]:
    entries: dict[str, str] = json.loads(EARLIER.read_bytes())["localStorage"]
    entries |= {f"/course/:{name}": text for name, text in changes.items()}
    site.page.goto(f"{site.address}browser/packages.txt")
    site.store(entries)
    return entries


@pytest.mark.core_cases("lab=5")
@pytest.mark.parametrize("fragment", ["lab=5", "scenario"])
def test_typing_with_three_tabs_and_a_slow_cpu_leaves_exactly_the_typed_text(
    site: LabSite, fragment: str
) -> None:
    typed = " # count every replica only once"
    site.open(fragment)
    site.enter_id("ada")
    first, *rest = site.text().split("\n")
    expected = "\n".join([first + typed, *rest])
    idle = [site.new_tab(fragment, "ada"), site.new_tab(fragment, "ada")]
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
    site.reload()
    assert site.text() == expected


@pytest.mark.parametrize("fragment", ["lab=1", "lab=6", "lab=5", "scenario"])
@pytest.mark.core_cases("lab=6")
def test_a_phone_shows_a_useful_part_of_the_file(site: LabSite, fragment: str) -> None:
    site.page.set_viewport_size({"width": 390, "height": 664})
    site.open(fragment)
    site.enter_id("ada")
    lines = "editor => editor.clientHeight / parseFloat(getComputedStyle(editor).lineHeight)"
    assert site.page.locator(".cm-scroller:visible").evaluate(lines) >= 15
    for part in ("html", "main"):
        assert site.page.locator(part).evaluate("part => part.scrollWidth") == 390


def test_check_brings_the_results_into_view_on_a_phone(site: LabSite) -> None:
    site.page.set_viewport_size({"width": 390, "height": 664})
    site.start_lab(6, "ada", {})
    site.page.click(".check")
    view, heading = (site.page.locator(part).bounding_box() for part in ("main", ".results h2"))
    assert view["y"] <= heading["y"] <= view["y"] + view["height"] - heading["height"]


def test_a_tab_that_missed_another_tabs_change_keeps_a_copy_of_it(site: LabSite) -> None:
    site.page.add_init_script("addEventListener('storage', e => e.stopImmediatePropagation())")
    site.start_lab(5, "ada", {})
    site.new_tab("lab=5", "ada").fill(".cm-content", "# newer")
    site.page.wait_for_function("Object.values(localStorage).join().includes('# newer')")
    site.paste("# older")
    assert (site.text(), copies(site)) == ("# older", ["# newer"])


def test_a_new_visit_asks_who_is_there_and_shows_only_that_students_work(site: LabSite) -> None:
    site.start_lab(5, "carol", {QUORUMS.file: "# of carol"})
    site.page.close()
    site.page = site.context.new_page()
    site.open("lab=5")
    assert asks_instead_of_showing(site.page, "carol")
    site.page.keyboard.press("Escape")
    assert site.page.is_hidden(".cm-content"), "a lab cannot be edited without an id"

    site.enter_id(MARKUP)
    assert (site.text(), copies(site)) == (STARTER, [])
    assert "carol" not in site.page.content()
    assert site.page.locator("#injected").count() == 0
    site.paste("# of the next student")
    site.enter_id("carol")
    site.page.press(".cm-content", "Control+z")
    assert (site.text(), copies(site)) == ("# of carol", [])


@pytest.mark.core_cases("sign out", "reload", "other tab", "idle")
@pytest.mark.parametrize("end", ["sign out", "reload", "back", "other tab", "idle", "sleep"])
def test_the_end_of_a_visit_hides_the_work_and_keeps_it(site: LabSite, end: str) -> None:
    page = site.page
    page.clock.install()
    site.start_lab(5, "carol", {QUORUMS.file: "# of carol"})
    page.click(".reset")
    restore(site, "# of carol")
    if end == "sign out":
        site.new_tab("lab=2", "carol").click("#sign-out")
    elif end == "reload":
        page.reload()
    elif end == "back":
        # Playwright turns off the cache from which the Back button would show this very page.
        page.evaluate("dispatchEvent(new PageTransitionEvent('pagehide', {persisted: true}))")
    elif end == "other tab":
        page.click(".restore")
        assert site.text(site.new_tab("lab=5", "dave")) == STARTER
    elif end == "idle":
        for _ in range(2):
            page.clock.fast_forward("29:00")
            page.keyboard.press("Shift")
            assert site.student() == "carol"
        page.clock.fast_forward("31:00")
    else:
        page.clock.set_system_time(page.evaluate("Date.now()") / 1000 + 3600)
        page.keyboard.press("Delete")
    assert asks_instead_of_showing(page, "carol")
    site.enter_id("carol")
    assert site.text() == "# of carol"


def test_a_copy_is_kept_before_the_first_edit_of_a_visit_and_after_a_break(site: LabSite) -> None:
    site.page.clock.install()
    site.start_lab(5, "carol", {QUORUMS.file: "# 1"})
    site.reload()
    site.paste("# 2")
    site.paste("# 3")
    assert copies(site) == ["# 1"]
    site.page.clock.fast_forward("11:00")
    site.paste("# 4")
    assert copies(site) == ["# 3", "# 1"]

    # Only the three newest automatic copies stay. Reset makes the copy of "# 1" permanent.
    restore(site, "# 1")
    site.page.click(".reset")
    for number in range(5, 10):
        site.reload()
        site.paste(f"# {number}")
    assert copies(site) == ["# 8", "# 7", "# 6", "# 1", "# 4"]


def test_a_scenario_without_an_id_goes_to_no_later_visit_but_can_be_restored(site: LabSite) -> None:
    site.open("scenario")
    original = site.text()
    for text in ("# first visitor", "# second visitor"):
        assert (site.text(), copies(site)) == (original, [])
        site.paste(text)
        site.open("scenario")
        assert site.text() == text
        site.page.reload()
    site.enter_id("dave")
    assert (site.text(), copies(site)) == (original, [])
    assert copies(site, without_id=True) == ["# second visitor", "# first visitor"]
    restore(site, "# first visitor")


def test_an_id_in_other_capitals_is_asked_about(site: LabSite) -> None:
    site.start_lab(5, "carol", {QUORUMS.file: "# of carol"})
    for spelling, text in (("carol", "# of carol"), ("Carol", STARTER)):
        site.enter_id("Carol")
        assert "# of carol" not in site.page.content()
        site.page.get_by_role("button", name=f'Continue as "{spelling}"', exact=True).click()
        assert (site.text(), site.student()) == (text, spelling)


@pytest.mark.core_cases("lab=5")
@pytest.mark.parametrize("fragment", ["lab=5", "scenario"])
def test_reset_and_restore_keep_a_copy_beyond_a_reload(site: LabSite, fragment: str) -> None:
    site.open(fragment)
    site.enter_id("ada")
    original = site.text()
    site.paste(MARKUP)
    site.page.click(".reset")
    site.reload()
    assert site.text() == original
    site.paste("# second")
    restore(site, MARKUP)
    assert copies(site) == ["# second", MARKUP]
    assert site.page.locator("#injected").count() == 0
    site.page.click(".restore")
    site.page.locator("#restore .delete").last.click()
    site.reload()
    assert (site.text(), copies(site)) == (MARKUP, ["# second"])


def test_work_of_another_course_is_separate_and_can_be_restored(site: LabSite) -> None:
    site.start_lab(5, "ada", {QUORUMS.file: "# last year"})
    site.change_course("autumn26")
    site.reload()
    assert site.text() == TWISTED_STARTER
    assert site.page.is_visible("#message")
    restore(site, "# last year")
    site.paste("# this year")
    site.change_course("")
    site.reload()
    assert site.text() == "# last year"


def test_work_and_points_of_format_1_are_migrated_once(site: LabSite, tmp_path: Path) -> None:
    entries = store_work_of_d679dd64(site)
    site.start_lab(5, "ada", {})
    for fragment, name in {
        "scenario=leader-crash": "scenario/leader-crash",
        "lab=1": "01-one-crash/answers.toml",
        "lab=5": "05-quorums/quorum.py",
    }.items():
        site.open(fragment)
        assert site.text() == entries[f"/course/:{name}"]
    solution = site.text()
    assert site.points(5).startswith("10 of 10 points")
    assert not stored(site).keys() & entries.keys()
    site.reload()
    assert site.page.evaluate("writes") == 0

    site.open("lab=5")
    site.paste("# edited")
    assert site.downloaded_task(tmp_path) == Task(QUORUMS.name, "ada", format=4)
    site.change_course("autumn26")
    site.page.reload()
    site.enter_id("bob")
    assert (site.text(), copies(site)) == (TWISTED_STARTER, [])
    restore(site, solution)


def test_format_1_replaces_no_newer_work_and_stays_until_it_has_been_stored(site: LabSite) -> None:
    site.start_lab(5, "ada", {QUORUMS.file: "# newer"})
    entries = store_work_of_d679dd64(site) | {"/course/:3:[]": "of a later format"}
    site.store(entries)
    site.page.evaluate(FILL_STORAGE)
    site.start_lab(1, "ada", {})
    assert site.text() == entries["/course/:01-one-crash/answers.toml"]
    assert stored(site).items() >= entries.items()

    site.page.evaluate("localStorage.removeItem('other')")
    site.reload()
    site.open("lab=5")
    assert site.text() == "# newer"
    assert copies(site, without_id=True) == [entries["/course/:05-quorums/quorum.py"]]
    assert stored(site).keys() & entries.keys() == {"/course/:3:[]"}


def test_work_of_format_1_without_an_id_can_be_restored(site: LabSite) -> None:
    entries = store_work_of_d679dd64(site, student="")
    site.start_lab(5, "cy", {})
    assert site.text() == STARTER
    restore(site, entries["/course/:05-quorums/quorum.py"])


def test_work_of_0_11_0_opens(site: LabSite) -> None:
    entries = json.loads((EARLIER.parents[1] / "browser-2.json").read_bytes())
    site.page.goto(f"{site.address}browser/packages.txt")
    site.store(entries)
    site.start_lab(5, "Bob", {})
    assert site.text() == "# of Bob"
    site.enter_id("ada")
    assert (site.text(), copies(site)) == ("# second", ["# first"])
    assert site.points(5).startswith("0 of 10 points")
    site.open("lab=1")
    assert site.text() == 'raft-outage = "345 ms"  # guess: ½ s\nraft-lost = 0\n'
    assert stored(site) == entries
    site.open("lab=2")
    assert "Restore" in site.page.inner_text("#message")
    restore(site, "# without an id")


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
    site.reload()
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


def test_message_that_there_is_no_saved_work_ends_with_the_first_edit(site: LabSite) -> None:
    site.start_lab(5, "ada", {})
    assert "no saved work" in site.page.inner_text("#message")
    site.paste("# mine")
    site.page.wait_for_selector("#message", state="hidden")


def test_a_download_without_python_says_that_its_answers_were_not_checked(
    site: LabSite, tmp_path: Path
) -> None:
    site.start_lab(1, "ada", {})
    assert site.download(tmp_path).is_file()
    site.page.wait_for_selector("#message:has-text('could not be checked')")


def test_a_download_without_python_is_graded(
    site: LabSite, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    student = '.zoë "z" \\ / \x7f'
    site.start_lab(5, student, {QUORUMS.file: read_solution(QUORUMS)})
    site.page.wait_for_selector("#python[data-state=failed]")
    with ZipFile(site.download(tmp_path / "submissions")) as archive:
        assert archive.namelist() == [LOCK, QUORUMS.file]
        saved = read_save_time(archive.getinfo(QUORUMS.file))
    assert abs(saved.utc_s - saved.local.timestamp()) <= 60, "both fields give the same time"
    monkeypatch.chdir(tmp_path)
    skip_hidden_seeds(monkeypatch)
    result = invoke("lab", "grade", "submissions", "--workers", 1, "--unconfined")
    assert result.exit_code == 0, result.output
    [grade] = csv.DictReader(Path("grades/grades.csv").read_text("utf-8-sig").splitlines())
    assert grade["points"] == "10"
    [lock] = Path("grades").glob(f"*/{LOCK}")
    assert read_task(lock.parent) == Task(QUORUMS.name, student)
