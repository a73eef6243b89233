"""Global services and jobs."""

import pytest

from shoal.node.model.service_spec import (
    GlobalServiceMode,
    Placement,
    ReplicatedJob,
    Reservations,
    Resources,
    ServiceMode,
    TaskRestartPolicy,
    UpdateConfig,
)
from tests.node.services.orchestra import Orchestra, template

EVERYWHERE = ServiceMode(global_=GlobalServiceMode())
JOB_EVERYWHERE = ServiceMode(global_job=GlobalServiceMode())


def test_a_global_service_has_one_task_on_each_node_also_on_new_ones() -> None:
    swarm = Orchestra(nodes=2)
    swarm.create(mode=EVERYWHERE)
    assert swarm.running() == ["0 n1", "0 n2"]
    assert swarm.tasks()[0].assigned.message == "scheduler confirmed task can run on preassigned node"
    swarm.put_node("node-3")
    swarm.settle()
    assert swarm.running() == ["0 n1", "0 n2", "0 n3"]


def test_a_global_service_leaves_drained_and_dead_nodes_and_returns_at_once() -> None:
    swarm = Orchestra(nodes=3)
    swarm.create(mode=EVERYWHERE)
    swarm.put_node("node-1", availability="drain")
    swarm.put_node("node-2", alive=False)
    swarm.wait(20.0)
    assert swarm.show() == ["0 n1 shutdown shutdown", "0 n2 running shutdown", "0 n3 running running"]
    swarm.put_node("node-1")
    swarm.put_node("node-2")
    swarm.settle()
    assert swarm.running() == ["0 n1", "0 n2", "0 n3"]


def test_a_global_service_follows_its_constraints() -> None:
    swarm = Orchestra(nodes=2)
    swarm.put_node("node-1", labels={"a": "b"})
    swarm.create(mode=EVERYWHERE, task_template=template(placement=Placement(("node.labels.a==b",))))
    assert swarm.running() == ["0 n1"]
    swarm.put_node("node-1")
    swarm.put_node("node-2", labels={"a": "b"})
    swarm.settle()
    assert swarm.running() == ["0 n2"]


def test_a_global_task_that_does_not_fit_says_why() -> None:
    swarm = Orchestra(nodes=1)
    resources = Resources(reservations=Reservations(nano_cpus=2_000_000_000))
    swarm.create(mode=EVERYWHERE, task_template=template(resources=resources))
    assert swarm.tasks()[0].assigned.error == "insufficient resources on 1 node"


def test_a_global_service_is_updated_node_by_node() -> None:
    swarm = Orchestra(nodes=3)
    swarm.create(mode=EVERYWHERE, update_config=UpdateConfig(parallelism=1, delay=10**9))
    swarm.update(task_template=template("A=1"))
    assert len(swarm.tasks()) == 4
    swarm.wait(10.0)
    assert len(swarm.tasks()) == 6
    assert len(swarm.running()) == 3


def test_the_records_of_a_removed_node_go() -> None:
    swarm = Orchestra(nodes=2)
    swarm.create(mode=EVERYWHERE)
    swarm.remove_node("node-1")
    swarm.settle()
    assert swarm.show() == ["0 n2 running running"]


def test_a_job_runs_some_tasks_at_a_time_until_enough_have_completed() -> None:
    swarm = Orchestra()
    swarm.create(mode=ServiceMode(replicated_job=ReplicatedJob(max_concurrent=2, total_completions=5)))
    assert swarm.running() == ["0 n1", "1 n2"]
    for _ in range(3):
        for task in swarm.tasks():
            if swarm.state(task) == "running":
                swarm.say(task, "complete")
        swarm.settle()
    assert [line.split()[0] + line.split()[2] for line in swarm.show()] == [f"{n}complete" for n in range(5)]
    swarm.update(labels={"again": "yes"})
    assert swarm.running() == ["0 n1", "1 n2"], "every update begins anew"


def test_a_task_of_a_job_that_fails_runs_again() -> None:
    swarm = Orchestra()
    swarm.create(mode=ServiceMode(replicated_job=ReplicatedJob(max_concurrent=1, total_completions=1)))
    swarm.say(swarm.tasks()[0], "failed")
    swarm.wait(5.0)
    assert swarm.show() == ["0 n1 failed shutdown", "0 n1 running complete"]


@pytest.mark.parametrize(
    ("policy", "tasks"),
    [(TaskRestartPolicy(condition="none"), 1), (TaskRestartPolicy(max_attempts=2), 3)],
)
def test_a_task_of_a_job_runs_again_only_as_often_as_it_may(policy: TaskRestartPolicy, tasks: int) -> None:
    two = ServiceMode(replicated_job=ReplicatedJob(max_concurrent=1, total_completions=2))
    for mode in (two, JOB_EVERYWHERE):
        swarm = Orchestra(nodes=2)
        swarm.verdict = lambda _: "failed"
        swarm.create(mode=mode, task_template=template(restart_policy=policy))
        swarm.wait(60.0)
        assert len(swarm.tasks()) == 2 * tasks, "in each slot"


def test_a_global_job_completes_once_on_each_node() -> None:
    swarm = Orchestra(nodes=2)
    swarm.verdict = lambda _: "complete"
    swarm.create(mode=JOB_EVERYWHERE)
    swarm.wait(60.0)
    assert swarm.show() == ["0 n1 complete complete", "0 n2 complete complete"]
    swarm.put_node("node-3")
    swarm.wait(60.0)
    assert len(swarm.tasks()) == 3
