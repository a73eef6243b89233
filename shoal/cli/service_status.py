"""Gathers the services of a swarm, and where their tasks run, for `shoal status`."""

from collections import Counter
from collections.abc import Sequence
from typing import Any

from shoal.docker import api
from shoal.docker.api.client import EngineClient
from shoal.docker.api.errors import EngineApiError
from shoal.docker.api.services import Service, Task

COLUMNS = ("SERVICE", "MODE", "RUNNING", "IMAGE", "TASKS ON", "UPDATE")
_RUNNING = {"desired-state": ["running"]}


def fetch_services(managers: Sequence[EngineClient]) -> list[dict[str, Any]]:
    """Return the services sorted by name, from the first manager that responds."""
    for engine in managers:
        try:
            found = engine.send(api.services.ls(status=True).stale())
            tasks = engine.send(api.services.tasks(_RUNNING).stale()) if found else []
            names = {node.id: node.description.hostname for node in engine.send(api.swarm.nodes().stale())}
        except EngineApiError:
            continue
        return sorted(
            (_service_json(service, tasks, names) for service in found), key=lambda service: service["name"]
        )
    return []


def _service_json(service: Service, tasks: list[Task], names: dict[str, str]) -> dict[str, Any]:
    own = [task for task in tasks if task.service_id == service.id and task.status.state == "running"]
    counts = Counter(names.get(task.node_id, "?") for task in own)
    return {
        "name": service.spec.name,
        "mode": next(iter(service.spec.mode)).lower(),
        "running": service.service_status.running_tasks,
        "desired": service.service_status.desired_tasks,
        "image": service.spec.task_template.container_spec.image.partition("@")[0],
        "nodes": {name: counts[name] for name in sorted(counts, key=lambda name: (len(name), name))},
        "update": service.update_status.state,
    }


def service_table_rows(found: Sequence[dict[str, Any]]) -> list[tuple[str, ...]]:
    """Return one row for each swarm service, for the table that `shoal status` prints."""
    return [
        (
            service["name"],
            service["mode"],
            f"{service['running']}/{service['desired']}",
            service["image"],
            ", ".join(node if many == 1 else f"{node} (x{many})" for node, many in service["nodes"].items())
            or "-",
            service["update"].replace("_", " ") or "-",
        )
        for service in found
    ]
