"""The sentences that say on which cluster, load and settings a run's results depend."""

from replication.analysis.findings import RunFindings
from replication.wording.phrases import pluralize


def describe_setup(run: RunFindings) -> str:
    """Return "5 nodes in 3 regions, 50 requests/s. Dynamo: N=5 R=3 W=3, strict, LWW."."""
    sides = [*run.sides.values()]
    sentences = [run.setup or pluralize(len(sides[0].nodes), "node")]
    sentences += [f"{side.title}: {side.configuration}" for side in sides if side.configuration]
    return ". ".join(sentences) + "."
