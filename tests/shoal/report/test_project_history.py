"""What a result says about the services of a project, and about their answers."""

from shoal.docker.api.containers import ListedContainer
from shoal.docker.compose.outages import NO_HOST, parse_container_state, with_updated_state_and_outages
from shoal.report.summary import describe_service_outages
from shoal.report.traffic_table import describe_outcomes
from shoal.scenario.results.result import Sample, ServiceResult
from tests.support.measured import result_of


def after(*states: str) -> ServiceResult:
    service = ServiceResult(name="db", node="node-2", state="")
    for at, state in enumerate(states):
        service = with_updated_state_and_outages(service, state, at)
    return service


def test_a_service_is_down_until_it_is_healthy() -> None:
    starting = parse_container_state(
        ListedContainer(state="running", status="Up 1 second (health: starting)")
    )
    assert describe_service_outages(after("healthy", NO_HOST, starting, "healthy")) == (
        "db on node-2: down for 2.0 s, from 1.0 to 3.0 s (without its host); at the end: healthy"
    )


def test_an_outage_has_the_states_after_the_return_of_the_host() -> None:
    (outage,) = after("healthy", NO_HOST, "starting", "unhealthy", "healthy").outages
    assert (outage.why, outage.later) == (NO_HOST, ((2, "starting"), (3, "unhealthy")))


def test_an_http_error_is_an_answer() -> None:
    results = ((False, 503), (False, 0), (True, 0))
    samples = [
        Sample(traffic=0, at=at, took_s=0, ok=ok, status=status) for at, (ok, status) in enumerate(results)
    ]

    def summarize_request_outcomes(some):
        return describe_outcomes(result_of(some).traffic[0])

    assert summarize_request_outcomes(samples) == (
        "1 of 3 succeeded, 1 got HTTP 503, 1 got no answer; longest time without success: 2.0 s"
    )
    assert summarize_request_outcomes(samples[1:]) == "1 of 2 answered; longest time without an answer: 1.0 s"
    assert summarize_request_outcomes(samples[:2]).endswith("without success: at least 1.0 s")
