"""Network partitions of an attached cluster, whose commands isolate one node at a time."""

from collections.abc import Iterable, Mapping, Sequence
from random import Random

from replication.plan.faults import Unresolvable, resolve
from replication.plan.model import ClusterView, FaultKind, LinkRule, PlannedFault
from replication.plan.plan import Plan
from replication.protocol import Family, NodeId

OF_LINKS = (FaultKind.PARTITION, FaultKind.LOSS)
PEERS = "{peers}"  # command placeholder: the peers to isolate a node from


def cuts(rules: Iterable[LinkRule], nodes: Sequence[NodeId]) -> Mapping[NodeId, Sequence[NodeId]]:
    """Return the nodes to isolate, each with its peers, greedily choosing as few as possible."""
    remaining = {
        frozenset((rule.source, rule.destination))
        for rule in rules
        if rule.loss >= 1 and rule.source in nodes and rule.destination in nodes
    }
    isolated = {}
    while remaining:
        node = max(nodes, key=lambda candidate: sum(candidate in link for link in remaining))
        isolated[node] = [peer for peer in nodes if frozenset((node, peer)) in remaining]
        remaining = {link for link in remaining if node not in link}
    return isolated


def refusal(fault: PlannedFault, plan: Plan, family: Family, cut: str) -> str:
    """Return why the site's ``cut`` command cannot inject ``fault``, or "" if it can."""
    nodes = plan.nodes
    view = ClusterView(
        family=family,
        has_leader=True,
        nodes=nodes,
        alive=frozenset(nodes),
        leader=nodes[0],  # a placeholder: the real leader is not known yet
        clients=plan.homes,
        leaders=frozenset(nodes[:1]),
    )
    try:
        rules = resolve(fault, view, Random(0)).links
    except Unresolvable as reason:
        return str(reason)
    links = {(rule.source, rule.destination) for rule in rules}
    if any((destination, source) not in links for source, destination in links):
        return "the site file's commands cannot create a one-way partition"
    fully_isolated = all(len(peers) == len(nodes) - 1 for peers in cuts(rules, nodes).values())
    if not fully_isolated and PEERS not in cut:
        return (
            f"the cut command in [faults] has no {PEERS} placeholder, so it can only isolate a "
            "node from all others"
        )
    return ""
