"""``live --export`` and ``live --real`` in a browser: writes on both sides of a partition."""

import subprocess
import sys
from pathlib import Path
from threading import Thread
from typing import Any
from urllib.parse import urlsplit

import pytest

from tests.support.harness.lab_site import StaticHost
from tests.support.live_page import Page

pytestmark = pytest.mark.needs("chromium")
LIVE = (sys.executable, "-m", "replication", "live")


def write_in_a_partition(page: Page) -> None:
    """Write tea at n1, which is in the minority, and coffee at n3."""
    page.page.click("#background")
    page.page.click("#split")
    page.page.wait_for_selector("#exercise .next:text-is('Write at n1')")
    page.page.wait_for_selector(".node:not([data-node=n1])[aria-label*=leader]")
    for node, value in (("n1", "tea"), ("n3", "coffee")):
        page.send(node, value)
        page.wait_for_outcomes()


def assert_only_the_leaderless_cluster_has_both(page: Page) -> None:
    assert page.statuses("leader") in (["refused", "acknowledged"], ["unknown", "acknowledged"])
    assert page.statuses("leaderless") == ["acknowledged", "acknowledged"]
    for side in ("leader", "leaderless"):
        for node in ("n2", "n3"):
            page.page.wait_for_selector(f"[data-side={side}] [data-node={node}] .values")
    page.page.wait_for_selector("[data-side=leaderless] [data-node=n1] .values")
    majority = {"n2": ["coffee"], "n3": ["coffee"]}
    assert page.stored("leader") == majority
    assert page.stored("leaderless") == {"n1": ["tea"], **majority}


@pytest.mark.needs("linux", "npm")
def test_an_exported_page_equals_a_new_run_with_its_actions(
    browser: Any, address: str, tmp_path: Path
) -> None:
    command = [*LIVE, "--nodes", "3", "--set", "w=1", "--export", "site"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    with StaticHost(tmp_path) as host:
        thread = Thread(target=host.serve_forever, kwargs={"poll_interval": 0.01})
        thread.start()
        try:
            page = Page(browser, f"http://127.0.0.1:{host.server_port}/site/")
            write_in_a_partition(page)
            assert_only_the_leaderless_cluster_has_both(page)
            page.press("Space")
            page.send("n2", "undone")
            page.press(",")
            page.send("n3", "milk")
            page.press(*"." * 20)
        finally:
            host.shutdown()
            thread.join()
    assert page.texts("[data-side=leader] .asked .value") == ["tea", "coffee", "milk"]
    assert page.stored("leaderless") == {"n1": ["tea"], "n2": ["milk"], "n3": ["milk"]}

    new = Page(browser, f"{address}#{urlsplit(page.page.url).fragment}")
    new.skip_to_end()
    new.press(*"." * 20)
    assert page.shown() == new.shown()
    assert page.errors == new.errors == []


@pytest.mark.processes
def test_real_clusters_end_like_a_simulation_with_the_same_actions(
    browser: Any, address: str, clusters: list[Any]
) -> None:
    command = [*LIVE, "--real", "--no-browser"]
    project = clusters[0].folder.parents[2]
    with subprocess.Popen(command, cwd=project, stdout=subprocess.PIPE, text=True) as server:
        try:
            real_address = server.stdout.readline().strip()
            for url in (real_address, f"{address}#set=cluster.nodes=3&set=w=1&set=quorum=strict"):
                page = Page(browser, url)
                write_in_a_partition(page)
                assert_only_the_leaderless_cluster_has_both(page)
                assert page.errors == []
                page.page.close()
        finally:
            server.terminate()
