"""Says at the start of a command that it will take a while, also if its output is redirected."""

from contextlib import suppress
from pathlib import Path

from replication.cli.printing import echo

# An estimate can be too low, and every command that takes more than ten seconds should say so.
ANNOUNCED_S_MIN = 7
# The CPU times of ``tests/benchmarks/user_commands.py``.
FUZZED_RUN_S = 0.25
_STORED_RUN_S = 2  # the imports and the pages
_ANALYSED_OPERATION_S, _REPLAYED_OPERATION_S = 0.0002, 0.0005


def announce_duration(seconds: float, condition: str = "") -> None:
    """Print the estimate on standard error, unless it is short. ``condition`` ends the sentence."""
    if seconds >= ANNOUNCED_S_MIN:
        from replication.experiments.batch.estimate import format_estimate  # it is slow to import

        echo(f"This takes about {format_estimate(seconds)}{condition}.", err=True)


def announce_analysis(folder: Path) -> None:
    """Announce how long it takes to analyse the stored run in ``folder`` again."""
    announce_duration(_STORED_RUN_S + _ANALYSED_OPERATION_S * _count_records(folder))


def announce_replay(folder: Path) -> None:
    """Announce how long it takes to replay the simulated run in ``folder`` for a trace."""
    seconds = _STORED_RUN_S + _REPLAYED_OPERATION_S * _count_records(folder)
    announce_duration(seconds, ", because the run is replayed for its trace")


def _count_records(folder: Path) -> int:
    from replication.history.files import HISTORY_FILE

    count = 0
    for path in folder.glob(f"*/{HISTORY_FILE}"):
        # The command itself reports a file that it cannot read.
        with suppress(OSError), path.open("rb") as stream:
            count += sum(1 for _ in stream)
    return count
