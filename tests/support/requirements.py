"""What a test may need besides Python, and why this machine lacks it."""

import os
import shutil
import socket
import subprocess
import sys
from functools import cache

from replication.backends.registry import load_backend
from replication.errors import ConfigError
from tests.support.paths import ROOT

FULL_DATABASES = ("etcd", "postgresql", "redis", "redis_cluster")
EXTENDED_DATABASES = ("cassandra", "galera", "patroni", "zookeeper")
DATABASES = (*FULL_DATABASES, *EXTENDED_DATABASES)
PROGRAMS = ("apt-get", "docker", "git", "go", "micromamba", "mvn", "npm", "openssl", "pip3")
CHROMIUM = shutil.which("chromium") or shutil.which("google-chrome")


def _has_namespaces(*options):
    from replication.addons.engines.sandbox.namespaces import UNSHARE_PREFIX, command_succeeds

    return command_succeeds(*UNSHARE_PREFIX, *options, "ip", "link", "set", "lo", "up")


def _has_fuse():
    from replication.addons.engines.disk.control import can_mount_disks

    return can_mount_disks()


def _can_confine():
    from replication.lab.student_code.sandbox import confinement_problem

    return not confinement_problem()


def _has_compose():
    from replication.addons.engines.attach.discovery.compose_project import _find_program

    try:
        return bool(_find_program())
    except ConfigError:
        return False


def _has_ipv6():
    try:
        socket.socket(socket.AF_INET6).close()
    except OSError:
        return False
    return True


def _has_history():
    """Return whether the project is a clone that has the commits of the earlier releases."""
    if not (shutil.which("git") and (ROOT / ".git").exists()):
        return False
    git = ["git", "-c", f"safe.directory={ROOT.as_posix()}"]
    command = [*git, "rev-parse", "--is-shallow-repository"]
    return subprocess.run(command, cwd=ROOT, capture_output=True).stdout.strip() == b"false"


# Each has a description and a probe, which runs only on Linux.
LINUX_FEATURES = {
    "linux": ("Linux", lambda: True),
    "root": ("root, to act as another user", lambda: os.geteuid() == 0),
    "namespaces": ("user namespaces and iproute2", _has_namespaces),
    "time-namespaces": ("user and time namespaces", lambda: _has_namespaces("--time")),
    "fuse": ("user namespaces and FUSE", _has_fuse),
    "landlock": ("Landlock and seccomp", _can_confine),
    "compose": ("Docker Compose", _has_compose),
    "ipv6": ("IPv6", _has_ipv6),
}
NAMES = {"chromium", "history", *PROGRAMS, *LINUX_FEATURES, *DATABASES}


@cache
def skip_reason(name):
    """Return why a test that needs ``name`` cannot run on this machine, or "" if it can."""
    if name == "chromium":
        return "" if CHROMIUM else "needs Chromium"
    if name == "history":
        return "" if _has_history() else "needs a clone with all commits: git fetch --unshallow"
    if name in PROGRAMS:
        return "" if shutil.which(name) else f"needs the program {name}"
    if sys.platform != "linux":
        return "needs Linux"
    if name in DATABASES:
        is_missing = database_installation(name).missing
        return f"needs {name}; run: replication systems --get {name}" if is_missing else ""
    description, is_present = LINUX_FEATURES[name]
    return "" if is_present() else f"needs {description}"


def database_installation(name):
    from replication.addons.engines.install.packages import find_installation

    return find_installation(name, load_backend(name).engine.package)
