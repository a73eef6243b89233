"""HTTP requests with a method, a body and a status; the limits and the figures of traffic."""

import random

import pytest
from msgspec.structs import replace

import shoal
from shoal.docker.deployment.http_exchange import WrongResponse, check_response
from shoal.engines.simulator.play import play
from shoal.node.model.gaps import GapLog
from shoal.report.summary import summary
from shoal.runs.checks.parties import FailureCauseClassifier
from shoal.runs.checks.traffic_limits import judge_error_rate_and_latency
from shoal.runs.observers.slowdowns import InfrastructureSlowdown
from shoal.runs.workload.traffic import FinishedTrafficSamples
from shoal.scenario.files.load import ScenarioError, parse
from shoal.scenario.files.write import scenario_to_yaml
from shoal.scenario.results.fault_effects import FaultEffect
from shoal.scenario.results.samples import Sample
from shoal.scenario.schema.http_request import HttpRequest
from tests.support.measured import result_of

SWARM = """
title: Requests
nodes: 1
networks: {app: {}}
containers:
  web: {on: node-1, network: app, image: nginx}
  client: {on: node-1, network: app}
"""
CUT = "{at: 1.9s, do: partition, containers: [client], to: [web], for: 1s}"
SLOW = "{at: 1.9s, do: delay, delay: 20ms, containers: [client], to: [web], for: 1s}"
BODY = '{"name": "Zoë \\n $HOME `id` \'%s\'"}'
SERVER = f"""
import http.server, select
class Handler(http.server.BaseHTTPRequestHandler):
    def do_PUT(self):
        body = self.rfile.read(int(self.headers["Content-Length"])).decode()
        is_half_closed = bool(select.select([self.connection], [], [], 0.05)[0])
        seen = self.path, self.headers["Content-Type"], body, is_half_closed
        self.send_response(201 if seen == ("/a%20b?c=1", "application/json", {BODY!r}, False) else 422)
        self.send_header("Content-Length", "4")
        self.end_headers()
        self.wfile.write(b"\\xff\\r\\n.")
http.server.ThreadingHTTPServer(("", 8000), Handler).serve_forever()
"""


def scenario_of(keys, step=""):
    traffic = f"{{from: client, kind: fetch, every: 250ms, timeout: 200ms, {keys}}}"
    return parse(f"{SWARM}traffic: [{traffic}]\ntimeline: [{step}]\nlasts: 4.9s")


@pytest.mark.parametrize(
    ("keys", "step", "word", "text"),
    [
        ("to: web/none, method: DELETE, status: [204, 404], may_lose: 0", "", "passed", "DELETE web/none"),
        ("to: web, body: a=1, status: 201, may_lose: 0", "", "failed", "HTTP/1.1 200 OK, not 201"),
        ("to: web/none, method: PUT, may_lose: 0%", "", "failed", "20 got HTTP 404"),
        ("to: web, method: HEAD, may_lose: 20%", CUT, "passed", "16 of 20 answered"),
        ("to: web, may_lose: 19.9%", CUT, "failed", "4 of 20 requests failed (20%), and only 19.9% may"),
        ("to: web, latency: {p80: 30ms}", SLOW, "passed", "20 of 20 answered"),
        ("to: web, latency: {p50: 30ms, p81: 30ms}", SLOW, "failed", "p81 of 20 requests is"),
        ("to: 'web:81', latency: {p95: 30ms}", "", "undecided", "no request succeeded"),
    ],
)
def test_a_request_and_its_limits(keys, step, word, text):
    scenario = scenario_of(keys, step)
    result = play(scenario).result
    assert text in "\n".join(summary(scenario, result))
    assert result.verdict.word == word
    assert parse(scenario_to_yaml(scenario)) == scenario


def put_arrives_unchanged(swarm):
    swarm.create_network("app")
    swarm.run("web", "python", "-c", SERVER, image="python", network="app")
    swarm.run("client", "sleep", "600", network="app")
    request = {"from": "client", "fetches": "web:8000/a b?c=1", "method": "PUT", "within": "60s"}
    swarm.do("expect", **request, body=BODY, status=201)
    swarm.do("expect", **request, body="other", status=422)


@pytest.mark.slow
def test_a_simulated_server_gets_the_request_unchanged():
    with shoal.simulated(nodes=1) as swarm:
        put_arrives_unchanged(swarm)


@pytest.mark.long
@pytest.mark.slow
def test_a_real_server_gets_the_request_unchanged(crun, namespaces):
    with shoal.live(nodes=1) as swarm:
        put_arrives_unchanged(swarm)


def test_a_script_has_the_limits():
    def script():
        with shoal.simulated(nodes=1) as swarm:
            swarm.run("web", image="nginx")
            swarm.traffic("web", "localhost", kind="fetch", status=201, may_lose="5%", latency={"p95": "9ms"})
            swarm.sleep(2)

    with pytest.raises(AssertionError, match=r"\(100%\), and only 5% may"):
        script()


@pytest.mark.parametrize(
    ("keys", "message"),
    [
        ("to: web, may_lose: 101%", "a percentage up to 100"),
        ("to: web, latency: {p0: 1ms}", "is no percentile"),
        ("to: web, latency: {p95: 1s}", "choose a longer timeout"),
        ("to: web, status: 99", "from 200 to 599"),
        ("to: 'https://web', method: PUT", "without https"),
        ("to: 'web:x', method: PUT", "needs an address"),
    ],
)
def test_what_cannot_work_is_refused(keys, message):
    with pytest.raises(ScenarioError, match=message):
        scenario_of(keys)


@pytest.mark.parametrize(
    "response",
    [
        "HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\nabc",
        "HTTP/1.1 100 Go\r\n\r\nHTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1\r\na\r\n0\r\n\r\n",
    ],
)
def test_only_a_whole_response_is_a_success(response):
    for ending in ("", "cat: read error: Connection reset by peer\n"):
        check_response(HttpRequest("web", "PUT"), response + ending)
        for length in range(len(response)):
            with pytest.raises(WrongResponse):
                check_response(HttpRequest("web", "PUT"), response[:length] + ending)


def test_a_limit_blames_the_user_only_for_what_is_certain():
    spec = scenario_of("to: web, latency: {p90: 50ms}").traffic[0]
    samples = [Sample(traffic=0, at=at, took_s=0.01 if at % 5 else 0.1, ok=True) for at in range(100)]

    def word(busy_s=0, **fields):
        parties = FailureCauseClassifier((), GapLog, tests_programs=True)
        parties.slowdowns.record(
            InfrastructureSlowdown(0, busy_s, "the machine was busy", "try again", is_load=True)
        )
        return judge_error_rate_and_latency(FinishedTrafficSamples(spec, samples, **fields), parties).word

    assert word() == word(busy_s=10) == word(overhead_s=0.04) == "failed"
    assert word(busy_s=50) == word(overhead_s=0.06) == word(unsent=100) == word(is_cut=True) == "undecided"


def test_each_request_counts_in_its_phase():
    samples = [
        Sample(traffic=0, at=100 * phase + n - 1, took_s=(100 * phase + n) / 1000, ok=n > phase)
        for phase in range(5)
        for n in range(1, 101)
    ]
    random.Random(0).shuffle(samples)
    faults = [
        FaultEffect(step=at, what="cut", at=at, ended=at + 100, unit="packet", matched=1, hits=1)
        for at in (100, 300)
    ]
    first, second = result_of(samples, faults).traffic[0].faults
    assert first.after == second.before
    for phase, figures in enumerate((first.before, first.during, first.after, second.during, second.after)):
        assert (figures.requests, figures.error_rate) == (100, phase / 100)
        assert [figures.p50_s, figures.p95_s, figures.p99_s] == [
            (100 * phase + n) / 1000 for n in (50, 95, 99)
        ]
    (caught,) = result_of([replace(samples[0], at=99, took_s=2)], faults[:1]).traffic[0].faults
    assert (caught.before, caught.during.requests, caught.after) == (None, 1, None)


def test_the_terminal_and_the_json_have_the_figures():
    scenario = scenario_of("to: web", CUT)
    result = play(scenario).result
    assert "during 4 100% 200 ms 200 ms 200 ms" in " ".join("\n".join(summary(scenario, result)).split())
    (fault,) = result.as_json()["traffic"][0]["faults"]
    assert [fault[phase]["error_rate"] for phase in ("before", "during", "after")] == [0, 1, 0]
