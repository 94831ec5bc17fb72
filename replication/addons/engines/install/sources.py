"""The package sources that databases are downloaded from, each through its own client.

Every client verifies what it downloads: apt against its signed package lists, conda and pip against
the SHA-256 in their index, and Go against its checksum database. Maven only warns about a wrong
checksum by default, so strict checksums are turned on.
"""

import hashlib
import json
import os
import re
import shutil
import subprocess
import sys
from abc import ABC, abstractmethod
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from importlib.util import find_spec
from pathlib import Path
from tempfile import TemporaryDirectory
from types import MappingProxyType
from typing import Any, ClassVar, Final

from replication.addons.engines.install import java
from replication.addons.engines.install.packages import (
    JARS,
    SYSTEM_ROOT,
    find_installation,
    installation_at,
    version_key,
)
from replication.addons.engines.package import Package
from replication.errors import ReplicationError
from replication.wording.phrases import join_names

APT_BATCH_SIZE = 8  # Debian packages per apt command, since apt rereads all its lists each time
WHEELS_ONLY = "--only-binary=:all:"  # pip runs the code of a source package to build it
CONDA = ("micromamba", "mamba", "conda")  # the first found is used; their options are the same
# No module is exempt from the checksum database, and no workspace replaces a module.
GO_ENVIRONMENT = MappingProxyType({"GONOSUMDB": "none", "GOWORK": "off", "GO111MODULE": "on"})
GO_TOOLCHAIN_DOWNLOAD_SINCE = (1, 21)  # from this version on, Go can fetch a newer Go
# Maven downloads the jars of databases, and is itself downloaded if it is not installed.
MAVEN = Package(
    programs=("mvn", "java"),
    folders=("/usr/share/maven/bin", "/usr/lib/jvm/*/bin"),
    debian=("maven",),
    version=("mvn", "--version"),
    memory_mb=0,
    start_s=0,
)
MAVEN_GOAL = "org.apache.maven.plugins:maven-dependency-plugin:2.8:copy-dependencies"
TRUST_STORE_FILE = "trusted.jks"
POM = """<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>replication</groupId><artifactId>download</artifactId><version>1</version>
  <dependencies>{dependencies}</dependencies>
</project>
"""
# The line of a client's output that gives the reason for a failure, the most specific first.
REASON_PATTERNS = (
    r"(?i)(checksum validation failed[^\n\[]*|hash sum mismatch|[^\n]*checksum mismatch)",
    r"(?i)([^\n]*(?:sha256 (?:sum )?doesn't match|sha256 mismatch|incorrect checksum)[^\n]*)",
    r"└─ ([^\n]* does not exist)",  # from mamba
    r"(?m)(?:^E: |\[ERROR\] |^ERROR: (?=No matching|THESE))(\S.*)",
)


class DownloadFailed(ReplicationError):
    """A package could not be downloaded or does not work; the message says why."""


class Source(ABC):
    """A package repository, used through its client as that is set up on this machine."""

    name: ClassVar[str]  # the value of ``--from``
    title: ClassVar[str]

    @abstractmethod
    def carries(self, package: Package) -> bool:
        """Return whether the package names this source."""

    @abstractmethod
    def offer(self, package: Package, wanted: str) -> str:
        """Return the version that the source has: ``wanted``, or the newest if that is "".

        The result is shortened or "" if the full version is known only after the download. Raises
        DownloadFailed if the client is missing or the source has no such version.
        """

    @abstractmethod
    def download(self, package: Package, version: str, folder: Path) -> Iterator[str]:
        """Install the offered version in the empty ``folder``, yielding a message before each step.

        Raises DownloadFailed.
        """


class Debian(Source):
    """The packages of this machine's distribution, unpacked without root."""

    name = "debian"
    title = "Debian"

    def carries(self, package: Package) -> bool:
        return bool(package.debian) and not package.maven  # with jars, Debian provides only Java

    def offer(self, package: Package, wanted: str) -> str:
        _require_program("apt-get")
        output = ""
        with suppress(DownloadFailed):
            output = run_tool(["apt-cache", "policy", _first_available_package(package.debian[0])])
        # The installed version comes first, and apt does not download an installed package.
        match = re.search(r"(?:Installed|Candidate): (?:\d+:)?(\d+(?:\.\d+)*)", output)
        version = match[1] if match else ""
        if wanted and version and not f"{wanted}.".startswith(f"{version}."):
            raise DownloadFailed(f"it has only {version}")
        return version

    def download(self, package: Package, version: str, folder: Path) -> Iterator[str]:
        wanted = [_first_available_package(names) for names in package.debian]
        output = run_tool(["apt-get", "install", "--simulate", "--no-install-recommends", *wanted])
        missing = re.findall(r"^Inst (\S+) \(", output, re.MULTILINE)
        for start in range(0, len(missing), APT_BATCH_SIZE):
            batch = missing[start : start + APT_BATCH_SIZE]
            yield f"downloading {', '.join(batch)}"
            run_tool(["apt-get", "download", *batch, "--no-allow-unauthenticated"], folder)
            for archive in folder.glob("*.deb"):
                run_tool(["dpkg-deb", "--extract", archive.name, "."], folder)
                archive.unlink()
        _redirect_symlinks(folder)


def _first_available_package(names: str) -> str:
    """Return the first package of "this|that" that apt knows, or else the last."""
    *others, last = names.split("|")
    for name in others:
        with suppress(DownloadFailed):
            run_tool(["apt-cache", "show", name])
            return name
    return last


def _redirect_symlinks(folder: Path) -> None:
    """Point the absolute symlinks in ``folder`` at their targets inside ``folder``.

    The links assume a system-wide installation, but the packages are only unpacked.
    """
    for link in folder.rglob("*"):
        if link.is_symlink() and (target := os.readlink(link)).startswith("/"):
            unpacked = folder / target.lstrip("/")
            if unpacked.exists():
                link.unlink()
                link.symlink_to(os.path.relpath(unpacked, link.parent))


class CondaForge(Source):
    """The conda-forge channel, with one environment per database."""

    name = "conda-forge"
    title = "conda-forge"

    def carries(self, package: Package) -> bool:
        return bool(package.conda)

    def offer(self, package: Package, wanted: str) -> str:
        with TemporaryDirectory() as scratch:
            command = [*self._create(package, wanted, Path(scratch) / "plan"), "--dry-run"]
            try:
                plan = _run_for_json([*command, "--json"])
            except DownloadFailed:
                run_tool(command)  # fails again, with a reason that is readable
                raise
        for entry in plan.get("actions", {}).get("LINK", ()):
            if entry["name"] == package.conda[0]:
                return str(entry["version"])
        raise DownloadFailed(f"it has no {package.conda[0]} {wanted}".strip())

    def download(self, package: Package, version: str, folder: Path) -> Iterator[str]:
        yield f"downloading {', '.join(package.conda)}"
        folder.rmdir()  # the clients refuse a folder that exists
        run_tool(self._create(package, version, folder))

    def _create(self, package: Package, version: str, folder: Path) -> list[str]:
        client = _require_program(*CONDA)
        options = ["--prefix", str(folder), "--channel", "conda-forge", "--override-channels"]
        return [client, "create", "--yes", *options, *_with_version(package.conda, version)]


class Pypi(Source):
    """The Python Package Index, with one virtual environment per database."""

    name = "pypi"
    title = "PyPI"

    def carries(self, package: Package) -> bool:
        return bool(package.pypi)

    def offer(self, package: Package, wanted: str) -> str:
        options = ["--dry-run", "--quiet", "--no-deps", "--ignore-installed", "--report", "-"]
        requirement = _with_version(package.pypi, wanted)[0]
        report = _run_for_json([*self._pip(), "install", WHEELS_ONLY, *options, requirement])
        return str(report["install"][0]["metadata"]["version"])

    def download(self, package: Package, version: str, folder: Path) -> Iterator[str]:
        yield f"downloading {', '.join(package.pypi)} with dependencies"
        run_tool([sys.executable, "-P", "-m", "venv", "--without-pip", str(folder)])
        pip = [*self._pip(), "--python", str(folder / "bin" / "python"), "install", WHEELS_ONLY]
        # A source package is built only if a lock file names it, and with the locked build tools.
        locked = ["--require-hashes", "--no-deps", "--no-build-isolation", "--use-pep517"]
        steps = [[*locked, "--requirement", str(lock)] for lock in package.pypi_locks]
        for arguments in (*steps, _with_version(package.pypi, version)):
            # With a PYTHONPATH, pip would skip the dependencies that it finds there.
            run_tool([*pip, *arguments], None, {"PYTHONPATH": ""})

    def _pip(self) -> list[str]:
        if find_spec("pip") is not None:
            return [sys.executable, "-P", "-m", "pip"]
        return [_require_program("pip3", "pip")]


class GoModule(Source):
    """The makers' Go module, compiled on this machine."""

    name = "go"
    title = "its Go module"

    def carries(self, package: Package) -> bool:
        return bool(package.go)

    def offer(self, package: Package, wanted: str) -> str:
        _require_program("go")
        with TemporaryDirectory() as scratch:  # outside any module of the user's
            settings = _run_for_json(["go", "env", "-json"], Path(scratch), GO_ENVIRONMENT)
            if settings.get("GOSUMDB") == "off":
                raise DownloadFailed("Go would verify no checksums, because GOSUMDB is off")
            query = f"{package.go}@{f'v{wanted}' if wanted else 'latest'}"
            command = ["go", "list", "-m", "-json", query]
            module = _run_for_json(command, Path(scratch), GO_ENVIRONMENT)
        have, needed = settings.get("GOVERSION", "").removeprefix("go"), module.get("GoVersion", "")
        may_upgrade = "auto" in settings.get("GOTOOLCHAIN", "")
        can_upgrade = may_upgrade and version_key(have) >= GO_TOOLCHAIN_DOWNLOAD_SINCE
        if version_key(have) < version_key(needed) and not can_upgrade:
            raise DownloadFailed(f"it needs Go {needed}, but Go {have} is installed")
        return str(module["Version"]).removeprefix("v")

    def download(self, package: Package, version: str, folder: Path) -> Iterator[str]:
        # `go install` refuses a module with replace directives, so it is built as a dependency.
        yield f"downloading {package.go} with dependencies"
        run_tool(["go", "mod", "init", "download"], folder, GO_ENVIRONMENT)
        run_tool(["go", "get", f"{package.go}@v{version}"], folder, GO_ENVIRONMENT)
        yield f"compiling {package.programs[0]}, which takes a few minutes"
        build = ["go", "build", "-o", f"bin/{package.programs[0]}", package.go]
        run_tool(build, folder, GO_ENVIRONMENT)


class Maven(Source):
    """The makers' jars, with Debian's Java if this machine has none that fits."""

    name = "maven"
    title = "Maven Central"

    def carries(self, package: Package) -> bool:
        return bool(package.maven)

    def offer(self, package: Package, wanted: str) -> str:
        return wanted or package.maven[0].split(":")[2]

    def download(self, package: Package, version: str, folder: Path) -> Iterator[str]:
        if set(installation_at(folder, package).missing) - set(package.maven):
            yield from DEBIAN.download(package, "", folder)
        group, artifact, pinned_version = package.maven[0].split(":")
        artifacts = [f"{group}:{artifact}:{version}", *package.maven[1:]]
        yield f"downloading {artifacts[0]} with dependencies"
        _fetch_jars(artifacts, folder)
        jar = folder / JARS / f"{artifact}-{version}.jar"
        if package.jar_sha256 and version == pinned_version and jar.is_file():
            actual = hashlib.sha256(jar.read_bytes()).hexdigest()
            if actual != package.jar_sha256:
                raise DownloadFailed(
                    f"{jar.name} has the SHA-256 {actual}, expected {package.jar_sha256}; delete "
                    "it from Maven's local repository (~/.m2) and try again"
                )


def _fetch_jars(artifacts: Sequence[str], folder: Path) -> None:
    dependencies = ""
    for coordinates in artifacts:
        group, artifact, number = coordinates.split(":")
        dependencies += (
            f"<dependency><groupId>{group}</groupId><artifactId>{artifact}</artifactId>"
            f"<version>{number}</version></dependency>"
        )
    (folder / "pom.xml").write_text(POM.format(dependencies=dependencies))
    goal = [MAVEN_GOAL, "-DincludeScope=runtime", f"-DoutputDirectory={JARS}"]
    maven = find_installation("maven", MAVEN)
    environment = dict(maven.environment)
    if maven.root != SYSTEM_ROOT:  # downloaded: its Java has no trust store
        java.write_trust_store(folder / TRUST_STORE_FILE, maven.root)
        trust_option = f"-Djavax.net.ssl.trustStore={folder / TRUST_STORE_FILE}"
        environment["MAVEN_OPTS"] = f"{os.environ.get('MAVEN_OPTS', '')} {trust_option}"
    run_tool(["mvn", "--batch-mode", "--quiet", "--strict-checksums", *goal], folder, environment)


DEBIAN: Final = Debian()
# By name. Of two sources with the same version, the earlier one is used; compiling comes last.
SOURCES: Final[Mapping[str, Source]] = {
    source.name: source for source in (Maven(), Pypi(), CondaForge(), DEBIAN, GoModule())
}


def _with_version(requirements: Sequence[str], version: str) -> list[str]:
    """Return conda or pip requirements, with the first restricted to ``version`` if it is given."""
    first, *others = requirements
    return [f"{first}=={version}" if version else first, *others]


def _require_program(*names: str) -> str:
    """Return the first of ``names`` that is on the PATH, or raise DownloadFailed."""
    for name in names:
        if shutil.which(name):
            return name
    if len(names) == 1:
        raise DownloadFailed(f"it needs {names[0]}, which is not installed")
    raise DownloadFailed(f"it needs {join_names(names, None, 'or')}, but none is installed")


def _run_for_json(
    command: Sequence[str],
    folder: Path | None = None,
    environment: Mapping[str, str] = MappingProxyType({}),
) -> Any:
    try:
        return json.loads(run_tool(command, folder, environment))
    except json.JSONDecodeError:
        raise DownloadFailed(f"{_label(command)} printed no JSON") from None


def run_tool(
    command: Sequence[str],
    folder: Path | None = None,
    environment: Mapping[str, str] = MappingProxyType({}),
) -> str:
    """Run a package client and return its output. Raises DownloadFailed with its reason."""
    try:
        result = subprocess.run(
            command,
            cwd=folder,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            errors="replace",
            env={**os.environ, "LANGUAGE": "en", **environment},  # the output is parsed
        )
    except FileNotFoundError:
        raise DownloadFailed(f"the download needs {command[0]}, which is not installed") from None
    if result.returncode:
        output = re.sub(r"\x1b\[[\d;]*m", "", f"{result.stdout}\n{result.stderr}").strip()
        raise DownloadFailed(f"{_label(command)}: {_failure_reason(output)}")
    return result.stdout


def _label(command: Sequence[str]) -> str:
    """Return a short name for a command, such as "apt-get download" or "pip"."""
    if command[1] == "-P":  # Python without the working directory on its path, then "-m"
        return command[3]
    return command[0] if command[1].startswith("-") else " ".join(command[:2])


def _failure_reason(output: str) -> str:
    matches = (re.search(pattern, output) for pattern in REASON_PATTERNS)
    last_line = (output or "failed without output").splitlines()[-1]
    reason = next((match[1] for match in matches if match), last_line).strip()
    if reason.startswith("Unable to locate package"):
        reason += "; run apt-get update as root first"
    return reason
