"""The pages of the database results, and the files that must be left alone."""

import re
import shutil
from dataclasses import replace

import pytest

from replication.addons.record import files, runs
from replication.addons.record.databases import load_databases
from replication.errors import ConfigError
from tests.support.harness.database_results import ETCD, LOSSY, REDIS, SAFE, failures
from tests.support.paths import ROOT


def test_pages_show_the_finding_its_control_and_its_command(tmp_path):
    runs.write_runs(tmp_path, failures(LOSSY, 4, 5, 6) + failures(SAFE, 0, 0, 0))
    table = files.write_pages(tmp_path, [ETCD, REDIS]).read_text(encoding="utf-8")
    assert "settings, Redis with Sentinel lost acknowledged writes in a failover" in table
    assert "(record/redis.md) | 1.5s | 250 ms | **15 of 300** |" in table.replace("1.5 s", "1.5s")
    page = (tmp_path / "record" / "redis.md").read_text(encoding="utf-8")
    assert "replication systems --get redis=9.0.0" in page
    assert "Positive control: Redis with Sentinel (15 of 300)." in page
    assert "--set copies=1 --set run.duration=14618ms --set 'fault[1].at=3618ms'" in page
    assert "--set 'fault[2].at=4118ms' --seed 2" in page


def test_only_generated_pages_are_deleted(tmp_path):
    runs.write_runs(tmp_path, failures(LOSSY, 1, 1, 1))
    files.write_pages(tmp_path, [REDIS])
    (tmp_path / "record" / "my-notes.md").write_text("# Notes\n\n[Back](../record.md)\n")
    runs.write_runs(tmp_path, [])
    files.write_pages(tmp_path, [REDIS])
    assert {path.name for path in (tmp_path / "record").iterdir()} == {"my-notes.md"}


def test_an_edited_page_is_not_overwritten(tmp_path):
    page = files.write_pages(tmp_path, [REDIS])
    page.write_bytes(b"Our remarks\n" + page.read_bytes())
    with pytest.raises(ConfigError, match="was edited"):
        files.write_pages(tmp_path, [REDIS])
    assert page.read_bytes().startswith(b"Our remarks")


def test_a_page_without_its_manifest_is_kept_and_its_runs_still_open(tmp_path):
    runs.write_runs(tmp_path, failures(LOSSY, 1, 1, 1))
    page = files.write_pages(tmp_path, [REDIS], subpages=False)
    (tmp_path / files.MANIFEST).unlink()
    with pytest.raises(ConfigError, match="move it away"):
        files.write_pages(tmp_path, [REDIS])
    page.rename(tmp_path / "earlier.md")
    assert "(record/redis.md)" in files.write_pages(tmp_path, [REDIS]).read_text(encoding="utf-8")


def test_the_form_for_the_repository_has_no_subpages(tmp_path):
    runs.write_runs(tmp_path, failures(LOSSY, 1, 1, 1))
    files.write_pages(tmp_path, [REDIS])
    page = files.write_pages(tmp_path, [REDIS], subpages=False)
    assert "](record/" not in page.read_text(encoding="utf-8")
    assert list((tmp_path / "record").iterdir()) == []


def test_a_copy_of_a_generated_page_is_kept(tmp_path):
    runs.write_runs(tmp_path, failures(LOSSY, 1, 1, 1))
    files.write_pages(tmp_path, [REDIS])
    shutil.copy(tmp_path / "record/redis.md", tmp_path / "record/redis-2025.md")
    runs.write_runs(tmp_path, [])
    files.write_pages(tmp_path, [REDIS])
    assert [path.name for path in (tmp_path / "record").iterdir()] == ["redis-2025.md"]


@pytest.mark.parametrize("name", ["record.md", "record.json", "record", "record/redis.md"])
def test_nothing_is_written_through_a_link(name, tmp_path):
    link = tmp_path / name
    link.parent.mkdir(exist_ok=True)
    link.symlink_to(tmp_path / "elsewhere")
    with pytest.raises(ConfigError, match="was not written by this command"):
        files.write_pages(tmp_path, [REDIS])
    assert link.is_symlink()
    assert not (tmp_path / "elsewhere").exists()


@pytest.mark.parametrize("name", ["record.md", "record/redis.md"])
def test_file_of_the_user_is_never_overwritten(name, tmp_path):
    (tmp_path / "record").mkdir()
    (tmp_path / name).write_text("# Database results\n\nMy own.\n")
    with pytest.raises(ConfigError, match="was not written by this command"):
        files.write_pages(tmp_path, [REDIS])
    assert (tmp_path / name).read_text().endswith("My own.\n")


@pytest.mark.long
def test_the_published_page_is_that_of_the_published_runs():
    folder = ROOT / "docs/add-ons"
    pages = files.render_pages(folder, load_databases(), subpages=False)
    advice = "run: uv run python tests/support/manual.py"
    assert pages == {"record.md": (folder / "record.md").read_text(encoding="utf-8")}, advice


def test_each_page_has_one_line_with_the_dates_and_versions_of_its_runs(tmp_path):
    first, second, third = failures(LOSSY, 0, 0, 0)
    stored = [
        replace(first, date="2030-01-02", metric_definitions=2),
        replace(second, date="2032-03-04", measured_with="0.10.0", metric_definitions=10),
        replace(
            third, date="2031-02-03", measured_with="0.9.0 (commit 0123abcd)", metric_definitions=9
        ),
    ]
    runs.write_runs(tmp_path, stored)

    main = files.write_pages(tmp_path, [REDIS])

    for page in (main, tmp_path / "record" / REDIS.page):
        text = page.read_text(encoding="utf-8")
        assert re.findall(r"203\d-\d\d-\d\d", text) == ["2030-01-02", "2032-03-04"]
        assert "0.4.0 or earlier, 0.9.0 and 0.10.0" in text
        assert "2, 9 and 10" in text
        assert "0123abcd" not in text
