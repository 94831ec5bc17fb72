"""The members of an attached cluster, and recognition of databases by container image."""

import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from replication.errors import ConfigError

NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]*")  # names that are safe in a shell command
LISTED = "etcd, postgresql or redis"


@dataclass(frozen=True, slots=True)
class Known:
    """A supported database: its image names and the environment variables that its images use."""

    engine: str
    title: str
    port: int
    unit: str  # systemd unit
    image: re.Pattern[str]
    user: tuple[str, ...] = ()
    user_without: str = ""  # default user if no user variable is set and there is no password
    user_with_password: str = ""  # default user if there is a password
    password: tuple[str, ...] = ()
    database: tuple[str, ...] = ()
    more: Mapping[str, Any] = field(default_factory=dict)  # extra keys for the site file

    def runs(self, image: str) -> bool:
        """Return whether ``image`` ("quay.io/coreos/etcd:v3.5@sha256:...") is this database."""
        name = image.partition("@")[0].rpartition("/")[2].partition(":")[0]
        return self.image.search(name.lower()) is not None

    def login(self, environment: Mapping[str, str]) -> dict[str, str]:
        """Return the site file's login keys, derived from a container's environment."""
        given = {variable.removesuffix("_FILE") for variable in environment}
        password = next((variable for variable in self.password if variable in given), "")
        default_user = self.user_with_password if password else self.user_without
        keys = {
            "user": _first(environment, self.user) or default_user,
            "password_from": password,
            "database": _first(environment, self.database),
        }
        return {key: value for key, value in keys.items() if value}


KNOWN = (
    Known(
        engine="etcd",
        title="etcd",
        port=2379,
        unit="etcd",
        image=re.compile(r"etcd(?!.*(browser|keeper|ui))"),
        user_with_password="root",
        password=("ETCD_ROOT_PASSWORD",),
    ),
    Known(
        engine="postgresql",
        title="PostgreSQL",
        port=5432,
        unit="postgresql",
        image=re.compile(r"(postgres|postgis|timescaledb|pgvector)(?!.*(exporter|backup))"),
        user=("POSTGRES_USER", "POSTGRESQL_USERNAME"),
        user_without="postgres",
        user_with_password="postgres",
        password=("POSTGRES_PASSWORD", "POSTGRESQL_PASSWORD"),
        database=("POSTGRES_DB", "POSTGRESQL_DATABASE"),
    ),
    Known(
        engine="redis",
        title="Redis",
        port=6379,
        unit="redis",
        image=re.compile(r"(redis|valkey)(?!.*(sentinel|cluster|exporter|commander|insight))"),
        password=("REDIS_PASSWORD", "VALKEY_PASSWORD"),
        more={"sentinels": {}},  # Sentinels report container-network addresses
    ),
)


def _first(environment: Mapping[str, str], variables: Iterable[str]) -> str:
    return next((environment[variable] for variable in variables if environment.get(variable)), "")


@dataclass(frozen=True, slots=True)
class Member:
    """One node: its client address, and its values for command placeholders."""

    address: str  # with the port, if it is not the default
    names: Mapping[str, str]
    environment: Mapping[str, str] = field(default_factory=dict)


@dataclass(frozen=True, slots=True)
class Cluster:
    """A database cluster found in an input file, with its fault commands."""

    known: Known
    members: Sequence[Member]
    faults: Mapping[str, str]
    remarks: Sequence[str] = ()


def known_as(engine: str) -> Known:
    """Return a database by the name of its engine."""
    for known in KNOWN:
        if known.engine == engine.lower():
            return known
    raise ConfigError([f'cannot generate a site file for "{engine}", expected {LISTED}'])


def choose(
    images: Mapping[str, Sequence[str]], engine: str | None, kind: str
) -> tuple[Known, Sequence[str]]:
    """Return the database and the services or pods that run it, based on their images.

    ``kind`` is their noun for messages, such as "service". Raises ConfigError unless exactly one
    database has several members.
    """
    wanted = KNOWN if engine is None else [known_as(engine)]
    members_by_engine = {
        known.engine: [
            name for name, member_images in images.items() if any(map(known.runs, member_images))
        ]
        for known in wanted
    }
    several = {name: members for name, members in members_by_engine.items() if len(members) > 1}
    if len(several) > 1:
        listing = " and ".join(f"{name} ({', '.join(several[name])})" for name in several)
        raise ConfigError([f"found {listing}; choose one with --engine {next(iter(several))}"])
    if not several:
        alone = [
            f"only {members[0]} runs {name}, expected several nodes"
            for name, members in members_by_engine.items()
            if members
        ]
        wanted_text = engine or LISTED
        raise ConfigError(["; ".join(alone) or f"no {kind} has an image of {wanted_text}"])
    (name, members), *_ = several.items()
    for member in members:
        if not NAME.fullmatch(member):
            raise ConfigError([f"{member!r} is not a valid {kind} name"])
    return known_as(name), members
