"""Reads from the calls of failing tests which service has stopped working."""

import itertools
import math
from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass

from shoal.cluster.calls.entries import ANSWERED, Call, Connection, Link, is_work, link_of
from shoal.trial.evidence.runs import FaultedRun, UserTestsResult
from shoal.trial.evidence.usual import CallKey, UsualCalls

SERIES_S, SERIES_MAX = 1.0, 8
"""After a fault, quick tests must keep passing for SERIES_S, or SERIES_MAX times."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Symptoms:
    """How the calls of a broken application differ from its usual calls."""

    failing: frozenset[Link]
    """The links whose callee fails, does not answer, or accepts no connection."""
    unreached: frozenset[Link]
    """The links whose caller tries to connect in vain."""
    silent: frozenset[Link]
    """The links that carry no successful call."""
    missing: frozenset[CallKey]
    """The kinds of call that do not succeed any more."""


def find_symptoms(
    runs: Sequence[UserTestsResult], connections: Sequence[Connection], usual: UsualCalls
) -> Symptoms:
    """Compare failed runs, and the connections that were opened during them, with the usual calls."""
    calls = [call for run in runs for call in run.calls]
    served = [call for call in calls if call.outcome == "ok" or usual.is_usual_answer(call)]
    working = {link_of(call) for call in served if call.answered is not None}
    accepted = {link_of(connection) for connection in connections if connection.is_accepted}
    unreached = {link_of(connection) for connection in connections} - accepted - working
    return Symptoms(
        failing=frozenset({link_of(call) for call in calls if usual.is_in_trouble(call)} | unreached),
        unreached=frozenset(unreached),
        silent=frozenset({link for link, _ in usual.regular} - working),
        missing=frozenset(usual.regular - set(map(usual.key_of, served))),
    )


def has_worked_after(hit: Call, run: UserTestsResult, usual: UsualCalls) -> bool:
    """Return whether a run shows the recovery from the fault of a call, so that no further run is needed.

    The link must have worked again, and every later request of the tests must have got its usual answer.
    """
    later = [request for request in run.requests if request.began > hit.began]
    is_explained = any(not usual.is_usual_answer(request) for request in run.requests_around(hit))
    if not all(map(usual.is_usual_answer, later)) or (run.problem and not (later and is_explained)):
        return False
    container = hit.connection.caller_container
    return any(
        call.began > hit.began and call.outcome == "ok" and is_work(call)
        for call in run.calls
        if (call.connection.caller_container, call.callee) == (container, hit.callee)
    )


def rank_suspects(
    services: Collection[str], symptoms: Symptoms, links: Collection[Link], targets: Collection[str]
) -> list[str]:
    """Order the services for restarts, the most likely culprit first. ``targets`` have had the fault.

    A target comes after its callers: its restart would also make a broken caller reconnect.
    """

    def rank(service: str) -> tuple[bool, ...]:
        own = [link for link in links if link.caller == service]
        to_targets = [link for link in own if link.callee in targets]
        fails = any(link.callee == service for link in symptoms.failing - symptoms.unreached)
        passes_failure_on = any(link in symptoms.failing and link not in to_targets for link in own)
        lacks_calls = any(link in own for link, _ in symptoms.missing)
        return (
            bool(own) and fails and not passes_failure_on,
            any(link in symptoms.silent for link in to_targets),
            bool(to_targets) and lacks_calls,
            bool(to_targets) and not any(link.callee == service for link in links),
            bool(to_targets),
            service in targets,
        )

    return sorted(services, key=rank, reverse=True)


def failure_signature(run: UserTestsResult, usual: UsualCalls) -> frozenset[object]:
    """Return what equal failures share: the failed tests, and the answers to requests at every tier."""
    awaited = {(site.link, site.kind) for site in usual.sites if site.is_awaited}
    calls = [*run.requests, *(call for call in run.calls if usual.key_of(call) in awaited)]
    answers = ((usual.key_of(call), call.outcome, call.status) for call in calls)
    return frozenset([*run.failed_tests, *answers])


def may_have_left_data(runs: Sequence[UserTestsResult]) -> bool:
    """Return whether a failed run may have written something that it then did not clean up."""
    return any(
        call.may_write and (call.outcome == "ok" or bool(call.fault))
        for run in runs
        if run.problem
        for call in run.calls
    )


def looks_like_open_breaker(
    run: UserTestsResult, opened: Sequence[Connection], usual: UsualCalls, targets: Collection[str]
) -> bool:
    """Return whether a service answers its requests without even trying to call one of the ``targets``."""
    answering = {call.callee for call in run.calls if call.outcome in ANSWERED}
    shunned = {link for link, _ in usual.regular - set(map(usual.key_of, run.calls))}
    failing = find_symptoms([run], opened, usual).failing
    return any(link.caller in answering and link.callee in targets for link in shunned - failing)


def last_expiry(calls: Iterable[Call], longest_s: float) -> float:
    """Return when the last key expires that these calls have given a lifetime of at most ``longest_s``."""
    expiries = (call.began + call.lifetime_s for call in calls if 0 < call.lifetime_s <= longest_s)
    return max(expiries, default=-math.inf)


def lifetime_of_blocking_key(faulted: FaultedRun, failed: UserTestsResult) -> float:
    """Return the lifetime of a key that a faulted run has left, and that a failed run asks for; else 0.

    Both runs have tried to give the key a lifetime, and neither has gone on to release it.
    """

    def unreleased(run: UserTestsResult) -> dict[int, Call]:
        arrived = (call for call in run.calls if call.outcome == "ok" or (call.fault and call.lifetime_s))
        last_writes = {call.key_digest: call for call in arrived if call.is_write and call.key_digest}
        return {key: call for key, call in last_writes.items() if call.lifetime_s}

    contended = unreleased(failed)
    for key, call in unreleased(faulted.run).items():
        is_refused = key in contended and contended[key].reply_digest != call.reply_digest
        if is_refused and call.began + call.lifetime_s > failed.began:
            return call.lifetime_s
    return 0.0


def consecutive_passes_needed(attempts: Sequence[UserTestsResult], took_s: float) -> int:
    """Return how many times in a row the tests must pass before the application counts as recovered.

    ``attempts`` are the test runs since the fault, and ``took_s`` is the usual duration of a run. A single
    pass proves little, because one of several replicas or pooled connections may still be broken.
    """
    has_relapsed = any(later.problem and not run.problem for run, later in itertools.pairwise(attempts))
    if has_relapsed or took_s * SERIES_MAX <= SERIES_S:
        return SERIES_MAX
    return max(2 if attempts else 1, int(SERIES_S / took_s))
