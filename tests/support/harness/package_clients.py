"""A machine with fake, offline package clients that offer a database named "served"."""

import shutil
from pathlib import Path

import pytest

from replication.addons.engines.install import packages
from replication.addons.engines.package import Package

PACKAGE = Package(
    programs=("served",),
    debian=("served-server",),
    version=("served", "--version"),
    version_min=(2, 9),
    memory_mb=1,
    start_s=1,
)
FAKE_APT_CACHE = "printf 'served-server:\\n  Installed: (none)\\n  Candidate: 5:2.9.1-4+b4\\n'"
FAKE_APT_GET = """
if [ "$1" = install ]; then
  printf 'Inst served-server (2.9.1 stable)\\nInst libold [1] (2 stable)\\nConf served-server\\n'
else
  [ "$*" = "download served-server --no-allow-unauthenticated" ] && echo "$2" > "$2.deb"
fi
"""
FAKE_DPKG_DEB = """
mkdir -p usr/bin usr/lib/served
printf '#!/bin/sh\\necho served 2.9.1' > usr/lib/served/served
chmod +x usr/lib/served/served
ln -s /usr/lib/served/served usr/bin/served
"""


def fake_machine(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Set up an empty cache and a PATH whose only client is apt; return the PATH's one folder."""
    tools = tmp_path / "tools"
    write_script(tools / "apt-cache", FAKE_APT_CACHE)
    write_script(tools / "apt-get", FAKE_APT_GET)
    write_script(tools / "dpkg-deb", FAKE_DPKG_DEB)
    for tool in ("mkdir", "chmod", "cat", "ln"):
        (tools / tool).symlink_to(str(shutil.which(tool)))
    monkeypatch.setenv("PATH", str(tools))
    monkeypatch.setattr(packages, "CACHE", tmp_path / "cache")
    return tools


def write_script(path: Path, text: str) -> None:
    """Write an executable shell script, and create its folder."""
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(f"#!/bin/sh\n{text}")
    path.chmod(0o755)


def write_program(path: Path, version: str) -> None:
    """Write a program that prints ``version``."""
    write_script(path, f"echo {path.name} {version}")


def version_in_use(package: Package = PACKAGE) -> str:
    """Return the version of "served" that a run would use."""
    return packages.detect_version(package, packages.find_installation("served", package))
