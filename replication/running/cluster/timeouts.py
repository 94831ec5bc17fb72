"""The extra time for work that grows with a node's data, such as recovering or listing it."""

from pathlib import Path

from replication.running.host.config import STORE_FILE

# Far below what a node achieves with a whole core, so that only a node that hangs is timed out.
BYTES_PER_S_MIN = 1_000_000


def data_allowance_s(size_bytes: int, cpu_share: float = 1.0) -> int:
    """Return the whole seconds to add to a timeout for work on ``size_bytes`` of data."""
    return int(size_bytes / (BYTES_PER_S_MIN * cpu_share))


def recovery_allowance_s(node_folder: Path, cpu_share: float) -> int:
    """Return the seconds to add to a timeout for a node that must first read its store."""
    try:
        size_bytes = (node_folder / STORE_FILE).stat().st_size
    except OSError:
        return 0
    return data_allowance_s(size_bytes, cpu_share)
