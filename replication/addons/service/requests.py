"""Sends requests to a cluster that ``replication up`` started.

This module imports little, so that ``fault`` and ``status`` start quickly.
"""

from typing import Any

from replication.addons.service.state import DAEMON_VERSION, ClusterState
from replication.errors import ConfigError
from replication.testing.daemon import call


def require_current_daemon(state: ClusterState) -> None:
    """Raise ConfigError if the cluster's daemon speaks another version of the protocol."""
    if state.daemon_version != DAEMON_VERSION:
        hint = f"stop it with `replication down {state.command_options}` and start it again"
        raise ConfigError([f"{state.name} was started by another release of replication; {hint}"])


def request(state: ClusterState, action: str, **fields: Any) -> Any:
    """Send a request with the ``fields`` of a ``Request`` to the daemon; return its JSON result."""
    require_current_daemon(state)
    return call(state.folder, action, **fields)


def query_overview(state: ClusterState, timeout_s: float = 1.0) -> dict[str, Any]:
    """Return a cluster's addresses, faults and node statuses, as ``status --format json`` has them.

    ``timeout_s`` is how long to wait for each node.
    """
    overview: dict[str, Any] = request(state, "overview", timeout_s=timeout_s)
    overview["cluster"] = {"name": state.name, "system": state.backend, **overview["cluster"]}
    return overview
