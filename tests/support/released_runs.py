"""Digests of simulated runs, recorded with lock formats 4 to 11. Never regenerate them."""

import hashlib
import json
from pathlib import Path

from replication.history import History

_FILE = Path(__file__).parents[1] / "earlier/run_digests.json"
# "labs" has the keys "SCENARIO SIDE RELEASE SEED", and "regressions" the keys "FILE RELEASE".
# "storm" has the keys "SEED SIDE", for lock format 10.
DIGESTS = json.loads(_FILE.read_text(encoding="utf-8"))


def digest(history: History) -> str:
    """Return a digest of the timing, the routing and the results of all operations."""
    rows = [
        (
            *(op.client, op.key, op.invoke_ns, op.complete_ns, op.outcome.value),
            *(op.node, op.attempts, [version.write_id for version in op.seen]),
        )
        for op in history.operations
    ]
    return hashlib.sha256(repr(rows).encode()).hexdigest()[:16]
