"""Traffic is timed without the start of a process, and keeps to its rate or says that it has not."""

import json

import pytest

import shoal
from shoal.docker.deployment.commands import ContainerCommandRunner
from shoal.engines.simulator.play import play
from shoal.engines.simulator.testbed import SimulatedTestbed
from shoal.node.model.gaps import GapLog
from shoal.report.summary import summary
from shoal.runs.checks.parties import FailureCauseClassifier
from shoal.runs.checks.traffic_limits import judge_error_rate_and_latency
from shoal.runs.workload import traffic
from shoal.runs.workload.request_sender import RequestSender
from shoal.scenario.files.load import parse
from shoal.scenario.results.failure_ids import digest_of_report
from shoal.scenario.results.samples import Sample

PAIR = """
title: Rate
nodes: 1
networks: {app: {}}
containers:
  web: {on: node-1, network: app, image: nginx}
  client: {on: node-1, network: app}
"""
SLOW = "timeline: [{at: 0s, do: delay, delay: 100ms, containers: [client], to: [web], for: 90ms}]\n"
PINGS = "traffic: [{from: client, to: web, every: 1ms}]\nlasts: 100ms"


def rate_and_summary(text):
    scenario = parse(text)
    result = play(scenario).result
    return result.as_json()["traffic"][0]["rate"], "\n".join(summary(scenario, result))


def test_slow_answers_do_not_lower_the_rate():
    rate, told = rate_and_summary(PAIR + SLOW + PINGS)
    assert rate["due"] >= 100
    assert (rate["unsent"], rate["late"], "was not held" in told) == (0, 0, False)


def stall(monkeypatch, since, until):
    sleep_until = SimulatedTestbed.sleep_until

    async def oversleep(self, at):
        await sleep_until(self, until if since < at < until else at)

    monkeypatch.setattr(SimulatedTestbed, "sleep_until", oversleep)


def test_requests_for_which_shoal_is_far_too_late_are_reported_without_a_limit(monkeypatch):
    stall(monkeypatch, 0.5, 13.5)
    rate, told = rate_and_summary(PAIR + "traffic: [{from: client, to: web, every: 1s}]\nlasts: 14500ms")
    assert rate == {"due": 15, "unsent": 3, "late": 9}
    assert "the rate was not held: of 15 requests, 3 were not sent" in told


def test_requests_after_a_stall_are_sent_and_reported_as_late(monkeypatch):
    stall(monkeypatch, 0.205, 0.555)
    rate, told = rate_and_summary(PAIR + "traffic: [{from: client, to: web, every: 50ms}]\nlasts: 990ms")
    assert rate == {"due": 20, "unsent": 0, "late": 5}
    assert "of 20 requests, 5 were sent over 100 ms late" in told


@pytest.mark.parametrize(("wait_s", "word"), [(0.001, "failed"), (0.06, "undecided")])
def test_a_latency_that_a_late_host_can_explain_is_undecided(wait_s, word):
    (spec,) = parse(PAIR + "traffic: [{from: client, to: web, latency: {p50: 50ms}}]\nlasts: 1s").traffic
    samples = [Sample(traffic=0, at=0, took_s=0.1, ok=True, wait_s=wait_s)]
    finished = traffic.FinishedTrafficSamples(spec, samples)
    parties = FailureCauseClassifier((), GapLog, tests_programs=True)
    assert judge_error_rate_and_latency(finished, parties).word == word


# -- real containers ------------------------------------------------------------------------------

SERVER = """
import http.server, time
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        if self.path == "/slow":
            time.sleep(30)
        if self.path == "/mute":
            return
        places = {"/moved": "/", "/lost": "http://web/none", "/loop": "/loop", "/tls": "https://web:1/"}
        self.send_response(302 if self.path in places else 200)
        self.send_header("Location", places.get(self.path, ""))
        self.send_header("Content-Length", "9" if self.path == "/cut" else "0")
        self.end_headers()
http.server.ThreadingHTTPServer(("", 8000), Handler).serve_forever()
"""
FORMS = [
    *({"to": to} for to in ("web", "localhost", "nobody", "10.77.0.99")),
    *({"kind": "resolve", "to": to} for to in ("web", "nobody", "10.77.0.2")),
    *({"kind": "fetch", "to": to} for to in ("web", "web/none", "web:81", "nobody", "localhost:81")),
    *(
        {"kind": "fetch", "to": f"api:8000/{path}"}
        for path in ("moved", "lost", "loop", "cut", "mute", "slow")
    ),
    {"kind": "fetch", "to": "api:8000/moved", "status": 302},
    {"kind": "fetch", "to": "api:8000/cut", "status": 200},
    {"kind": "fetch", "to": "api:8000/mute", "status": 200},
    {"kind": "fetch", "to": "web", "method": "HEAD"},
    {"kind": "fetch", "to": "web/none", "body": "a=1", "status": 201},
    {"kind": "fetch", "to": "web:81", "method": "PUT"},
    {"from": "web", "kind": "fetch", "to": "localhost"},
    {"from": "agent", "to": "192.168.65.2"},
]
NEED_PROGRAMS = [
    {"kind": "fetch", "to": "https://web:1"},
    {"kind": "fetch", "to": "api:8000/tls"},
    {"kind": "fetch", "to": "me:secret@web"},
    {"from": "proxied", "kind": "fetch", "to": "nobody"},
]


def play_live(tmp_path, entries, **keys):
    on = {"on": "node-1", "network": "app"}
    scenario = {
        "title": "Forms",
        "nodes": 1,
        "networks": {"app": {"subnet": "10.77.0.0/24"}},
        "containers": {
            "web": {**on, "image": "nginx"},
            "api": {**on, "image": "python", "command": ["python", "-c", SERVER]},
            "client": on,
            "agent": {**on, "network": "host"},
            "proxied": {**on, "environment": {"http_proxy": "http://web"}},
        },
        "setup": [{"containers": ["client"], "command": ["wget", "-qO-", "api:8000"]}],
        "traffic": [
            {"from": "client", "may_stay_broken": True, "settle": "0s", **entry} for entry in entries
        ],
        **keys,
    }
    (tmp_path / "forms.yaml").write_text(json.dumps(scenario))
    return shoal.play(tmp_path / "forms.yaml", live=True)


@pytest.mark.long
@pytest.mark.slow
def test_a_host_gets_the_outcomes_that_commands_get(crun, namespaces, tmp_path, monkeypatch):
    entries, commands = [*FORMS, *NEED_PROGRAMS], set()
    run_command = RequestSender._run_command

    def outcomes():
        slow = {"every": "1h", "timeout": "3s", "may_lose": 9}
        result = play_live(tmp_path, [entry | slow for entry in entries], lasts="5s")
        samples = result.samples
        assert len(samples) == len(entries), result.verdict
        return {
            str(entries[one.traffic]): (one.ok, one.status, one.cause, digest_of_report("", one.said))
            for one in samples
        }, [one.said for one in sorted(samples, key=lambda one: one.traffic)]

    async def count_command(self, *arguments):
        commands.add(self.spec.name)
        return await run_command(self, *arguments)

    async def decline(self):
        self.uses_commands = True

    monkeypatch.setattr(RequestSender, "_run_command", count_command)
    by_host, said = outcomes()
    assert len(commands) == len(NEED_PROGRAMS), commands
    monkeypatch.setattr(RequestSender, "_send_by_host", decline)
    by_commands, expected = outcomes()
    assert by_host == by_commands, [pair for pair in zip(said, expected, strict=True) if len({*pair}) > 1]


@pytest.mark.long
@pytest.mark.slow
def test_traffic_follows_its_container_through_faults(crun, namespaces, tmp_path, monkeypatch):
    monkeypatch.delattr(ContainerCommandRunner, "overhead_s")  # no latency includes the start of a command
    timeline = [
        {"at": "1s", "do": "pause", "container": "client", "for": "1s"},
        {"at": "3s", "do": "kill", "container": "client", "for": "1s"},
    ]
    entry = {"kind": "fetch", "to": "web", "every": "50ms", "latency": {"p10": "900ms"}}
    samples = play_live(tmp_path, [entry], timeline=timeline, lasts="7s").samples
    said = " ".join(sample.said for sample in samples)
    assert "client is paused" in said
    assert "client is not running" in said
    assert samples[0].ok
    assert samples[-1].ok
