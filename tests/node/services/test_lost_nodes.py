"""What becomes of tasks whose node is drained, dies, comes back or is removed."""

from shoal.node.model.service import TaskRecord
from tests.node.services.orchestra import Orchestra


def on_node_1(swarm: Orchestra) -> TaskRecord:
    return next(task for task in swarm.tasks() if task.node == "n1")


def test_a_drained_node_s_tasks_move_without_the_restart_delay() -> None:
    swarm = Orchestra(nodes=2)
    swarm.stop_s = 3.0
    swarm.create("web", 2)
    swarm.put_node("node-1", availability="drain")
    swarm.settle()
    assert swarm.show()[:2] == ["1 n1 running shutdown", "1 n2 ready ready"]
    swarm.wait(2.9)
    assert swarm.running() == ["1 n1", "2 n2"], "the new task waits until the old one has stopped"
    swarm.wait(0.1)
    assert swarm.running() == ["1 n2", "2 n2"]
    swarm.put_node("node-1")
    swarm.wait(60.0)
    assert swarm.running() == ["1 n2", "2 n2"], "nothing moves back"


def test_a_paused_node_keeps_its_tasks_and_gets_no_new_ones() -> None:
    swarm = Orchestra(nodes=2)
    swarm.create("web", 2)
    swarm.put_node("node-1", availability="pause")
    swarm.scale(4)
    assert swarm.running() == ["1 n1", "2 n2", "3 n2", "4 n2"]


def test_a_dead_node_s_tasks_are_replaced_when_it_counts_as_down() -> None:
    swarm = Orchestra(nodes=2)
    swarm.create("web", 2)
    swarm.put_node("node-1", alive=False)
    swarm.wait(14.9)
    assert swarm.show() == ["1 n1 running running", "2 n2 running running"]
    swarm.wait(0.1)
    assert swarm.show()[:2] == ["1 n1 running shutdown", "1 n2 ready ready"]
    swarm.wait(5.0)
    assert swarm.show()[:2] == ["1 n1 running shutdown", "1 n2 running running"]


def test_a_node_that_returns_soon_keeps_its_tasks() -> None:
    swarm = Orchestra(nodes=2)
    swarm.create("web", 2)
    swarm.put_node("node-1", alive=False)
    swarm.wait(10.0)
    swarm.put_node("node-1")
    swarm.wait(60.0)
    assert swarm.show() == ["1 n1 running running", "2 n2 running running"]


def test_a_node_that_was_cut_off_stops_its_surplus_tasks_on_its_return() -> None:
    swarm = Orchestra(nodes=2)
    swarm.create("web", 2)
    swarm.put_node("node-1", alive=False)
    swarm.wait(30.0)
    assert len(swarm.running()) == 3, "its containers run on"
    swarm.put_node("node-1")
    swarm.settle()
    assert swarm.running() == ["1 n2", "2 n2"]


def test_a_dead_node_does_not_get_new_tasks_even_before_it_counts_as_down() -> None:
    swarm = Orchestra(nodes=2)
    swarm.put_node("node-1", alive=False)
    swarm.create("web", 2)
    assert swarm.running() == ["1 n2", "2 n2"]


def test_after_a_day_a_dead_node_s_tasks_are_orphaned() -> None:
    swarm = Orchestra(nodes=2)
    swarm.create("web", 2)
    swarm.create("gone", 2)
    swarm.put_node("node-1", alive=False)
    swarm.wait(60.0)
    swarm.remove("gone")
    swarm.wait(23 * 3600.0)
    assert swarm.show()[0] == "1 n1 running shutdown"
    assert swarm.show("gone") == ["1 n1 running remove"]
    swarm.wait(3600.0)
    assert swarm.show()[0] == "1 n1 orphaned shutdown"
    assert swarm.show("gone") == []


def test_a_removed_node_s_tasks_are_orphaned_and_replaced() -> None:
    swarm = Orchestra(nodes=2)
    swarm.create("web", 2)
    swarm.remove_node("node-1")
    swarm.wait(5.0)
    assert swarm.show()[:2] == ["1 n1 orphaned shutdown", "1 n2 running running"]
    swarm.remove()
    swarm.settle()
    assert swarm.show() == []


def test_without_any_node_tasks_wait_and_say_why() -> None:
    swarm = Orchestra(nodes=2)
    swarm.put_node("node-1", availability="drain")
    swarm.put_node("node-2", availability="pause")
    swarm.create()
    (task,) = swarm.tasks()
    assert (task.assigned.state, task.assigned.message, task.assigned.error) == (
        "pending",
        "pending task scheduling",
        "no suitable node (2 nodes not available for new tasks)",
    )
    swarm.put_node("node-1")
    swarm.settle()
    assert swarm.running() == ["1 n1"]
