"""What can become of a write, in the words of every page that counts conflicts."""

from enum import Enum


class WriteOutcome(Enum):
    """An outcome of a write, in the order in which pages list them."""

    LOST_UPDATE = (
        "Lost updates",
        "lost",
        "lost-updates",
        "An update is lost if it was acknowledged, and another client overwrote it without having "
        "read it.",
    )
    LOST_WRITE = (
        "Lost writes",
        "lost by the store",
        "lost-writes",
        "A write is lost if it was acknowledged, and the store then dropped it.",
    )
    UNEXPLAINED_LOSS = (
        "Losses of unknown cause",
        "lost for an unknown cause",
        "unexplained-losses",
        "A loss has an unknown cause if the final value lacks an acknowledged update, and the "
        "history does not show why.",
    )
    FAILED = (
        "Failed",
        "failed",
        "unserved-writes",
        "A write has failed if its client got an error or a timeout.",
    )
    GIVEN_UP = (
        "Given up",
        "given up",
        "refused-conflicts",
        "An update is given up if its last attempt is refused because of a conflict.",
    )
    RETRIED = (
        "Retried",
        "retried",
        "",
        "An update is retried if an attempt is refused because of a conflict.",
    )
    SIBLING = (
        "Siblings to merge",
        "to merge",
        "",
        "A sibling is a write that the store keeps next to another one, for a client to merge.",
    )
    REPLACED_PUT = (
        "Replaced puts",
        "replaced",
        "",
        "A replaced put is a blind put that a concurrent one superseded, which is harmless and "
        "also happens on a single node.",
    )

    def __init__(self, label: str, predicate: str, metric: str, definition: str) -> None:
        self.label = label  # the heading of a row or a column
        self.predicate = predicate  # follows a count, as in "12 of 73 lost"
        self.metric = metric  # "" if no metric counts exactly these writes
        self.definition = definition


LOSSES = (WriteOutcome.LOST_UPDATE, WriteOutcome.LOST_WRITE, WriteOutcome.UNEXPLAINED_LOSS)
