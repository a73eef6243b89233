"""On virtual time, a limit on latency is undecided if the programs' computing could break it."""

import json
import random

import pytest

from shoal.engines.simulator.play import play
from shoal.scenario.files.load import parse
from shoal.scenario.results.outcomes import Claim
from shoal.scenario.results.samples import Sample, Samples
from shoal.testbed.computing import ComputingLog, TimeLimit

WORK = "hashlib.pbkdf2_hmac('sha256', b'a', b'b', 100_000)"
"""It needs between 5 ms and a second on any processor."""
SERVER = f"""
import hashlib, http.server
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        {WORK}
        self.send_response(200)
        self.end_headers()
http.server.HTTPServer(("", 8000), Handler).serve_forever()
"""


def scenario_of(keys, step=""):
    return parse(f"""
title: Logins
nodes: 1
networks: {{app: {{}}}}
containers:
  web: {{on: node-1, network: app, image: python, command: [python, -c, {json.dumps(SERVER)}]}}
  client: {{on: node-1, network: app}}
setup: [{{containers: [client], command: [wget, -qO-, "web:8000"]}}]
traffic: [{{from: client, kind: fetch, to: "web:8000", every: 2s, {keys}}}]
timeline: [{step}]
lasts: 3s
""")


COMMAND = (
    f'{{at: 1s, do: exec, container: web, command: [python, -c, "import hashlib; {WORK}"], timeout: 3ms}}'
)
DELAY = "{at: 0s, do: delay, delay: 20ms, containers: [client], for: 3s}"


@pytest.mark.slow
@pytest.mark.long
@pytest.mark.parametrize(
    ("keys", "step", "word", "text"),
    [
        ("latency: {p95: 3ms}", "", "undecided", "with which p95 could be"),
        ("timeout: 3ms, may_lose: 0", "", "undecided", "and their `timeout` is 3 ms"),
        ("timeout: 1s", COMMAND, "undecided", "and its `timeout` is 3 ms"),
        ("latency: {p95: 3ms}", DELAY, "failed", "and the limit is 3 ms"),
        ("timeout: 9s, may_lose: 0, latency: {p95: 5s}", "", "passed", ""),
    ],
)
def test_a_limit_passes_only_with_room_for_the_computing(jails, keys, step, word, text):
    result = play(scenario_of(keys, step)).result
    assert result.verdict.word == word
    assert all(text in failure.sentence for failure in result.failures)
    assert all('"shoal play"' in reason for reason in result.undecided)


@pytest.mark.slow
@pytest.mark.long
def test_measuring_does_not_change_the_run(jails):
    free, limited = (
        play(scenario_of(keys), 3, trace=True) for keys in ("timeout: 1s", "latency: {p95: 3ms}")
    )
    assert free.trace == limited.trace


def doubts(arrivals, work_s, limit_s, period_s=0.0):
    log = ComputingLog()
    for at in arrivals:
        began = at - at % period_s if period_s else at
        log.add(began, began + period_s, work_s)
    in_time = Samples.of(Sample(traffic=0, at=at, took_s=0.0, ok=True) for at in arrivals)
    limit = TimeLimit(claim=Claim("", "web"), figure="p100", key="it", limit_s=limit_s, in_time=in_time)
    return list(log.doubts_about([limit]))


@pytest.mark.parametrize(("rate", "is_overloaded"), [(100, True), (20, False)])
def test_a_server_that_needs_30_ms_is_overloaded_at_100_requests_a_second(rate, is_overloaded):
    assert bool(doubts([number / rate for number in range(3 * rate)], 0.03, 1.0)) == is_overloaded


@pytest.mark.parametrize("period_s", [0.0, 0.05])
def test_the_bound_is_never_below_the_wait_in_a_real_queue(period_s):
    for seed in range(20):
        rng = random.Random(seed)
        arrivals, work_s = sorted(rng.uniform(0, 3) for _ in range(60)), rng.uniform(0.002, 0.06)
        free_at = longest_s = 0.0
        for at in arrivals:
            free_at = max(free_at, at) + work_s
            longest_s = max(longest_s, free_at - at)
        assert doubts(arrivals, work_s, 0.999 * longest_s, period_s)
