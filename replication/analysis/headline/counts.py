"""The wording of counts that may be lower bounds, such as the lost writes of a database."""

from replication.analysis.metrics.lookup import AT_LEAST
from replication.plan.quantity import LowerBound
from replication.wording.phrases import pluralize

# A cell says "none seen". That is no number, so a sentence has 0 and ends with these words.
AS_FAR_AS_SEEN = "as far as reads show"


def count_in_sentence(count: float, noun: str = "") -> str:
    """Return "3", "3 writes" or "at least 3 writes"."""
    text = pluralize(count, noun) if noun else f"{count:,.0f}"
    return f"{AT_LEAST} {text}" if count and isinstance(count, LowerBound) else text


def qualify_as_seen(sentence: str) -> str:
    """Return a sentence, or the end of one, with ``AS_FAR_AS_SEEN`` before its full stop."""
    words = sentence.rstrip(".!? \n")
    return f"{words}, {AS_FAR_AS_SEEN}{sentence[len(words) :]}"
