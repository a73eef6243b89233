"""Which tasks a replicated service has, and what becomes of those that end."""

import pytest

from shoal.kvstore.store import Put
from shoal.node.model.service_spec import TaskRestartPolicy
from shoal.node.model.swarm import Orchestration, SwarmRecord, SwarmSpec
from shoal.node.model.times import NANOSECONDS, format_rfc3339
from shoal.node.services.orchestrator import plan
from shoal.node.state import keys
from shoal.node.state.codec import encode
from tests.node.services.orchestra import Orchestra, template


def test_replicas_are_spread_over_the_nodes() -> None:
    swarm = Orchestra(nodes=3)
    swarm.create("web", 4)
    assert swarm.running() == ["1 n1", "2 n2", "3 n3", "4 n1"]
    swarm.create("other", 2)
    assert swarm.running("other") == ["1 n2", "2 n3"], "nodes with fewer tasks are taken first"


def test_scaling_down_removes_the_highest_slots_with_their_history() -> None:
    swarm = Orchestra(nodes=3)
    swarm.create("web", 5)
    swarm.scale(2)
    assert swarm.show() == ["1 n1 running running", "2 n2 running running"]


def test_scaling_down_leaves_the_rest_even() -> None:
    swarm = Orchestra(nodes=2)
    swarm.put_node("node-2", availability="pause")
    swarm.create("web", 2)
    swarm.put_node("node-2")
    swarm.scale(3)
    assert swarm.running() == ["1 n1", "2 n1", "3 n2"]
    swarm.scale(2)
    assert swarm.running() == ["1 n1", "3 n2"]


def test_a_large_service_comes_in_several_transactions() -> None:
    swarm = Orchestra(nodes=5)
    swarm.create("web", 300)
    assert len(swarm.running()) == 300
    assert max(len(transaction.operations) for transaction in swarm.transactions) < 128
    swarm.remove()
    assert swarm.show() == []


def test_a_task_that_ends_is_replaced_after_the_restart_delay() -> None:
    swarm = Orchestra()
    swarm.create()
    swarm.say(swarm.tasks()[0], "failed", error="task: non-zero exit (3)")
    swarm.settle()
    assert swarm.show() == ["1 n1 failed shutdown", "1 n1 ready ready"]
    swarm.wait(4.9)
    assert swarm.running() == []
    swarm.wait(0.1)
    assert swarm.show() == ["1 n1 failed shutdown", "1 n1 running running"]


def test_a_task_that_cannot_be_prepared_is_tried_again_only_after_the_restart_delay() -> None:
    swarm = Orchestra()
    swarm.create()
    for _ in range(3):
        swarm.say(swarm.tasks()[-1], "rejected", error="No such image: redis:7")
        swarm.settle()
    assert swarm.show() == ["1 n1 rejected shutdown", "1 n1 rejected ready"]
    swarm.wait(4.9)
    assert len(swarm.tasks()) == 2
    swarm.wait(0.1)
    assert swarm.show()[1:] == ["1 n1 rejected shutdown", "1 n1 ready ready"]


def test_a_slot_keeps_five_records() -> None:
    swarm = Orchestra()
    swarm.verdict = lambda _: "failed"
    swarm.create()
    swarm.wait(60.0)
    assert len(swarm.tasks()) == 5


def test_the_records_of_a_slot_have_a_limit_also_if_it_may_fail_a_million_times(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(plan, "ATTEMPTS_MAX", 9)
    swarm = Orchestra()
    swarm.verdict = lambda _: "failed"
    policy = TaskRestartPolicy(delay=NANOSECONDS, max_attempts=10**6)
    swarm.create(task_template=template(restart_policy=policy))
    swarm.wait(60.0)
    assert len(swarm.tasks()) == 10


@pytest.mark.parametrize(("limit", "kept"), [(0, 1), (2, 2), (-1, 9)])
def test_the_swarm_says_how_many_records_a_slot_keeps(limit: int, kept: int) -> None:
    swarm = Orchestra()
    spec = SwarmSpec(orchestration=Orchestration(task_history_retention_limit=limit))
    now = format_rfc3339(swarm.now)
    swarm.commit(
        Put(keys.SWARM, encode(SwarmRecord(id="s", created=now, updated=now, authority="", spec=spec)))
    )
    swarm.create()
    for _ in range(8):
        swarm.say(swarm.tasks()[-1], "failed")
        swarm.wait(5.0)
    assert len(swarm.tasks()) == kept


def test_a_node_where_a_service_fails_again_and_again_is_avoided() -> None:
    swarm = Orchestra(nodes=2)
    swarm.verdict = lambda task: "failed" if task.node == "n1" else "running"
    swarm.create()
    swarm.wait(60.0)
    assert swarm.running() == ["1 n2"]


def test_the_restart_policy_decides_whether_a_task_is_replaced() -> None:
    never = template(restart_policy=TaskRestartPolicy(condition="none"))
    on_failure = template(restart_policy=TaskRestartPolicy(condition="on-failure", delay=0))
    for policy, end, count in ((never, "failed", 1), (on_failure, "complete", 1), (on_failure, "failed", 2)):
        swarm = Orchestra()
        swarm.create(task_template=policy)
        swarm.say(swarm.tasks()[0], end)  # type: ignore[arg-type]
        swarm.wait(1.0)
        assert len(swarm.tasks()) == count, (policy, end)


def test_after_the_last_attempt_a_slot_rests() -> None:
    swarm = Orchestra()
    swarm.verdict = lambda _: "failed"
    policy = TaskRestartPolicy(condition="any", delay=NANOSECONDS, max_attempts=3)
    swarm.create(task_template=template(restart_policy=policy))
    swarm.wait(100.0)
    assert [line.split()[2:] for line in swarm.show()] == [["failed", "shutdown"]] * 4


def test_attempts_count_within_their_window() -> None:
    swarm = Orchestra()
    policy = TaskRestartPolicy(delay=0, max_attempts=1, window=10 * NANOSECONDS)
    swarm.create(task_template=template(restart_policy=policy))
    for _ in range(3):
        swarm.wait(20.0)
        swarm.say(swarm.tasks()[-1], "failed")
        swarm.wait(1.0)
        assert len(swarm.running()) == 1
    swarm.say(swarm.tasks()[-1], "failed")
    swarm.wait(100.0)
    assert swarm.running() == []


def test_tasks_of_a_removed_service_go_when_they_have_stopped() -> None:
    swarm = Orchestra()
    swarm.stop_s = 2.0
    swarm.create("web", 2)
    swarm.remove()
    assert swarm.show() == ["1 n1 running remove", "2 n2 running remove"]
    swarm.wait(2.0)
    assert swarm.show() == []
