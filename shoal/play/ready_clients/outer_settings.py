"""Reads the settings about durability that a server's own protocol does not show."""

import json
import re

from shoal.docker.deployment.tracker import DockerClient
from shoal.node.model.processes import ContainerProcesses
from shoal.play.ready_clients.probing import PortProbe
from shoal.play.ready_clients.programs import server_processes
from shoal.play.ready_clients.settings import read_server_settings
from shoal.testbed.interface import Testbed

PATRONI_KEYS = ("synchronous_mode", "synchronous_mode_strict", "ttl")
_IN_COMMAND_OR_FILES = {
    "consul": {"dev": r"(?:^|\s)(--?dev)(?:\s|$)"},
    "etcd": {"unsafe-no-fsync": r"(?i)(--unsafe-no-fsync(?!=false)|ETCD_UNSAFE_NO_FSYNC=true)"},
    "nats": {"sync_interval": r"""(?m)^[^#\n]*\bsync(?:_interval)?"?\s*[:= ]\s*["']?(\w+)"""},
    "zookeeper": {"forceSync": r"(?m)^[^#\n]*forceSync=(\w+)"},
}


async def read_outer_settings(
    system: str, name: str, container: ContainerProcesses, testbed: Testbed, docker: DockerClient
) -> dict[str, str]:
    """Return the settings of a server's Patroni, or those in its command and its configuration files."""
    if system == "postgres":
        return await _read_patroni(name, container, testbed, docker)
    if system not in _IN_COMMAND_OR_FILES:
        return {}
    servers = server_processes(system, container)
    lines = [line for server in servers for line in (" ".join(server.command), *server.environment)]
    text = "\n".join([*lines, *await (await read_server_settings(name, docker)).read_files()])
    matches = {key: re.search(pattern, text) for key, pattern in _IN_COMMAND_OR_FILES[system].items()}
    return {key: found[1] for key, found in matches.items() if found}


def ports_of_patroni(container: ContainerProcesses) -> list[int]:
    """Return the ports on which Patroni listens in a container."""
    patronis = (
        process
        for process in container.processes
        if any(word.rpartition("/")[2] in ("patroni", "patroni.py") for word in process.command)
    )
    return [port for process in patronis for port in process.ports]


async def _read_patroni(
    name: str, container: ContainerProcesses, testbed: Testbed, docker: DockerClient
) -> dict[str, str]:
    for port in ports_of_patroni(container):
        if isinstance(config := await PortProbe(name, port, testbed, docker).get_json("/config"), dict):
            shown = {key: json.dumps(config.get(key, False)).strip('"').lower() for key in PATRONI_KEYS}
            return {f"patroni.{key}": value for key, value in shown.items()}
    return {}
