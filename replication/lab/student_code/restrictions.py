"""What a sandbox process may access, and how that is enforced before a student's code runs."""

import os
import sys
import sysconfig
from collections.abc import Iterable, Iterator
from contextlib import suppress
from importlib import import_module
from pathlib import Path
from typing import Any

from replication.util.portability import die_with_launcher

# Gradescope's autograder runs as root, and closes its files to the user id in this variable.
# Sandboxes run as that user if the kernel cannot confine them.
USER_VARIABLE = "REPLICATION_SANDBOX_UID"
_ROOT = Path(__file__).parents[3]
_PACKAGES = ("replication", "leader", "leaderless")
_PACKAGE_FOLDERS = ("site-packages", "dist-packages")
# Other folders of ``sys.path``, such as a clone or the working directory, may contain submissions.
_INSTALLED = (
    Path(sysconfig.get_path("stdlib")),
    Path(sysconfig.get_path("platstdlib", vars={"platbase": sys.base_exec_prefix})),
    *(Path(folder) for folder in sys.path if folder.endswith(_PACKAGE_FOLDERS)),
    *(_ROOT / package for package in _PACKAGES),
    *_ROOT.glob("replication-*.dist-info"),  # backends are found by their entry points
)
# The example of a new course has its solution, and two built-in starters solve an earlier lab.
SOLUTION_FOLDERS = ("replication/lab/course", "replication/lab/new_course")
_SOLUTIONS = tuple(_ROOT / folder for folder in SOLUTION_FOLDERS)
# Importing a C module loads the shared libraries that it needs.
_LIBRARIES = (
    *map(Path, ("/etc/ld.so.cache", "/lib", "/lib64", "/usr/lib", "/usr/lib64", "/usr/local/lib")),
    Path(sys.base_prefix, "lib"),
)
_WRITING = os.O_WRONLY | os.O_RDWR | os.O_CREAT
_FORBIDDEN_EVENTS = (
    *("os.", "subprocess.", "socket.", "shutil.", "ctypes.", "signal."),
    *("_winapi.", "winreg.", "msvcrt."),
)
_ALLOWED_EVENTS = ("os.listdir", "os.scandir")  # an import does these


def restrict_process(pipe: int, *, confine: bool) -> None:
    """Restrict this process for good, and end it when its parent ends. ``pipe`` stays open.

    With ``confine``, the kernel denies it all but reading installed code, and OSError is raised if
    the kernel cannot.
    """
    if sys.platform == "linux":
        from replication.lab.student_code import confinement

        confinement.close_other_descriptors(pipe)
        user_id = None if confine else os.environ.get(USER_VARIABLE)
        if user_id:
            confinement.become_user(int(user_id))
        die_with_launcher()  # a change of the user would undo this
        if confine:
            _find_own_code()
            confinement.restrict_files(_readable_paths(), _INSTALLED)
            confinement.restrict_system_calls()
        elif user_id:
            with suppress(OSError):  # a container without Landlock may still allow seccomp
                confinement.restrict_system_calls()
    else:
        assert not confine, "only Linux can confine a process"
        die_with_launcher()
    # If imports failed, as they can with Landlock on a network file system, the student's code
    # would be blamed.
    for module in (__file__, sysconfig.__file__):
        Path(module).read_bytes()
    sys.addaudithook(_explain_refusal)


def _find_own_code() -> None:
    """Do the lookups that list ``_ROOT``. A sandbox may not, as a clone may have submissions."""
    from replication.backends.registry import installed_backends

    installed_backends()  # cached
    for package in _PACKAGES:
        import_module(package)


def _readable_paths() -> Iterator[Path]:
    roots = {path.resolve() for path in (*_INSTALLED, *_LIBRARIES)}
    return paths_without(roots, [folder.resolve() for folder in _SOLUTIONS])


def paths_without(paths: Iterable[Path], excluded: list[Path]) -> Iterator[Path]:
    """Yield files and folders that cover all of ``paths`` but ``excluded``, which are resolved.

    Landlock's rules can only allow, so a folder with an excluded part is replaced by its contents.
    """
    parents = {parent for folder in excluded for parent in folder.parents}
    for path in paths:
        if path in parents:
            # A link may lead to an excluded folder. Its target is readable only in its own right.
            children = [child for child in path.iterdir() if not child.is_symlink()]
            yield from paths_without(children, excluded)
        elif not any(map(path.is_relative_to, excluded)):
            yield path


def _explain_refusal(event: str, arguments: tuple[Any, ...]) -> None:
    """Audit hook that tells students what to use in place of files, sockets and processes.

    It gives the same message on every system. It is no security boundary, because C modules raise
    no audit events.
    """
    if event == "open":
        path, _, flags = arguments
        allowed = isinstance(path, str) and _is_installed(Path(path)) and not flags & _WRITING
        event = f"open {path}"
    else:
        allowed = event in _ALLOWED_EVENTS or not event.startswith(_FORBIDDEN_EVENTS)
    if not allowed:
        raise PermissionError(f"a protocol may not do this ({event}); use self.disk and self.send")


def _is_installed(path: Path) -> bool:
    is_solution = any(map(path.is_relative_to, _SOLUTIONS))
    return any(map(path.is_relative_to, _INSTALLED)) and not is_solution
