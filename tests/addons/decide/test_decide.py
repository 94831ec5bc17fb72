"""``replication decide``: requirements, recommendations, their runs and matching products."""

import re
import tomllib
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

import click
import pytest
from click.testing import CliRunner

from replication import api
from replication.addons.cli import decide
from replication.addons.decide.candidates import Candidate, candidates, rank_leaders, region_of
from replication.addons.decide.conclusion import describe_workload, headline
from replication.addons.decide.measure import decide as run_trials
from replication.addons.decide.needs import (
    QUESTIONS,
    Needs,
    make_needs,
    needs_toml,
    parse_typed_answer,
    read_needs,
)
from replication.addons.decide.page import REGIONAL_ROWS, ROWS, render_page
from replication.addons.decide.products import (
    load_products,
    product_test_command,
    recommended_settings,
)
from replication.addons.decide.recommend import Advice
from replication.addons.decide.sizing import matching_products
from replication.addons.decide.trials import (
    CRASH,
    FAULT_FREE,
    RATE_MAX,
    RUN_BYTES_MAX,
    SLOW,
    SLOW_PAUSE_MS,
    check_simulatable,
    scenario_tables,
    summarize_metric,
    trial_rate,
)
from replication.addons.decide.trials import QUESTIONS as TRIAL_QUESTIONS
from replication.analysis.analyse import analyse
from replication.analysis.metrics.lookup import format_metric, metric_value
from replication.errors import ConfigError
from replication.plan.scenario import read_scenario
from replication.protocol import Family
from replication.report.storage import run_directory
from replication.running.simulation.execute import simulate
from tests.support.advice_sample import (
    THREE_CONTINENTS,
    advice_for,
    design_of,
    fake_trials,
    output_for,
    printed,
    screen,
)


@pytest.mark.long
@pytest.mark.parametrize(
    ("needs", "expected"),
    [
        (Needs(), "consensus quorum-last"),
        (Needs(one_order=True), "consensus"),
        (Needs(longest_outage_ns=60 * 10**9, one_order=True), "consensus leases synchronous"),
        (
            Needs(longest_outage_ns=60 * 10**9, may_lose_writes=True, together=True),
            "consensus leases synchronous",
        ),
        (Needs(can_merge=True, longest_outage_ns=300_000_000), "quorum-merged"),
        (Needs(can_merge=True, together=True), "consensus"),
        (
            Needs(may_lose_writes=True, may_read_stale=True, can_merge=True),
            "consensus quorum-merged quorum-last leaders-merged",
        ),
        (Needs(may_lose_writes=True, may_read_stale=True), "consensus quorum-last"),
    ],
    ids=[
        "default",
        "ledger",
        "slow failover",
        "lossy ledger",
        "cart",
        "bank",
        "offline cart",
        "cache",
    ],
)
def test_different_requirements_get_different_recommendations(needs: Needs, expected: str) -> None:
    advice = advice_for(needs)
    assert {design.key for design in advice.recommended} == set(expected.split())
    assert not advice.missed
    assert headline(advice) in render_page(advice)


def test_advice_names_the_leader_location() -> None:
    output = output_for(Needs(THREE_CONTINENTS, longest_outage_ns=60 * 10**9, one_order=True))
    assert "with the leader in eu-central" in output
    assert "takes a third region" not in output


def test_advice_warns_if_one_region_holds_the_majority() -> None:
    assert "2 of the 3 replicas are in Dublin" in output_for(Needs(("Dublin", "Virginia")))


def test_regions_keep_the_names_that_the_user_gave_them() -> None:
    round_trips = {"eu-west": {"eu-central": "31ms"}}
    regions = ["dublin", "Ireland", "eu-central-1", "Sao Paulo"]
    needs = make_needs({"regions": regions, "round_trips": round_trips}, "x")
    assert needs.regions == ("Dublin", "eu-central-1", "Sao Paulo")
    assert needs.distances_ns["eu-central-1", "Dublin"] == 31_000_000
    check_simulatable(needs, candidates(needs)[:1], "needs.toml")


def test_scaled_down_rate_and_capped_key_count_are_stated() -> None:
    needs = Needs(reads_per_s=5_000, writes_per_s=1_000, keys=2_000_000_000)
    check_simulatable(needs, candidates(needs)[:1], "needs.toml")
    output = output_for(needs)
    assert "scaled down to 3 nodes and 3,000 operations per second" in output
    assert "on 1,000,000,000 keys" in output
    assert "Note:" not in output_for(Needs(can_merge=True, together=True))


@pytest.mark.parametrize(("rate", "size"), [(2, 700_000), (3_000, 2**20), (1_000, 40_000)])
def test_no_trial_moves_more_than_a_bounded_volume_of_values(rate: int, size: int) -> None:
    needs = Needs(THREE_CONTINENTS, reads_per_s=rate, writes_per_s=rate, value_bytes=size)
    for name in TRIAL_QUESTIONS:
        plan = read_scenario(scenario_tables(needs, candidates(needs)[0], name), "x", "x").plan
        workload = plan.scenario["workload"]
        assert plan.estimated_operations * workload["value_bytes"] <= RUN_BYTES_MAX
        assert (workload["value_bytes"] == size) == (not plan.faults)
    assert (trial_rate(needs) >= needs.rate) == (rate == 2)


def test_advice_names_the_client_patterns_that_the_requirements_need() -> None:
    bank = output_for(Needs(longest_outage_ns=60 * 10**9, together=True))
    assert "Transactions with PostgreSQL with Patroni: the default level, READ COMMITTED" in bank
    assert "SELECT ... FOR UPDATE" in bank
    assert "Unique names" not in bank
    lossy = Needs(
        longest_outage_ns=60 * 10**9, together=True, may_lose_writes=True, may_read_stale=True
    )
    assert "Transactions with Redis with Sentinel: WATCH every key" in output_for(lossy)


def test_unmet_requirements_are_reported() -> None:
    advice = advice_for(Needs(longest_outage_ns=10_000_000, one_order=True))
    assert "No design meets all your requirements" in printed(advice)
    assert [need.description for need in advice.missed] == [
        "writes resume within 10 ms after a machine fails"
    ]


def test_lossless_designs_survive_the_loss_of_a_machine() -> None:
    """An overwritten put is no loss on either side, but a write on only one machine can be."""
    needs = Needs(can_merge=True, may_read_stale=True)
    lossless = next(
        entry for entry in advice_for(needs).needs if entry.description.startswith("no acknowl")
    )
    safe = {entry.key for entry, met in lossless.met_by.items() if met}
    assert safe == {"consensus", "leases", "synchronous", "quorum-merged", "quorum-last"}


def test_requirements_change_the_candidate_settings() -> None:
    strict, lax = candidates(Needs()), candidates(Needs(may_read_stale=True, may_lose_writes=True))
    assert [candidate.settings.get("default_read") for candidate in strict[:3]] == [
        "linearizable",
        "lease",
        "primary",
    ]
    assert {candidate.settings.get("default_read") for candidate in lax[:4]} == {"local"}
    quorums = [
        (candidate.settings["w"], candidate.settings["r"]) for candidate in (strict[4], lax[4])
    ]
    assert quorums == [(2, 2), (1, 1)]
    assert candidates(Needs(w=3, r=1))[4].settings["w"] == 3
    explicit = make_needs({"n": 3, "w": 2, "r": 2, "may_read_stale": True}, "x")
    assert candidates(explicit)[4].settings["r"] == 2


def test_leader_is_placed_where_round_trips_are_shortest() -> None:
    """With two regions, the leader is in the one that has two of the three nodes."""
    for regions in (
        ("eu-west", "us-east"),
        THREE_CONTINENTS,
        ("ap-southeast", "eu-central", "us-east"),
    ):
        needs = Needs(regions=regions)
        first = rank_leaders(needs)[0]
        assert region_of(needs, first) == ("eu-west" if len(regions) == 2 else "eu-central")
        assert [candidate.settings["priority"] for candidate in candidates(needs)[:3]] == (
            [", ".join(rank_leaders(needs))] * 3
        )


@pytest.mark.parametrize("rate", [10, 2_400, 50_000])
@pytest.mark.parametrize("regions", [(), THREE_CONTINENTS, ("sa-east", "ap-southeast", "eu-north")])
def test_no_operation_waits_for_its_client(rate: int, regions: tuple[str, ...]) -> None:
    """There are more clients than concurrent operations (Little's law)."""
    needs = Needs(regions=regions, reads_per_s=rate // 2, writes_per_s=rate // 2, keys=10_000)
    plan = read_scenario(scenario_tables(needs, candidates(needs)[0], FAULT_FREE), "x", "x").plan
    assert not any(note.is_warning for note in plan.notes)
    # Across regions, a low rate is raised to 100 per second, at the same rate for each key.
    factor = 10 if regions and rate == 10 else 1
    assert len(plan.workload.key_names()) == factor * 10_000
    assert plan.scenario["workload"]["arrival"]["rate"] == f"{min(factor * rate, RATE_MAX)}/s"


@pytest.mark.long
@pytest.mark.core_cases("consensus-three regions", "quorum-one data centre")
@pytest.mark.parametrize(
    "needs",
    [
        Needs(("eu-central", "us-east", "ap-southeast"), reads_per_s=500, writes_per_s=100),
        Needs(reads_per_s=500, writes_per_s=100),
    ],
    ids=["three regions", "one data centre"],
)
@pytest.mark.parametrize("number", [0, 2, 4], ids=["consensus", "synchronous", "quorum"])
def test_trial_latencies_match_an_ordinary_simulation(needs: Needs, number: int) -> None:
    """The ordinary simulation has different arrivals, more clients and another seed."""
    candidate = candidates(needs)[number]
    measured = scenario_tables(needs, candidate, FAULT_FREE)
    ordinary = scenario_tables(needs, candidate, FAULT_FREE)
    ordinary["run"] |= {"duration": "4s", "warmup": "2s", "operation_timeout": "4s"}
    ordinary["workload"]["arrival"] = {"kind": "open", "rate": "600/s"}
    results = []
    for raw, seed in ((measured, 1), (ordinary, 2)):
        plan = replace(read_scenario(raw, candidate.key, "test").plan, seed=seed)
        results.append(analyse(simulate(plan, Family(candidate.side), load_only=True).history))
    one, other = results
    assert one.writes.p50_ms == pytest.approx(other.writes.p50_ms, rel=0.1)
    assert one.reads.p50_ms == pytest.approx(other.reads.p50_ms, rel=0.1)
    if candidate.has_leader and needs.regions:
        assert one.leader_regions == other.leader_regions == ["eu-central"]


@pytest.mark.long
@pytest.mark.parametrize("key", ["consensus", "synchronous", "quorum-last"])
def test_crash_trial_measures_an_outage_only_if_there_is_a_failover(key: str) -> None:
    needs = Needs()
    [candidate] = [entry for entry in candidates(needs) if entry.key == key]
    plan = read_scenario(scenario_tables(needs, candidate, CRASH), key, "the needs").plan
    side = analyse(simulate(plan, Family(candidate.side)).history)
    outage_ns, resolution_ns = (
        metric_value(side, f"write-outage{end}") for end in ("", "-resolution")
    )
    assert outage_ns is not None
    assert resolution_ns is not None
    assert outage_ns > 4 * resolution_ns if candidate.has_leader else outage_ns == 0


@pytest.mark.long
@pytest.mark.parametrize("key", ["consensus", "asynchronous", "leaders-last"])
def test_slow_node_delays_its_clients_even_if_a_write_waits_for_no_replica(key: str) -> None:
    design = design_of(Needs(), key)
    plan = read_scenario(scenario_tables(Needs(), design, SLOW), key, "the needs").plan
    history = simulate(plan, Family(design.side), load_only=True).history
    side = analyse(history)
    before, during = (metric_value(side, f"{when}-write-p99") for when in ("baseline", "fault"))
    assert before is not None
    assert during is not None
    assert 10 * before < during
    # Clients may avoid the node after two slow writes, of which the p99 is the faster one.
    slowest_ns = max((op.complete_ns or 0) - op.intended_ns for op in history.operations)
    assert before < SLOW_PAUSE_MS / 2 < slowest_ns / 1e6
    assert not metric_value(side, "leader-changes")


def test_run_with_queued_operations_gives_no_latency() -> None:
    trial = fake_trials(candidates(Needs())[0])[0]
    assert summarize_metric([trial], FAULT_FREE, "write-p50").value == 1.5
    on_time = trial.side.driver
    for driver in (replace(on_time, planned=10**7, sent=10**7), replace(on_time, sent=99)):
        late = replace(trial, side=replace(trial.side, driver=driver))
        assert summarize_metric([late], FAULT_FREE, "write-p50").value is None


def test_metric_is_the_median_over_seeds_and_links_to_its_run() -> None:
    trials = [fake_trials(candidates(Needs())[0])[0] for _ in range(5)]
    for trial, took_ms in zip(trials, (5, 1, 4, 2, 3), strict=True):
        trial.side.writes.p50_ms = took_ms
    summary = summarize_metric(trials, FAULT_FREE, "write-p50")
    assert (summary.value, summary.worst, summary.trial) == (3, 5, trials[4])


def test_every_product_has_settings_and_a_valid_test_command() -> None:
    keys = {candidate.key for candidate in candidates(Needs())}
    assert {key for system in load_products() for key in system.like} == keys
    for needs in (
        Needs(longest_outage_ns=10**12),
        Needs(regions=THREE_CONTINENTS, may_read_stale=True),
    ):
        for candidate in candidates(needs):
            for system in matching_products(needs, candidate):
                assert system.sources
                assert system.transactions or not candidate.has_leader
                assert system.ordering or not candidate.has_leader or candidate.copies == 1
                assert bool(system.model) == bool(system.outage_basis) == candidate.has_leader
                assert "{" not in recommended_settings(needs, system).replace("{ w:", "")
                arguments = product_test_command(needs, system).split()
                if arguments:
                    assert arguments[:2] == ["replication", "run"]
                    side, name = arguments[4], arguments[6]
                    changes = [f"cluster.{side}={name}", *arguments[8::2]]
                    backend = api.load_scenario(arguments[2], changes).plan.backends
                    assert name in [choice.name for choice in backend.values()]


def test_cassandra_is_not_offered_as_keeping_siblings() -> None:
    for needs in (Needs(), Needs(regions=THREE_CONTINENTS)):
        merging = [entry for entry in candidates(needs) if entry.settings.get("versions") == "dvv"]
        names = {system.name for entry in merging for system in matching_products(needs, entry)}
        assert names
        assert names <= {"Riak KV", "CouchDB"}


FIGURE = re.compile(r'<a href="([^"]+)/report.html" title="(.+?)">(.+?)</a>')


@pytest.mark.long
def test_every_number_on_the_page_matches_the_run_it_links_to(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def two_candidates(needs: Needs) -> tuple[Candidate, ...]:
        return candidates(needs)[::6]

    monkeypatch.setattr("replication.addons.decide.measure.candidates", two_candidates)
    monkeypatch.setattr("replication.addons.decide.recommend.candidates", two_candidates)
    monkeypatch.setattr("replication.addons.decide.trials.FAULT_SEEDS", 1)
    needs = Needs(
        regions=("Frankfurt", "Virginia"), reads_per_s=50, writes_per_s=50, keys=50, can_merge=True
    )
    progress: list[str] = []
    advice, path = run_trials(needs, tmp_path, progress.append, seed=3, workers=1)
    assert progress[0] == "comparing the designs: run 1 of 12"
    assert any(line.startswith("trying other requirements") for line in progress)
    text = path.read_text()
    figures = FIGURE.findall(text)
    assert len(figures) == 8 * 2
    names = [name for *_, name in (*REGIONAL_ROWS, *ROWS) for _ in advice.trials]
    for name, (folder, with_range, median) in zip(names, figures, strict=True):
        findings = run_directory.read_findings(path.parent / folder)
        [side] = findings.sides.values()
        assert format_metric(name, metric_value(side, name)) == median
        assert with_range.startswith(median)
    assert {entry.run.seed for entry in advice.trials[advice.advised]} == {3, 4, 5}
    assert all((path.parent / link).is_file() for link in re.findall(r'href="(\d.+?)"', text))
    output = printed(advice)
    assert "Its clients: no outage. Clients elsewhere: no writes until it healed." in output
    assert re.search(r"A write takes [\d.]+ ms from Frankfurt and [\d.]+ ms from Virginia", output)
    assert "Slow leader, paused for 100 ms of every 200: writes take" in output
    *lines, command = screen(advice).splitlines()
    assert len(lines) <= 30
    assert command.endswith(advice.latency_command)
    assert advice.traffic is not None
    assert (advice.traffic.value or 0) > 0
    assert [entry.verdict for entry in run_directory.list_runs(tmp_path)] == ["valid"]
    for scenario_path in re.findall(r"replication simulate (\S+) --seed 3", text):
        assert not any(note.is_warning for note in api.load_scenario(scenario_path).plan.notes)


def test_typed_answers_are_parsed_leniently() -> None:
    keys = {key.name: key for key in QUESTIONS}
    for name, text, expected in (
        ("regions", "Frankfurt, eu-west-1 and Tokyo", ["Frankfurt", "eu-west-1", "Tokyo"]),
        ("regions", "us-east eu-west", ["us-east", "eu-west"]),
        ("regions", "são paulo", ["São Paulo"]),
        ("regions", "", []),
        ("reads_per_s", "2,000", 2_000),
        ("reads_per_s", "10k", 10_000),
        ("reads_per_s", "0,750k", 750),
        ("reads_per_s", "12 000", 12_000),
        ("value_bytes", "0,500 KB", 512),
        ("longest_outage", "0,750 s", "0,750s"),
        ("writes_per_s", "400/s", 400),
        ("writes_per_s", "20.5", 20.5),
        ("writes_per_s", "20,5/s", 20.5),
        ("reads_per_s", "0,750", 0.75),
        ("value_bytes", "2 KB", 2_048),
        ("longest_outage", "1 minute", "1m"),
        ("longest_outage", "10 sec", "10s"),
        ("may_read_stale", "Yes", True),
        ("may_read_stale", "n", False),
    ):
        assert parse_typed_answer(keys[name], text) == expected, text
    for name, text, message in (
        ("regions", "Atlantis", "unknown region Atlantis. Built-in regions:"),
        ("reads_per_s", "2.000", "omit the dot, which is ambiguous"),
        ("keys", "0,750", "not a whole number"),
        ("value_bytes", "1,500 KB", "ambiguous"),
        ("longest_outage", "30", 'expected "30 s" or "30 minutes"'),
        ("longest_outage", "soon", "is not a duration"),
        ("may_read_stale", "maybe", "neither yes nor no"),
    ):
        with pytest.raises(ValueError, match=re.escape(message)):
            parse_typed_answer(keys[name], text)


@pytest.mark.parametrize(
    ("reads", "writes", "tested"), [("40", "20.5", 61), ("0", "0.1", 1), ('"1,5"', "2e1", 22)]
)
def test_rates_may_have_decimals(reads: str, writes: str, tested: int, tmp_path: Path) -> None:
    (tmp_path / "needs.toml").write_text(f"reads_per_s = {reads}\nwrites_per_s = {writes}\n")
    needs = read_needs(tmp_path / "needs.toml")
    assert (needs.writes_per_s, trial_rate(needs)) == (float(writes), tested)
    assert f" {float(writes):g} writes per second" in describe_workload(needs)
    check_simulatable(needs, candidates(needs)[:1], "needs.toml")


@pytest.mark.parametrize("rate", [-0.5, 1e308, 1e-320, float("nan"), "1.250"])
def test_an_impossible_or_ambiguous_rate_is_refused(rate: float | str) -> None:
    with pytest.raises(ConfigError, match="writes_per_s"):
        make_needs({"writes_per_s": rate}, "needs.toml")


def test_all_errors_in_a_file_are_reported_at_once() -> None:
    with pytest.raises(ConfigError) as caught:
        make_needs({"read_per_s": 1, "can_merge": "maybe", "w": 4, "longest_outage": "soon"}, "x")
    output = "\n".join(caught.value.problems)
    for message in ("did you mean", "neither yes nor no", "at most n = 3", "longest_outage"):
        assert message in output
    round_trips = {"oslo": {"paris": "30ms"}, "rome": {"paris": "20ms"}}
    with pytest.raises(ConfigError, match="no round-trip time between oslo and rome"):
        make_needs({"regions": ["oslo", "rome"], "round_trips": round_trips}, "x")
    assert "can_merge = false" in needs_toml()


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("value_bytes = 2_000_000", "value_bytes is 2,000,000, expected 0 to 1,048,576"),
        ("n = 5000", "n is 5,000, expected at most 1,000"),
        ('round_trips = { a = { b = "far" } }', "round_trips.a.b: "),
        ('round_trips = { a = { b = "10h" } }', "10h is too long, expected at most 2000ms"),
        (
            'regions = ["all", "b"]\nround_trips = { all = { b = "10ms" } }',
            "these requirements give a test scenario that cannot run",
        ),
    ],
)
def test_errors_name_the_users_file(tmp_path: Path, text: str, message: str) -> None:
    path = tmp_path / "mine.toml"
    path.write_text(text)
    with pytest.raises(ConfigError) as caught:
        run_trials(read_needs(path), tmp_path / "runs", pytest.fail, source=str(path))
    assert all(problem.startswith(f"{path}: ") for problem in caught.value.problems)
    assert message in caught.value.problems[0]
    assert not (tmp_path / "runs").exists()


def test_command_shows_progress_and_says_that_an_empty_file_gives_the_defaults(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def fake_decide(
        needs: Needs, runs: Path, on_progress: Callable[[str], None], **_: object
    ) -> tuple[Advice, Path]:
        for message in ("comparing: run 1 of 2", "comparing: run 2 of 2", "writing: 1 of 1"):
            on_progress(message)
        return advice_for(needs), runs

    monkeypatch.setattr("replication.addons.decide.measure.decide", fake_decide)
    monkeypatch.chdir(tmp_path)
    Path("empty.toml").touch()
    result = CliRunner().invoke(decide.decide_command, ["empty.toml"])
    assert result.stderr.splitlines() == [
        "empty.toml states no requirements, so the defaults are used.",
        "comparing: run 1 of 2",
        "writing: 1 of 1",
    ]
    assert "This advice is for the default requirements" in result.stdout


def test_custom_regions_keep_their_names() -> None:
    round_trips = {"frankfurt": {"virginia": "92ms"}}
    needs = make_needs({"regions": ["Frankfurt", "virginia"], "round_trips": round_trips}, "x")
    assert needs.regions == ("frankfurt", "virginia")
    assert needs.distances_ns["virginia", "frankfurt"] == 92_000_000


def test_answers_do_not_overwrite_a_file_of_the_user(tmp_path: Path) -> None:
    mine, text = tmp_path / "needs.toml", "# Agreed with the team\nreads_per_s = 77\n"
    mine.write_text(text)
    ask = click.command()(lambda: decide._prompt_for_requirements(mine))
    for region in ("Frankfurt", "Tokyo"):
        CliRunner().invoke(ask, input=f"{region}\n")
    saved = read_needs(tmp_path / "needs-2.toml")
    assert (mine.read_text(), saved.regions, saved.reads_per_s) == (text, ("Tokyo",), 77)


def test_invalid_answer_is_asked_again_and_valid_ones_are_saved(tmp_path: Path) -> None:
    saved = tmp_path / "runs" / "needs.toml"

    @click.command()
    def ask() -> None:
        decide._prompt_for_requirements(saved)

    typed = ["Atlantis", "Frankfurt, Virginia", "2,000", "400", "", "", "1", "1 minute"]
    answer = CliRunner().invoke(ask, input="\n".join([*typed, "no", "yes", "y", "n", "n", ""]))
    assert answer.exit_code == 0, answer.output
    assert "unknown region Atlantis" in answer.output
    assert 'expected "1 s" or "1 minutes"' in answer.output
    expected = Needs(("Frankfurt", "Virginia"), None, 2_000, 400, longest_outage_ns=60 * 10**9)
    assert read_needs(saved) == replace(expected, may_read_stale=True, can_merge=True)

    interrupted = CliRunner().invoke(
        ask, input="Tokyo\n"
    )  # the next call starts from the saved answers
    assert "Frankfurt, Virginia" in interrupted.output
    assert read_needs(saved).regions == ("Tokyo",)
    assert read_needs(saved).reads_per_s == 2_000


def test_the_example_has_whole_rates_without_decimals() -> None:
    assert repr(tomllib.loads(needs_toml())["reads_per_s"]) == "100"
