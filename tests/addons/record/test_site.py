"""The static site with the manual, the reports and the database results."""

import re
from html import unescape
from pathlib import Path
from urllib.parse import unquote, urlsplit

import pytest

from tests.support.harness.small_suite import invoke, write_suite
from tests.support.paths import ROOT

REFERENCE = re.compile(r'<(a|link|script|img)\b[^>]*?\s(?:href|src)="([^"]+)"')
# The scripts of these pages read the fragment, which therefore names no element.
APPLICATIONS = ("labs.html", "live/index.html")


def dead_or_external_references(site: Path) -> list[tuple[str, str]]:
    """Return each link to a missing file or anchor, and each resource of another host."""
    texts = {path: path.read_text(encoding="utf-8") for path in site.resolve().rglob("*.html")}
    anchors = {path: {"", *re.findall(r'\sid="([^"]+)"', text)} for path, text in texts.items()}
    for name in APPLICATIONS:
        anchors.pop(site.resolve() / name, None)
    found = []
    for path, text in texts.items():
        for tag, address in set(REFERENCE.findall(text)):
            url = urlsplit(unescape(address))
            target = (path.parent / unquote(url.path)).resolve() if url.path else path
            if url.scheme:
                is_valid = tag == "a" or url.scheme == "data"
            elif target in anchors:
                is_valid = unquote(url.fragment) in anchors[target]
            else:
                is_valid = target.exists()
            if not is_valid:
                found.append((path.name, address))
    return sorted(found)


def test_dead_and_external_references_are_noticed(tmp_path: Path) -> None:
    wrong = ["#gone", "a.html#gone", "gone.html"]
    links = "".join(f'<a href="{each}">' for each in [*wrong, "a.html#here", "https://a.example"])
    (tmp_path / "a.html").write_text(f'<p id="here">{links}<img src="https://b.example">')
    found = [address for _, address in dead_or_external_references(tmp_path)]
    assert found == [*wrong, "https://b.example"]


@pytest.mark.long
@pytest.mark.needs("npm")
@pytest.mark.filterwarnings("ignore::PendingDeprecationWarning")  # of MyST in Sphinx
def test_site_has_no_dead_links_or_anchors_and_no_external_resources(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    suite, site = write_suite(tmp_path), tmp_path / "site"
    monkeypatch.setattr("replication.plan.load.shipped_suites", lambda: {str(suite): suite})
    monkeypatch.chdir(ROOT)
    result = invoke("publish", site)
    assert result.exit_code == 0, result.output

    front_page = (site / "index.html").read_text(encoding="utf-8")
    assert front_page.count('href="reports/mine/report.html"') >= 2  # in the menu and in the text
    menu = re.findall(r'class="toctree-l1[^"]*"><a [^>]*href="([^"]+)"', front_page)
    assert menu[:2] == ["docs/README.html", "docs/guide/install.html"]
    assert menu[menu.index("reports/mine/report.html") - 1].startswith("docs/guide/")
    assert 'href="labs.html"' in front_page
    assert "Lab 10: Choosing a design" in front_page
    for page in (ROOT / "docs/guide").glob("*.md"):
        html = (site / "docs/guide" / f"{page.stem}.html").read_text(encoding="utf-8")
        article = re.sub(r"<[^>]*>", "", html.partition("<article")[2].partition("</article>")[0])
        # A wrapped line can begin with a percent sign, which MyST would take for a comment.
        assert article.count("%") == page.read_text(encoding="utf-8").count("%"), page.name
    assert "It is never down." in (site / "reports/mine/report.html").read_text(encoding="utf-8")
    published = {path.name for path in (site / "reports").rglob("*") if path.is_file()}
    assert published == {"report.html", "failover.html", "conflicts.html"}
    for path in site.rglob("*.html"):
        text = path.read_text(encoding="utf-8")
        assert str(tmp_path) not in text, path
        assert f"{ROOT}/" not in text, path
    assert dead_or_external_references(site) == []

    def read(page: str) -> str:
        return (site / page).read_text(encoding="utf-8")

    assert 'href="../../labs.html"' in read("docs/teaching/labs.html")
    assert 'href="../../../labs.html#lab=1"' in read("docs/teaching/labs/01-one-crash.html")
    assert 'href="docs/teaching/labs.html"' in read("labs.html")
