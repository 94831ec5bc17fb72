"""The 90-minute lab of ``lab new`` in Chromium, from its sheet to the grade of its download."""

import re
from pathlib import Path

import pytest

from replication.lab.definition.catalogue import Task
from replication.lab.definition.courses import read_course
from replication.lab.grading.class_grades import grade
from replication.plan.units import to_toml
from tests.support.harness.lab_site import PYTHON_LIMIT_MS, LabSite, open_site
from tests.support.harness.small_suite import invoke
from tests.support.labs import correct_answer


def download_message(site: LabSite, folder: Path) -> str:
    site.download(folder)
    site.page.wait_for_selector("#message:not(:has-text('…'))", timeout=PYTHON_LIMIT_MS)
    return site.page.inner_text("#message span")


def check_incomplete_answers(site: LabSite, right: dict, folder: Path) -> None:
    last_four = dict.fromkeys([*right][-4:], "")
    for text, heading, warning in (
        (to_toml(right | last_four), "6 of 14 points; grading decides another 16", "4 answers are"),
        (to_toml(right) + "note = b", "0 of 30 points", "cannot be read, so 21 answers"),
    ):
        site.paste(text)
        assert warning in download_message(site, folder)
        assert site.check() == heading
        assert warning in site.page.inner_text(".results h2 + .unanswered")
        assert site.points(12) == heading
        site.open("lab=12")


@pytest.mark.long
@pytest.mark.needs("linux", "chromium", "npm")
def test_page_marks_the_figures_and_leaves_the_fixed_answers_to_grading(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    invoke("lab", "new", "mine")
    assert invoke("publish", "site", "--course", "mine", "--lab", "12").exit_code == 0
    course = read_course(Path("mine"))
    lab = course.find("12")
    seed = Task(lab.name, "ada", "mine").experiment_seed
    questions = [question for part in lab.part for question in part.question]
    right = {q.name: q.answer if q.is_fixed else correct_answer(q, lab, seed) for q in questions}
    wrong = right | {"smallest-r": 1, "failed-write": "a"}
    with open_site(tmp_path / "site") as site:
        site.start_lab(12, "ada", {"answers.toml": to_toml(right)})
        site.page.wait_for_selector(".sheet:not(:has(.note))", timeout=PYTHON_LIMIT_MS)
        site.press(".command:has-text('partition.toml') button")
        report = site.page.frame_locator(".frame iframe").locator("body").inner_text()
        row = rf"Writes acknowledged during the fault\s+{right['partition-writes-raft']}"
        assert re.search(r"\s+".join(row.split()), report)

        assert site.check() == "6 of 6 points; grading decides another 24"
        shown = site.page.inner_text(".results")
        site.paste(to_toml(wrong))
        site.check()
        assert site.page.inner_text(".results") == shown
        assert "no answer is missing" in download_message(site, Path("class"))
        assert site.points(12) == "6 of 6 points; grading decides another 24"

        site.open("lab=12")
        site.page.click(".reading .tabs button:has-text('partition.toml')")
        kept = site.page.frame_locator(".frame iframe").locator("body")
        kept.filter(has_text=right["partition-writes-raft"]).wait_for()
        check_incomplete_answers(site, right, tmp_path)
        site.enter_id("bob")
        assert site.page.locator(".frame iframe").count() == 0
        assert site.errors == []
    [row] = grade(Path("class"), Path("grades"), course, workers=1)
    assert (row.total, row.maximum) == (26, 30)
