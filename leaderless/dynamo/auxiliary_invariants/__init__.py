"""The rules that each Dynamo node must follow; see ``replication.node.invariants``.

``process`` checks the quorums and transfers of one node, ``paxos`` its proposers and acceptors,
``cluster`` the copies of a key on all nodes, and ``recovery`` what a restart restores.
"""

from leaderless.dynamo.auxiliary_invariants.cluster import DynamoAuxiliaryInvariants

invariants = DynamoAuxiliaryInvariants
