"""A site replaces an earlier one, and changes none of the user's files."""

import pytest

from replication.addons.browser.site_folder import install_site, read_files, replace_site
from replication.errors import ConfigError
from replication.util.ownership import MANIFEST

# They are next to the site's files, or look like them.
MINE = {
    **dict.fromkeys(("CNAME", "slides.zip", "_images/map.png", "_static/exam.pdf"), "mine"),
    **dict.fromkeys(("browser/extra.js", "live/notes.txt", "reports/a/mine.html"), "mine"),
    "docs/week2.html": '<link rel="stylesheet" href="_static/record.css">',
    "copy.html": '<html lang="en" data-runtime="./browser/">',
}


def write(folder, files):
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text, encoding="utf-8")
    return folder


def texts(folder):
    return {name: data.decode() for name, data in read_files(folder).items() if name != MANIFEST}


def test_a_site_without_its_manifest_is_the_users(tmp_path):
    site, old = tmp_path / "site", {"index.html": "old", "browser/main.js": "old"}
    install_site(write(tmp_path / "old", old), site)
    (site / MANIFEST).unlink()
    with pytest.raises(ConfigError, match=r"index\.html was not written by this command"):
        replace_site(write(tmp_path / "new", {"index.html": "new"}), site, "reports")
    replace_site(write(tmp_path / "other", {"new.html": "new"}), site, "reports")
    assert texts(site) == old | {"new.html": "new"}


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
