"""Finds the services in which the tests only prepare their requests, as with a wait for a database.

An outage of such a service begins after those commands. Otherwise the tests would never reach a request.
"""

from shoal.trial.evidence.runs import UserTestsResult


def count_preparing_execs(run: UserTestsResult) -> dict[str, int]:
    """Return the number of commands in each service after which the tests make most of their requests."""
    counts = {}
    for service in {command.service for command in run.execs}:
        own = [command for command in run.execs if command.service == service]
        from_elsewhere = [
            request.began
            for request in run.requests
            if not any(command.began <= request.began <= command.ended for command in own)
        ]
        ends = [command.ended for command in own if from_elsewhere and command.ended < from_elsewhere[-1]]
        if ends and 2 * sum(began > max(ends) for began in from_elsewhere) >= len(from_elsewhere):
            counts[service] = len(ends)
    return counts
