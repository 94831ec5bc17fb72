"""Selects notes by their kind."""

from collections.abc import Iterable

from replication.wording.notes import Note


def note_texts(notes: Iterable[Note], *kinds: str) -> list[str]:
    """Return the texts of the notes that have one of these kinds; without kinds, of all."""
    return [note.text for note in notes if not kinds or note.kind in kinds]
