"""The fixture ``replicated``. Nothing is imported before a test asks for it."""

from collections.abc import Callable, Generator
from typing import TYPE_CHECKING, Any

import pytest

if TYPE_CHECKING:
    from replication.testing import Cluster

IDLE_MAX = 2  # idle clusters with other configurations that are kept running


class _Clusters:
    """The cluster pool of a pytest session. Each cluster is used by one test at a time."""

    def __init__(self) -> None:
        self._free: list[tuple[object, Cluster]] = []  # most recently used last
        self._used: list[tuple[object, Cluster]] = []

    def get(
        self, item: pytest.Item, system: str, nodes: int, load: Any, settings: dict[str, Any]
    ) -> "Cluster":
        """Return a cluster with this configuration, with its data reset and all nodes up."""
        from replication.errors import ConfigError, ReplicationError
        from replication.testing import Cluster

        config = (system, nodes, sorted(settings.items()))
        for free_config, cluster in reversed(self._free):
            if free_config == config:
                self._free.remove((free_config, cluster))
                self._used.append((free_config, cluster))
                try:
                    cluster.renew(load)
                except ConfigError:
                    raise
                except ReplicationError as error:  # it did not survive the previous test
                    message = f"{system} was started anew, since the one before could not go on"
                    item.add_report_section("setup", "replicated", f"{message}: {error}")
                    self._used.pop()
                    cluster.stop()
                    break
                return cluster
        while len(self._free) > IDLE_MAX:
            self._free.pop(0)[1].stop()
        cluster = Cluster(system, nodes, load, **settings)
        cluster.start()
        self._used.append((config, cluster))
        return cluster

    def used(self) -> "list[Cluster]":
        """Return the clusters of the current test."""
        return [cluster for _, cluster in self._used]

    def release(self) -> None:
        """Return the current test's clusters to the pool."""
        self._free += self._used
        self._used = []

    def close(self) -> None:
        for _, cluster in (*self._used, *self._free):
            cluster.stop()


@pytest.fixture(scope="session")
def _clusters() -> Generator[_Clusters]:
    clusters = _Clusters()
    yield clusters
    clusters.close()


_USED = pytest.StashKey[_Clusters]()


@pytest.fixture
def replicated(
    request: pytest.FixtureRequest, _clusters: _Clusters
) -> "Generator[Callable[..., Cluster]]":
    """Return ``replicated(system, nodes=3, load=None, **settings)``: a real database cluster.

    See ``replication.testing.Cluster``. It starts empty, or with the data of the script ``load``.
    """
    from replication.errors import ReplicationError

    def get(system: str, nodes: int = 3, load: Any = None, **settings: Any) -> "Cluster":
        problem = ""
        try:
            return _clusters.get(request.node, system, nodes, load, settings)
        except ReplicationError as error:
            problem = str(error)
        pytest.fail(problem, pytrace=False)

    request.node.stash[_USED] = _clusters
    yield get
    _clusters.release()


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport(
    item: pytest.Item, call: pytest.CallInfo[None]
) -> Generator[None, pytest.TestReport, pytest.TestReport]:
    """Add the timeline of each cluster to the report of a failed test."""
    report = yield
    clusters = item.stash.get(_USED, None)
    if report.when == "call" and report.failed and clusters is not None:
        for cluster in clusters.used():
            report.sections.append((f"what happened to {cluster.system}", cluster.timeline))
    return report
