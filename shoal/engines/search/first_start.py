"""Tests whether a failure needs a power failure just after the very first start."""

from collections.abc import Callable

from msgspec.structs import replace

from shoal.scenario.results.causes import harm_of
from shoal.scenario.results.failure_ids import broad_id
from shoal.scenario.results.first_start import with_first_start_decided
from shoal.scenario.results.result import Result
from shoal.scenario.schema.variant import FaultSelection


def with_control_on_installed_system(result: Result, play: Callable[[FaultSelection], Result]) -> Result:
    """Play the same faults on an installed system, if the first finding may be due to the first start."""
    finding = result.verdict.findings[0]
    harm = harm_of(finding)
    if not harm.first_start_files:
        return result
    steps = harm.steps or [fault.step for fault in result.faults if fault.at <= harm.until]
    control = play(replace(FaultSelection.of(range(max(steps) + 1), harm.seen_at), is_installed=True))
    if control.passed:
        return with_first_start_decided(result, is_needed=True)
    if broad_id(finding) in map(broad_id, control.verdict.findings):
        return with_first_start_decided(result, is_needed=False)
    return result
