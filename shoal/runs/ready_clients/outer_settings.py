"""Reads the settings about durability that a server's own protocol does not show."""

import re

from shoal.databases.catalog import SYSTEMS
from shoal.databases.processes import ports_of_manager, server_processes
from shoal.docker.deployment.tracker import DockerClient
from shoal.node.model.processes import ContainerProcesses
from shoal.runs.ready_clients.probing import PortProbe
from shoal.runs.ready_clients.settings import read_server_settings
from shoal.testbed.interface import Testbed


async def read_outer_settings(
    system: str, name: str, container: ContainerProcesses, testbed: Testbed, docker: DockerClient
) -> dict[str, str]:
    """Return the settings of a server's manager, and those in its command and its configuration files."""
    record, settings = SYSTEMS[system], {}
    if record.setting_patterns:
        servers = server_processes(system, container)
        lines = [line for server in servers for line in (" ".join(server.command), *server.environment)]
        text = "\n".join([*lines, *await (await read_server_settings(name, docker)).read_files()])
        for key, pattern in record.setting_patterns.items():
            if found := re.search(pattern, text):
                settings[key] = found[1]
    if record.manager:
        for port in ports_of_manager(system, container):
            if managed := await record.manager.read_settings(PortProbe(name, port, testbed, docker)):
                return {**settings, **managed}
    return settings
