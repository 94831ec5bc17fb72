"""A site replaces an earlier one, of any release, and changes none of the user's files."""

import json
from hashlib import sha256

import pytest

from replication.addons.browser import earlier_sites
from replication.addons.browser.site_folder import install_site, read_files, replace_site
from replication.errors import ConfigError
from replication.util.ownership import MANIFEST
from tests.support.paths import TESTS

# The files of real sites without a manifest: each name, and the SHA-256 of the marks.
EARLIER_SITES = json.loads((TESTS / "earlier/d679dd64/sites.json").read_bytes())
RUN = "runs/20260101T000000Z-crash-1"
# They are next to the site's files, or look like them.
MINE = {
    **dict.fromkeys(("CNAME", "slides.zip", "_images/map.png", "_static/exam.pdf"), "mine"),
    **dict.fromkeys(("browser/extra.js", "live/notes.txt", "reports/a/mine.html"), "mine"),
    "docs/week2.html": '<link rel="stylesheet" href="_static/record.css">',
    "copy.html": '<html lang="en" data-runtime="./browser/">',
}


@pytest.fixture
def earlier_site(tmp_path, monkeypatch):
    """Return a function that writes a site of 0.3.0. Each file's text is its real digest."""
    parts = earlier_sites.PARTS.read_text()
    for digest in {digest for site in EARLIER_SITES.values() for digest in site.values()} - {""}:
        parts = parts.replace(digest, sha256(digest.encode()).hexdigest())
    monkeypatch.setattr(earlier_sites, "PARTS", write(tmp_path, {"parts": parts}) / "parts")

    def write_site(kind):
        files = dict(EARLIER_SITES[kind])
        if "searchindex.js" in files:
            pages = [name[:-5] for name in files if name.endswith(".html") and "/" in name]
            pages += ["index", "CHANGELOG", "CONTRIBUTING", "reports/a/report", "../outside"]
            files["searchindex.js"] = f"Search.setIndex({json.dumps({'docnames': pages})})"
            files["reports/a/report.html"] = f'<a href="{RUN}/report.html">'
            files[f"reports/a/{RUN}/report.html"] = ""
        return write(tmp_path / "site", files)

    return write_site


def write(folder, files):
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text, encoding="utf-8")
    return folder


def texts(folder):
    return {name: data.decode() for name, data in read_files(folder).items() if name != MANIFEST}


@pytest.mark.parametrize("kind", EARLIER_SITES)
def test_a_site_of_an_earlier_release_is_replaced_completely(kind, earlier_site, tmp_path):
    site = write(earlier_site(kind), MINE)
    write(tmp_path, {"outside.html": "mine"})
    install_site(write(tmp_path / "zip", {"course.zip": "new"}), site)
    files = {"index.html": "new", "browser/main.js": "new", "reports/a/report.html": "new"}
    replace_site(write(tmp_path / "new", files), site, "reports")
    assert texts(site) == files | MINE
    assert (tmp_path / "outside.html").exists()


@pytest.mark.parametrize("has_manifest", [True, False])
def test_a_zip_next_to_a_live_page_is_not_overwritten(has_manifest, earlier_site, tmp_path):
    site = earlier_site("lesson")
    if has_manifest:
        install_site(write(tmp_path / "lesson", {"index.html": MINE["copy.html"]}), site)
    write(site, {"course.zip": "mine"})
    with pytest.raises(ConfigError, match=r"course\.zip was not written by this command"):
        install_site(write(tmp_path / "new", {"course.zip": "new"}), site)
    assert texts(site)["course.zip"] == "mine"


def test_with_a_manifest_the_names_of_an_earlier_release_are_the_users(earlier_site, tmp_path):
    install_site(write(tmp_path / "old", {"old.html": "old"}), tmp_path / "site")
    before = texts(earlier_site("manual"))
    del before["old.html"]
    replace_site(write(tmp_path / "new", {"new.html": "new"}), tmp_path / "site", "reports")
    assert texts(tmp_path / "site") == before | {"new.html": "new"}


@pytest.mark.parametrize("name", ["index.html", "main.js", "browser/main.js", "_static/icon.svg"])
def test_nothing_is_written_if_a_file_of_the_user_is_in_the_way(name, tmp_path):
    site = write(tmp_path / "site", {name: "mine"})
    with pytest.raises(ConfigError, match="was not written by this command"):
        install_site(write(tmp_path / "new", {"a.html": "new", name: "new"}), site)
    assert read_files(site) == {name: b"mine"}


def test_outdated_files_are_deleted_except_for_other_reports_and_the_users_files(tmp_path):
    site = tmp_path / "site"
    other_report = {"reports/b/runs/old/report.html": "old"}
    outdated = dict.fromkeys(
        ("reports/a/runs/old/report.html", "genindex.html"), MINE["docs/week2.html"]
    )
    install_site(write(tmp_path / "old", other_report | outdated), site)
    write(site, MINE)
    kept = other_report | MINE
    for run in ("new", "newer"):
        files = {f"reports/a/runs/{run}/report.html": run, f"{run}.zip": run, "index.html": run}
        replace_site(write(tmp_path / run, files), site, "reports")
        assert texts(site).keys() == {*kept, *files}
