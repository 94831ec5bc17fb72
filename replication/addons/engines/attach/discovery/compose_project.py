"""Asks Docker Compose to resolve a Compose file, which needs no Docker engine.

Compose applies variables, ``.env``, ``env_file``, ``extends``, ``include`` and override files:
https://docs.docker.com/reference/cli/docker/compose/config/
"""

import json
import os
import re
import shlex
import shutil
import subprocess
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from replication.errors import ConfigError

TIMEOUT_S = 20.0
PORT_MAX = 65_535
PROGRAMS = (("docker", "compose"), ("docker-compose",))
DEFAULT_FILE_PATTERN = re.compile(r"(docker-)?compose\.ya?ml")  # these may have an override file
UNSET_PREFIX = "unset-variable-"  # with its name, the stand-in for a required variable
NOT_INSTALLED_MESSAGE = (
    "reading a Compose file needs Docker Compose 2 or later, but neither `docker compose` nor "
    "`docker-compose` works; install it as in https://docs.docker.com/compose/install/, or with "
    "`conda install -c conda-forge docker-compose`"
)


@dataclass(frozen=True, slots=True)
class ComposeProject:
    """A resolved Compose project."""

    command: str  # the shell command that addresses it, such as "docker compose --file ..."
    services: Mapping[str, Mapping[str, Any]]  # including those of inactive profiles
    networks: Mapping[str, Mapping[str, Any]]
    unset_variables: Sequence[str]


def resolve_project(file: Path | None, text: str) -> ComposeProject:
    """Return the project of a Compose ``file`` or, if that is None, of its ``text``.

    Raises ConfigError if Compose is not installed or rejects the file.
    """
    program = _find_program()
    files = ["-"] if file is None else [str(path) for path in _with_override_file(file.resolve())]
    options = [word for name in files for word in ("--file", name)]
    try:
        document, unset = _resolve([*program, *options, "--profile", "*"], text)
    except ConfigError:  # the error may be in a service that is not active
        document, unset = _resolve([*program, *options], text)
    if file is None:
        options = ["-p", document["name"]]
    services, networks = document.get("services") or {}, document.get("networks") or {}
    return ComposeProject(shlex.join([*program, *options]), services, networks, unset)


def _find_program() -> Sequence[str]:
    for program in PROGRAMS:
        if shutil.which(program[0]):
            version = _run([*program, "version", "--short"], "", {})
            if version.returncode == 0 and not version.stdout.startswith("1."):
                return program
    raise ConfigError([NOT_INSTALLED_MESSAGE])


def _with_override_file(file: Path) -> list[Path]:
    """Return the files that ``docker compose up`` merges; with ``--file`` it adds no override."""
    if not DEFAULT_FILE_PATTERN.fullmatch(file.name):
        return [file]
    overrides = [file.with_suffix(f".override{suffix}") for suffix in (".yml", ".yaml")]
    return [file, *[override for override in overrides if override.is_file()][:1]]


def _resolve(command: Sequence[str], text: str) -> tuple[Mapping[str, Any], list[str]]:
    """Return the resolved document, and the variables that it uses but that are not set.

    A required variable, usually a password, gets a stand-in value.
    """
    stand_ins: dict[str, str] = {}
    while True:
        result = _run([*command, "config", "--format", "json"], text, stand_ins)
        required = set(re.findall(r"required variable (\w+) is missing", result.stderr))
        if result.returncode == 0 or required <= set(stand_ins):
            break
        stand_ins |= {name: UNSET_PREFIX + name for name in sorted(required)}
    unset = re.findall(r'The \\?"(\w+)\\?" variable is not set', result.stderr)
    unset = list(dict.fromkeys([*stand_ins, *unset]))
    if result.returncode:
        lines = [line for line in result.stderr.splitlines() if "level=warning" not in line]
        reason = " ".join(" ".join(lines[:3]).split()) or f"exit code {result.returncode}"
        note = f"; these variables are not set: {', '.join(unset)}" if unset else ""
        if re.search(r"invalid (container|host)Port: \d", reason):
            note += f"; the highest port is {PORT_MAX:,}"
        raise ConfigError([f"Compose rejects the file: {reason}{note}"])
    try:
        # Compose escapes $ as $$, so that its output is a valid Compose file.
        return json.loads(result.stdout.replace("$$", "$")), unset
    except json.JSONDecodeError:
        raise ConfigError(["`docker compose config` printed no JSON; update Compose"]) from None


def _run(
    command: Sequence[str], text: str, variables: Mapping[str, str]
) -> subprocess.CompletedProcess[str]:
    try:
        return subprocess.run(
            command,
            input=text,
            capture_output=True,
            encoding="utf-8",
            errors="replace",
            env={**os.environ, **variables},
            timeout=TIMEOUT_S,
            check=False,
        )
    except subprocess.TimeoutExpired:
        raise ConfigError([f"`{shlex.join(command)}` took over {TIMEOUT_S:g} s"]) from None
    except OSError as error:
        raise ConfigError([f"cannot run {command[0]}: {error.strerror}"]) from None
