"""Says whether ``--resume`` would accept a stored report in the current working directory.

A report names its files and modules as the user typed them, so they are relative to the directory
in which it began.
"""

from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path

from replication.cli.printing import echo
from replication.errors import ConfigError, ReplicationError
from replication.experiments.batch.digests import HASH_SEED, digest_with_software


@contextmanager
def naming_directory(folder: Path, directory: str) -> Iterator[None]:
    """Replace a ConfigError about a report's inputs if the report began in another directory."""
    try:
        yield
    except ConfigError:
        if Path(directory) == Path.cwd() or not Path(directory).is_dir():
            raise
        problem = f"{folder} was started in {directory}, and its inputs are not the same here"
        raise ConfigError([f"{problem}; resume it in that directory"]) from None


def with_current_hash_seed(inputs: Mapping[str, str]) -> dict[str, str]:
    """Return stored ``inputs`` in which the hash seed is that of this process.

    ``simulate`` sets the seed itself, so it is no change if ``report`` runs with another one.
    """
    current = digest_with_software({}, ())
    others = {name: digest for name, digest in inputs.items() if name != HASH_SEED}
    return others | ({HASH_SEED: current[HASH_SEED]} if HASH_SEED in current else {})


def is_resumable(directory: str, plan_again: Callable[[], object], *, is_incomplete: bool) -> bool:
    """Return whether to offer ``--resume``. If not, an incomplete report gets the reason printed.

    ``plan_again`` raises an error if the inputs have changed. It imports the modules that the
    report names, so it is not called for a report from another directory, which may be a
    stranger's.
    """
    note = f"To finish this report, use --resume in {directory}, where it was started."
    if Path(directory) == Path.cwd():
        try:
            plan_again()
        except (ReplicationError, OSError) as error:
            note = "This report cannot be finished: " + str(error).partition("\n")[0]
        else:
            return True
    if is_incomplete:
        echo(note, err=True)
    return False
