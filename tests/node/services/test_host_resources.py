"""A host's CPUs, memory and generic resources: from its settings to the tasks that reserve them."""

from pathlib import Path

import pytest

from shoal.node.config import ConfigError, NodeConfig
from shoal.node.model.host_resources import HostResources
from shoal.node.model.service_spec import Placement, Platform, Reservations, Resources, ServiceSpec
from shoal.node.services.task_container import container_spec
from shoal.node.services.validate_service import validate_service
from tests.node.services.orchestra import Orchestra, template

INSUFFICIENT = "no suitable node (insufficient resources on 2 nodes)"


def resources_of(**settings) -> HostResources:
    return HostResources.from_config(
        NodeConfig(name="node-1", directory=Path("node-1")).with_overrides(settings)
    )


def swarm_with(**settings) -> Orchestra:
    swarm = Orchestra(nodes=2)
    swarm.put_node("node-2", resources=resources_of(**settings))
    return swarm


def reserving(kind="", count=0, **amounts):
    generic = ({"DiscreteResourceSpec": {"Kind": kind, "Value": count}},) if kind else ()
    return template(resources=Resources(reservations=Reservations(generic_resources=generic, **amounts)))


def errors(swarm, service="web"):
    return [task.assigned.error for task in swarm.tasks(service) if task.assigned.state == "pending"]


@pytest.mark.parametrize("amounts", [{"memory_bytes": 2 << 30}, {"nano_cpus": 2 * 10**9}])
def test_a_large_task_goes_to_the_large_host(amounts):
    swarm = swarm_with(cpus="4", memory="4G")
    swarm.create("web", 3, task_template=reserving(**amounts))
    assert (swarm.running(), errors(swarm)) == (["1 n2", "2 n2"], [INSUFFICIENT])


def test_counted_resources_are_given_out_once_and_come_back():
    swarm = swarm_with(generic_resources='["ssd=5"]')
    swarm.create("web", 2, task_template=reserving("ssd", 2))
    swarm.create("more", task_template=reserving("ssd", 2))
    swarm.create("other", task_template=reserving("gpu", 1))
    assert swarm.running() == ["1 n2", "2 n2"]
    assert errors(swarm, "more") == errors(swarm, "other") == [INSUFFICIENT]
    swarm.scale(1)
    assert swarm.running("more") == ["1 n2"]


def test_a_reservation_by_name_is_accepted_and_waits_as_in_swarm():
    named = ({"NamedResourceSpec": {"Kind": "gpu", "Value": "a"}},)
    task = template(resources=Resources(reservations=Reservations(generic_resources=named)))
    swarm = swarm_with(generic_resources='["gpu=a"]')
    swarm.create("web", task_template=task)
    validate_service(ServiceSpec(name="web", task_template=task))
    assert errors(swarm) == [INSUFFICIENT]


def test_a_task_learns_the_names_of_its_resources():
    swarm = swarm_with(generic_resources='["gpu=a", "gpu=b", "gpu=c", "gpu=d", "gpu=e"]')
    swarm.create("web", 3, task_template=reserving("gpu", 2))
    told = [container_spec(task, swarm.view, "node-2").environment for task in swarm.tasks()[:2]]
    assert told == [("DOCKER_RESOURCE_GPU=a,b",), ("DOCKER_RESOURCE_GPU=c,d",)]
    assert errors(swarm) == [INSUFFICIENT]


@pytest.mark.parametrize("text", ["512M", "512m", "512MiB", "0.5G", "536870912"])
def test_memory_is_written_as_for_docker(text):
    assert resources_of(memory=text).memory_bytes == 512 << 20


@pytest.mark.parametrize(
    ("key", "value"),
    [
        ("cpus", "0"),
        ("memory", "much"),
        ("memory", "4"),
        ("generic_resources", '["gpu"]'),
        ("generic_resources", '["gpu=1", "gpu=a"]'),
        ("generic_resources", '["gpu=a", "gpu=a"]'),
    ],
)
def test_a_wrong_amount_is_refused(key, value):
    with pytest.raises(ConfigError, match=f"^{key}: expected"):
        resources_of(**{key: value})


@pytest.mark.parametrize(
    "placement",
    [
        Placement(platforms=(Platform(architecture="arm64", os="linux"),)),
        Placement(constraints=("node.platform.arch==aarch64",)),
    ],
)
def test_a_task_goes_to_the_host_with_its_architecture(placement):
    swarm = Orchestra(nodes=2)
    swarm.put_node("node-2", resources=HostResources(architecture="aarch64"))
    swarm.create("web", 2, task_template=template(placement=placement))
    assert swarm.running() == ["1 n2", "2 n2"]
