"""Which node a task gets, and what it says when there is none."""

import pytest

from shoal.node.model.service import TaskRecord
from shoal.node.model.service_spec import (
    Placement,
    PlacementPreference,
    Platform,
    Reservations,
    Resources,
    ServiceEndpointSpec,
    ServicePort,
    SpreadByLabelPreference,
)
from tests.node.services.orchestra import Orchestra, template


def pending(swarm: Orchestra, service: str = "web") -> list[str]:
    return [task.assigned.error for task in swarm.tasks(service) if task.assigned.state == "pending"]


def reserve(cpus: float) -> Resources:
    return Resources(reservations=Reservations(nano_cpus=int(cpus * 1e9)))


@pytest.mark.parametrize(
    ("placement", "reason"),
    [
        (Placement(constraints=("node.role==manager",)), "scheduling constraints not satisfied on 3 nodes"),
        (Placement(platforms=(Platform(architecture="arm64"),)), "unsupported platform on 3 nodes"),
    ],
)
def test_a_task_that_fits_nowhere_says_why(placement: Placement, reason: str) -> None:
    swarm = Orchestra(nodes=3)
    swarm.create(task_template=template(placement=placement))
    assert pending(swarm) == [f"no suitable node ({reason})"]


def test_the_most_frequent_reason_comes_first() -> None:
    swarm = Orchestra(nodes=4)
    swarm.put_node("node-4", availability="pause")
    swarm.create(task_template=template(placement=Placement(constraints=("node.labels.a==b",))))
    reasons = "scheduling constraints not satisfied on 3 nodes; 1 node not available for new tasks"
    assert pending(swarm) == [f"no suitable node ({reasons})"]


def test_reserved_processors_are_not_given_twice() -> None:
    swarm = Orchestra(nodes=2)
    swarm.create("web", 5, task_template=template(resources=reserve(0.5)))
    assert swarm.running() == ["1 n1", "2 n2", "3 n1", "4 n2"]
    assert pending(swarm) == ["no suitable node (insufficient resources on 2 nodes)"]
    swarm.scale(4)
    swarm.create("more", task_template=template(resources=reserve(0.5)))
    assert swarm.running("more") == []
    swarm.scale(3)
    assert len(swarm.running("more")) == 1, "it is tried again when a task has gone"


def test_a_port_in_host_mode_is_used_once_on_each_node() -> None:
    swarm = Orchestra(nodes=2)
    port = ServicePort(protocol="tcp", target_port=80, published_port=8080, publish_mode="host")
    swarm.create("web", 3, endpoint_spec=ServiceEndpointSpec(mode="vip", ports=(port,)))
    assert swarm.running() == ["1 n1", "2 n2"]
    assert pending(swarm) == ["no suitable node (host-mode port already in use on 2 nodes)"]


def test_replicas_on_each_node_are_limited() -> None:
    swarm = Orchestra(nodes=2)
    swarm.create("web", 3, task_template=template(placement=Placement(max_replicas=1)))
    assert pending(swarm) == ["no suitable node (max replicas per node limit exceed)"]


def test_tasks_are_spread_over_zones_first() -> None:
    swarm = Orchestra(nodes=3)
    for node, zone in (("node-1", "a"), ("node-2", "a"), ("node-3", "b")):
        swarm.put_node(node, labels={"zone": zone})
    preference = PlacementPreference(spread=SpreadByLabelPreference(spread_descriptor="node.labels.zone"))
    swarm.create("web", 6, task_template=template(placement=Placement(preferences=(preference,))))
    assert sorted(line[-2:] for line in swarm.running()) == ["n1", "n1", "n2", "n3", "n3", "n3"]


def test_tasks_leave_a_node_that_no_longer_meets_their_constraints() -> None:
    swarm = Orchestra(nodes=2)
    swarm.put_node("node-1", labels={"disk": "ssd"})
    swarm.create(task_template=template(placement=Placement(constraints=("node.labels.disk==ssd",))))
    assert swarm.running() == ["1 n1"]
    swarm.put_node("node-1")
    swarm.put_node("node-2", labels={"disk": "ssd"})
    swarm.wait(5.0)
    assert swarm.show() == ["1 n1 rejected shutdown", "1 n2 running running"]
    assert swarm.tasks()[0].assigned.error == "assigned node no longer meets constraints"


def test_tasks_go_where_fewer_of_their_service_are_and_then_where_fewer_are_in_all() -> None:
    swarm = Orchestra(nodes=3)
    swarm.create("a", 2)
    swarm.create("b", 1)
    swarm.create("c", 1)
    places: dict[str, list[TaskRecord]] = {name: swarm.tasks(name) for name in "abc"}
    assert [[task.node for task in tasks] for tasks in places.values()] == [["n1", "n2"], ["n3"], ["n1"]]
