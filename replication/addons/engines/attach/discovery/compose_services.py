"""Describes a resolved Compose service as a container, from the local files that it uses too."""

import re
from collections.abc import Iterator, Mapping
from pathlib import Path, PurePosixPath
from typing import Any

from replication.addons.engines.attach.discovery.containers import Container

FILE_BYTES_MAX = 200_000  # limit on the part of a configuration file or script that is read
CONFIGURATION_PATTERN = re.compile(r".*\.(conf|cfg|ya?ml)(\.(tpl|tmpl|template))?")


def describe_service(name: str, service: Mapping[str, Any]) -> Container:
    """Return what the definition of a service, its Dockerfile and its mounted files show."""
    build = service.get("build") or {}
    context = Path(build.get("context", ""))
    dockerfile = build.get("dockerfile_inline") or (
        _read_without_comments(context / build.get("dockerfile", "Dockerfile")) if build else ""
    )
    final_stage = re.split(r"(?im)^(?=FROM\s)", dockerfile)[-1]
    images = [service["image"]] if service.get("image") else []
    if build:
        # A context that holds the whole project is named after the project, not after the service.
        images += [context.name] if not dockerfile or _is_dedicated(context) else []
        images += Path(build.get("dockerfile", "")).parts[-2:]
        images += re.findall(r"(?i)^FROM\s+(?:--\S+\s+)*(\S+)", final_stage)
        images += [] if dockerfile else [name]
    command = _command_line(service, final_stage)
    files = dict(_copied_files(final_stage, context)) | dict(_mounted_files(service, command))
    named = [source for target, source in files.items() if PurePosixPath(target).name in command]
    scripts = [source for source in named if source.suffix == ".sh"]
    configuration = [
        source for source in named if CONFIGURATION_PATTERN.fullmatch(source.name)
    ] or [source for source in files.values() if CONFIGURATION_PATTERN.fullmatch(source.name)]
    environment = {key: value or "" for key, value in (service.get("environment") or {}).items()}
    command = "\n".join([command, *map(_read_without_comments, scripts)])
    return Container(
        name,
        images,
        re.sub(r"\$\{?(\w+)\}?", lambda match: environment.get(match[1], match[0]), command),
        "\n".join(map(_read_without_comments, configuration)),
        environment,
        list(dict.fromkeys(port["target"] for port in tcp_ports(service))),
        list(dict.fromkeys(_host_names(name, service))),
    )


def tcp_ports(service: Mapping[str, Any]) -> list[Mapping[str, Any]]:
    """Return the TCP port mappings of a service."""
    return [port for port in service.get("ports") or () if port.get("protocol", "tcp") == "tcp"]


def networks_of(service: Mapping[str, Any]) -> dict[str, Mapping[str, Any]]:
    """Return the networks that a service joins, each with the service's options for it."""
    return {name: options or {} for name, options in (service.get("networks") or {}).items()}


def _is_dedicated(context: Path) -> bool:
    try:
        return not any(context.glob("*compose*.y*ml"))
    except OSError:
        return True


def _command_line(service: Mapping[str, Any], dockerfile: str) -> str:
    """Return the entry point and the arguments, which default to those of the Dockerfile."""
    defaults = {
        instruction.upper(): re.sub(r'^\[\s*"|"\s*\]$|"\s*,\s*"', " ", arguments.strip())
        for instruction, arguments in re.findall(r"(?im)^(ENTRYPOINT|CMD)\s(.*)", dockerfile)
    }
    entrypoint, command = (" ".join(service.get(key) or ()) for key in ("entrypoint", "command"))
    if not entrypoint:  # setting an entry point also discards the image's arguments
        entrypoint, command = defaults.get("ENTRYPOINT", ""), command or defaults.get("CMD", "")
    return f"{entrypoint} {command}".strip()


def _copied_files(dockerfile: str, context: Path) -> Iterator[tuple[str, Path]]:
    """Yield the path in the container and the local path of each file that a build copies."""
    pattern = r"(?im)^(?:COPY|ADD)\s+(?:--ch\S+\s+)*(\S+)\s+(\S+)$"
    for source, target in re.findall(pattern, dockerfile):
        is_folder = target.endswith(("/", "."))
        yield (f"{target}/{Path(source).name}" if is_folder else target), context / source


def _mounted_files(service: Mapping[str, Any], command: str) -> Iterator[tuple[str, Path]]:
    """Yield the path in the container and the local path of each bind-mounted file.

    Of a mounted folder, only the files that ``command`` names are included.
    """
    for volume in service.get("volumes") or ():
        if volume.get("type") == "bind":
            source, target = Path(volume["source"]), volume["target"].rstrip("/")
            yield target, source
            for name in re.findall(rf"{re.escape(target)}/([\w./-]+)", command):
                yield f"{target}/{name}", source / name


def _host_names(name: str, service: Mapping[str, Any]) -> Iterator[str]:
    yield name
    yield from (service[key] for key in ("container_name", "hostname") if service.get(key))
    for options in networks_of(service).values():
        yield from options.get("aliases") or ()
        if address := options.get("ipv4_address"):
            yield address


def _read_without_comments(file: Path) -> str:
    """Return the text of a local file with its continued lines joined; "" if it is unreadable."""
    try:
        if not file.is_file():
            return ""
        with file.open(encoding="utf-8", errors="replace") as stream:
            text = stream.read(FILE_BYTES_MAX)
    except (OSError, ValueError):
        return ""
    return re.sub(r"(?m)^[ \t]*#.*\n?", "", text).replace("\\\n", " ")
