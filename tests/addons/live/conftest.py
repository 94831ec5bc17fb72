from collections.abc import Iterator
from dataclasses import replace
from typing import Any

import pytest

from replication.addons.live.server import Server
from replication.backends.registry import backend_path, load_backend
from replication.plan.model import BackendChoice
from replication.protocol import Family
from tests.support.live_page import serve
from tests.support.requirements import CHROMIUM


@pytest.fixture
def server() -> Iterator[Server]:
    with serve() as server:
        yield server


@pytest.fixture
def address(server: Server) -> str:
    return server.address


@pytest.fixture(scope="module")
def chromium() -> Iterator[Any]:
    from playwright.sync_api import sync_playwright

    with sync_playwright() as driver:
        # An emulated GPU takes eight times as long for a frame as none.
        args = ["--no-sandbox", "--disable-gpu"]
        chromium = driver.chromium.launch(executable_path=CHROMIUM, args=args)
        yield chromium
        chromium.close()


@pytest.fixture
def browser(chromium: Any) -> Iterator[Any]:
    """A browser whose pages are closed after the test, since they would keep simulating."""
    yield chromium
    for context in chromium.contexts:
        context.close()


@pytest.fixture(scope="module")
def clusters(tmp_path_factory: pytest.TempPathFactory) -> Iterator[list[Any]]:
    """A running Raft and a running Dynamo cluster, each with three nodes."""
    from replication.addons.service.detached import start_protocol_cluster, stop_cluster
    from replication.running.cluster.launcher import ClusterSpec

    root = tmp_path_factory.mktemp("project") / "runs" / "up"  # as `replication up` does
    root.mkdir(parents=True)
    states = []
    try:
        for name, family in (("raft", Family.LEADER), ("dynamo", Family.LEADERLESS)):
            settings = load_backend(name).settings_type()
            if name == "dynamo":  # so that a single node accepts writes during a partition
                settings = replace(settings, w=1)
            choice = BackendChoice(name, backend_path(name), settings)
            spec = ClusterSpec(("n1", "n2", "n3"), choice, family, root / name)
            states.append(start_protocol_cluster(name, spec))
        yield states
    finally:
        for state in states:
            stop_cluster(state)
