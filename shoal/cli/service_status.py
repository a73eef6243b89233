"""Gathers the services of a swarm, and where their tasks run, for `shoal status`."""

from collections import Counter
from collections.abc import Sequence
from typing import Any

from shoal.docker.api.client import EngineApiError, EngineClient

COLUMNS = ("SERVICE", "MODE", "RUNNING", "IMAGE", "TASKS ON", "UPDATE")
_RUNNING = '{"desired-state":["running"]}'


def fetch_services(managers: Sequence[EngineClient]) -> list[dict[str, Any]]:
    """Return the services sorted by name, from the first manager that responds."""
    for engine in managers:
        try:
            found = engine.request_json("GET", "/services?status=true&stale=1")
            tasks = engine.request_json("GET", f"/tasks?filters={_RUNNING}&stale=1") if found else []
            names = {
                node["ID"]: node["Description"]["Hostname"]
                for node in engine.request_json("GET", "/nodes?stale=1")
            }
        except EngineApiError:
            continue
        return sorted(
            (_service_json(service, tasks, names) for service in found), key=lambda service: service["name"]
        )
    return []


def _service_json(
    service: dict[str, Any], tasks: list[dict[str, Any]], names: dict[str, str]
) -> dict[str, Any]:
    spec, status = service["Spec"], service.get("ServiceStatus", {})
    own = [
        task for task in tasks if (task["ServiceID"], task["Status"]["State"]) == (service["ID"], "running")
    ]
    return {
        "name": spec["Name"],
        "mode": next(iter(spec["Mode"])).lower(),
        "running": status.get("RunningTasks", 0),
        "desired": status.get("DesiredTasks", 0),
        "image": spec["TaskTemplate"]["ContainerSpec"]["Image"].partition("@")[0],
        "nodes": dict(sorted(Counter(names.get(task["NodeID"], "?") for task in own).items())),
        "update": service.get("UpdateStatus", {}).get("State", ""),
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
