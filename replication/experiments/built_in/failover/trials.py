"""Tries the usual remedies for the missed limits of a failover report, in the simulator.

A trial is the report of the command that the page offers, cut down to the row that missed and the
row without a fault. It has the same seeds, so the whole report repeats its figure. A trial ends as
soon as its runs show that the change will not be offered, because further runs can only be worse.
"""

from collections.abc import Callable, Hashable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property

from replication.checker.findings import Verdict
from replication.errors import ConfigError, ReplicationError
from replication.experiments.batch.execute import Batch, Simulation
from replication.experiments.batch.options import RunOptions
from replication.experiments.batch.runs import PlannedRun, format_reproduce_command
from replication.experiments.built_in.failover.cases import fault_name, plan_report
from replication.experiments.built_in.failover.cells import build_cells
from replication.experiments.built_in.failover.remedies import Change, usual_changes
from replication.experiments.built_in.failover.verdicts import Answer, build_answers
from replication.experiments.built_in.shared import limits
from replication.experiments.built_in.shared.certainty import requests_to_meet, severity
from replication.experiments.built_in.shared.execute import planned_run
from replication.experiments.built_in.shared.figures import observe
from replication.experiments.built_in.shared.help_section import describe_costs
from replication.experiments.built_in.shared.planning import is_simulatable
from replication.experiments.built_in.shared.records import (
    SLOW_NETWORK_NS,
    Effect,
    Fault,
    Help,
    Job,
    Judgement,
    Limit,
    Remedy,
    Report,
    Run,
)
from replication.experiments.built_in.shared.setup import Setup, column_options
from replication.experiments.built_in.shared.timing import Experiment
from replication.experiments.built_in.shared.verdicts import Evidence
from replication.plan.faults import TargetRole
from replication.plan.load import overridden_settings
from replication.plan.units import duration_text, toml_value
from replication.plan.validation.model_limits import model_refusal
from replication.protocol import SECOND_NS

_OFFERED_MAX = 2  # for each miss
_NO_FAULT = Fault(Effect.NONE)
_Runs = dict[Hashable, Run]  # the trials of one column share these, above all those without a fault
_TRANSFER_CAVEAT = (
    "That needs an operator or a monitor, because a slow leader is not replaced, so the limit "
    "stays missed."
)


def find_help(
    report: Report,
    experiments: Sequence[Experiment],
    options: RunOptions,
    on_trial: Callable[[str], None],
) -> Iterator[Help]:
    """Yield the remedies of each column's misses, row by row."""
    for column, answer in enumerate(build_answers(report, build_cells(report))):
        own = [each for each in experiments if each.case.column == column]
        if not is_simulatable(own[0].setup):
            continue
        of_column, finished = column_options(options, own[0].setup), _Runs()
        for fault, missed in _misses_by_fault(answer).items():
            search = _Search(of_column, own, answer, fault, report, finished)
            yield search.run(column, missed, on_trial)


def _misses_by_fault(answer: Answer) -> dict[Fault, list[Limit]]:
    """Return each missed limit under the row without a fault if it missed there, or its worst.

    Few changes help against a slow network, so that row does not hide the worst of the others.
    """
    misses: dict[Fault, list[Limit]] = {}
    for limit, result in answer.results.items():
        rows = [(row, each) for row, each in answer.row_evidence(limit).items() if _is_miss(each)]
        rows.sort(key=lambda each: (each[1].is_without_fault, severity(each[1].judgement)))
        faults = [row.fault for row, _ in rows]
        if not faults and result.verdict is Verdict.VIOLATED:
            faults = [_NO_FAULT]
        others = [
            each for each in faults if each.effect is not Effect.SLOW and not limit.is_on_data
        ]
        for fault in dict.fromkeys([*others[-1:], *faults[-1:]]):
            misses.setdefault(fault, []).append(limit)
    return misses


def _is_miss(evidence: Evidence) -> bool:
    """Return whether a row misses a limit, or stays too close to it even in a large sample."""
    sample = evidence.judgement.sample
    is_too_close = sample is not None and sample.total >= requests_to_meet(sample.allowed)
    if evidence.verdict is Verdict.UNKNOWN:
        return is_too_close and not evidence.is_accepted and evidence.is_without_fault
    return evidence.verdict is Verdict.VIOLATED and not evidence.is_accepted


def _simulate(experiment: Experiment, job: Job) -> Run:
    finished, family = list[Simulation](), experiment.setup.family
    batch = Batch(None, workers=1, on_simulation=finished.append)
    findings = batch.execute_one(planned_run(experiment, job, real=False))
    if problems := findings.sides[family].problems:
        raise ReplicationError(problems[0])
    history = finished[0].histories[family]
    return observe(experiment.case, experiment.setup.limits, findings, history, job)


@dataclass(frozen=True)
class _Search:
    """The trials for the misses of one column in one row."""

    options: RunOptions  # of a report with only this column
    experiments: Sequence[Experiment]
    answer: Answer
    fault: Fault
    report: Report
    finished: _Runs

    @property
    def _setup(self) -> Setup:
        return self.experiments[0].setup

    def _options_with(self, overrides: Sequence[str]) -> RunOptions:
        """Return the options with further overrides, and without those that they replace."""
        plan = self._setup.plan
        replaced = {*overridden_settings(plan, overrides)}
        earlier = {each: overridden_settings(plan, [each]) for each in self.options.overrides}
        kept = [each for each, paths in earlier.items() if not (paths and replaced >= {*paths})]
        return replace(self.options, overrides=[*kept, *overrides])

    def _try(self, overrides: Sequence[str], wanted: Sequence[Limit]) -> Iterator[Answer]:
        """Yield the answer after each case, with as many runs as the ``wanted`` limits need."""
        options = self._options_with(overrides)
        options = replace(options, command="simulate", faults=[fault_name(self.fault)])
        report, experiments = plan_report(options)
        all_limits = report.columns[0].limits
        needs_samples = not all(limits.is_steady(each) or each.is_on_data for each in wanted)
        # While other limits stay missed, the whole report spares a fault its longest runs too.
        results = self.answer.results.items()
        missed = [k for k, each in results if each.verdict is Verdict.VIOLATED and k not in wanted]
        for planned in experiments:
            # Outside of the row that missed, a run only has to show whether the change does harm.
            resolved = wanted if planned.case.fault == self.fault else ()
            ignored = [limit for limit in all_limits if limit not in resolved]
            each = replace(planned, ignored=ignored, attempts_max=2)
            while jobs := [
                job
                for job in each.missing_runs(real=False, missed=missed)
                if job.steady_ns or needs_samples
            ]:
                for job in jobs:
                    key = *overrides, each.case.id, job
                    if key not in self.finished:
                        self.finished[key] = _simulate(each, job)
                    each.case.add(self.finished[key])
            yield build_answers(report, build_cells(report))[0]

    def _try_unless_useless(
        self, overrides: Sequence[str], best: Mapping[Limit, Judgement | None]
    ) -> Answer | None:
        """Return the answer with a change; None if it does harm or improves on none of ``best``."""
        for trial in self._try(overrides, [*best]):
            found = {limit: self._judgement(trial, limit) for limit in best}
            is_useless = all(
                own and other and own.verdict is Verdict.VIOLATED and not _is_closer(own, other)
                for own, other in zip(found.values(), best.values(), strict=True)
            )
            if is_useless or self._does_harm(trial):
                return None
        return None if any(cell.gaps for cell in trial.cells) else trial

    @cached_property
    def _baseline(self) -> Answer:
        """The simulated figures without a change, because measured ones are not comparable."""
        if self.report.is_simulated:
            return self.answer
        *_, answer = self._try([], self.answer.column.limits)
        return answer

    def _judgement(self, answer: Answer, limit: Limit) -> Judgement | None:
        """Return the judgement of a limit in this row, or for data that of the guarantee too."""
        if limit not in answer.results:
            return None
        if limit.is_on_data:
            return answer.results[limit].deciding[0].judgement
        rows = answer.judgements(limit).items()
        return max((j for row, j in rows if row.fault == self.fault), key=severity, default=None)

    def run(self, column: int, missed: Sequence[Limit], on_trial: Callable[[str], None]) -> Help:
        offered = dict.fromkeys(missed, 0)
        remedies, tried = [*self._move_leadership(missed)], 0
        closest: dict[Limit, tuple[Judgement, Remedy]] = {}
        for limit in (each.limit for remedy in remedies for each in remedy.judgements):
            offered[limit] += 1
        for change, suited in usual_changes(self._setup, missed):
            if not (wanted := [limit for limit in suited if offered[limit] < _OFFERED_MAX]):
                continue
            on_trial(f"{self.answer.column.title}, remedy: {change.action}")
            best = {
                each: closest[each][0] if each in closest else self._judgement(self._baseline, each)
                for each in wanted
            }
            try:
                trial = self._try_unless_useless(change.overrides, best)
            except ReplicationError:  # the setup refuses the change, or a node fails with it
                continue
            tried += 1
            if trial is None:
                continue
            judgements = [*filter(None, (self._judgement(trial, limit) for limit in wanted))]
            remedy = self._describe(change, trial)
            if met := [each for each in judgements if each.verdict is Verdict.VALID]:
                remedies.append(replace(remedy, judgements=met))
            for each in judgements:
                offered[each.limit] += each.verdict is Verdict.VALID
                if (other := best[each.limit]) and _is_closer(each, other):
                    closest[each.limit] = each, remedy
        nearly: dict[str, Remedy] = {}
        for judgement, remedy in (each for limit, each in closest.items() if not offered[limit]):
            earlier = nearly.get(remedy.command, remedy).judgements
            nearly[remedy.command] = replace(remedy, judgements=[*earlier, judgement])
        before = [*filter(None, (self._judgement(self.answer, limit) for limit in missed))]
        circumstance = self.answer.results[missed[0]].deciding[0].circumstance
        if any(not limit.is_on_data for limit in missed) or self.fault != _NO_FAULT:
            circumstance = self.fault.circumstance
        elif len(missed) > 1:
            circumstance = ""
        return Help(column, circumstance, before, [*remedies, *nearly.values()], tried)

    def _does_harm(self, trial: Answer) -> bool:
        """Return whether a change misses a limit that was not missed."""
        if any(run.verdict is Verdict.VIOLATED for _, run in trial.runs):
            return True
        kept = (
            k for k, each in self.answer.results.items() if each.verdict is not Verdict.VIOLATED
        )
        return any(
            k in trial.results and trial.results[k].verdict is Verdict.VIOLATED for k in kept
        )

    def _describe(self, change: Change, trial: Answer) -> Remedy:
        costs = describe_costs(self._baseline, trial, self._baseline.medians_ms, trial.medians_ms)
        options = self._options_with(change.overrides)
        return Remedy(
            change.action, [], [*costs, *filter(None, [change.caveat])], options.command_line
        )

    def _move_leadership(self, missed: Sequence[Limit]) -> Iterator[Remedy]:
        """Yield the result of the slow row if an operator moves the leadership after a second."""
        rows = (each for each in self.experiments if each.case.fault == self.fault)
        slow = next((each for each in rows if each.target.selector == TargetRole.LEADER), None)
        setup = self._setup
        if self.fault.effect is not Effect.SLOW or not (slow and setup.promises.has_leader):
            return
        start_ns = slow.fault_start_ns(real=False)
        steady_start_ns = start_ns + SECOND_NS + slow.transition_ns(real=False)
        delay = {"kind": "delay", "delay": duration_text(SLOW_NETWORK_NS), "target": "leader"}
        faults = [
            delay | {"at": duration_text(start_ns)},
            {"kind": "transfer", "at": duration_text(start_ns + SECOND_NS)},
        ]
        overrides = [
            f"run.warmup={duration_text(steady_start_ns)}",
            f"run.duration={duration_text(steady_start_ns + slow.steady_ns(real=False))}",
            f"fault={toml_value(faults)}",
        ]
        try:
            scenario = setup.compile_file(overrides)
        except ConfigError:
            return
        if model_refusal(scenario.plan, setup.family):
            return
        seed = slow.usual_seeds(real=False)[0]
        run = PlannedRun(scenario, seed, [setup.family], detailed=False, wanted=())
        [side] = Batch(None, workers=1).execute_one(run).sides.values()
        steady = (limit for limit in setup.limits if limits.is_steady(limit))
        judgements = [*filter(None, (limits.judge_limit(limit, side) for limit in steady))]
        if any(e.verdict is Verdict.VIOLATED and e.limit not in missed for e in judgements):
            return
        if met := [e for e in judgements if e.limit in missed and e.verdict is Verdict.VALID]:
            command = format_reproduce_command("simulate", scenario, [setup.family], str(seed))
            yield Remedy(
                "Move the leadership away", met, [_TRANSFER_CAVEAT], command, tests_all_faults=False
            )


def _is_closer(judgement: Judgement, best: Judgement) -> bool:
    """Return whether a judgement has a better verdict, or a figure that is visibly better."""
    if judgement.verdict is not best.verdict:
        return severity(judgement)[0] < severity(best)[0]
    return judgement.figure != best.figure and severity(judgement) < severity(best)
