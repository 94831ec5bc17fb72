"""The description of a database's software, from which ``install`` finds or downloads it."""

from dataclasses import dataclass
from pathlib import Path


@dataclass(frozen=True, slots=True, kw_only=True)
class Package:
    """The software that a database needs, and the resources that each node uses."""

    programs: tuple[str, ...]  # "etcd"; looked up on the PATH that commands run with
    folder: str = ""  # cache folder for the download; "": the backend's name
    folders: tuple[str, ...] = ()  # other places to search: "/usr/lib/postgresql/*/bin"
    debian: tuple[str, ...] = ()  # Debian packages; "this|that": the first that is available
    # In each source, the first package is the database itself.
    conda: tuple[str, ...] = ()  # conda-forge packages
    pypi: tuple[str, ...] = ()  # requirements without a version: "patroni[etcd3]"
    # Requirements files with the hashes of the dependencies of ``pypi``, in installation order.
    pypi_locks: tuple[Path, ...] = ()
    go: str = ""  # Go module whose root package is the first of ``programs``
    maven: tuple[str, ...] = ()  # "group:artifact:version"; on the CLASSPATH with dependencies
    jar_sha256: str = ""  # checksum of the first of ``maven``
    # Other databases that a node runs, by backend name. Their installations are shared.
    components: tuple[tuple[str, "Package"], ...] = ()
    java: tuple[int, int] | None = None  # the oldest and newest supported Java versions
    drivers: tuple[str, ...] = ()  # Python modules, imported when a cluster starts
    version: tuple[str, ...] = ()  # command that prints the version as its first dotted number
    version_min: tuple[int, ...] = ()
    memory_mb: int  # per node
    disk_mb: int = 5  # per running node
    start_s: float  # startup time of a three-node cluster on an idle machine
