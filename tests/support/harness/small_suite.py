"""A small suite that runs in about a second, and a way to run it as a user does."""

from unittest.mock import patch

from click.testing import CliRunner

from replication.cli import main

SCENARIO = """
title = "A <b>crash</b>"
question = "What does a crash cost?"
measures = ["write-outage"]
[run]
duration = "1500ms"
warmup = "100ms"
settle = "1s"
[cluster]
nodes = 3
[workload]
clients = 6
arrival = { kind = "open", rate = "60/s" }
mix = { put = 1 }
keys = { count = 5 }
[[fault]]
kind = "kill"
target = "leader"
at = "400ms"
for = "900ms"
"""

SUITE = """
suite = 1
title = "Mine <script> | *not bold*"
seeds = 2

[[experiment]]
name = "crash"
scenario = "crash.toml"
control = true

[[experiment.variant]]
name = "leader"
side = "leader"

[[experiment.variant]]
name = "w2"
side = "leaderless"
label = "W=2"
requires = "dynamo"
set = ["leaderless.dynamo.w=2"]

[[conclusion]]
text = "{leader} was down for {crash.leader.write-outage}."
when = ["crash.leader.write-outage > 0"]

[[conclusion]]
text = "Two runs cannot decide this."
when = ["crash.leader.write-outage > crash.leader.control.write-outage"]

[[conclusion]]
text = "This is false."
when = ["crash.leader.write-outage = 0"]
otherwise = "{leader} lost {crash.leader.lost-writes}."

[[section]]
title = "Failover"
report = "failover"
of = ["crash"]
claim = [
  { side = "leader", text = "It is down.", holds = ["crash.leader.write-outage > 0"] },
  { side = "leader", text = "It is never down.", holds = ["crash.leader.write-outage = 0"] },
  { side = "leaderless", text = "It elects.", holds = ["crash.w2.elected > 0"] },
]
result = [{ metric = "write-outage", of = ["crash"] }]
"""


def write_suite(folder):
    (folder / "crash.toml").write_text(SCENARIO)
    (folder / "mine.toml").write_text(SUITE)
    return folder / "mine.toml"


def invoke(*arguments):
    return CliRunner().invoke(main, [*map(str, arguments)], catch_exceptions=False)


def findings_only():
    """Let simulated runs keep only their findings, as in a large suite. It halves their cost."""
    return patch("replication.experiments.suite.execute.SIMULATIONS_WITH_FILES_MAX", 0)
