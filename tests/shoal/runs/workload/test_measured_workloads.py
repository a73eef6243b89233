"""A workload keeps its rate through an outage, fails over between servers, and has limits."""

import asyncio
import json
import math
from itertools import pairwise
from unittest.mock import patch

import pytest

import shoal
from shoal.engines.simulator.play import play
from shoal.node.programs.applets import PROGRAMS
from shoal.runs.workload import clients
from shoal.scenario.files.load import ScenarioError, parse
from shoal.scenario.results.workload_samples import samples_of_workload
from tests.support.workloads import COMMANDS, Store, changed, run, scenario_with

SERVERS = ("s1", "s2", "s3")
OWN = {
    "client": ["store", "{server}"],
    "add": {"command": "add {value}", "failed": "^follower$"},
    "read": "read",
}


def with_outage(since, until):
    """Return a store that answers nothing between two times, and then all that has waited."""

    async def answer(asked, honest):
        if since <= asked.at < until:
            await asyncio.sleep(until - asked.at)
        return await honest()

    return changed("set", answer)


def test_operations_that_wait_for_a_free_client_count_their_wait():
    result = run(with_outage(1, 2), ", rate: 20/s, clients: 1")
    samples = samples_of_workload(result)
    assert result.verdict, result.sentence
    assert len(samples) == 101
    assert all(later.at - earlier.at == pytest.approx(0.05) for earlier, later in pairwise(samples))
    assert all(sample.ok and sample.wait_s < 1e-6 for sample in samples)
    # A client that sends only after its last answer would have one slow operation.
    assert sum(sample.took_s > 0.5 for sample in samples) == pytest.approx(11, abs=1)
    waited = [operation for operation in result.operations if operation.began - (operation.due or 9) > 0.5]
    assert all(operation.ended - operation.began == pytest.approx(0.01) for operation in waited)
    assert waited


def test_an_operation_that_is_unsent_at_its_timeout_is_an_error_and_not_in_the_history():
    result = run(with_outage(1, 3), ", rate: 20, clients: 1, timeout: 500ms")
    samples = samples_of_workload(result)
    unsent = [sample for sample in samples if sample.cause == "unsent"]
    assert result.verdict, result.sentence
    assert len(samples) == 101
    assert len(unsent) > 20
    assert f"{len(unsent)} operations found none of the 2 clients free" in result.notes[0]
    assert {(sample.ok, sample.took_s, sample.is_unknown) for sample in unsent} == {(False, 0.5, False)}
    assert sum(operation.phase == "run" for operation in result.operations) == 101 - len(unsent)


def test_what_shoal_sends_late_is_not_blamed_on_the_system():
    class Oversleeping(Store):
        async def sleep_until(self, at):
            await super().sleep_until(at + 1 if 1.0 < at - self.start < 1.05 else at)

    samples = samples_of_workload(run(Oversleeping("set"), ", rate: 20, timeout: 500ms"))
    assert all(sample.is_unknown for sample in samples.failed())
    assert len(samples.failed()) == pytest.approx(10, abs=1)
    assert all(sample.took_s - sample.wait_s < 0.02 for sample in samples)


def test_the_queue_is_bounded(monkeypatch):
    monkeypatch.setattr(clients, "OPERATIONS_MAX", 100)
    result = run(with_outage(0.1, 4), ", rate: 100, clients: 1, timeout: 10s")
    assert len(samples_of_workload(result)) <= 100
    assert "lower the rate" in result.verdict.undecided[0]


@pytest.mark.parametrize("model", COMMANDS)
def test_each_model_can_have_a_rate_and_a_refusal_is_no_error(model):
    result = run(Store(model), ", rate: 300, clients: 3")
    assert result.verdict, result.sentence
    assert not samples_of_workload(result).failed()
    assert any(operation.is_refused for operation in result.operations) == (model in ("lock", "cas-register"))


class Cluster:
    """A set on three servers. Each takes 20 ms, and does what ``behave(server, time)`` says."""

    def __init__(self, behave=lambda *_: "serves"):
        self.behave, self.values, self.began = behave, [], math.inf

    async def main(self, process):
        server, now = process.arguments[-1], asyncio.get_running_loop().time
        self.began = min(self.began, now())
        while line := await process.stdin.read_line():
            verb, *values = line.decode().split()
            await process.clock.sleep(0.02)
            behaviour = self.behave(server, now() - self.began)
            if verb == "read":
                reply = " ".join(self.values[behaviour == "lacks writes" :])
            elif behaviour == "follower":
                reply = "follower"
            else:
                self.values += values
                reply = "ERROR no reply" if behaviour == "loses replies" else "OK"
            process.stdout.write(f"{reply}\n")
        return 0

    def play(self, timeline=(), **keys):
        containers = {name: {"on": "node-1", "command": ["sleep", "999"]} for name in ("app", *SERVERS)}
        workload = {"from": "app", "to": SERVERS, "model": "set", "rate": 20, "clients": 3, **OWN}
        fields = {"title": "t", "nodes": 1, "containers": containers, "timeline": timeline, "lasts": "3s"}
        with patch.dict(PROGRAMS, store=self.main):
            return play(parse(json.dumps(fields | {"traffic": [workload | {"settle": "1s"} | keys]}))).result


def test_a_client_finds_the_primary_within_one_operation():
    cluster = Cluster(lambda server, at: "serves" if server == ("s3" if at < 1.5 else "s2") else "follower")
    result = cluster.play(may_lose=0)
    assert result.verdict, result.verdict
    writes = [operation for operation in result.workloads[0].operations if operation.kind == "write"]
    assert {write.target for write in writes if write.ended < 1.4} == {"s3"}
    assert {write.target for write in writes if write.began > 1.6} == {"s2"}
    assert result.traffic[0].total.p50_s == pytest.approx(0.02, abs=0.005)


def test_a_write_that_may_have_taken_effect_is_not_repeated_at_the_next_server():
    cluster = Cluster(lambda server, _: "loses replies" if server == "s1" else "serves")
    result = cluster.play()
    assert result.verdict, result.verdict
    assert len(cluster.values) == len(set(cluster.values))
    assert result.traffic[0].total.failed == 1


def test_the_final_reads_ask_each_server():
    result = Cluster(lambda server, _: "lacks writes" if server == "s2" else "serves").play()
    assert "s2" in result.verdict.findings[0].sentence


def test_a_write_that_only_a_dead_server_has_confirmed_is_not_called_lost():
    def behave(server, at):
        if server == "s1":
            return "serves" if at < 9 else "down"
        return "follower" if at < 3.02 else "lacks writes"

    class WithDeadServer(Cluster):
        async def main(self, process):
            is_dead = process.arguments[-1] == "s1" and asyncio.get_running_loop().time() > self.began + 3
            return 1 if is_dead else await super().main(process)

    result = WithDeadServer(behave).play([{"at": "2.9s", "do": "kill", "container": "s1"}], rate=5)
    assert "s1 is down, and may still have" in result.workloads[0].sentence


@pytest.mark.parametrize(
    ("keys", "word", "said"),
    [
        ({"latency": {"p50": "100ms"}, "may_lose": 1}, "passed", ""),
        ({"latency": {"p50": "10ms"}}, "failed", "and the limit is 10 ms"),
        ({"may_lose": 0}, "failed", "and only 0 may"),
        ({"may_lose": "1%"}, "failed", "and only 1% may"),
    ],
)
def test_a_workload_has_the_limits_of_requests(keys, word, said):
    result = Cluster(lambda server, _: "loses replies" if server == "s1" else "serves").play(**keys)
    assert result.verdict.word == word
    assert said in " ".join(finding.sentence for finding in result.verdict.findings)


def test_a_script_has_the_same_keys():
    def script():
        with patch.dict(PROGRAMS, store=Cluster().main), shoal.simulated(nodes=1) as swarm:
            app, *servers = (swarm.run(name, "sleep", "999") for name in ("app", *SERVERS))
            load = swarm.workload("set", [app], to=servers, rate=10, latency={"p95": "5ms"}, **OWN)
            swarm.sleep(2)
            assert {operation.target for operation in load.finish().operations} == {*SERVERS}
            figures = load.figures().total
            if (figures.p50_s, figures.rate_per_s) != pytest.approx((0.02, 10), rel=0.1):
                pytest.fail(str(figures))

    with pytest.raises(AssertionError, match=r"p95 of 2\d requests is .* the limit is 5 ms"):
        script()


@pytest.mark.parametrize(
    ("keys", "reason"),
    [
        ("rate: 5, every: 1s", "leave one out"),
        ("rate: fast", "such as 200 or 200/s"),
        ("rate: 0", "0.001 to 100,000 requests a second"),
        ("to: [aa, bb]", 'write "{server}" in one of its arguments'),
        ("to: [aa, aa]", "name each server once"),
        ("latency: {p99: 2s}", "choose a longer timeout"),
    ],
)
def test_wrong_keys_are_refused(keys, reason):
    with pytest.raises(ScenarioError) as error:
        scenario_with(f"from: aa, model: counter, {COMMANDS['counter']}, {keys}")
    assert reason in str(error.value)
