"""Turns a request of `traffic` into a command or an order to a host, and what became of it into a sample."""

from shoal.docker.deployment.commands import last_line, wget_status
from shoal.docker.deployment.http_exchange import format_request, wrong_status
from shoal.docker.deployment.tracker import DockerClient
from shoal.node.model.timed_request import RequestFailure, TimedRequest
from shoal.scenario.results.samples import Failure
from shoal.scenario.schema.background import ScenarioTraffic
from shoal.system.machine.timeouts import NO_ANSWER
from shoal.testbed.failure_facts import FailureFacts
from shoal.testbed.interface import Outcome, command_failure

SAID_MAX = 200
"""How many characters of an error message are kept."""


def timed_request(spec: ScenarioTraffic, server: int) -> TimedRequest:
    """Return what a host must send to the server at this position in `to`."""
    if spec.kind != "fetch":
        return TimedRequest(kind=spec.kind, to=spec.targets[server])
    request = spec.http_request._replace(address=spec.targets[server])
    if not request.explicit_option_names:
        return TimedRequest(kind="fetch", to=request.url)
    message = format_request(request, keeps_connection=spec.keeps_connections)
    return TimedRequest(kind="fetch", to=request.url, message=message, statuses=(*request.good_statuses,))


async def run_request_command(
    docker: DockerClient, spec: ScenarioTraffic, server: int, timeout_s: float
) -> Outcome:
    """Send one request with a program in the client's container."""
    source, to = spec.source_containers[0], spec.targets[server]
    match spec.kind:
        case "ping":
            return await docker.ping(source, to, timeout_s)
        case "resolve":
            return await docker.resolve_dns_name(source, to, timeout_s)
        case "fetch":
            return await docker.send_http_request(source, spec.http_request._replace(address=to), timeout_s)


def describe_failure(spec: ScenarioTraffic, failure: RequestFailure | Outcome) -> Failure:
    """Return what a sample says about a failure. That is the same with and without a command."""
    outcome = failure if isinstance(failure, Outcome) else _as_outcome(spec, failure)
    facts = command_failure(outcome)
    return Failure(last_line(outcome.text)[:SAID_MAX], outcome.status, facts.cause, facts.is_unknown)


def _as_outcome(spec: ScenarioTraffic, failure: RequestFailure) -> Outcome:
    match failure.kind:
        case "error":
            return Outcome(1, failure.text, status=wget_status(failure.text))
        case "status":
            error = wrong_status(spec.http_request, failure.text)
            return Outcome(1, str(error), status=error.status)
        case "paused":
            source = spec.source_containers[0]
            return Outcome(-1, f"Container {source} is paused, unpause the container before exec")
        case _:
            return Outcome(-1, f"{NO_ANSWER} {spec.timeout_s:g} s", facts=FailureFacts("timeout"))
