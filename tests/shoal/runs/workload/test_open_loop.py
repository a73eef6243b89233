"""Traffic keeps its rate through an outage, and every request that was due counts with all its waiting."""

import pickle

import msgspec
import pytest

from shoal.engines.simulator.play import play
from shoal.scenario.files.load import ScenarioError, parse
from shoal.scenario.results import result as result_module
from shoal.scenario.results.result import Result
from shoal.scenario.results.samples import Sample, Samples

SERVERS = """
title: Load
nodes: 2
networks: {app: {}}
containers:
  web: {on: node-1, network: app, image: nginx}
  spare: {on: node-1, network: app, image: nginx}
  client: {on: node-2, network: app}
"""
PACES = pytest.mark.parametrize("pace", ["rate: 10", "every: 100ms"])


def text_of(keys, steps="", lasts="2950ms"):
    traffic = f"traffic: [{{from: client, kind: fetch, may_stay_broken: true, {keys}}}]"
    return f"{SERVERS}{traffic}\ntimeline: [{steps}]\nlasts: {lasts}"


def samples_of(*arguments):
    """Return the requests of a run, which must be those of a schedule of ten a second, without a gap."""
    samples = play(parse(text_of(*arguments))).result.samples.in_order()
    assert [sample.at for sample in samples] == pytest.approx([n / 10 for n in range(len(samples))])
    assert len(samples) >= 30
    return samples


@PACES
def test_requests_that_wait_for_a_connection_count_their_wait(pace):
    pause = "{at: 950ms, do: pause, container: web, for: 1s}"
    samples = samples_of(f"to: web, {pace}, connections: 2, timeout: 5s", pause)
    assert [sample.ended for sample in samples[10:20]] == pytest.approx([1.95] * 10, abs=0.02)
    assert {(sample.ok, sample.wait_s) for sample in samples} == {(True, 0)}


@PACES
def test_requests_that_get_no_connection_time_out_like_others(pace):
    pause = "{at: 950ms, do: pause, container: web, for: 1500ms}"
    failed = samples_of(f"to: web, {pace}, connections: 1, timeout: 500ms", pause).failed()
    assert [sample.took_s for sample in failed] == pytest.approx([0.5] * 10)
    assert {sample.said for sample in failed} == {"no answer within 0.5 s"}


@PACES
def test_requests_that_are_open_at_the_end_count(pace):
    cut = "{at: 1950ms, do: partition, containers: [client], to: [web], for: 1s}"
    samples = samples_of(f"to: web, {pace}, timeout: 20s", cut)
    assert all(sample.ended > 2.95 for sample in samples[20:30])


@PACES
def test_after_an_error_the_requests_go_to_the_next_server(pace):
    pause = "{at: 950ms, do: pause, container: web, for: 1s}"
    samples = samples_of(f"to: [web, spare], {pace}, timeout: 250ms", pause)
    assert [sample.at for sample in samples.failed()] == pytest.approx([1.0, 1.1, 1.2])
    assert [sample.server for sample in samples[:30]] == [0] * 13 + [1] * 17


@pytest.mark.parametrize(
    ("fault", "said"),
    [
        ("kill, container: client", "client is not running"),
        ("pause, container: client", "client is paused"),
        ("kill, node: node-2", "node-2 is down"),
    ],
)
def test_requests_of_a_client_that_is_away_fail(fault, said):
    samples = samples_of("to: web, rate: 10", f"{{at: 950ms, do: {fault}, for: 1s}}")
    assert all(said in sample.said for sample in samples[10:19])
    assert all(sample.ok for sample in samples[:10])
    assert samples[29].ok or "node" in fault


def test_a_pause_of_the_clients_host_is_no_delay_of_shoal():
    samples = samples_of("to: web, rate: 10", "{at: 950ms, do: pause, node: node-2, for: 1s}")
    assert samples[10].took_s == pytest.approx(0.95, abs=0.02)
    assert max(sample.wait_s for sample in samples) < 0.001


@pytest.mark.parametrize(
    ("keys", "lasts", "error"),
    [
        ("to: web, rate: 10000", "10m", "6,000,000 requests in 600 s"),
        ("to: web, connections: 0", "1s", "write 1 to 20,000 connections"),
        ("to: [web, 'https://spare'], keep_alive: true", "1s", "keeps no connections with https"),
        ("to: [web, 'https://spare'], method: PUT", "1s", "without https"),
    ],
)
def test_traffic_that_cannot_be_sent_is_refused(keys, lasts, error):
    with pytest.raises(ScenarioError, match=error):
        parse(text_of(keys, lasts=lasts))


def test_samples_survive_copies_and_large_runs_leave_them_out_of_the_json(monkeypatch):
    given = [Sample(traffic=n % 2, at=n / 2, took_s=0.1, ok=n > 1, said="lost" * (n < 2)) for n in range(5)]
    result = Result(title="", world="live", seed=0, samples=Samples.of(given))
    assert [*pickle.loads(pickle.dumps(result)).samples] == given
    assert [*msgspec.msgpack.decode(msgspec.msgpack.encode(result), type=Result).samples] == given
    assert [*result.samples[::-1].in_order()] == given
    assert [*reversed(result.samples)] == given[::-1]
    assert msgspec.convert(result.as_json()["samples"], list[Sample]) == given
    monkeypatch.setattr(result_module, "JSON_SAMPLES_MAX", 4)
    assert (result.as_json()["samples"], result.as_json()["samples_left_out"]) == ([], 5)
