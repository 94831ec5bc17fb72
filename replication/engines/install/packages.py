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
TRUST_STORE_FILE = "trusted.jks"
VERSION_TIMEOUT_S = 20.0
APT_BATCH_SIZE = 8  # Debian packages per apt command, since apt rereads all its lists each time
POM = """<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>replication</groupId><artifactId>{name}</artifactId><version>1</version>
  <dependencies>{dependencies}</dependencies>
</project>
"""


class DownloadFailed(ReplicationError):
    """A package could not be downloaded or does not work; the message says why."""


@dataclass(frozen=True, slots=True)
class Installation:
    """Where a package was found, and which of its parts are missing."""

    root: Path  # root of the package's file tree; "/" if it is installed system-wide
    environment: Mapping[str, str]  # search paths for its programs and libraries
    missing: tuple[str, ...] = ()  # programs and jars


def find_installation(name: str, package: Package, folder: Path | None = None) -> Installation:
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
        fitting = java.search_path_with_java(oldest, newest, path)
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
    return Installation(root, environment, tuple(missing))


def detect_version(package: Package, installation: Installation) -> str:
    """Return the version that the package's program reports, or "" if it reports none."""
    if installation.missing:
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
            env={**os.environ, **installation.environment},
        )
    except (OSError, subprocess.TimeoutExpired):
        return ""
    if result.returncode:
        return ""  # a traceback has numbers too
    match = re.search(r"\d+(\.\d+)+", result.stdout + result.stderr)
    return match[0] if match else ""


def is_version_too_old(package: Package, installed_version: str) -> bool:
    """Return whether a version is older than the oldest that is known to work."""
    return (
        bool(installed_version)
        and tuple(map(int, installed_version.split("."))) < package.version_min
    )


def install_hint(name: str, package: Package) -> str:
    """Return a hint on how to install a missing package on this machine."""
    ways = [f"replication systems --get {name}"]
    if package.debian and not package.maven and shutil.which("apt-get"):
        ways.append(f"apt-get install {' '.join(package.debian)}")
    return f"to install it, run: {', or '.join(ways)}"


# Fetching.


def packages_to_download(name: str, package: Package) -> dict[str, Package]:
    """Return the packages to download for the backend ``name``, in download order.

    The keys are package names. Maven comes first if it is needed and missing.
    """
    if not find_installation(name, package).missing:
        return {}
    before = {"maven": MAVEN} if package.maven and find_installation("maven", MAVEN).missing else {}
    return {**before, name: package}


def missing_debian_packages(name: str, package: Package) -> list[str]:
    """Return the Debian packages that this machine lacks, including their dependencies."""
    if set(find_installation(name, package).missing) <= set(package.maven):
        return []
    wanted = [_first_available_package(names) for names in package.debian]
    output = _run_tool(["apt-get", "install", "--simulate", "--no-install-recommends", *wanted])
    return re.findall(r"^Inst (\S+) \(", output, re.MULTILINE)


def _first_available_package(names: str) -> str:
    """Choose among alternative Debian packages, written as "this|that".

    Returns the first alternative that apt knows, or the last if it knows no other.
    """
    *others, last = names.split("|")
    for name in others:
        with suppress(DownloadFailed):
            _run_tool(["apt-cache", "show", name])
            return name
    return last


def count_download_steps(package: Package, debian: Sequence[str]) -> int:
    """Return how many progress steps ``download_package`` yields for this package.

    There is one per batch of Debian packages, one for Maven if needed, and a final check.
    """
    return ceil(len(debian) / APT_BATCH_SIZE) + bool(package.maven) + 1


def download_package(name: str, package: Package, debian: Sequence[str]) -> Iterator[str]:
    """Download a database into the cache, yielding a progress message before each step.

    ``debian`` lists the Debian packages to download.

    Uses apt and Maven as configured on this machine. An existing copy is replaced only once the new
    one works. Raises DownloadFailed.
    """
    folder = CACHE / f"{name}.part"
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    try:
        for start in range(0, len(debian), APT_BATCH_SIZE):
            batch = debian[start : start + APT_BATCH_SIZE]
            yield f"downloading {', '.join(batch)}"
            _run_tool(["apt-get", "download", *batch], folder)
            for archive in folder.glob("*.deb"):
                _run_tool(["dpkg-deb", "--extract", archive.name, "."], folder)
                archive.unlink()
        _redirect_symlinks(folder)
        if package.maven:
            yield f"downloading {', '.join(package.maven)} with dependencies"
            _fetch_jars(name, package.maven, folder)
        yield "checking the installation"
        installation = find_installation(name, package, folder)
        if installation.missing:
            raise DownloadFailed(
                f"{name} was downloaded, but {', '.join(installation.missing)} is still missing"
            )
        if package.version and not detect_version(package, installation):
            raise DownloadFailed(
                f"{name} was downloaded, but this command fails: {' '.join(package.version)}"
            )
        final = CACHE / (package.folder or name)
        shutil.rmtree(final, ignore_errors=True)
        folder.rename(final)
    finally:
        shutil.rmtree(folder, ignore_errors=True)


def download_newest_release(name: str, package: Package) -> Iterator[str]:
    """Download a database's newest release from conda-forge, yielding progress messages.

    It is installed directly in its final folder, because its programs embed their install path.
    """
    if not package.conda:
        raise ConfigError([f"{name}: conda-forge has no newer release; omit --newest"])
    client = next(filter(shutil.which, CONDA), None)
    if client is None:
        raise DownloadFailed(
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
        _run_tool(
            [client, "create", "--yes", "--prefix", str(final), *channel_options, *package.conda]
        )
        yield "checking the installation"
        installation = find_installation(name, package, final)
        if installation.missing or not detect_version(package, installation):
            raise DownloadFailed(
                f"{name} was downloaded, but this command fails: {' '.join(package.version)}"
            )
    except BaseException:
        shutil.rmtree(final, ignore_errors=True)
        if backup.exists():
            backup.rename(final)
        raise
    shutil.rmtree(backup, ignore_errors=True)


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
    maven = find_installation("maven", MAVEN)
    environment = dict(maven.environment)
    if maven.root != Path("/"):  # downloaded: its Java has no trust store
        java.write_trust_store(folder / TRUST_STORE_FILE, maven.root)
        trust_option = f"-Djavax.net.ssl.trustStore={folder / TRUST_STORE_FILE}"
        environment["MAVEN_OPTS"] = f"{os.environ.get('MAVEN_OPTS', '')} {trust_option}"
    _run_tool(["mvn", "--batch-mode", "--quiet", *goal], folder, environment)


def _run_tool(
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
        raise DownloadFailed(f"the download needs {command[0]}, which is not installed") from None
    if result.returncode:
        output = (result.stderr + result.stdout).strip() or "failed without output"
        first = re.search(r"(?:^E: |\[ERROR\] )(\S.*)", output, re.MULTILINE)  # apt's and Maven's
        why = first[1] if first else output.splitlines()[-1]
        if why.startswith("Unable to locate package"):
            why += "; run apt-get update as root first"
        raise DownloadFailed(f"{' '.join(command[:2])}: {why}")
    return result.stdout
