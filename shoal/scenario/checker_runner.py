"""The earlier names of invariant_runner.py."""

from shoal.scenario.invariant_runner import InvariantRunner, needs_events

__all__ = ["CheckerRunner", "needs_events"]
CheckerRunner = InvariantRunner
