"""The reference of the language of suites, which ``replication settings suite`` prints.

The keys and most explanations come from ``schema``. This module has the topics that belong to no
single table. The formulas behind ``RULES`` are in ``suite/planner/adapted_constants.py``.
"""

from replication.experiments.suite.definition.schema import Suite
from replication.plan.schema.reference import ReferenceTable, schema_reference_tables

REFERENCES = """
A reference names a result as ``EXPERIMENT.VARIANT.METRIC``, where the last part is the name or the
path of a metric. ``replication settings measures`` lists the metrics. These are the forms of a
reference:

- ``crash.leader.write-outage`` is the write outage of the variant ``leader`` in the experiment
  ``crash``.
- ``crash.leader.control.write-outage`` is the same metric in the control run.
- ``scaling.seven.ratio.throughput`` is the metric divided by that of the variant ``relative_to``,
  run by run.
- ``crash.leader.random-node.write-outage`` is the mean if the fault hits a random node. This
  variant stands for one node, and the variant ``relative_to`` for each of the others.
- ``partition.leader.windows.during_minority_side.writes.ok_share`` is a metric that is given by its
  path.

References in a text
--------------------

In a text, a reference in braces becomes the median of the runs with its confidence interval, or for
an anomaly the worst run. In a built-in suite, the intervals appear only in tables. ``{leader}`` and
``{leaderless}`` become the names of the systems, and backticks mark code. A text is omitted if one
of its results is missing, or comes from a variant that ran without its settings.

Conditions
----------

A condition compares a reference with a number, with another reference, or with a multiple of
another reference:

    crash.leader.lost-writes = 0
    crash.leader.write-p99 < 100ms
    crash.leader.writes-acknowledged >= 99%
    crash.leader.write-outage > crash.w2.write-outage
    crash.leader.write-outage > 2 * crash.w2.write-outage

The operators are ``<``, ``<=``, ``=``, ``>=`` and ``>``, with a space on each side, and both
operands must have the same unit. A bare number means nanoseconds for a duration, and a fraction
from 0 to 1 for a percentage.

The form of a condition determines how it is decided from several runs:

- A safety claim says that something never happens. It has the operator ``=``, a limit of at most 0,
  or an upper limit on a count of anomalies, such as ``lost-writes < 3``. One counterexample refutes
  it.
- A possibility says that something can happen. It asks for more than 0, or has a lower limit on a
  count of anomalies. One example proves it.
- Any other condition is a comparison of quantities. The whole confidence interval must be on one
  side of the threshold, or the condition is inconclusive.

If one of its variants has no measured runs, a condition uses the simulated runs of both. A metric
that is only a lower bound can leave a condition inconclusive.
"""

FACTS = """
A text can quote the settings with which a variant ran, as in ``{crash.leader.setup.rate}``, so that
it stays true when the user changes them. In the label of a variant or a row, ``{setup.rate}`` is
enough. Conditions cannot use these facts.

Values
------

Every variant has ``system``, ``nodes``, ``copies``, ``cpu-share``, ``regions``,
``election-timeout``, ``clients``, ``keys``, ``value-bytes``, ``items``, ``think`` and ``timeout``,
and also these facts:

    quorums         the quorum sizes, such as W=R=2; empty without quorums
    conflicts       how the store resolves conflicts
    strategy        a heading for what happens to concurrent updates
    rate            the number of requests per second
    retries         how often a client retries an update after a conflict
    slow-request    the latency above which a request is slow

Other facts exist only in some setups:

- A variant with a fault has ``fault-duration`` and ``fault-size`` of the first fault. The size is
  its delay, jitter or clock offset.
- A variant with quorums has ``n``, ``w`` and ``r``.
- A load in steps has ``objective``, and a load in slices has ``slice-length`` and ``slice-load``.
- A variant with regions has ``placement`` (each region and its nodes) and ``round-trips`` (their
  range). It also has ``region-1``, ``region-2`` and ``region-3``, whose metrics have the paths
  ``regions.0`` to ``regions.2``.

Phrases
-------

These facts are whole phrases, which are shown here with examples:

    name                 Raft; Cassandra (model)
    system-and-quorums   Dynamo (N=3, W=R=2)
    settings             N=3 R=2 W=2, strict, LWW
    cluster              5 nodes in Frankfurt and Dublin
    leader-region        us-east (only if a setting places the leader)
    place                region; zone
    location             One region; All regions; All zones
    workload             50 operations/s, 40 % updates, 50 keys (zipfian)
    load                 70 requests per second; requests in a closed loop
    update               unconditional put; compare-and-set (only if
                         clients read before they write)
    client               default client; plain client
    options              timeout 200 ms, plain client
    routing              keep using every node, even one that hangs or is
                         slow
    client-nodes         the nodes of all regions, like etcd's Go client
                         (only for a plain client with regions)
    fault                Leader crashes
    node-fault           Node crashes
    role                 leader

``one-region`` and ``all-regions`` are the same as ``location``, but each exists only in its own
case, so that a grid can have a row for either case.
"""

RULES = """
A fault of 2 s is enough for a Raft election, but ends before a database with a timeout of 30 s has
noticed it. The rules in the key ``adapt`` therefore fit an experiment's times and limits to the
user's choices, and give both clusters the same values.

A fault grows to at most ten minutes. The rules change no times if ``--set`` gives the duration of
the run or any time of a fault. An included experiment or variant loses its rules if you give it
another ``set`` or ``scenario``.

Rules for times and load
------------------------

- ``failover`` needs a first fault with ``for``, or no fault. The fault lasts longer than the slower
  failover and the clients' timeout, and long enough for 50 writes. A run without a fault lasts long
  enough for 30 writes. Unless ``priority`` is set, the first leader is in the region and zone with
  the most clients.

- ``worst-case`` needs one fault. The fault gets its own ``run.timer_seed``, so that the faults of
  a report draw different election timeouts.

- ``recovery`` needs a first fault with ``for``, a ``bandwidth`` fault as the second, and an open
  loop. The data, the bandwidth and the times grow, so that Raft takes a snapshot while the node is
  down and the node can catch up.

- ``election-timeout`` needs Raft, and is meant for a variant. The election timeout is twice the
  user's.

Rule for the target of a fault
------------------------------

``most-clients`` needs a first fault with a ``target``. The target becomes the node with the most
clients, and among several the one with the most keys. The rule applies if the nodes differ in their
clients or keys.

How the built-in reports follow your setup
------------------------------------------

The sections of the failover report adapt their faults to your cluster:

- The leader is in the region and zone with the most clients, unless you choose it, for example with
  ``priority = "Dublin"`` in ``[leader.raft]``.

- A crash, a pause or a delay hits the leader, and in Dynamo the node with the most clients. If
  several nodes have equally many, it hits the one with the most keys. Further runs hit the follower
  nearest to the leader, because writes wait for it.

- With a given seed, these faults get the same requests, but each has its own timers. ``compare``
  measures a fault twice if it causes an election, and otherwise once. For a wider sample of the
  election timeout, pass ``--seeds 1-10``.

- ``simulate`` runs a fault with five seeds, because the seed decides the election timeouts and
  which requests are under way when a node fails. One seed is enough for the fault of a Raft
  follower that serves no clients, where the seed only moves a latency by a few percent. That fault
  gets five seeds too if its run has fewer than 100 writes, or if the setup can lose data, read
  stale data or refuse an update.
"""

TOPICS = {"references": REFERENCES, "facts": FACTS, "rules": RULES}


def suite_reference_tables() -> list[ReferenceTable]:
    """Return the reference for all tables of a suite file, with the top level first."""
    return list(schema_reference_tables(Suite))
