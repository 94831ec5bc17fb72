"""Selects the containers that form one database cluster, and refuses if that is in doubt."""

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from replication.addons.engines.attach.discovery.containers import (
    COORDINATOR,
    ETCD_PROXY,
    SENTINEL,
    Container,
    configured_port,
    etcd_client_urls,
    is_certainly_sentinel,
    redis_server_count,
    redis_setting,
    roles_of,
)
from replication.addons.engines.attach.discovery.members import (
    SUPPORTED_DATABASES,
    SUPPORTED_ENGINES_TEXT,
    Choice,
    SupportedDatabase,
    find_supported_database,
    first_set_variable,
    require_safe_name,
)
from replication.errors import ConfigError

VARIANTS = {"postgresql": "patroni", "redis": "redis_cluster"}  # --engine KEY also finds the value
COORDINATOR_ROLES = {  # the roles that decide on the failovers of an engine
    "patroni": {"etcd", "zookeeper", COORDINATOR, ETCD_PROXY},
    "postgresql": {COORDINATOR},
    "redis": {SENTINEL},
}
# The variables with which Patroni and Spilo name the addresses of their store.
STORE_VARIABLE = re.compile(r"(PATRONI_)?(ETCD3?|CONSUL|ZOOKEEPER)_(HOSTS?|URL)")
# The key ``group`` in the section ``citus`` of Patroni's configuration, in block or flow style.
CITUS_GROUP = re.compile(r"^citus:(?:.*\n[ #])*?.*?\bgroup: *[\"']?(\d+)", re.MULTILINE)


@dataclass(frozen=True, slots=True)
class Selection:
    """The containers of one cluster."""

    database: SupportedDatabase
    nodes: Sequence[Container]
    coordinators: Sequence[Container]  # Sentinels, or the configuration store of Patroni
    left_out: Mapping[str, str]  # name -> reason

    def remarks(self) -> Iterator[str]:
        """Yield sentences that say which containers are not nodes, and why."""
        if self.coordinators:
            names = ", ".join(container.name for container in self.coordinators)
            kind = "Sentinels" if self.database.engine == "redis" else "Coordinators"
            yield f"{kind}, which get no faults of their own: {names}."
        for reason in dict.fromkeys(self.left_out.values()):
            names = ", ".join(name for name, why in self.left_out.items() if why == reason)
            yield f"Left out ({reason}): {names}."


def select_cluster(containers: Sequence[Container], choice: Choice, kind: str) -> Selection:
    """Return the one cluster among ``containers`` that fits the user's ``choice``.

    ``kind`` is their noun for messages, such as "service". Raises ConfigError if there is no such
    cluster, or several.
    """
    roles = {container.name: roles_of(container) for container in containers}
    if unknown := [name for name in choice.services if name not in roles]:
        raise ConfigError([f"no {kind} {', '.join(unknown)}; there are {', '.join(roles)}"])
    if choice.services:
        engine, nodes = _chosen_nodes(containers, roles, choice)
    else:
        engine = _select_engine(roles, choice.engine, kind)
        servers = [container for container in containers if engine in roles[container.name]]
        nodes = _select_group(servers, containers, engine)
    others = [container for container in containers if container not in nodes]
    foreign = [other for other in others if roles[other.name] & {engine}]
    coordinators = [
        other
        for other in others
        if roles[other.name] & COORDINATOR_ROLES.get(engine, set())
        and other not in foreign
        and (_is_linked(other, nodes) or not _is_linked(other, foreign))
    ]
    for container in (*nodes, *coordinators):
        require_safe_name(container.name, kind)
    unlinked = "not chosen" if choice.services else "not linked to the nodes; see --service"
    left_out = {}
    for other in others:
        if other in foreign:
            left_out[other.name] = unlinked
        elif not roles[other.name]:
            left_out[other.name] = "not recognized as a database server"
        elif other not in coordinators and roles[other.name] == {ETCD_PROXY}:
            left_out[other.name] = "a proxy of etcd, not a member"
        elif other not in coordinators:
            left_out[other.name] = "part of another database or cluster"
    return Selection(find_supported_database(engine), nodes, coordinators, left_out)


def _is_linked(container: Container, others: Sequence[Container]) -> bool:
    return any(container.refers_to(other) or other.refers_to(container) for other in others)


def _wanted_engines(engine: str | None) -> list[str]:
    if engine is None:
        return [known.engine for known in SUPPORTED_DATABASES]
    name = find_supported_database(engine).engine
    return [name, *([VARIANTS[name]] if name in VARIANTS else [])]


def _chosen_nodes(
    containers: Sequence[Container], roles: Mapping[str, set[str]], choice: Choice
) -> tuple[str, list[Container]]:
    """Return the engine and the nodes among the containers that the user named."""
    nodes = [
        container
        for container in containers
        if container.name in choice.services and not is_certainly_sentinel(container)
    ]
    if not nodes:
        raise ConfigError(["--service names only Sentinels; name the Redis servers"])
    found = {role for node in nodes for role in roles[node.name]} - {COORDINATOR, ETCD_PROXY}
    found = found - {SENTINEL} or ({"redis"} if found else set())
    wanted = _wanted_engines(choice.engine)
    if len(found) == 1 and found <= set(wanted):
        return found.pop(), nodes
    if choice.engine:
        return wanted[0], nodes
    runs = " and ".join(sorted(found)) or "no known database"
    raise ConfigError([f"those named with --service run {runs}; name the database with --engine"])


def _select_engine(roles: Mapping[str, set[str]], wanted: str | None, kind: str) -> str:
    members = {
        engine: [name for name in roles if engine in roles[name]]
        for engine in _wanted_engines(wanted)
    }
    several = [engine for engine, names in members.items() if len(names) > 1]
    if members.get("patroni") and not wanted:  # these are its store and its downstream replicas
        several = [name for name in several if name not in ("etcd", "zookeeper", "postgresql")]
    if len(several) > 1:  # ZooKeeper usually serves another system, such as Kafka
        several = [name for name in several if name != "zookeeper"]
    if len(several) == 1 or (wanted and several):
        return several[0]
    if several:
        listing = " and ".join(f"{name} ({', '.join(members[name])})" for name in several)
        raise ConfigError([f"found {listing}; choose one with --engine {several[0]}"])
    alone = [
        f"only {names[0]} runs {engine}, but a cluster needs several nodes"
        for engine, names in members.items()
        if len(names) == 1
    ]
    cause = "; ".join(alone) or f"no {kind} runs {wanted or SUPPORTED_ENGINES_TEXT}"
    raise ConfigError([f"{cause}; name the nodes with --service and the database with --engine"])


def _select_group(
    servers: Sequence[Container], containers: Sequence[Container], engine: str
) -> list[Container]:
    """Return the servers that form one cluster, judging by how they refer to each other."""
    groups = _linked_groups(servers, containers, engine)
    clusters = [group for group in groups if len(group) > 1]
    if len(clusters) == 1:
        return clusters[0]
    if not clusters:
        listing = ",".join(server.name for server in servers)
        problem = f"several servers run {engine}, but none refers to another"
        raise ConfigError([f"{problem}; if they are one cluster, add --service {listing}"])
    names = [",".join(server.name for server in group) for group in clusters]
    problem = f"found separate {engine} deployments ({'; '.join(names)})"
    raise ConfigError([f"{problem}; name the nodes of one, as in --service {names[0]}"])


def _linked_groups(
    servers: Sequence[Container], containers: Sequence[Container], engine: str
) -> list[list[Container]]:
    links = [[server, *filter(server.refers_to, servers)] for server in servers]
    names = [server.deployment for server in servers]
    if engine == "patroni":
        names = [_patroni_cluster(server, containers) for server in servers]
        links = [] if any(names) else links  # a standby cluster refers to another cluster
    links += [
        [server for server, name in zip(servers, names, strict=True) if name == shared]
        for shared in filter(None, names)
    ]
    if engine == "redis_cluster":
        creators = [job for job in containers if re.search(r"cluster\s+create", job.command)]
        links += [list(filter(job.refers_to, servers)) for job in creators]
    groups = {server.name: {server.name} for server in servers}
    for linked in links:
        merged = {name for server in linked for name in groups[server.name]}
        groups.update(dict.fromkeys(merged, merged))
    distinct = dict.fromkeys(map(frozenset, groups.values()))
    return [[server for server in servers if server.name in group] for group in distinct]


def _patroni_cluster(server: Container, containers: Sequence[Container]) -> str:
    """Return the scope, namespace and store by which a node finds the others; "" if unknown.

    The groups of a Citus cluster share all three, but each group elects its own primary.
    """
    parts = []
    for key in ("scope", "namespace"):
        found = re.search(rf"^{key}: *[\"']?([\w./-]+)", server.text, re.MULTILINE)
        variable = first_set_variable(server.environment, (f"PATRONI_{key.upper()}", key.upper()))
        parts.append(variable or (found[1] if found else ""))
    parts.append(_citus_group(server))
    stores = [other for other in containers if roles_of(other) & COORDINATOR_ROLES["patroni"]]
    groups = _linked_groups(stores, containers, "etcd")
    used = [group[0].name for group in groups if any(map(server.refers_to, group))]
    external = [value for key, value in server.environment.items() if STORE_VARIABLE.fullmatch(key)]
    parts += used or sorted(re.findall(r"[\w.:-]+", " ".join(external)))
    return " ".join(filter(None, parts)) or server.deployment


def _citus_group(server: Container) -> str:
    """Return the Citus group of a Patroni node, such as "group=1"; "" if it has none."""
    found = CITUS_GROUP.search(server.text)
    group = server.environment.get("PATRONI_CITUS_GROUP") or (found and found[1])
    return f"group={group}" if group else ""


def client_port(node: Container, selection: Selection, choice: Choice) -> int:
    """Return the port of a node inside its container; raise ConfigError if it is in doubt."""
    database = selection.database
    if redis_server_count(node) > 1:
        problem = f"{node.name} runs several Redis servers, so a fault would hit them all"
        raise ConfigError([problem])
    if port := choice.service_ports.get(node.name, choice.port) or configured_port(node, database):
        return port
    candidates = [port for port in node.ports if port not in database.other_ports]
    if database.engine == "redis_cluster":  # the cluster bus is 10000 above the client port
        candidates = [port for port in candidates if port - 10_000 not in candidates]
    if database.port in candidates or not candidates:
        return database.port
    if len(candidates) == 1:
        return candidates[0]
    option = "--port"
    if not all(set(candidates) <= set(other.ports) for other in selection.nodes):
        option = "--service " + ",".join(f"{other.name}:PORT" for other in selection.nodes)
    ports = ", ".join(map(str, candidates))
    hint = f"name the one on which {database.title} listens with {option}"
    raise ConfigError([f"{node.name} has the ports {ports}, but not {database.port}; {hint}"])


def login_entries(selection: Selection) -> dict[str, Any]:
    """Return the cluster file's entries for the user, the passwords, the database and TLS."""
    database, nodes = selection.database, selection.nodes
    variables = [variable for node in reversed(nodes) for variable in node.environment.items()]
    environment = dict(sorted(variables, key=lambda variable: bool(variable[1])))  # first set value
    entries: dict[str, Any] = database.login_settings(environment)
    if database.engine == "postgresql" and not first_set_variable(environment, database.user):
        for key, variable in (("user", "PGUSER"), ("database", "PGDATABASE")):
            if all(node.environment.get(variable) for node in nodes):
                entries[key] = environment[variable]
    if database.engine == "patroni":  # its password is usually in a configuration file
        entries.setdefault("password_from", "PGPASSWORD")
    if database.engine.startswith("redis"):
        if any(redis_setting(node, "requirepass") for node in nodes):
            entries.setdefault("password_from", "REDIS_PASSWORD")
        if any(map(_sentinel_has_password, selection.coordinators)):
            entries["sentinel_password_from"] = "REDIS_SENTINEL_PASSWORD"
        if redis_setting(nodes[0], "port") == "0":
            entries["tls"] = {}
    if database.engine == "etcd" and etcd_client_urls(nodes[0]).strip("\"'").startswith("https"):
        entries["tls"] = {}
    return entries


def _sentinel_has_password(sentinel: Container) -> bool:
    variables = ("REDIS_SENTINEL_PASSWORD", "VALKEY_SENTINEL_PASSWORD")
    return any(variable in sentinel.environment for variable in variables) or bool(
        redis_setting(sentinel, "requirepass")
    )
