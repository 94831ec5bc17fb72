"""What the Open button of a lab accepts, and what it refuses."""

import json
from base64 import b64decode, b64encode
from contextlib import closing
from io import BytesIO
from pathlib import Path
from typing import Any
from zipfile import ZIP_DEFLATED, ZipFile

import pytest

from replication.addons.browser.requests import Requests
from replication.lab.definition.catalogue import FORMAT, Task
from replication.lab.definition.courses import find_lab
from replication.lab.definition.locks import lock_copy_line

EARLIER = json.loads((Path(__file__).parents[2] / "earlier/d679dd64/browser.json").read_bytes())
DOWNLOAD = b64decode(EARLIER["downloads"]["ada-01-one-crash.zip"])
ANSWERS = EARLIER["localStorage"]["/course/:01-one-crash/answers.toml"]
STARTER = find_lab("5").starter.read_text(encoding="utf-8")


def request(method: str, /, **arguments: Any) -> Any:
    with closing(Requests()) as requests:
        return json.loads(requests.answer(method, json.dumps(arguments)))


def open_file(lab: int, name: str, content: bytes) -> Any:
    return request("open_file", lab=str(lab), name=name, content=b64encode(content).decode())


def pack(files: dict[str, bytes]) -> bytes:
    packed = BytesIO()
    with ZipFile(packed, "w", ZIP_DEFLATED) as archive:
        for name, content in files.items():
            archive.writestr(name, content)
    return packed.getvalue()


def repack_as_macos_does(content: bytes) -> bytes:
    with ZipFile(BytesIO(content)) as archive:
        files = {f"ada/{name}": archive.read(name) for name in archive.namelist()}
    return pack(files | {"ada/.DS_Store": b"\0", "__MACOSX/ada/._answers.toml": b"\0\5\26\7"})


@pytest.mark.parametrize(
    "content",
    [DOWNLOAD, repack_as_macos_does(DOWNLOAD), pack({"ada.zip": DOWNLOAD})],
    ids=["unchanged", "repacked", "nested"],
)
def test_a_download_of_d679dd64_opens(content: bytes) -> None:
    assert open_file(1, "ada (1).zip", content) == {
        "files": {"answers.toml": ANSWERS},
        "task": {"lab": "01-one-crash", "student": "ada", "course": "", "format": 4},
    }


def test_moving_a_lab_moves_the_copy_of_the_lock_in_opened_answers() -> None:
    old = Task("01-one-crash", "ada", format=13)
    files = {"answers.toml": f"{lock_copy_line(old)}\nraft-lost = 0  # mine\n"}
    moved = request("move_lock", work=old.to_table() | {"files": files})["files"]
    new_line = lock_copy_line(Task(old.lab, "ada"))
    assert moved == {"answers.toml": f"{new_line}\nraft-lost = 0  # mine\n"}


def test_work_of_a_later_release_is_refused() -> None:
    work = Task("05-quorums", "ada", format=FORMAT + 1).to_table() | {"files": {"quorum.py": ""}}
    assert "lab.lock" in request("check", work=work)["error"]


@pytest.mark.parametrize(
    ("lab", "name", "encoding", "opened", "text"),
    [
        (5, "quorum (2).py", "utf-8", "quorum.py", "def unfinished(é"),
        (5, "mine.py", "utf-8-sig", "quorum.py", STARTER),
        (1, "answers.toml", "utf-8", "answers.toml", ANSWERS),
        (4, "answers.toml", "utf-8", "answers.toml", "lost-async = 3"),
    ],
    ids=["unfinished", "renamed", "invalid-toml", "second-file"],
)
def test_a_single_file_opens(lab: int, name: str, encoding: str, opened: str, text: str) -> None:
    assert open_file(lab, name, text.encode(encoding)) == {"files": {opened: text}, "task": None}


@pytest.mark.parametrize(
    ("lab", "name", "content", "cause"),
    [
        pytest.param(6, "ada.zip", DOWNLOAD, "lab 01-one-crash", id="other-zip"),
        pytest.param(6, "answers.toml", ANSWERS.encode(), "lab 01-one-crash", id="other-answers"),
        pytest.param(8, "quorum.py", b"", "lab 05-quorums", id="other-source"),
        pytest.param(1, "answers.toml", b"a = 1", "no work on this lab", id="no-answers"),
        pytest.param(1, "ada.zip", DOWNLOAD[:100], "corrupt", id="truncated"),
        pytest.param(5, "notes.pdf", b"%PDF", "or quorum.py", id="other-type"),
        pytest.param(5, "quorum.py", b"\0\1", "not a text file", id="binary"),
        pytest.param(5, "a.zip", pack({"quorum.py": bytes(2_000_000)}), "1 MB", id="large"),
        pytest.param(5, "lab.lock", b"lab = '05-quorums'", "no work on this lab", id="only-lock"),
        pytest.param(5, "a.zip", pack({"lab.lock": b"format = 99"}), "format 99", id="newer"),
    ],
)
def test_a_wrong_file_is_refused_with_the_cause(
    lab: int, name: str, content: bytes, cause: str
) -> None:
    assert cause in open_file(lab, name, content)["error"]
