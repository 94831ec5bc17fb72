"""Describes discovered clusters, and recognizes databases by their container images."""

import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from replication.errors import ConfigError

SAFE_NAME_PATTERN = re.compile(
    r"[A-Za-z0-9][A-Za-z0-9._-]*"
)  # names that are safe in a shell command
SUPPORTED_ENGINES_TEXT = "etcd, postgresql or redis"


@dataclass(frozen=True, slots=True)
class SupportedDatabase:
    """A supported database: its image names and the environment variables that its images use."""

    engine: str
    title: str
    port: int
    systemd_unit: str  # systemd unit
    image: re.Pattern[str]
    user: tuple[str, ...] = ()
    user_without_password: str = (
        ""  # default user if no user variable is set and there is no password
    )
    user_with_password: str = ""  # default user if there is a password
    password: tuple[str, ...] = ()
    database: tuple[str, ...] = ()
    extra_site_keys: Mapping[str, Any] = field(default_factory=dict)  # extra keys for the site file

    def matches_image(self, image: str) -> bool:
        """Return whether a container image, such as "etcd:v3.5", runs this database.

        The registry, tag and digest of the image are ignored.
        """
        name = image.partition("@")[0].rpartition("/")[2].partition(":")[0]
        return self.image.search(name.lower()) is not None

    def login_settings(self, environment: Mapping[str, str]) -> dict[str, str]:
        """Return the login entries of a site file, derived from a container's environment.

        The entries are ``user``, ``password_from`` and ``database``. Empty ones are omitted.
        """
        given = {variable.removesuffix("_FILE") for variable in environment}
        password = next((variable for variable in self.password if variable in given), "")
        default_user = self.user_with_password if password else self.user_without_password
        keys = {
            "user": _first_set_variable(environment, self.user) or default_user,
            "password_from": password,
            "database": _first_set_variable(environment, self.database),
        }
        return {key: value for key, value in keys.items() if value}


SUPPORTED_DATABASES = (
    SupportedDatabase(
        engine="etcd",
        title="etcd",
        port=2379,
        systemd_unit="etcd",
        image=re.compile(r"etcd(?!.*(browser|keeper|ui))"),
        user_with_password="root",
        password=("ETCD_ROOT_PASSWORD",),
    ),
    SupportedDatabase(
        engine="postgresql",
        title="PostgreSQL",
        port=5432,
        systemd_unit="postgresql",
        image=re.compile(r"(postgres|postgis|timescaledb|pgvector)(?!.*(exporter|backup))"),
        user=("POSTGRES_USER", "POSTGRESQL_USERNAME"),
        user_without_password="postgres",
        user_with_password="postgres",
        password=("POSTGRES_PASSWORD", "POSTGRESQL_PASSWORD"),
        database=("POSTGRES_DB", "POSTGRESQL_DATABASE"),
    ),
    SupportedDatabase(
        engine="redis",
        title="Redis",
        port=6379,
        systemd_unit="redis",
        image=re.compile(r"(redis|valkey)(?!.*(sentinel|cluster|exporter|commander|insight))"),
        password=("REDIS_PASSWORD", "VALKEY_PASSWORD"),
        extra_site_keys={"sentinels": {}},  # Sentinels report container-network addresses
    ),
)


def _first_set_variable(environment: Mapping[str, str], variables: Iterable[str]) -> str:
    return next((environment[variable] for variable in variables if environment.get(variable)), "")


@dataclass(frozen=True, slots=True)
class DiscoveredNode:
    """One node of a discovered cluster.

    ``address`` is where clients connect. ``names`` has the node's values for the placeholders in
    fault commands, such as ``{pod}``.
    """

    address: str  # with the port, if it is not the default
    names: Mapping[str, str]
    environment: Mapping[str, str] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class DiscoveredCluster:
    """A database cluster found in an input file, with its fault commands."""

    database: SupportedDatabase
    members: Sequence[DiscoveredNode]
    faults: Mapping[str, str]
    remarks: Sequence[str] = ()


def find_supported_database(engine: str) -> SupportedDatabase:
    """Return the supported database named ``engine``; raise ConfigError if there is none."""
    for known in SUPPORTED_DATABASES:
        if known.engine == engine.lower():
            return known
    raise ConfigError(
        [f'cannot generate a site file for "{engine}", expected {SUPPORTED_ENGINES_TEXT}']
    )


def select_database(
    images: Mapping[str, Sequence[str]], engine: str | None, kind: str
) -> tuple[SupportedDatabase, Sequence[str]]:
    """Return the database and the services or pods that run it, based on their images.

    ``kind`` is their noun for messages, such as "service". Raises ConfigError unless exactly one
    database has several members.
    """
    wanted = SUPPORTED_DATABASES if engine is None else [find_supported_database(engine)]
    members_by_engine = {
        known.engine: [
            name
            for name, member_images in images.items()
            if any(map(known.matches_image, member_images))
        ]
        for known in wanted
    }
    several = {name: members for name, members in members_by_engine.items() if len(members) > 1}
    if len(several) > 1:
        listing = " and ".join(f"{name} ({', '.join(several[name])})" for name in several)
        raise ConfigError([f"found {listing}; choose one with --engine {next(iter(several))}"])
    if not several:
        alone = [
            f"only {members[0]} runs {name}, but a cluster needs several nodes"
            for name, members in members_by_engine.items()
            if members
        ]
        wanted_text = engine or SUPPORTED_ENGINES_TEXT
        raise ConfigError(["; ".join(alone) or f"no {kind} has an image of {wanted_text}"])
    (name, members), *_ = several.items()
    for member in members:
        if not SAFE_NAME_PATTERN.fullmatch(member):
            raise ConfigError([f"{member!r} is not a valid {kind} name"])
    return find_supported_database(name), members
