"""Writes the browser pages as static files, with everything that they load."""

import gzip
import json
import re
import shutil
import tarfile
from collections.abc import Iterator, Mapping, Sequence
from html import escape
from importlib.metadata import distribution
from importlib.util import find_spec
from io import BytesIO
from itertools import filterfalse
from pathlib import Path
from typing import Any
from zipfile import ZipFile, ZipInfo

from replication.addons.browser.packages import Package, Packages
from replication.addons.browser.requests import BACKENDS, SITE_FOLDER
from replication.addons.live.library import FREE_PLAY_SCENARIO, InstalledScenarios
from replication.addons.live.server import PAGE as LIVE_PAGE
from replication.addons.live.server import url_fragment
from replication.backends.registry import LIKE, installed_backends
from replication.lab.definition.courses import BUILT_IN, Course
from replication.lab.definition.handout import COURSE_ZIP, course_files, course_zip
from replication.plan.load import find_scenario, is_shipped, shipped_files, split_variant
from replication.version import COMMIT_FILE, VERSION, installed_commit

PAGE = Path(__file__).with_name("page")
LABS_PAGE = "labs.html"
RUNTIME = "browser"  # the site's folder for scripts, Pyodide and the Python code
OUR_PACKAGES = ("replication", "leader", "leaderless")
PYODIDE_FILES = ("pyodide.asm.mjs", "pyodide.asm.wasm", "pyodide-lock.json")
_SITE_PATH = "/".join(SITE_FOLDER.parts[-4:])
_COURSE_PATH = "/".join(BUILT_IN.parts[-3:])
_DATABASES = re.compile(r"^leader(less)?[./]databases[./]")
_UNUSED_FILES = (
    r"/(__pycache__|tests)/|\.(pyi|pxd|h|c|a)$|-linux-gnu\.so$|/RECORD$",
    r"^(numpy/(f2py|fft|polynomial|testing)|pydantic/v1|replication/testing)/",
    r"^(sqlite_utils/cli|pydantic/mypy|numpy/typing/mypy_plugin)\.py$",
    r"^numpy/(_pyinstaller/|random/_examples/|linalg/lapack_lite\.)",
    r"^replication/addons/((?!browser/|cli/|live/|__init__)|\w+/page/)",
    r"^replication/(lab/course|lab/new_course|teaching)/",
    _DATABASES.pattern,
)
_UNUSED = re.compile("|".join(_UNUSED_FILES))
# These standard modules serve tests, mail, servers and tools. Students may import none of them.
_UNUSED_LIBRARY = re.compile(
    r"^(doctest|imaplib|mailbox|pickletools|poplib|smtplib|unittest|wsgiref|xmlrpc"
    r"|cProfile|ftplib|modulefinder|profile|pstats|pyclbr|tabnanny|zipapp)[./]"
)


def write_course(
    folder: Path,
    packages: Packages,
    course: Course,
    catalogue: Mapping[str, Any],
    scenarios: Sequence[Path] = (),
    manual_page: str = "",
) -> Path:
    """Write the page of labs and scenarios, and the live page in ``live``; return the former.

    In the browser, the public part of ``course`` takes the place of the built-in labs.
    ``scenarios`` are the lecturer's own files. If the site also gets the manual, ``manual_page``
    is the address at which its page on the labs will be.
    """
    labs = course_files(course, course.labs)
    _write_runtime(folder / RUNTIME, packages, [*map(find_scenario, scenarios)], (), labs)
    if not course.is_built_in:
        _write(folder / COURSE_ZIP, course_zip(course, course.labs))
    _write_live_page(folder / "live", f"../{RUNTIME}/", "")
    _write_compressed(folder / RUNTIME / "catalogue.json", json.dumps(catalogue).encode())
    imports = {}
    for package in (package for package in packages.npm if package.module):
        for source, target in ((package.module, "index.js"), ("LICENSE", "LICENSE")):
            _write(folder / RUNTIME / package.file_prefix / target, _read_npm_file(package, source))
        imports[package.name] = f"./{RUNTIME}/{package.file_prefix}/index.js"
    page = (PAGE / LABS_PAGE).read_text(encoding="utf-8")
    page = page.replace("{manual}", manual_page and f'<a href="{escape(manual_page)}">Manual</a>')
    _write(folder / LABS_PAGE, page.replace("{imports}", json.dumps(imports)).encode())
    return folder / LABS_PAGE


def write_lesson(
    folder: Path,
    packages: Packages,
    scenario: str = "",
    overrides: Sequence[str] = (),
    seed: int | None = None,
) -> Path:
    """Write only the live page, which opens with ``scenario``; return the path of the page.

    The site includes the scenario's file, and the modules of the backends that it runs.
    """
    plan = InstalledScenarios().plan(scenario, overrides, seed)
    backends = [each.path for each in plan.backends.values() if not each.path.startswith(LIKE)]
    name, variant = (scenario, "") if Path(scenario).is_file() else split_variant(scenario)
    file = find_scenario(name or FREE_PLAY_SCENARIO)
    _write_runtime(folder / RUNTIME, packages, [] if is_shipped(file) else [file], backends, {})
    start = name and (f"{file.stem}:{variant}" if variant else file.stem)
    _write_live_page(folder, f"./{RUNTIME}/", url_fragment(start, plan.seed, overrides))
    return folder / "index.html"


def _write_live_page(folder: Path, runtime: str, fragment: str) -> None:
    begin = escape(fragment.removeprefix("#"))
    marked = f'<html lang="en" data-runtime="{runtime}" data-begin="{begin}">'.encode()
    for file in LIVE_PAGE.iterdir():
        _write(folder / file.name, file.read_bytes().replace(b'<html lang="en">', marked))


def _write_runtime(
    folder: Path,
    packages: Packages,
    scenarios: Sequence[Path],
    backends: Sequence[str],
    labs: Mapping[str, bytes],
) -> None:
    """Write our scripts, Pyodide, a list of third-party packages, and a zip of all Python code."""
    folder.mkdir(parents=True, exist_ok=True)
    for file in (*PAGE.glob("*.js"), *PAGE.glob("*.css")):
        shutil.copyfile(file, folder / file.name)
    pyodide = next(package for package in packages.npm if package.name == "pyodide")
    _write(folder / "pyodide/pyodide.mjs", _read_npm_file(pyodide, "pyodide.mjs"))
    for name in PYODIDE_FILES:
        _write_compressed(folder / "pyodide" / name, _read_npm_file(pyodide, name))
    with ZipFile(BytesIO(_read_npm_file(pyodide, "python_stdlib.zip"))) as library:
        needed = filterfalse(_UNUSED_LIBRARY.search, library.namelist())
        files = {name: library.read(name) for name in needed}
    _write_zip(folder / "pyodide/python_stdlib.zip", files)
    listed = [f"{package} sha256:{package.sha256}\n" for package in (*packages.npm, *packages.pip)]
    _write(folder / "packages.txt", "".join(listed).encode())
    files = dict(_our_files(backends))
    files |= {f"{_SITE_PATH}/{path.stem}.toml": path.read_bytes() for path in scenarios}
    files |= {f"{_COURSE_PATH}/{name}": content for name, content in labs.items()}
    for package in packages.pip:
        with ZipFile(package.path) as wheel:
            used = filterfalse(_UNUSED.search, wheel.namelist())
            files |= {name: wheel.read(name) for name in used}
    _write_zip(folder / "python.zip", files)


def _our_files(backends: Sequence[str]) -> Iterator[tuple[str, bytes]]:
    """Yield the files of an installation of this project, and of the modules of ``backends``."""
    modules = [*OUR_PACKAGES, *(re.split("[.:]", path)[0] for path in backends)]
    for module in dict.fromkeys(modules):
        spec = find_spec(module)
        assert spec is not None, "the module has been loaded"
        if not spec.submodule_search_locations:
            yield f"{module}.py", Path(str(spec.origin)).read_bytes()
        for root in map(Path, spec.submodule_search_locations or ()):
            # Of a user's package only the code is published, since it may contain private files.
            for path in sorted(root.rglob("*" if module in OUR_PACKAGES else "*.py")):
                name = f"{module}/{path.relative_to(root).as_posix()}"
                if path.is_file() and not _UNUSED.search(name):
                    yield name, path.read_bytes()
    for path in shipped_files().values():
        yield f"replication/scenarios/{path.name}", path.read_bytes()
    yield COMMIT_FILE, installed_commit().encode()
    yield f"{_SITE_PATH}/{BACKENDS}", json.dumps(backends).encode()
    entry_points = [
        f"{name} = {path}"
        for name, path in installed_backends().items()
        if re.split("[.:]", path)[0] in modules and not _DATABASES.match(path)
    ]
    info = f"replication-{VERSION}.dist-info"
    yield f"{info}/entry_points.txt", "\n".join(["[replication.backends]", *entry_points]).encode()
    yield f"{info}/METADATA", (distribution("replication").read_text("METADATA") or "").encode()
    # Every run records the version of gRPC, although a simulation does not use it.
    yield "grpcio-0.dist-info/METADATA", b"Name: grpcio\nVersion: none\n"


def _read_npm_file(package: Package, name: str) -> bytes:
    with tarfile.open(package.path, "r|gz") as archive:
        member = next(member for member in archive if member.name == f"package/{name}")
        file = archive.extractfile(member)
        assert file is not None, f"{name} is a regular file"
        return file.read()


def _write_zip(path: Path, files: Mapping[str, bytes]) -> None:
    """Write a zip that is compressed as a whole, which makes it smaller and faster to read."""
    packed = BytesIO()
    with ZipFile(packed, "w") as archive:
        for name, content in files.items():
            archive.writestr(ZipInfo(name), content)
    _write_compressed(path, packed.getvalue())


def _write_compressed(path: Path, content: bytes) -> None:
    """Write a file that ``download.js`` decompresses, since many static hosts do not compress."""
    # For the suffix .gz, some hosts would make the browser decompress the file first.
    _write(path.with_name(f"{path.name}.bin"), gzip.compress(content, compresslevel=9, mtime=0))


def _write(path: Path, content: bytes) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(content)
