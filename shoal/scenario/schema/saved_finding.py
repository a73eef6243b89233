"""Defines the key `finding`, with which a scenario asserts a finding of `shoal try`."""

from shoal.scenario.schema.values import Seconds, Struct, seconds

OUTAGE_S, OUTAGE_S_MAX = 60.0, 1800.0
ANY_FAILURE = "fails"
ERROR_KINDS = (
    "stays-broken", "stale-address", "gives-up", "dead-connection", "start-order", "lasting-damage", "crash",
    "unsafe-retry", "false-success", "wrong-reply", "lost-job", "repeated-job",
)  # fmt: skip
WARNING_KINDS = (
    "half-done", "no-timeout", "retry-storm", "hidden-exit", "stale-connection", "idle-connection",
    "dropped-at-shutdown", "no-restart-policy",
)  # fmt: skip
FINDING_KINDS = (*ERROR_KINDS, *WARNING_KINDS)


class SavedFinding(Struct, frozen=True, kw_only=True):
    """A finding of `shoal try`. The scenario fails if the experiments and their controls confirm it again."""

    kind: str
    """Its kind, such as `unsafe-retry`, or `fails` for any failure of the tests."""
    service: str
    """The service at fault."""
    callee: str = ""
    """The service that it calls, if the finding concerns one link."""
    experiments: tuple[str, ...] = ()
    """The experiments' names, in running order."""
    tests_service: str = ""
    """The service in which the tests run (`--in`)."""
    test_report: str = ""
    """The JUnit file that the tests write (`--test-report`)."""
    outage: Seconds = seconds(OUTAGE_S)
    """The length of a long outage (`--outage`)."""
