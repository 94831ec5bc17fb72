"""The versions of an installed database's components, and whether their makers support them."""

from collections.abc import Mapping
from dataclasses import dataclass
from datetime import date
from typing import Final

from replication.addons.engines.install.packages import (
    detect_version,
    find_installation,
    version_key,
)
from replication.backends.registry import load_backend


@dataclass(frozen=True, slots=True)
class SupportPolicy:
    """The release series of a database that its makers maintain.

    A series that is not listed is out of support, unless it is newer than all that are listed.
    """

    url: str  # the makers' policy
    last_days: Mapping[str, date | None]  # by series; None: no end has been announced


# The dates are those that https://endoflife.date had collected from the makers in August 2026.
REDIS_POLICY: Final = SupportPolicy(
    "https://redis.io/docs/latest/operate/oss_and_stack/install/version-mgmt/",
    {
        "6.2": date(2027, 4, 1),
        "7.2": date(2029, 12, 1),
        "7.4": date(2029, 12, 1),
        "8.0": date(2026, 12, 1),
        "8.2": date(2030, 9, 1),
        "8.4": None,
    },
)
# By backend name. Patroni is absent because we know of no policy for it.
POLICIES: Final = {
    "cassandra": SupportPolicy(
        "https://cassandra.apache.org/_/download.html", {"4.0": None, "4.1": None, "5.0": None}
    ),
    "etcd": SupportPolicy(
        "https://etcd.io/docs/v3.7/op-guide/versioning/",
        {"3.4": date(2026, 6, 1), "3.5": date(2027, 7, 8), "3.6": None},
    ),
    "galera": SupportPolicy(
        "https://mariadb.org/about/#maintenance-policy",
        {
            "10.6": date(2026, 7, 6),
            "10.11": date(2028, 2, 16),
            "11.4": date(2029, 5, 29),
            "11.8": date(2028, 6, 4),
            "12.3": date(2029, 6, 12),
        },
    ),
    "postgresql": SupportPolicy(
        "https://www.postgresql.org/support/versioning/",
        {
            "13": date(2025, 11, 13),
            "14": date(2026, 11, 12),
            "15": date(2027, 11, 11),
            "16": date(2028, 11, 9),
            "17": date(2029, 11, 8),
            "18": date(2030, 11, 14),
        },
    ),
    "redis": REDIS_POLICY,
    "redis_cluster": REDIS_POLICY,
    "zookeeper": SupportPolicy(
        "https://zookeeper.apache.org/releases.html", {"3.8": None, "3.9": None}
    ),
}


def support_note(backend_name: str, version: str, today: date) -> str:
    """Return a note such as "out of support since 2026-06-01" for a version of a database.

    Returns "" if the version is supported on ``today``, or if its support is not known.
    """
    policy, numbers = POLICIES.get(backend_name), version_key(version)
    if policy is None or not numbers:
        return ""
    last_days = {version_key(series): day for series, day in policy.last_days.items()}
    for series, day in last_days.items():
        if numbers[: len(series)] == series:
            return f"out of support since {day}" if day is not None and today > day else ""
    return "out of support" if numbers < max(last_days) else ""


def component_versions(backend_name: str) -> dict[str, str]:
    """Return the versions that a run of the backend would use, its own first.

    The keys are names that ``replication systems --get`` accepts. The result is empty for a
    built-in backend and for a database that is not installed.
    """
    backend = load_backend(backend_name)
    if backend.engine is None:
        return {}
    package = backend.engine.package
    installation = find_installation(backend.name, package)
    if installation.missing:
        return {}
    parts = [(backend.name, package), *package.components]
    return {name: detect_version(part, installation) for name, part in parts}
