"""When a whole cluster resumes, each replica returns to its node, in whichever order the nodes start."""

import random

import pytest

from shoal.node.model.service_spec import Placement, Reservations, Resources, TaskContainerSpec, TaskSpec
from shoal.node.services.orchestrator.resume import mark_returning_tasks
from tests.node.services.orchestra import Orchestra, template

VOLUME = {"Type": "volume", "Source": "entries", "Target": "/data"}
NODES = ("node-1", "node-2", "node-3")


def with_volume(**fields):
    return TaskSpec(container_spec=TaskContainerSpec(image="nginx", mounts=(VOLUME,)), **fields)


class Resuming(Orchestra):
    def __init__(self, task_template=None):
        """Start three nodes. The service "web" runs on node-2, which the scheduler would not choose again."""
        super().__init__()
        self.create("filler")
        self.create(task_template=task_template or with_volume())
        self.remove("filler")
        assert self.running() == ["1 n2"]

    def stop_cluster(self, resuming=NODES):
        for node in list(self.view.nodes.values()):
            self.put_node(node.name, alive=False, availability=node.availability)
        for change in list(mark_returning_tasks(self.view, set(resuming))):
            self.commit(*change.operations)

    def start_node(self, name, **fields):
        """The leader sees the node before the node reports that its containers have ended."""
        self.put_node(name, **fields)
        self.decide()
        for task in list(self.view.services.tasks.values()):
            if task.node == name.replace("node-", "n") and self.state(task) == "running":
                self.say(task, "failed")
        self.settle()


@pytest.mark.parametrize("seed", range(20))
def test_each_replica_with_a_volume_returns(seed):
    rng, swarm = random.Random(seed), Resuming()
    swarm.create("stateless", rng.randint(1, 4))
    whole_node = Resources(reservations=Reservations(nano_cpus=10**9))
    swarm.create("db", rng.randint(1, 3), task_template=with_volume(resources=whole_node))
    before = swarm.running("web"), swarm.running("db")
    for _ in range(rng.randint(1, 3)):
        swarm.stop_cluster()
        for name in rng.sample(NODES, 3):
            swarm.start_node(name)
            swarm.wait(rng.choice((0, 1, 100)))
        swarm.wait(10)
        assert (swarm.running("web"), swarm.running("db")) == before


def test_a_replacement_that_the_leader_has_placed_during_the_stop_returns():
    swarm = Resuming()
    swarm.verdict = swarm.state  # the nodes that are still stopping start no task
    swarm.put_node("node-2", alive=False)
    swarm.wait(30)
    assert swarm.show() == ["1 n2 running shutdown", "1 n1 ready running"]
    swarm.stop_cluster()
    swarm.verdict = lambda _: "running"
    for name in NODES:
        swarm.start_node(name)
    swarm.wait(10)
    assert swarm.running() == ["1 n2"]


def test_a_task_says_why_it_waits_until_its_node_is_drained():
    swarm = Resuming()
    swarm.stop_cluster()
    swarm.start_node("node-1")
    swarm.wait(600)
    assert swarm.tasks()[-1].assigned.error.startswith("waiting for node-2, which has its volume")
    swarm.put_node("node-2", alive=False, availability="drain")
    swarm.wait(10)
    assert swarm.running()[-1] == "1 n1"


@pytest.mark.parametrize("reason", ["no volume", "removed", "left the swarm", "constraint"])
def test_a_task_does_not_wait_for_a_node_that_it_cannot_have_or_does_not_need(reason):
    swarm = Resuming(template() if reason == "no volume" else None)
    swarm.stop_cluster(["node-1"] if reason == "left the swarm" else NODES)
    swarm.start_node("node-1")
    if reason == "removed":
        swarm.remove_node("node-2")
    if reason == "constraint":
        swarm.update(task_template=with_volume(placement=Placement(constraints=("node.hostname!=node-2",))))
    swarm.wait(30)
    assert swarm.running()[-1] == "1 n1"


@pytest.mark.parametrize(("fields", "template"), [({"availability": "pause"}, None), ({}, template())])
def test_a_paused_node_and_a_task_without_a_volume_are_no_exception(fields, template):
    swarm = Resuming(template)
    swarm.stop_cluster()
    swarm.start_node("node-1")
    swarm.start_node("node-2", **fields)
    swarm.wait(10)
    assert swarm.running() == ["1 n2"]


def test_afterwards_the_tasks_of_a_dead_node_move_as_on_docker():
    swarm = Resuming()
    swarm.stop_cluster()
    for name in NODES:
        swarm.start_node(name)
    swarm.wait(10)
    swarm.put_node("node-2", alive=False)
    swarm.wait(30)
    assert swarm.running()[-1] == "1 n1"
