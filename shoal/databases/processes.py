"""Finds the servers of databases among the processes of a container, and their ports."""

from shoal.databases.catalog import IN_HANDSHAKE_ORDER, SYSTEM_OF_PROGRAM, SYSTEMS, server_programs_of
from shoal.node.model.processes import ContainerProcesses, ProcessDetails


def server_processes(system: str, container: ContainerProcesses) -> list[ProcessDetails]:
    """Return the processes of a container that run a server of a system's family."""
    programs = server_programs_of(system)
    return [process for process in container.processes if not programs.isdisjoint(_names_of(process))]


def systems_in(container: ContainerProcesses) -> list[str]:
    """Return the systems whose servers run in a container. Each process belongs to one at most."""
    found = {_system_of(process) for process in container.processes}
    return [record.name for record in IN_HANDSHAKE_ORDER if record.name in found]


def _system_of(process: ProcessDetails) -> str:
    # The executable's name comes first. A fork is often started through a link with its origin's name.
    for name in _names_of(process):
        record = SYSTEM_OF_PROGRAM.get(name)
        if record and name in record.server_programs:
            return record.name
    return ""


def _names_of(process: ProcessDetails) -> list[str]:
    if "java" in process.names:
        return [word.rpartition(".")[2] for word in process.command]
    return list(process.names)


def only_coordinates(system: str, container: ContainerProcesses) -> bool:
    """Return whether all servers of a system in a container say in their titles that they hold no data."""
    servers, marks = server_processes(system, container), SYSTEMS[system].coordinator_marks
    titles = [" ".join(server.command) for server in servers]
    return bool(titles) and all(any(mark in title for mark in marks) for title in titles)


def ports_to_try(system: str, container: ContainerProcesses) -> list[int]:
    """Return the ports at which a container may serve a system's clients, the likeliest first.

    If the container runs the server, only the server's ports count. Otherwise it may be a proxy.
    """
    record, servers = SYSTEMS[system], server_processes(system, container)
    ports = sorted({port for process in servers for port in process.ports}) if servers else container.ports
    if record.port in ports and servers:
        return [record.port]
    if record.peer_port_offset and servers:
        ports = [port for port in ports if port - record.peer_port_offset not in ports]
    return sorted(ports, key=lambda port: port != record.port) or [record.port]


def ports_of_manager(system: str, container: ContainerProcesses) -> list[int]:
    """Return the ports on which the manager of a system's server listens in a container."""
    if (manager := SYSTEMS[system].manager) is None:
        return []
    ports: list[int] = []
    for process in container.processes:
        if any(word.rpartition("/")[2] in manager.programs for word in process.command):
            ports += process.ports
    return ports


def managed_system_in(container: ContainerProcesses) -> str:
    """Return the system whose manager listens in a container, or "". Its server may not run yet."""
    return next(
        (record.name for record in IN_HANDSHAKE_ORDER if ports_of_manager(record.name, container)), ""
    )
