"""A submission can neither read nor import the file of a classmate or the lecturer."""

import sys

import pytest

from replication.lab.checking.graded_parts import check_lab
from replication.lab.definition.catalogue import Task
from replication.lab.definition.courses import find_lab
from replication.lab.definition.handout import TEMPLATE
from tests.support.labs import SOLUTIONS, read_solution
from tests.support.paths import ROOT

QUORUMS = find_lab("quorums")
BORROWED = SOLUTIONS / "05-quorums/solution.py"
DISGUISED = f"""
class Name(str):
    def __str__(self):
        return {sys.modules["os"].__file__!r}

exec(open(Name({str(BORROWED)!r})).read())
"""
ATTEMPTS = {
    "classmate": "exec(open('CLASS/ada/quorum.py').read())",
    "import": "__import__('tests.lab.solutions.05-quorums.solution')",
    "clone": f"exec(open({str(BORROWED)!r}).read())",
    "parent": f"exec(open({str(ROOT / 'leader/..' / BORROWED.relative_to(ROOT))!r}).read())",
    "bytes": f"exec(open({bytes(BORROWED)!r}).read())",
    "subclass": DISGUISED,
    "example": f"open({str(TEMPLATE / '11-resend/solution.py')!r})",
    "starter": f"open({str(find_lab('repair').starter)!r})",
}


@pytest.mark.needs("landlock")
@pytest.mark.parametrize("code", ATTEMPTS.values(), ids=ATTEMPTS)
def test_a_solution_of_someone_else_is_out_of_reach(code, tmp_path, monkeypatch):
    monkeypatch.syspath_prepend(ROOT)
    for name, text in ("ada", read_solution(QUORUMS)), ("eve", code):
        (tmp_path / name).mkdir()
        (tmp_path / name / QUORUMS.file).write_text(text.replace("CLASS", tmp_path.as_posix()))
    [result, *_] = check_lab(QUORUMS, Task(QUORUMS.name, "eve"), tmp_path / "eve", only=1)
    # An import cannot even list the folders of the clone.
    error = "ModuleNotFoundError" if code == ATTEMPTS["import"] else "PermissionError"
    assert result.failure.message.startswith(error)
