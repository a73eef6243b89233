"""Scenarios create, change and remove services, change nodes, and count the requests that are lost."""

import pytest

from shoal.engines.simulator.play import play
from shoal.scenario.files.load import ScenarioError, parse
from shoal.scenario.results.result import Result

HEAD = """\
title: a test
networks: {app: {}}
containers:
  probe: {on: node-3, network: app}
services:
  web: {image: nginx, network: app, replicas: 2}
"""


def played(timeline: str, head: str = HEAD) -> Result:
    return play(parse(f"{head}timeline:\n{timeline}")).result


def failures(result: Result) -> list[str]:
    return [failure.text for failure in result.failures]


@pytest.mark.long
def test_a_service_runs_before_the_timeline_starts_and_is_scaled_updated_and_removed() -> None:
    result = played(
        "  - {at: 0s, do: expect, service: web, converged: true, running: 2}\n"
        "  - {at: 1s, do: expect, from: probe, fetches: web}\n"
        "  - {at: 2s, do: scale, service: web, replicas: 3}\n"
        "  - {at: 2s, do: expect, service: web, on: [node-1, node-2, node-3], within: 5s}\n"
        "  - {at: 8s, do: update-service, service: web, environment: {COLOR: blue}}\n"
        "  - {at: 9s, do: expect, service: web, converged: true, update: completed, within: 40s}\n"
        "  - {at: 40s, do: rollback, service: web}\n"
        "  - {at: 41s, do: expect, service: web, converged: true, update: rollback_completed, within: 40s}\n"
        "  - {at: 80s, do: remove-service, service: web}\n"
        "  - {at: 95s, do: expect, from: probe, resolves: web, addresses: []}\n"
    )
    assert failures(result) == []


def test_tasks_leave_a_node_that_is_drained_and_keep_to_constraints() -> None:
    service = "{image: nginx, mode: global, constraints: [node.labels.disk==ssd]}"
    result = played(
        "  - {at: 1s, do: update-node, node: node-1, availability: drain}\n"
        "  - {at: 2s, do: expect, service: web, converged: true, on: [node-2, node-3], within: 20s}\n"
        "  - {at: 3s, do: update-node, node: node-2, labels: {disk: ssd}}\n"
        f"  - {{at: 4s, do: create-service, name: db, service: {service}}}\n"
        "  - {at: 5s, do: expect, service: db, converged: true, on: [node-2], within: 5s}\n"
        "  - {at: 11s, do: update-node, node: node-2, labels: {disk: null}}\n"
        "  - {at: 11s, do: expect, service: db, running: 0, task_error: no longer meets, within: 20s}\n"
    )
    assert failures(result) == []


def test_a_missed_expectation_says_how_the_service_is() -> None:
    missed = played("  - {at: 1s, do: expect, service: web, running: 3}\n")
    assert failures(missed)[0].endswith("web: 2 of 2 tasks run on node-1, node-2")


def test_nodes_change_their_roles_and_leave_the_swarm() -> None:
    result = played(
        "  - {at: 1s, do: kill, node: node-2}\n"
        "  - {at: 6s, do: remove-node, node: node-2, fails: must be demoted to worker before removal}\n"
        "  - {at: 7s, do: update-node, node: node-2, role: worker}\n"
        "  - {at: 8s, do: remove-node, node: node-2}\n"
        "  - {at: 9s, do: remove-node, node: node-2, fails: node node-2 not found}\n"
    )
    assert failures(result) == []


def test_lost_requests_are_counted_and_only_some_may_be() -> None:
    traffic = "traffic:\n  - {from: probe, to: web, kind: fetch, every: 500ms, may_lose: %d}\n"
    gone = "  - {at: 2s, do: scale, service: web, replicas: 0}\n  - {at: 9s, do: heal}\n"
    lost = played(gone, HEAD + traffic % 2)
    assert [failure.kind for failure in lost.failures] == ["traffic"]
    assert "fetch probe -> web: 3 requests got no answer, and only 2 may" in failures(lost)[0]
    assert failures(played(gone, HEAD + traffic % 100)) == []


@pytest.mark.parametrize(
    ("step", "reason"),
    [
        ("do: scale, service: wbe, replicas: 2", 'there is no service "wbe"'),
        ("do: scale, service: web", '"replicas" is missing here'),
        ("do: expect, running: 2", "needs the name of a service"),
        ("do: expect, service: web", "expects nothing"),
        ("do: expect, service: web, on: [node-7]", 'no host "node-7"'),
        ("do: expect, service: web, update: done", "write one of completed, paused"),
        ("do: update-node, node: node-7, role: worker", 'no host "node-7"'),
        ("do: create-service, name: a, service: {network: apx}", 'no network "apx"'),
        ("do: create-service, name: a, service: {mode: global, replicas: 2}", "leave out replicas"),
        ("do: create-service, name: a, service: {healthcheck: {tets: x}}", 'did you mean "test"'),
        ("do: create-service, name: a, service: {publish: ['127.0.0.1:80:80']}", "write it as in 8080:80"),
    ],
)
def test_mistakes_are_told_with_their_place(step: str, reason: str) -> None:
    with pytest.raises(ScenarioError, match=rf"line 8, column \d+: .*{reason}"):
        parse(f"{HEAD}timeline:\n  - {{at: 1s, {step}}}\n")
