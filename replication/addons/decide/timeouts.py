"""Finds the products that miss only the outage limit, and a shorter timeout that meets it."""

from collections.abc import Iterator
from dataclasses import replace

from replication.addons.decide.candidates import (
    HEARTBEATS_PER_ELECTION,
    Candidate,
    longest_round_trip_ms,
)
from replication.addons.decide.figures import design_losses, design_outages, trial_outages
from replication.addons.decide.needs import Needs
from replication.addons.decide.products import Product, Timeout
from replication.addons.decide.recommend import Advice, ShorterTimeout, TrialSource
from replication.addons.decide.requirements import OUTAGE_KEY, Option, evaluate_requirements
from replication.backends.models import load_models
from replication.protocol import MILLISECOND_NS

_DESIGN_SETTINGS = ("mode", "default_read", "priority")  # they follow from the requirements


def find_shorter_timeouts(advice: Advice, source: TrialSource) -> list[ShorterTimeout]:
    """Return each product's longest timeout that meets all requirements, if its default does not.

    The timeout's derived outage must be within the limit, and so must the worst one in the trials
    of the product's model, which ``source`` runs.
    """
    needs = advice.work
    found: dict[str, ShorterTimeout] = {}
    for design, options in advice.options.items():
        for option in options:
            if option.name in found or _missed_keys(needs, design, option) != [OUTAGE_KEY]:
                continue
            if shorter := next(_verified_timeouts(needs, design, option, source), None):
                found[option.name] = shorter
    return [found[name] for name in sorted(found, key=str.casefold)]


def model_with_timeout(design: Candidate, product: Product, timeout: Timeout) -> Candidate:
    """Return the model of ``product``, configured as ``design``, with a shorter ``timeout``."""
    kept = {name: design.settings[name] for name in _DESIGN_SETTINGS if name in design.settings}
    return replace(
        design,
        key=f"{design.key}-{product.model}",
        name=f"Model of {product.name} with {timeout.set}",
        settings={**load_models()[product.model].presets, **kept, **timeout.model},
        failover_ms=timeout.outage_ms,
    )


def _verified_timeouts(
    needs: Needs, design: Candidate, option: Option, source: TrialSource
) -> Iterator[ShorterTimeout]:
    assert option.product is not None, "without one, it would miss another requirement"
    # As with the default timeouts, the distance between the regions sets a lower bound.
    least_ms = HEARTBEATS_PER_ELECTION * longest_round_trip_ms(needs)
    for timeout in option.product.timeouts:
        is_too_slow = timeout.outage_ms * MILLISECOND_NS > needs.longest_outage_ns
        if is_too_slow or timeout.timeout_ms < least_ms:
            continue
        model = model_with_timeout(design, option.product, timeout)
        trials = source(needs, [model])
        if trials is None:
            return
        outages = [*trial_outages(needs, model, trials[model]), *design_outages(needs, model)]
        losses = [*option.losses, *design_losses(needs, model, trials[model])]
        tried = replace(option, outages=outages, losses=losses)
        if not _missed_keys(needs, design, tried):
            yield ShorterTimeout(tried, timeout, trials[model])


def _missed_keys(needs: Needs, design: Candidate, option: Option) -> list[str]:
    stated = evaluate_requirements(needs, {design: option})
    return [need.key for need in stated if need.is_required and not need.met_by[design]]
