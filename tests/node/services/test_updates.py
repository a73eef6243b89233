"""How the tasks of a service are replaced when it wants other ones."""

from typing import Any

import pytest

from shoal.node.model.service import TaskRecord, TaskState, UpdateStatus
from shoal.node.model.service_spec import Placement, UpdateConfig
from shoal.node.model.times import NANOSECONDS
from tests.node.services.orchestra import Orchestra, template


def config(**fields: Any) -> UpdateConfig:
    """Times are in seconds."""
    for name in ("delay", "monitor"):
        if name in fields:
            fields[name] = int(fields[name] * NANOSECONDS)
    return UpdateConfig(**{"parallelism": 1, **fields})


def status(swarm: Orchestra) -> UpdateStatus:
    update = swarm.view.services.by_id["web"].update
    assert update is not None
    return update


def updated(swarm: Orchestra) -> list[int]:
    """The slots where a task with the new environment runs."""
    return [task.slot for task in swarm.tasks() if swarm.state(task) == "running" and is_new(task)]


def is_new(task: TaskRecord) -> bool:
    return task.spec.container_spec is not None and bool(task.spec.container_spec.env)


def new_ones_fail(task: TaskRecord) -> TaskState:
    return "failed" if is_new(task) else "running"


def test_one_slot_after_the_other_gets_a_new_task() -> None:
    swarm = Orchestra()
    swarm.stop_s = 2.0
    swarm.create("web", 3)
    swarm.update(task_template=template("A=1"))
    assert swarm.show()[:2] == ["1 n1 running shutdown", "1 n1 ready ready"], "it waits for the old one"
    assert (status(swarm).state, status(swarm).message) == ("updating", "update in progress")
    swarm.wait(2.0)
    assert updated(swarm) == [1]
    swarm.wait(2.0)
    assert updated(swarm) == [1, 2]
    swarm.wait(2.0)
    assert updated(swarm) == [1, 2, 3]
    assert status(swarm).state == "updating", "the last task is watched for five seconds more"
    swarm.wait(5.0)
    assert (status(swarm).state, status(swarm).message) == ("completed", "update completed")


@pytest.mark.parametrize("name", ["labels", "replicas", "update_config"])
def test_what_tasks_are_not_made_from_restarts_nothing(name: str) -> None:
    swarm = Orchestra()
    swarm.create("web", 2)
    before = swarm.tasks()
    match name:
        case "labels":
            swarm.update(labels={"a": "b"})
        case "replicas":
            swarm.scale(3)
        case _:
            swarm.update(update_config=config(parallelism=2))
    assert swarm.tasks()[:2] == before
    assert swarm.view.services.by_id["web"].update is None


def test_a_constraint_that_the_node_meets_restarts_nothing() -> None:
    swarm = Orchestra()
    swarm.create("web", 2)
    swarm.update(task_template=template(placement=Placement(constraints=("node.hostname==node-1",))))
    swarm.wait(10.0)
    assert swarm.show() == ["1 n1 running running", "2 n2 shutdown shutdown", "2 n1 running running"]


def test_some_slots_are_changed_at_a_time_with_a_delay_between() -> None:
    swarm = Orchestra()
    swarm.create("web", 5, update_config=config(parallelism=2, delay=10))
    swarm.update(task_template=template("A=1"))
    assert updated(swarm) == [1, 2]
    swarm.wait(9.0)
    assert updated(swarm) == [1, 2]
    swarm.wait(1.0)
    assert updated(swarm) == [1, 2, 3, 4]
    swarm.wait(10.0)
    assert updated(swarm) == [1, 2, 3, 4, 5]
    swarm.wait(20.9)
    assert status(swarm).state == "updating", "failures are watched for a second more"
    swarm.wait(0.1)
    assert status(swarm).state == "completed"


def test_parallelism_0_means_all_at_once() -> None:
    swarm = Orchestra()
    swarm.create("web", 5, update_config=config(parallelism=0))
    swarm.update(task_template=template("A=1"))
    assert updated(swarm) == [1, 2, 3, 4, 5]


def test_start_first_stops_the_old_task_when_the_new_one_runs() -> None:
    swarm = Orchestra()
    swarm.verdict = lambda task: "starting" if is_new(task) else "running"
    swarm.create("web", 2, update_config=config(order="start-first"))
    swarm.update(task_template=template("A=1"))
    assert swarm.show()[:2] == ["1 n1 running running", "1 n3 starting running"]
    swarm.verdict = lambda _: "running"
    swarm.settle()
    assert [line.split()[2] for line in swarm.show()] == 2 * ["shutdown", "running"]


def test_after_an_update_that_starts_new_tasks_first_they_are_spread_evenly() -> None:
    swarm = Orchestra(nodes=5)
    swarm.create("web", 5, update_config=config(order="start-first"))
    swarm.update(task_template=template("A=1"))
    swarm.wait(10.0)
    assert updated(swarm) == [1, 2, 3, 4, 5]
    assert len({task.node for task in swarm.tasks() if swarm.state(task) == "running"}) == 5


def test_a_failure_pauses_the_update_and_the_rest_stays_old() -> None:
    swarm = Orchestra()
    swarm.verdict = new_ones_fail
    swarm.create("web", 3)
    swarm.update(task_template=template("A=1"))
    failed = next(task for task in swarm.tasks() if swarm.state(task) == "failed")
    assert status(swarm).state == "paused"
    reason = f"due to failure or early termination of task {failed.id}"
    assert status(swarm).message == f"update paused {reason}"
    swarm.wait(30.0)
    assert [task.slot for task in swarm.tasks() if swarm.state(task) == "running"] == [2, 3]
    swarm.update(task_template=template())
    swarm.wait(30.0)
    assert [task.slot for task in swarm.tasks() if swarm.state(task) == "running"] == [1, 2, 3]
    assert status(swarm).state == "completed"


def test_a_late_end_is_no_failure_of_the_update() -> None:
    swarm = Orchestra()
    swarm.create("web", 2, update_config=config(monitor=3, delay=10))
    swarm.update(task_template=template("A=1"))
    swarm.wait(4.0)
    swarm.say(swarm.tasks()[1], "failed")
    swarm.wait(1.0)
    assert status(swarm).state == "updating"


def test_some_failures_are_allowed_by_the_ratio() -> None:
    swarm = Orchestra()
    swarm.verdict = lambda task: "failed" if is_new(task) and task.slot in (1, 2, 3) else "running"
    swarm.create("web", 8, update_config=config(max_failure_ratio=0.25))
    swarm.update(task_template=template("A=1"))
    assert status(swarm).state == "paused"
    assert (status(swarm).failures, status(swarm).slots) == (3, 8)


def test_the_update_goes_on_after_failures_if_the_user_wants_that() -> None:
    swarm = Orchestra()
    swarm.verdict = lambda task: "failed" if is_new(task) and task.slot == 1 else "running"
    swarm.create("web", 3, update_config=config(failure_action="continue"))
    swarm.update(task_template=template("A=1"))
    swarm.wait(60.0)
    assert updated(swarm) == [2, 3]
    assert status(swarm).state == "completed"


def test_a_failure_rolls_the_update_back() -> None:
    swarm = Orchestra()
    swarm.verdict = lambda task: "failed" if is_new(task) and task.slot == 2 else "running"
    swarm.create("web", 3, update_config=config(failure_action="rollback"))
    swarm.update(task_template=template("A=1"))
    assert status(swarm).state == "rollback_started"
    assert status(swarm).message.startswith("update rolled back due to failure or early termination of task ")
    swarm.wait(10.0)
    assert (status(swarm).state, status(swarm).message) == ("rollback_completed", "rollback completed")
    assert len(swarm.running()) == 3
    assert updated(swarm) == []
    assert swarm.view.services.by_id["web"].previous is None


def test_a_rollback_that_fails_pauses() -> None:
    swarm = Orchestra()
    rollback = config(failure_action="rollback")
    swarm.create("web", 2, update_config=rollback, rollback_config=rollback)
    swarm.verdict = lambda task: "failed" if task.specs > 1 else "running"
    swarm.update(task_template=template("A=1"))
    swarm.wait(10.0)
    assert status(swarm).state == "rollback_paused"
    assert status(swarm).message.startswith("rollback paused due to failure or early termination of task ")


def test_the_next_update_takes_the_place_of_one_that_is_under_way() -> None:
    swarm = Orchestra()
    swarm.stop_s = 5.0
    swarm.create("web", 2)
    swarm.update(task_template=template("A=1"))
    swarm.wait(1.0)
    swarm.update(task_template=template("B=2"))
    swarm.wait(30.0)
    envs = [task.spec.container_spec.env for task in swarm.tasks() if swarm.state(task) == "running"]  # type: ignore[union-attr]
    assert envs == [("B=2",), ("B=2",)]
    never_ran = [task for task in swarm.tasks() if task.spec == template("A=1")]
    assert [swarm.state(task) for task in never_ran] == ["shutdown"]


def test_going_back_by_hand_completes_a_rollback() -> None:
    swarm = Orchestra()
    swarm.create("web", 2)
    swarm.update(task_template=template("A=1"))
    swarm.wait(10.0)
    started = UpdateStatus(state="rollback_started", started="", message="manually requested rollback")
    swarm.update(task_template=template(), status=started)
    swarm.wait(10.0)
    assert updated(swarm) == []
    assert status(swarm).state == "rollback_completed"
