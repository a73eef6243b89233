"""Decides whether a run on virtual time draws its latencies from its seed, or keeps the network as written.

A search draws them, because that reorders events and exposes races. A measurement must not.
"""

from msgspec.structs import replace

from shoal.scenario.schema.model import Scenario


def for_single_run(scenario: Scenario, wanted: bool | None = None) -> Scenario:
    """Return the scenario for one seed by itself, which draws only if it is ``wanted`` or has `chaos`."""
    return _decided(scenario, wanted, default=bool(scenario.chaos))


def for_search(scenario: Scenario, wanted: bool | None = None) -> Scenario:
    """Return the scenario for a search over seeds, which draws unless the user says otherwise."""
    return _decided(scenario, wanted, default=True)


def for_repetition(scenario: Scenario) -> Scenario:
    """Return the scenario for the repetitions of a measurement, which never draw."""
    return replace(scenario, random_latencies=False)


def draws_latencies(scenario: Scenario, seed: int) -> bool:
    """Return whether a seed draws. Labs, incidents and `shoal try` decide nothing, and so are searches."""
    return seed != 0 and scenario.random_latencies is not False


def _decided(scenario: Scenario, wanted: bool | None, *, default: bool) -> Scenario:
    if wanted is None:
        wanted = default if scenario.random_latencies is None else scenario.random_latencies
    return replace(scenario, random_latencies=wanted)
