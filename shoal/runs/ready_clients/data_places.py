"""Finds the folders in which a running server keeps its data."""

import re
from collections.abc import Iterable, Sequence

from shoal.databases.catalog import SYSTEMS
from shoal.databases.processes import server_processes
from shoal.docker.api.containers import Container
from shoal.docker.deployment.mounts import storage_at
from shoal.node.model.access import is_path_in_folders
from shoal.node.model.processes import ContainerProcesses
from shoal.scenario.results.stores import DataPlace


def data_places(
    system: str,
    name: str,
    container: ContainerProcesses,
    inspected: Container,
    data: Sequence[str],
    closed_files: Iterable[str] = (),
) -> list[DataPlace]:
    """Return where a container's server keeps its data. ``data`` are the folders that the scenario names."""
    record, servers, folders = SYSTEMS[system], server_processes(system, container), []
    if record.works_in_data_folder:
        folders += [process.folder for process in servers if process.ports]
    for file in (*(file for process in servers for file in process.written_files), *closed_files):
        if record.data_files and (found := re.fullmatch(record.data_files, file)):
            folders.append(found[found.lastindex or 0])
    places = []
    for folder in dict.fromkeys(folders):
        mount_point = container.mount_point_of(folder)
        if storage := storage_at(mount_point, inspected):
            misses_data = bool(data) and not is_path_in_folders(mount_point, *data)
            places.append(
                DataPlace(
                    container=name,
                    folder=folder,
                    mount_point=mount_point,
                    storage=storage,
                    misses_data_key=misses_data,
                )
            )
    return places
