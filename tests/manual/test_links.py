"""Every link to a page of the manual leads to a file and a heading, and the index is complete.

The labs' sheets and the database results are generated into ``docs/``, so their links count too.
"""

import re
from pathlib import Path

import pytest

from replication.addons.record.site import INDEX, read_chapters
from replication.plan.load import list_scenarios
from replication.plan.scenario_topics import TOPICS
from tests.support.pages import all_pages, page_id
from tests.support.paths import ROOT, files_in

FENCED = re.compile(r"^```.*?^```$", re.DOTALL | re.MULTILINE)
MENTION = re.compile(r"(?<![\w/.-])(?:docs/[\w/-]+|scenarios/README|CONTRIBUTING)\.md(?:#[\w-]+)?")
SOURCE_FOLDERS = ("replication", "leader", "leaderless", "scenarios", "protos", ".ci", ".github")
TEXT_SUFFIXES = {"", ".py", ".toml", ".md", ".html", ".js", ".j2", ".proto", ".yml", ".txt"}
OF_OTHER_PROJECTS = {"docs/troubleshooting.md"}


def anchors(page: Path) -> list[str]:
    """Return the anchors that GitHub gives to the headings of a page."""
    text = FENCED.sub("", page.read_text(encoding="utf-8"))
    headings = re.findall(r"^#+ (.*)$", text, re.MULTILINE)
    return [re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-") for heading in headings]


def resolves(target: str, page: Path) -> bool:
    name, _, anchor = target.partition("#")
    linked = page.parent / name if name else page
    return linked.exists() and (not anchor or anchor in anchors(linked))


@pytest.mark.parametrize("page", all_pages(), ids=page_id)
def test_links_of_a_page_resolve(page: Path) -> None:
    targets = re.findall(r"\]\(([^)\s]+)\)", FENCED.sub("", page.read_text(encoding="utf-8")))
    local = [target for target in targets if "://" not in target]
    assert [target for target in local if not resolves(target, page)] == []


def test_pages_named_in_messages_reports_sheets_and_comments_exist() -> None:
    mentions = {
        (page_id(path), target)
        for folder in SOURCE_FOLDERS
        for path in files_in(ROOT / folder)
        if path.suffix in TEXT_SUFFIXES
        for target in MENTION.findall(path.read_text(encoding="utf-8", errors="replace"))
        if target not in OF_OTHER_PROJECTS
    }
    assert mentions
    assert [found for found in mentions if not resolves(found[1], ROOT / "README.md")] == []


def test_the_index_lists_every_page_once() -> None:
    listed = [page for pages in read_chapters(ROOT).values() for page in pages]
    pages = all_pages()
    parents = {page.with_suffix("") for page in pages}
    expected = {page_id(page) for page in pages if page.parent not in parents}
    advice = f"list a new page in {INDEX}, and add it to Git"
    assert sorted(listed) == sorted(expected - {"README.md", INDEX}), advice


def test_every_scenario_has_one_topic() -> None:
    listed = sorted(name for names in TOPICS.values() for name in names)
    advice = "update TOPICS in replication/plan/scenario_topics.py"
    assert listed == [scenario.name for scenario in list_scenarios()], advice
