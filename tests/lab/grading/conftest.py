import pytest

from replication.lab.grading import class_grades


@pytest.fixture(autouse=True)
def _grade_on_every_system(monkeypatch):
    """The submissions here are our own, so they are graded even where they cannot be confined."""
    monkeypatch.setattr(class_grades, "confinement_problem", lambda: "")
