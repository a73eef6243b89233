"""Whatever users do, and whatever becomes of nodes and tasks: in the end everything runs as it should."""

import random

import pytest

from shoal.node.model.service_spec import (
    GlobalServiceMode,
    Placement,
    Replicated,
    Reservations,
    Resources,
    ServiceMode,
    TaskSpec,
)
from shoal.node.services.orchestrator.observations import NodeDownAndTaskStartTimes
from tests.node.services.orchestra import Orchestra, template
from tests.node.services.test_updates import config
from tests.support.choice import one_in

NODES = 5
STEPS = 25


def random_template(rng: random.Random) -> TaskSpec:
    constraints = rng.choice([(), (), ("node.labels.disk==ssd",), ("node.hostname!=node-2",)])
    return template(
        rng.choice(["A=1", "A=2", "A=3"]),
        placement=Placement(constraints=constraints),
        resources=Resources(reservations=Reservations(nano_cpus=rng.choice([0, 10**8]))),
    )


def disturb(swarm: Orchestra, rng: random.Random) -> None:
    """Do something that users, nodes or programs may do."""
    node = f"node-{rng.randint(1, NODES)}"
    labels = {"disk": rng.choice(["ssd", "hdd"])}
    tasks = swarm.tasks("web") + swarm.tasks("all")
    match rng.randrange(10):
        case 0:
            swarm.scale(rng.randint(0, 8))
        case 1 | 2:
            rules = config(
                parallelism=rng.randint(0, 3),
                delay=rng.choice([0, 2]),
                order=rng.choice(["stop-first", "start-first"]),
                failure_action=rng.choice(["pause", "continue", "rollback"]),
            )
            swarm.update(rng.choice(["web", "all"]), task_template=random_template(rng), update_config=rules)
        case 3:
            swarm.put_node(node, labels=labels, availability=rng.choice(["active", "pause", "drain"]))
        case 4:
            swarm.put_node(node, labels=labels, alive=False)
        case 5:
            swarm.remove_node(node)
        case 6:
            swarm.put_node(node, labels=labels)
        case 7:
            swarm.observations = NodeDownAndTaskStartTimes()  # another manager leads, which has just started
            swarm.observations.resync_with_view(swarm.view, swarm.now)
        case _ if tasks:
            task = rng.choice(tasks)
            if swarm.state(task) == "running":
                swarm.say(task, rng.choice(["failed", "complete"]))


@pytest.mark.parametrize("seed", one_in(2, range(30)))
def test_the_swarm_always_comes_to_what_is_wanted(seed: int) -> None:
    rng = random.Random(seed)
    swarm = Orchestra(NODES)
    swarm.stop_s = rng.choice([0.0, 3.0, 20.0])
    swarm.create("web", 4, task_template=random_template(rng))
    swarm.create("all", mode=ServiceMode(global_=GlobalServiceMode()), task_template=random_template(rng))
    for _ in range(STEPS):
        disturb(swarm, rng)
        swarm.wait(rng.choice([0.0, 0.1, 1.0, 7.0, 20.0]))
    for number in range(1, NODES + 1):
        swarm.put_node(f"node-{number}", labels={"disk": "ssd"})
    last = template("A=last")
    swarm.update("web", mode=ServiceMode(replicated=Replicated(6)), task_template=last, update_config=None)
    swarm.update("all", task_template=last, update_config=None)
    swarm.wait(400.0)
    for service, count in (("web", 6), ("all", NODES)):
        living = [task for task in swarm.tasks(service) if swarm.state(task) == "running"]
        assert len(living) == count, swarm.show(service)
        assert len({task.slot or task.node for task in living}) == count, "one task a slot"
        assert all(task.spec == last and task.desired == "running" for task in living)
        assert len(swarm.tasks(service)) <= 5 * count
        record = swarm.view.services.by_id[service]
        assert record.update is None or record.update.state == "completed"
