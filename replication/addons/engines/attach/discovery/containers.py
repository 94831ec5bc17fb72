"""Recognizes what a container runs, from its command, configuration files, environment and image.

An image alone is weak evidence: one image serves as server, Sentinel, client and setup job.
"""

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from replication.addons.engines.attach.discovery.members import (
    REDIS,
    SENTINEL_PORT,
    SupportedDatabase,
    first_set_variable,
)

SENTINEL = "sentinel"  # the role of a Redis Sentinel; a database server's role is its engine
COORDINATOR = "coordinator"  # the role of Consul, or of a monitor or witness of PostgreSQL
ETCD_PROXY = "etcd_proxy"  # the role of an etcd process that only forwards requests to the members
IMAGE_ROLES = {  # patterns for a word of the image's name
    "patroni": r"patroni|spilo",
    SENTINEL: r"sentinel",
    "redis": r"(redis|valkey)(db|server|json|mod|graph|earch|timeseries)?",
    "postgresql": r"postgres(ql)?|postgis|timescaledb|pgvector|repmgr|pg_auto_failover",
    "etcd": r"etcd",
    "zookeeper": r"zookeeper",
    COORDINATOR: r"consul",
}
# Patterns for the variables, ports and words in the name of a container that confirm a role.
ROLE_SIGNS = {
    "patroni": r"(PATRONI|SPILO)_\w+|5432|8008",
    "postgresql": r"POSTGRES(QL)?_\w+|5432",
    "etcd": r"ETCD_(NAME|INITIAL_\w+|LISTEN_\w+)|2379|etcd",
    "zookeeper": r"ZOO_(MY|SERVER)_ID|2181|zookeeper",
    COORDINATOR: r"8500|consul",
}
# A Redis image that runs a server unless it gets a command.
SERVER_IMAGE = re.compile(r"(docker\.io/)?((library|valkey|bitnami\w*)/)?(redis|valkey)([:@].*)?")
SENTINEL_IMAGE = re.compile(r"(docker\.io/)?bitnami\w*/(redis|valkey)-sentinel([:@].*)?")
# Variables whose value may equal the name of a service without referring to it.
NON_HOST_VARIABLE = re.compile(r".*(USER(NAME)?|PASS(WORD)?|PWD|_DB|DATABASE|MODE|ROLE|_SET)")
# What precedes a host in a command, a configuration file or a variable.
HOST_START = r"(?i:\s-h|host\w*|(?:replica|slave)of|@|(?:nodes|servers|from|master|primary)\w*=.*)"
TOOL_WORDS = re.compile(  # words in the names of images that only work with a database
    r"exporter|backups?|barman|pgbackrest|pgpool|(pg)?bouncer|(ha)?proxy|(pg)?admin|commander|ui|"
    r"insight|browser|keeper|manager|operator|client|cli|bench(mark)?|demo|app|api|meta|template"
)
JOB_WORDS = re.compile(  # words in the names of one-off jobs, and of templates for `extends`
    r"init|setup|creat(e|or)|bootstrap|migrat(e|ions?)|seed|backup|cli|client|base|template"
)
CLIENT_PROGRAMS = (
    r"(redis|valkey)-(cli|benchmark)|redis-trib(\.rb)?|etcd[cu]tl|psql|pg_dump(all)?|pgbench|"
    r"patronictl|haproxy|sleep|tail|true"
)
REDIS_SERVER = r"(?:redis|valkey)(?:-stack)?-server"
SERVER_PROGRAMS = {
    "patroni": r"patroni(\.py)?",
    "postgresql": r"postgres|pg_ctl|pg_autoctl",
    "etcd": r"etcd",
}
# etcd's proxies are no members: the subcommands, before which an image's entry point may supply
# "etcd", and the proxy mode of the v2 API (https://etcd.io/docs/v2/proxy).
ETCD_PROXY_COMMAND = re.compile(r"(?<![\w.-])(grpc-proxy|gateway)[\s\\\"']+start\b")
ETCD_PROXY_SETTING = re.compile(r"(?:(?<!\S)--?proxy[=\s]+|^proxy:\s*)[\"']?(\w+)", re.MULTILINE)
# What may precede a program in a shell script or an argument list.
PROGRAM_START = (
    r"(?:^|[;&|(]|\s-\w*c\s|\b(?:exec|then|do|else|until|gosu \S+|su-exec \S+)\s|"
    r"entrypoint\.sh\s)[\s\"']*(?:[\w./-]*/)?"
)
SETTING_START = r"(?:^[ \t]*|--|[\"']|\\n)"  # what precedes a Redis setting in a file or command
SETTING_VALUE = r"[ \t=]+[\"']?([^\s\"']*)"
BRANCH = re.compile(r"^\s*(if|case)\s", re.MULTILINE)  # in a script that may serve several roles
YES = ("yes", "true", "1")


@dataclass(frozen=True, slots=True)
class Container:
    """A Compose service or a container of a pod, as far as its definition shows."""

    name: str
    images: Sequence[str] = ()  # the image and, for a build, its folder, file and base image
    command: str = ""  # the entry point and arguments, followed by the scripts that they name
    configuration: str = ""  # the text of its configuration files
    environment: Mapping[str, str] = field(default_factory=dict)
    ports: Sequence[int] = ()  # published or exposed ports, as numbered inside the container
    host_names: Sequence[str] = ()  # names and addresses by which other containers reach it
    deployment: str = ""  # of a pod: its cluster according to its labels, or its controller

    @property
    def text(self) -> str:
        """The command, the configuration and the values of the environment."""
        return "\n".join((self.command, self.configuration, *self.environment.values()))

    def runs(self, program: str) -> bool:
        """Return whether the command starts a program whose name matches a pattern."""
        pattern = rf"{PROGRAM_START}(?:{program})(?![^\s\"';])"
        return re.search(pattern, self.command, re.MULTILINE) is not None

    def refers_to(self, other: "Container") -> bool:
        """Return whether this container's definition names the host of ``other``."""
        variables = [
            f"{variable}={value}"
            for variable, value in self.environment.items()
            if not NON_HOST_VARIABLE.fullmatch(variable)
        ]
        text = "\n".join((self.command, self.configuration, *variables))
        for name in other.host_names:
            pattern = rf"(?<![\w.-]){re.escape(name)}(?![\w-]|\.\d)"
            if name.isalpha():  # a word such as "postgres" also names users, programs and folders
                pattern = rf"""{HOST_START}[\s="']*{pattern}|{pattern}[: ]\d{{4}}"""
            if re.search(pattern, text):
                return True
        return False


def roles_of(container: Container) -> set[str]:
    """Return the engines that a container serves, or one of the roles above; empty for a helper."""
    image_role, name_words = _image_role(container), _words(container.name)
    roles = _roles_in_command(container)
    if not roles:
        if not image_role or (container.runs(CLIENT_PROGRAMS) and not _runs_script(container)):
            return set()
        if any(map(JOB_WORDS.fullmatch, name_words)) and not container.ports:
            return set()
        roles = {image_role}
        if image_role in ("redis", SENTINEL):
            roles = {SENTINEL if _is_configured_as_sentinel(container) else "redis"}
    if roles == {"etcd"} and _is_etcd_proxy(container):
        return {ETCD_PROXY}
    if "postgresql" in roles:
        if image_role == "patroni" or any(
            variable.startswith(("PATRONI_", "SPILO_")) for variable in container.environment
        ):
            return {"patroni"}
        if {"monitor", "witness"} & set(name_words):
            return {COORDINATOR}
    if "redis" in roles and _is_in_cluster_mode(container):
        return {"redis_cluster"}
    return roles


def _roles_in_command(container: Container) -> set[str]:
    roles = set()
    if container.runs(r"(redis|valkey)-sentinel"):
        roles.add(SENTINEL)
    if container.runs(REDIS_SERVER):
        roles |= {
            SENTINEL if "--sentinel" in arguments else "redis"
            for arguments in _redis_server_arguments(container)
        }
    if roles == {"redis", SENTINEL} and BRANCH.search(container.command):
        return {SENTINEL if _is_configured_as_sentinel(container) else "redis"}  # a shared script
    return roles or next(
        ({role} for role, program in SERVER_PROGRAMS.items() if container.runs(program)), set()
    )


def _is_etcd_proxy(container: Container) -> bool:
    """Return whether etcd runs only as a gRPC proxy, a gateway, or a proxy of the v2 API."""
    if ETCD_PROXY_COMMAND.search(container.command):
        # A script may start a member too.
        return not container.runs(r"etcd(?![\s\\\"']+(?:grpc-proxy|gateway)\b)")
    # A configuration file overrides the flags, which override the environment.
    modes = [container.environment.get("ETCD_PROXY", "")]
    modes += ETCD_PROXY_SETTING.findall(f"{container.command}\n{container.configuration}")
    return modes[-1] in ("on", "readonly")


def _runs_script(container: Container) -> bool:
    """Return whether the command goes on to the start script of an image."""
    return container.runs(r"(docker-)?entrypoint\.sh(?=\s+\S)|run\.sh|launch\.sh")


def _redis_server_arguments(container: Container) -> list[str]:
    return re.findall(rf"{REDIS_SERVER}([^&;|]*)", container.command)


def redis_server_count(container: Container) -> int:
    """Return on how many different ports the command starts Redis servers, without Sentinels."""
    servers = [part for part in _redis_server_arguments(container) if "--sentinel" not in part]
    return len({port for part in servers for port in re.findall(r"--port[ =]+(\d+)", part)})


def _words(name: str) -> list[str]:
    return re.findall(r"pg_auto_failover|[a-z]+", name.lower())


def _image_role(container: Container) -> str:
    """Return the role that the names of its images suggest; "" for a tool or an unknown image.

    Images are often named after their project, as in "patroni-etcd". So among several roles, one
    that the container confirms is preferred, and then the last one.
    """
    names = [
        image.partition("@")[0].rpartition("/")[2].partition(":")[0] for image in container.images
    ]
    words = [word for name in names for word in _words(name)]
    if any(map(TOOL_WORDS.fullmatch, words)):
        return ""
    roles = [
        role for word in words for role in IMAGE_ROLES if re.fullmatch(IMAGE_ROLES[role], word)
    ]
    for general, special in (("postgresql", "patroni"), ("redis", SENTINEL)):
        roles = [role for role in roles if role != general or special not in roles]
    if "patroni" in roles:  # its image usually contains its store too
        roles = ["etcd", *roles]
    signs = [*container.environment, *map(str, container.ports), *_words(container.name)]
    confirmed = [
        role
        for role in roles
        if role in ROLE_SIGNS and any(re.fullmatch(ROLE_SIGNS[role], sign) for sign in signs)
    ]
    return (confirmed or roles or [""])[-1]


def is_certainly_sentinel(container: Container) -> bool:
    """Return whether a container's command, or an image without a server, shows a Sentinel."""
    if container.runs(r"(redis|valkey)-sentinel") or "--sentinel" in container.command.split():
        has_server = any("--sentinel" not in part for part in _redis_server_arguments(container))
        return not has_server and not BRANCH.search(container.command)
    return any(map(SENTINEL_IMAGE.fullmatch, container.images))


def _is_configured_as_sentinel(container: Container) -> bool:
    if is_certainly_sentinel(container):
        return True
    if redis_setting(container, "replicaof|slaveof"):
        return False
    if re.search(r"^\s*sentinel monitor\s", container.configuration, re.MULTILINE):
        return True
    # Only names are left, and those of a server may contain "sentinel" as the project's name.
    words = set(_words(container.name))
    is_server = (
        words & {"master", "primary", "slave", "replica"}
        or first_set_variable(container.environment, ("REDIS_REPLICATION_MODE",))
        or (REDIS.port in container.ports and SENTINEL_PORT not in container.ports)
        or (not container.command and all(map(SERVER_IMAGE.fullmatch, container.images)))
    )
    return not is_server and (SENTINEL in words or _image_role(container) == SENTINEL)


def _is_in_cluster_mode(container: Container) -> bool:
    if setting := redis_setting(container, "cluster-enabled"):
        return setting.lower() in YES
    variables = ("REDIS_NODES", "VALKEY_NODES")
    return bool(first_set_variable(container.environment, variables)) or any(
        re.search(r"(redis|valkey)-cluster(:|@|$)", image) for image in container.images[:1]
    )


def redis_setting(container: Container, name: str) -> str:
    """Return the value of a setting of a Redis server or Sentinel; "" if it is not found.

    An option on the server's command line overrides a configuration file.
    """
    servers = [part for part in _redis_server_arguments(container) if "--sentinel" not in part]
    variables = ("REDIS_EXTRA_FLAGS", "VALKEY_EXTRA_FLAGS", "REDIS_ARGS")
    flags = first_set_variable(container.environment, variables)
    # Commands of clients have options of the same names, and a Sentinel has its own settings.
    script = re.sub(r"(redis|valkey)-cli[^&;|\n]*", "", container.command)
    if servers and re.search(r"-sentinel(\s|$)", container.command):
        script = ""
    for text in (" ".join(servers), flags, script, container.configuration):
        pattern = rf"{SETTING_START}(?:{name}){SETTING_VALUE}"
        if found := re.findall(pattern, text, re.MULTILINE):
            # Shell quoting, as in 'requirepass '$SECRET, may separate the value from the name.
            if not found[-1] and not re.search(rf"(?:{name})[ =]+(\"\"|'')", text):
                return "?"
            return str(found[-1])
    return ""


def configured_port(container: Container, database: SupportedDatabase) -> int | None:
    """Return the client port that a server's definition sets, or None if it sets none."""
    candidates = [first_set_variable(container.environment, database.port_variables)]
    environment, text = container.environment, f"{container.command}\n{container.configuration}"
    if database.engine.startswith("redis"):
        candidates = [redis_setting(container, name) for name in ("port", "tls-port")] + candidates
    elif database.engine == "etcd":
        candidates = re.findall(r":(\d+)", etcd_client_urls(container))
    elif database.engine == "patroni":
        pattern = r"^postgresql:\n(?:[ \t].*\n|\n)*?\s+listen: (.*)"
        section = re.search(pattern, container.text, re.MULTILINE)
        listen = environment.get("PATRONI_POSTGRESQL_LISTEN") or (section[1] if section else "")
        candidates = re.findall(r":(\d+)", listen) + candidates
    elif database.engine == "postgresql":
        pattern = r"(?:\bpostgres\b[^&;|\n]* -p +|(?:-c +|^ *)port *= *)(\d+)"
        candidates = re.findall(pattern, text, re.MULTILINE) + candidates
    else:
        pattern = r"(?:^clientPort=|;(?:[\w.]+:)?)(\d+)"
        candidates += re.findall(pattern, container.text, re.MULTILINE)[:1]
    return _first_port(candidates)


def sentinel_port(container: Container) -> int:
    """Return the port on which a container's Sentinel listens."""
    variables = ("REDIS_SENTINEL_PORT_NUMBER", "VALKEY_SENTINEL_PORT_NUMBER", "SENTINEL_PORT")
    text = f"{container.command}\n{container.configuration}"
    in_text = re.findall(rf"{SETTING_START}port{SETTING_VALUE}", text, re.MULTILINE)
    is_only_sentinel = roles_of(container) == {SENTINEL}
    if not is_only_sentinel:  # the other port is that of its server
        in_text = [port for port in in_text if port != redis_setting(container, "port")]
    candidates = [*in_text, first_set_variable(container.environment, variables)]
    if is_only_sentinel and len(container.ports) == 1:
        candidates.append(str(container.ports[0]))
    return _first_port(candidates) or SENTINEL_PORT


def etcd_client_urls(container: Container) -> str:
    """Return the URLs on which etcd listens for clients; "" if its definition does not say."""
    found = re.search(r"listen-client-urls[=:\s]+(\S+)", container.text)
    return found[1] if found else container.environment.get("ETCD_LISTEN_CLIENT_URLS", "")


def _first_port(candidates: Sequence[str]) -> int | None:
    ports = (int(text) for text in candidates if re.fullmatch(r"[0-9]{1,5}", text))
    return next((port for port in ports if 0 < port < 65536), None)
