"""Downloads the third-party packages of the browser pages with npm and pip, and verifies them."""

import os
import shutil
import subprocess
import sys
from collections.abc import Callable, Sequence
from hashlib import sha256
from importlib.util import find_spec
from pathlib import Path
from tempfile import TemporaryDirectory

import msgspec

from replication.errors import ConfigError
from replication.util.portability import replace_file

PINS = Path(__file__).with_name("packages.toml")
ERROR_LINES = 5


class Package(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """One release of an npm package or a wheel."""

    name: str
    version: str
    sha256: str
    module: str = ""  # the file that the pages import from an npm package
    platform: str = ""  # of a wheel, if it is not Pyodide's

    def __str__(self) -> str:
        return f"{self.name} {self.version}"

    @property
    def file_prefix(self) -> str:
        """How the name of its archive begins."""
        return f"{self.name.removeprefix('@').replace('/', '-')}-{self.version}"

    @property
    def path(self) -> Path:
        """The place of its archive in the cache."""
        cache = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache")
        return cache / "replication" / "browser" / self.file_prefix

    def is_cached(self) -> bool:
        return self.path.is_file() and sha256(self.path.read_bytes()).hexdigest() == self.sha256


class Packages(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The contents of ``packages.toml``."""

    python: str
    platform: str
    npm: list[Package]
    pip: list[Package]


def fetch_packages(notify: Callable[[str], None] = lambda text: None) -> Packages:
    """Download the packages that the cache lacks, and return all packages.

    Raises ConfigError if npm or pip is missing or fails, or if a file has another hash.
    """
    pins = msgspec.toml.decode(PINS.read_bytes(), type=Packages)
    if missing := [package for package in pins.npm if not package.is_cached()]:
        command = [_find_program("npm"), "pack", "--ignore-scripts", "--loglevel=error"]
        notify(f"Downloading with npm: {', '.join(map(str, missing))}")
        _download("npm", command, "@", missing)
    by_platform: dict[str, list[Package]] = {}
    for package in pins.pip:
        if not package.is_cached():
            by_platform.setdefault(package.platform or pins.platform, []).append(package)
    for platform, missing in by_platform.items():
        pip = [sys.executable, "-m", "pip"] if find_spec("pip") else [_find_program("pip3")]
        command = [*pip, "download", "--quiet", "--no-deps", "--only-binary=:all:"]
        command += [f"--platform={platform}", f"--python-version={pins.python}"]
        notify(f"Downloading with pip: {', '.join(map(str, missing))}")
        _download("pip", command, "==", missing)
    count, cache = len(pins.npm) + len(pins.pip), pins.npm[0].path.parent
    notify(f"Verified the SHA-256 of {count} packages in {cache}")
    return pins


def _find_program(name: str) -> str:
    if (path := shutil.which(name)) is None:
        problem = f"the browser pages need {name} to download their packages"
        raise ConfigError([f"{problem}, but it is not installed or not on the PATH"])
    return path


def _download(client: str, command: list[str], separator: str, packages: Sequence[Package]) -> None:
    """Run a client that writes an archive of each package, and move these into the cache."""
    cache = packages[0].path.parent
    cache.mkdir(parents=True, exist_ok=True)
    with TemporaryDirectory(dir=cache) as folder:
        done = subprocess.run(
            [*command, *(f"{package.name}{separator}{package.version}" for package in packages)],
            cwd=folder,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            encoding="utf-8",
            errors="replace",
        )
        if done.returncode:
            reason = done.stderr.strip().splitlines()[:ERROR_LINES]
            raise ConfigError([f"{client} could not download the browser's packages:", *reason])
        for package in packages:
            archive = next(Path(folder).glob(f"{package.file_prefix}*"), None)
            if archive is None:
                raise ConfigError([f"{client} did not download {package}"])
            if (found := sha256(archive.read_bytes()).hexdigest()) != package.sha256:
                problem = f"{package} from {client} has the SHA-256 {found}"
                raise ConfigError([f"{problem}, expected {package.sha256}; it was not used"])
            replace_file(archive, package.path)
