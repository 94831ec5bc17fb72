"""Finds the programs of databases on this machine, and downloads them without root.

They are either installed system-wide or unpacked in our cache, in one folder per database.
"""

import os
import re
import shutil
import subprocess
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from math import ceil
from pathlib import Path
from types import MappingProxyType

from replication.engines.engine import Package
from replication.engines.install import java
from replication.errors import ConfigError, ReplicationError

CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "replication"
JARS = "jars"  # subfolder of a database's cache folder
PROGRAMS = ("usr/bin", "usr/sbin", "bin")
LIBRARIES = ("usr/lib/*-linux-gnu", "lib/*-linux-gnu")
CONDA = ("micromamba", "mamba", "conda")  # the first found is used; their options are the same
MODULES = "usr/lib/python3/dist-packages"  # for programs written in Python
# Maven downloads the jars of databases, and is itself downloaded if it is not installed.
MAVEN = Package(
    programs=("mvn", "java"),
    folders=("/usr/share/maven/bin", "/usr/lib/jvm/*/bin"),
    debian=("maven",),
    version=("mvn", "--version"),
    memory_mb=0,
    start_s=0,
)
TRUSTED = "trusted.jks"
VERSION_TIMEOUT_S = 20.0
AT_ONCE = 8  # Debian packages per apt command, since apt rereads all its lists each time
POM = """<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>replication</groupId><artifactId>{name}</artifactId><version>1</version>
  <dependencies>{dependencies}</dependencies>
</project>
"""


class NotFetched(ReplicationError):
    """A package could not be downloaded or does not work; the message says why."""


@dataclass(frozen=True, slots=True)
class Place:
    """Where a package was found, and which of its parts are missing."""

    root: Path  # root of the package's file tree; "/" if it is installed system-wide
    environment: Mapping[str, str]  # search paths for its programs and libraries
    missing: tuple[str, ...] = ()  # programs and jars


def find(name: str, package: Package, folder: Path | None = None) -> Place:
    """Locate the package of the backend ``name``, and list any missing parts.

    Searches ``folder``, by default our cache, and then the system.
    """
    unpacked = folder or CACHE / (package.folder or name)
    root = unpacked if unpacked.is_dir() else Path("/")
    fetched = [root / subfolder for subfolder in PROGRAMS] if root is unpacked else []
    installed: list[Path] = []  # system folders, searched last
    for entry in package.folders:
        installed += sorted(Path("/").glob(entry.lstrip("/")), reverse=True)  # the newest first
        if root is unpacked:
            fetched += sorted(root.glob(entry.lstrip("/")), reverse=True)
    usual = os.environ.get("PATH", os.defpath)
    path = os.pathsep.join([*map(str, fetched), usual, *map(str, installed)])
    missing = [program for program in package.programs if shutil.which(program, path=path) is None]
    if package.java:
        oldest, newest = package.java
        fitting = java.path_with(oldest, newest, path)
        path = fitting or path
        if fitting is None:
            missing.append(f"Java {oldest} to {newest}")
    environment = {"PATH": path}
    if root is unpacked:
        libraries = [str(library) for pattern in LIBRARIES for library in root.glob(pattern)]
        environment["LD_LIBRARY_PATH"] = os.pathsep.join(libraries)
        if (root / MODULES).is_dir():
            environment["PYTHONPATH"] = str(root / MODULES)
    if package.maven:
        environment["CLASSPATH"] = str(root / JARS / "*")
        for entry in package.maven:
            _, artifact, version = entry.split(":")
            if not (root / JARS / f"{artifact}-{version}.jar").is_file():
                missing.append(entry)
    return Place(root, environment, tuple(missing))


def version(package: Package, place: Place) -> str:
    """Return the version that the package's program reports, or "" if it reports none."""
    if place.missing:
        return ""
    if package.maven:
        return package.maven[0].split(":")[-1]
    if not package.version:
        return ""
    try:
        result = subprocess.run(
            package.version,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=VERSION_TIMEOUT_S,
            env={**os.environ, **place.environment},
        )
    except (OSError, subprocess.TimeoutExpired):
        return ""
    if result.returncode:
        return ""  # a traceback has numbers too
    match = re.search(r"\d+(\.\d+)+", result.stdout + result.stderr)
    return match[0] if match else ""


def is_old(package: Package, found: str) -> bool:
    """Return whether a version is older than the oldest that is known to work."""
    return bool(found) and tuple(map(int, found.split("."))) < package.version_min


def how_to_get(name: str, package: Package) -> str:
    """Return a hint on how to install a missing package on this machine."""
    ways = [f"replication systems --get {name}"]
    if package.debian and not package.maven and shutil.which("apt-get"):
        ways.append(f"apt-get install {' '.join(package.debian)}")
    return f"to install it, run: {', or '.join(ways)}"


# Fetching.


def to_fetch(name: str, package: Package) -> dict[str, Package]:
    """Return what has to be fetched before the backend ``name`` can run, by name, in order."""
    if not find(name, package).missing:
        return {}
    before = {"maven": MAVEN} if package.maven and find("maven", MAVEN).missing else {}
    return {**before, name: package}


def debian_packages(name: str, package: Package) -> list[str]:
    """Return the Debian packages that this machine lacks, including their dependencies."""
    if set(find(name, package).missing) <= set(package.maven):
        return []
    wanted = [_offered(names) for names in package.debian]
    output = _run(["apt-get", "install", "--simulate", "--no-install-recommends", *wanted])
    return re.findall(r"^Inst (\S+) \(", output, re.MULTILINE)


def _offered(names: str) -> str:
    """Return the first alternative in "this|that" that apt knows, or else the last."""
    *others, last = names.split("|")
    for name in others:
        with suppress(NotFetched):
            _run(["apt-cache", "show", name])
            return name
    return last


def steps(package: Package, debian: Sequence[str]) -> int:
    """Return the number of steps in ``fetch``: batches of Debian packages, Maven, and a check."""
    return ceil(len(debian) / AT_ONCE) + bool(package.maven) + 1


def fetch(name: str, package: Package, debian: Sequence[str]) -> Iterator[str]:
    """Download a package into our cache; yield a description before each step.

    Uses apt and Maven as configured on this machine. An existing copy is replaced only once the new
    one works. Raises NotFetched.
    """
    folder = CACHE / f"{name}.part"
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    try:
        for start in range(0, len(debian), AT_ONCE):
            batch = debian[start : start + AT_ONCE]
            yield f"downloading {', '.join(batch)}"
            _run(["apt-get", "download", *batch], folder)
            for archive in folder.glob("*.deb"):
                _run(["dpkg-deb", "--extract", archive.name, "."], folder)
                archive.unlink()
        _relink(folder)
        if package.maven:
            yield f"downloading {', '.join(package.maven)} with dependencies"
            _fetch_jars(name, package.maven, folder)
        yield "checking the installation"
        installation = find(name, package, folder)
        if installation.missing:
            raise NotFetched(
                f"{name} was downloaded, but {', '.join(installation.missing)} is still missing"
            )
        if package.version and not version(package, installation):
            raise NotFetched(
                f"{name} was downloaded, but this command fails: {' '.join(package.version)}"
            )
        final = CACHE / (package.folder or name)
        shutil.rmtree(final, ignore_errors=True)
        folder.rename(final)
    finally:
        shutil.rmtree(folder, ignore_errors=True)


def fetch_newest(name: str, package: Package) -> Iterator[str]:
    """Like ``fetch``, but download the newest release from conda-forge.

    It is installed directly in its final folder, because its programs embed their install path.
    """
    if not package.conda:
        raise ConfigError([f"{name}: conda-forge has no newer release; omit --newest"])
    client = next(filter(shutil.which, CONDA), None)
    if client is None:
        raise NotFetched(
            f"--newest needs {', '.join(CONDA[:-1])} or {CONDA[-1]}, but none is installed"
        )
    final = CACHE / (package.folder or name)
    backup = final.with_suffix(".before")
    shutil.rmtree(backup, ignore_errors=True)
    CACHE.mkdir(parents=True, exist_ok=True)
    if final.exists():
        final.rename(backup)
    try:
        yield f"downloading {', '.join(package.conda)}"
        channel_options = ["--channel", "conda-forge", "--override-channels"]
        _run([client, "create", "--yes", "--prefix", str(final), *channel_options, *package.conda])
        yield "checking the installation"
        installation = find(name, package, final)
        if installation.missing or not version(package, installation):
            raise NotFetched(
                f"{name} was downloaded, but this command fails: {' '.join(package.version)}"
            )
    except BaseException:
        shutil.rmtree(final, ignore_errors=True)
        if backup.exists():
            backup.rename(final)
        raise
    shutil.rmtree(backup, ignore_errors=True)


def _relink(folder: Path) -> None:
    """Redirect absolute symlinks to the unpacked files, since the package is not installed."""
    for link in folder.rglob("*"):
        if link.is_symlink() and (target := os.readlink(link)).startswith("/"):
            unpacked = folder / target.lstrip("/")
            if unpacked.exists():
                link.unlink()
                link.symlink_to(os.path.relpath(unpacked, link.parent))


def _fetch_jars(name: str, artifacts: Sequence[str], folder: Path) -> None:
    dependencies = ""
    for coordinates in artifacts:
        group, artifact, number = coordinates.split(":")
        dependencies += (
            f"<dependency><groupId>{group}</groupId><artifactId>{artifact}</artifactId>"
            f"<version>{number}</version></dependency>"
        )
    (folder / "pom.xml").write_text(POM.format(name=name, dependencies=dependencies))
    goal = ["dependency:copy-dependencies", "-DincludeScope=runtime", f"-DoutputDirectory={JARS}"]
    maven = find("maven", MAVEN)
    environment = dict(maven.environment)
    if maven.root != Path("/"):  # downloaded: its Java has no trust store
        java.write_authorities(folder / TRUSTED, maven.root)
        trust_option = f"-Djavax.net.ssl.trustStore={folder / TRUSTED}"
        environment["MAVEN_OPTS"] = f"{os.environ.get('MAVEN_OPTS', '')} {trust_option}"
    _run(["mvn", "--batch-mode", "--quiet", *goal], folder, environment)


def _run(
    command: Sequence[str],
    folder: Path | None = None,
    environment: Mapping[str, str] = MappingProxyType({}),
) -> str:
    env = {**os.environ, **environment}
    try:
        result = subprocess.run(
            command,
            cwd=folder,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            env=env,
        )
    except FileNotFoundError:
        raise NotFetched(f"the download needs {command[0]}, which is not installed") from None
    if result.returncode:
        output = (result.stderr + result.stdout).strip() or "failed without output"
        first = re.search(r"(?:^E: |\[ERROR\] )(\S.*)", output, re.MULTILINE)  # apt's and Maven's
        why = first[1] if first else output.splitlines()[-1]
        if why.startswith("Unable to locate package"):
            why += "; run apt-get update as root first"
        raise NotFetched(f"{' '.join(command[:2])}: {why}")
    return result.stdout
