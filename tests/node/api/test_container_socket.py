"""The tables that decide which routes a container may use, and which paths are its host's."""

import importlib
import pkgutil
from pathlib import Path

import pytest

from shoal.node.api import routes
from shoal.node.api.container_socket import CONTROLLING, OPEN, route_name
from shoal.node.config import NodeConfig
from shoal.node.containers.host_paths import mount_source_on_emulated_host
from shoal.node.containers.runtimes import Runtimes
from shoal.node.errors import InvalidParameter
from shoal.node.model.container import ContainerSpec
from shoal.node.model.mount import MountPoint
from shoal.node.runtime import catalogue


def test_the_tables_name_only_routes_that_exist():
    """A route that is renamed would be refused without a word."""
    modules = [
        importlib.import_module(f"{routes.__name__}.{module.name}")
        for module in pkgutil.iter_modules(routes.__path__)
    ]
    classes = [kind for module in modules for kind in vars(module).values() if isinstance(kind, type)]
    existing = {
        route_name(method, pattern)
        for kind in classes
        for handler in vars(kind).values()
        for method, pattern, _ in getattr(handler, "routes", ())
    }
    tables = (*OPEN.items(), *CONTROLLING.items())
    assert {f"{method} {path}" for method, paths in tables for path in paths.split()} - existing == set()


@pytest.mark.parametrize(
    ("source", "meaning"),
    [
        ("//var/run/./docker.sock", "/run/docker.sock"),
        ("/state/demo/node-7/docker.sock", "/run/docker.sock"),
        ("/state/other/node-1/docker.sock", ""),
        ("/var/lib/docker/volumes/", "/var/lib/docker/volumes"),
        ("/var/lib/docker/../../../srv", ""),
        ("/var/lib/docker-data", ""),
        ("/state/demo/node-1/volumes/work/_data/job", "/var/lib/docker/volumes/work/_data/job"),
        ("/state/demo/node-1/volumes/../keys", ""),
        ("/dev", ""),
    ],
)
def test_a_path_is_the_hosts_however_it_is_spelled(source, meaning):
    config = NodeConfig(name="node-1", directory=Path("/state/demo/node-1"))
    assert (
        mount_source_on_emulated_host(MountPoint(type="bind", source=source, destination="/x"), config)
        == meaning
    )


async def test_a_simulation_does_not_pass_the_machines_socket_for_the_hosts():
    class TakesAnyMount:
        name = "simulated"

        async def unavailable_error(self, image, mounts):
            return None

    mount = MountPoint(type="bind", source="/run/docker.sock", destination="/x", host_path="/run/docker.sock")
    with pytest.raises(InvalidParameter, match="only real programs"):
        await Runtimes(TakesAnyMount()).choose_for_container(
            ContainerSpec(image="python"), catalogue.find_built_in_image("python"), [mount], None
        )
