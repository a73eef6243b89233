"""Finds the keys of a Compose project that Shoal skips, and on which the result of a run can depend."""

from collections.abc import Iterator

from shoal.docker.compose.deploy import Service
from shoal.docker.compose.host_services import unsupported_log_driver
from shoal.docker.compose.placed import ComposeProjectOnHosts
from shoal.docker.compose.ties import same_host_requirements
from shoal.node.model.gaps import Gap

DEFAULT_PORTS = {"fluentd": "24224"}
"""The port to which a log driver sends if its options name no address."""


def gaps_of_project(project: ComposeProjectOnHosts) -> Iterator[Gap]:
    """Yield a gap for each such key."""
    services = project.services_in_dependency_order
    for tie in same_host_requirements(project.model):
        if tie.is_restriction and project.are_on_different_hosts(tie.services):
            yield Gap("dropped", f"{tie.cause}, and on several hosts {tie.effect}", tie.placement_advice)
    for name, service in services.items():
        driver = unsupported_log_driver(service)
        for collector, other in services.items():
            if driver and _port_of_collector(service, driver) in _published_ports(other):
                what = f"{collector} gets no logs of {name}, because hosts lack the log driver {driver}"
                yield Gap("lacking", what, f"remove `logging` from {name}")


def _port_of_collector(service: Service, driver: str) -> str:
    address = str(service["logging"].get("options", {}).get(f"{driver}-address", ""))
    return address.rpartition(":")[2] or DEFAULT_PORTS.get(driver, "")


def _published_ports(service: Service) -> set[str]:
    return {str(port["published"]) for port in service.get("ports", ()) if "published" in port}
