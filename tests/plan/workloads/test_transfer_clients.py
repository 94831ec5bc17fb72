"""The choice of the transfer client, its guarantees, and its description in reports."""

import pytest

from replication.backends.registry import load_backend
from replication.errors import ConfigError
from replication.plan.client_policy import client_policy, describe_transfer_client
from replication.plan.guarantees import effective_guarantees
from replication.plan.load import load_scenario
from replication.plan.plan import Plan
from replication.protocol import Family

NAIVE = "workload.transfer=naive"
EXPECTS_WRONG_TOTAL = 'expect=[{ side = "both", check = "money", verdict = "violated" }]'


def plan_for(system: str, *changes: str, scenario: str = "transfers") -> tuple[Plan, Family]:
    family = load_backend(system).family
    return load_scenario(scenario, [f"cluster.{family}={system}", *changes]).plan, family


@pytest.mark.long
@pytest.mark.parametrize(
    ("system", "changes", "client", "isolation"),
    [
        ("raft", [], "on condition", "serializable"),
        ("raft", [NAIVE], "naive", "read-atomic"),
        ("raft", ["workload.update.leader=put"], "naive", "read-atomic"),
        ("raft", [EXPECTS_WRONG_TOTAL], "on condition", "serializable"),
        ("etcd", [], "comparisons, as its documentation recommends (https://", "serializable"),
        ("redis", [NAIVE], "naive", "read-atomic"),
        ("zookeeper", [], "multiRead", "read-committed"),
        ("zookeeper", [NAIVE], "naive", "read-committed"),
        ("galera", [], "FOR UPDATE", "snapshot-isolation"),
        ("postgresql", [], "FOR UPDATE", "snapshot-isolation"),
        ("postgresql", [NAIVE], "naive", "read-committed"),
        ("postgresql", [EXPECTS_WRONG_TOTAL], "naive", "read-committed"),
        ("postgresql", ["isolation=read-committed"], "naive", "read-committed"),
        ("postgresql", ["isolation=repeatable-read"], "naive", "snapshot-isolation"),
        (
            "postgresql",
            ["isolation=serializable", "workload.transfer=recommended"],
            "FOR UPDATE",
            "serializable",
        ),
        ("epaxos", [], "on condition", "serializable"),
        ("epaxos", [NAIVE], "naive", "read-atomic"),
        ("epaxos", ["workload.update.leaderless=put"], "naive", "read-atomic"),
        ("cassandra", [], "conditional batch", "serializable"),
        ("cassandra", ["workload.consistency.leaderless.get=one"], "conditional batch", ""),
        ("cassandra", [NAIVE], "naive", ""),
        ("cassandra", [EXPECTS_WRONG_TOTAL], "naive", ""),
    ],
)
def test_guarantee_and_description_match_the_client(
    system: str, changes: list[str], client: str, isolation: str
) -> None:
    plan, family = plan_for(system, *changes)
    guarantees = effective_guarantees(plan, family, load_backend(system))
    assert client in describe_transfer_client(client_policy(plan, family, guarantees))
    assert guarantees.isolation == isolation
    kinds = {operation.kind for operation in plan.operations("c1", family)}
    assert kinds == {"get", "put" if client in ("naive", "FOR UPDATE") else "compare-and-set"}


def test_dynamo_has_only_the_naive_client() -> None:
    plan, family = plan_for("dynamo", "workload.transfer=recommended")
    guarantees = effective_guarantees(plan, family, load_backend("dynamo"))
    description = describe_transfer_client(client_policy(plan, family, guarantees))
    assert description.startswith("the naive client, the only one without transactions")


def test_validating_only_written_keys_never_raises_the_guaranteed_level() -> None:
    plan, family = plan_for("zookeeper", "workload.check=written", scenario="write-skew")
    guarantees = effective_guarantees(plan, family, load_backend("zookeeper"))
    assert guarantees.isolation == "read-committed"


@pytest.mark.parametrize(
    ("scenario", "changes", "message"),
    [
        ("write-skew", [NAIVE], 'applies only to kind = "transfers"'),
        ("transfers", [NAIVE, "workload.update.leader=put"], "both this and workload.update"),
    ],
)
def test_setting_without_effect_is_rejected(
    scenario: str, changes: list[str], message: str
) -> None:
    with pytest.raises(ConfigError, match=message):
        load_scenario(scenario, changes)
