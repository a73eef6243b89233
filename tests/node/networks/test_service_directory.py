"""What a node knows of services, from records alone: names, addresses and back ends."""

from dataclasses import dataclass, field
from typing import Any

from shoal.kvstore.store import KeyChangeEvent, KeyValue, WatchEventBatch
from shoal.node.dns.zones import DnsZoneRegistry
from shoal.node.model.network import EndpointRecord, NetworkRecord, Subnet
from shoal.node.model.service import ServiceRecord, TaskRecord, TaskState, TaskStatus, TaskStatusRecord
from shoal.node.model.service_spec import NetworkAttachment, ServicePort, ServiceSpec, TaskSpec
from shoal.node.networks.service_directory import ServiceDiscoveryUpdater
from shoal.node.state import keys
from shoal.node.state.codec import encode
from shoal.node.state.view import View

NOW = "2026-01-01T00:00:00Z"
PORT = ServicePort(protocol="tcp", target_port=80, published_port=8080, publish_mode="ingress")


@dataclass
class Swarm:
    """A view without a store, which has a network "app" and the ingress network."""

    view: View = field(default_factory=View)
    zones: DnsZoneRegistry = field(default_factory=DnsZoneRegistry)

    def __post_init__(self) -> None:
        self.directory = ServiceDiscoveryUpdater(self, self.zones)  # type: ignore[arg-type]
        for name in ("app", "ingress"):
            network = NetworkRecord(
                id=name,
                name=name,
                driver="overlay",
                scope="swarm",
                created=NOW,
                subnets=(Subnet(subnet="10.0.1.0/24"),),
                vnis=(4097,),
                ingress=name == "ingress",
            )
            self.write(keys.NETWORKS + name, network)
            self.zones.create_zone(network)

    def write(self, key: str, record: Any) -> None:
        revision = self.view.revision + 1
        item = None if record is None else KeyValue(key, encode(record), revision, revision)
        self.view.apply_update(WatchEventBatch(revision, (KeyChangeEvent(key, item),)))
        assert not self.view.undecodable

    def service(self, address: str = "10.0.1.2/24") -> None:
        """Create or change the service "web"."""
        addresses = {"app": address} if address else {}
        spec = ServiceSpec(name="web")
        record = ServiceRecord(
            id="s1", created=NOW, updated=NOW, spec=spec, ports=(PORT,), virtual_addresses=addresses
        )
        self.write(keys.SERVICES + "s1", record)
        self.update()

    def task(self, number: int, state: TaskState = "running", desired: TaskState = "running") -> None:
        """Create or change a task, which has an endpoint in both networks."""
        task = f"t{number}"
        spec = TaskSpec(networks=(NetworkAttachment(target="app", aliases=("www",)),))
        assigned = TaskStatus(state="assigned", since=NOW)
        record = TaskRecord(
            id=task,
            service="s1",
            service_name="web",
            created=NOW,
            spec=spec,
            assigned=assigned,
            desired=desired,
        )
        self.write(keys.TASKS + task, record)
        said = TaskStatusRecord(task=task, status=TaskStatus(state=state, since=NOW))
        self.write(keys.TASK_STATUS + task, said)
        for network, address in (("app", f"10.0.1.{number}/24"), ("ingress", f"10.0.0.{number}/24")):
            endpoint = EndpointRecord(
                id=f"{network}-{task}",
                network=network,
                node="node-1",
                name=f"web.{number}.{task}",
                container=task,
                task=task,
                address=address,
                dns_names=(f"web.{number}.{task}",),
            )
            self.write(keys.endpoint(network, endpoint.id), endpoint)
        self.update()

    def update(self) -> None:
        """Tell the directory what has changed; telling it more is no harm."""
        for endpoint in self.view.all_endpoints():
            self.directory.update_endpoint(endpoint)

    def end(self, number: int) -> None:
        """A task's endpoints are released."""
        for endpoint in list(self.view.services.task_endpoints(f"t{number}").values()):
            self.write(keys.endpoint(endpoint.network, endpoint.id), None)
            self.directory.remove_endpoint(endpoint)

    def names(self, network: str = "app") -> dict[str, list[int]]:
        """Every name, and the last numbers of its addresses."""
        table = self.zones.by_network[network].addresses_by_name()
        return {name: [int(address.rpartition(".")[2]) for address in table[name]] for name in sorted(table)}


def test_a_service_has_its_address_and_its_tasks_have_theirs() -> None:
    swarm = Swarm()
    swarm.service()
    assert swarm.names() == {}
    swarm.task(5, "starting")
    assert swarm.names() == {}
    swarm.task(5)
    swarm.task(6)
    tasks = {"tasks.web": [5, 6], "tasks.www": [5, 6], "web.5.t5": [5], "web.6.t6": [6]}
    assert swarm.names() == {"web": [2], "www": [2], **tasks}
    zone = swarm.zones.by_network["app"]
    assert (zone.name_of("10.0.1.2"), zone.name_of("10.0.1.5")) == (None, "web.5.t5.app")
    assert swarm.names("ingress") == {}


def test_without_a_virtual_address_all_names_mean_the_tasks() -> None:
    swarm = Swarm()
    swarm.service(address="")
    swarm.task(5)
    swarm.task(6)
    assert swarm.names()["web"] == swarm.names()["tasks.www"] == [5, 6]
    swarm.service()
    assert swarm.names()["web"] == [2]


def test_a_task_loses_its_names_before_it_stops_and_the_service_with_its_last_task() -> None:
    swarm = Swarm()
    swarm.service()
    swarm.task(5)
    swarm.task(5, desired="shutdown")
    assert swarm.names() == {"web": [2], "www": [2]}
    swarm.end(5)
    assert swarm.names() == {}
    swarm.end(5)


def test_an_unhealthy_task_loses_its_names_before_its_node_stops_it() -> None:
    swarm = Swarm()
    swarm.service()
    swarm.task(5)
    swarm.task(6)
    leaving = TaskStatus(state="running", since=NOW, leaving=True)
    swarm.write(keys.TASK_STATUS + "t5", TaskStatusRecord(task="t5", status=leaving))
    swarm.update()
    assert swarm.names()["tasks.web"] == [6]


def test_a_finished_task_has_no_names_although_its_endpoint_is_still_there() -> None:
    swarm = Swarm()
    swarm.service()
    swarm.task(5, "failed")
    assert swarm.names() == {}


def test_a_removed_service_has_no_names_while_its_tasks_still_stop() -> None:
    swarm = Swarm()
    swarm.service()
    swarm.task(5)
    swarm.write(keys.SERVICES + "s1", None)
    swarm.update()
    assert swarm.names() == {}
