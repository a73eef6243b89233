"""Checks that the watches of a run got answers. automatic/watch_rules.py judges what they answered."""

from collections.abc import Iterator

from shoal.runs.checks.observations import RunObservations
from shoal.scenario.results.outcomes import CheckOutcome, Claim


def check_watches_answered(run: RunObservations) -> Iterator[CheckOutcome]:
    """Yield for each watch whether all its containers have answered, and all answers were recorded."""
    if run.is_cut:
        return
    for name in run.watches.specs:
        claim = Claim("gets answers", f"watch {name}")
        reasons = run.watches.describe_missing_answers(name)
        yield claim.unchecked(*reasons) if reasons else claim.held()
