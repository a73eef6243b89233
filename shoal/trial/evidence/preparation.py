"""Finds the services in which the tests only prepare their requests, as with a wait for a database."""

from __future__ import annotations

from shoal.trial.evidence.runs import UserTestsResult


def count_preparing_execs(run: UserTestsResult) -> dict[str, int]:
    """Return how many commands in each service have ended before the last request from elsewhere."""
    counts = {}
    for service in {command.service for command in run.execs}:
        own = [command for command in run.execs if command.service == service]
        from_elsewhere = (
            request.began
            for request in run.requests
            if not any(command.began <= request.began <= command.ended for command in own)
        )
        last = max(from_elsewhere, default=run.began)
        if count := sum(command.ended < last for command in own):
            counts[service] = count
    return counts
