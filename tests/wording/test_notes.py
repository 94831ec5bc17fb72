"""Lists of notes have each text once."""

from replication.wording.notes import Note, Priority, distinct_notes, merge_notes

WARNING, CAUSE = Note("a", "Busy."), Note("b", "No quorum.", Priority.EXPLANATION)


def test_a_repeated_text_keeps_its_highest_priority() -> None:
    assert distinct_notes([CAUSE, WARNING.as_detail(), WARNING, CAUSE]) == [WARNING, CAUSE]


def test_a_note_names_its_variants_unless_all_have_it() -> None:
    merged = merge_notes({"x": [CAUSE, WARNING, WARNING], "y": [CAUSE], "z": [WARNING, CAUSE]})
    assert merged == [Note("a", "x and z: Busy."), CAUSE]


def test_a_warning_does_not_name_a_variant_in_which_it_is_a_detail() -> None:
    assert merge_notes({"x": [WARNING.as_detail()], "y": [WARNING]}) == [Note("a", "y: Busy.")]
