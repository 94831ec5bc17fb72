"""A site replaces an earlier one, of any release, and changes none of the user's files."""

import pytest

from replication.addons.browser.site_folder import install_site, read_files, replace_site
from replication.errors import ConfigError
from replication.ownership import MANIFEST
from replication.report.documents.html import to_html
from replication.report.documents.model import Document

MANUAL_PAGE = '<link rel="stylesheet" href="_static/record.css?v=1" />'
LABS_PAGE = '<script type="module" src="browser/main.js"></script>'
# The files of sites without a manifest, reduced to what identifies them.
EARLIER_SITES = {
    "lesson": {
        "index.html": '<html lang="en" data-engine="worker" data-pyodide="./pyodide/">',
        "main.js": "",
    },
    "course": {
        **dict.fromkeys(("index.html", "labs.html"), LABS_PAGE),
        "browser/pyodide/pyodide.mjs": "",
        "live/index.html": '<html lang="en" data-runtime="../browser/" data-begin="">',
        "live/page.css": "",
    },
    "manual": {
        **dict.fromkeys(("index.html", "genindex.html", "docs/start.html"), MANUAL_PAGE),
        **dict.fromkeys((".buildinfo", "searchindex.js", "_static/record.css"), ""),
        "reports/mine/report.html": to_html(Document("Mine", [])),
    },
}


def write(folder, files):
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text, encoding="utf-8")
    return folder


def texts(folder):
    return {name: data.decode() for name, data in read_files(folder).items() if name != MANIFEST}


@pytest.mark.parametrize("kind", EARLIER_SITES)
def test_a_site_of_an_earlier_release_is_replaced(kind, tmp_path):
    mine = {"CNAME": "mine", "docs/syllabus.html": "mine"}
    site = write(tmp_path / "site", EARLIER_SITES[kind] | mine)
    for version in ("new", "newer"):
        files = dict.fromkeys(EARLIER_SITES[kind], version)
        install_site(write(tmp_path / version, files), site)
        assert texts(site) == files | mine


@pytest.mark.parametrize("name", ["index.html", "main.js", "browser/main.js", "_static/icon.svg"])
def test_nothing_is_written_if_a_file_of_the_user_is_in_the_way(name, tmp_path):
    site = write(tmp_path / "site", {name: "mine"})
    with pytest.raises(ConfigError, match="was not written by this command"):
        install_site(write(tmp_path / "new", {"a.html": "new", name: "new"}), site)
    assert read_files(site) == {name: b"mine"}


def test_outdated_files_are_deleted_except_for_other_reports_and_the_users_files(tmp_path):
    page, site = to_html(Document("Run", [])), tmp_path / "site"
    kept = {"reports/a/runs/old/mine.html": "mine", "reports/b/runs/old/report.html": page}
    kept |= {"mine/report.html": page, "CNAME": "mine"}
    earlier = {"reports/a/runs/old/report.html": page, "docs/teaching.html": MANUAL_PAGE}
    write(site, kept | earlier | {"index.html": EARLIER_SITES["lesson"]["index.html"]})
    for run in ("new", "newer"):
        files = {f"reports/a/runs/{run}/report.html": run, f"{run}.zip": run, "index.html": run}
        replace_site(write(tmp_path / run, files), site, "reports")
        assert texts(site).keys() == {*kept, *files}
