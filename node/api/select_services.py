"""Selects services and tasks by a client's filters (moby: daemon/cluster/filters.go)."""

from collections.abc import Callable, Sequence

from ..errors import Failed
from ..model.service import TASK_STATES, ServiceRecord
from ..services.shared_files import SharedFile
from ..services.task_list import TaskDetails
from . import filters as by
from .filters import Filters

SERVICE_FILTERS = ("id", "label", "mode", "name", "runtime")
SECRET_FILTERS = ("id", "label", "name", "names")
CONFIG_FILTERS = ("id", "label", "name")
TASK_FILTERS = ("_up-to-date", "desired-state", "id", "label", "name", "node", "runtime", "service")

_NOTHING = ("\0",)
"""A prefix that matches no name or id."""


def matching_services(found: Sequence[ServiceRecord], filters: Filters) -> list[ServiceRecord]:
    """Return the services that match the filters of `docker service ls`."""
    return [
        service
        for service in found
        if by.matches_prefix(filters, "id", service.id)
        and by.matches_prefix(filters, "name", service.spec.name)
        and by.matches_labels(filters, service.spec.labels)
        and by.matches_exactly(filters, "mode", service.scheduling_mode)
        and by.matches_exactly(filters, "runtime", "container")
    ]


def matching_secrets_or_configs(found: Sequence[SharedFile], filters: Filters) -> list[SharedFile]:
    """Return the secrets or configs that match a client's filters.

    If both names and ids are given, matching either is enough (swarmkit: controlapi/secret.go).
    """
    asked = any(filters.get(name) for name in ("id", "name", "names"))
    return [
        record
        for record in found
        if by.matches_labels(filters, record.labels)
        and (
            not asked
            or record.name in filters.get("names", ())
            or record.name.startswith(filters.get("name") or _NOTHING)
            or record.id.startswith(filters.get("id") or _NOTHING)
        )
    ]


Identify = Callable[[str], str]
"""A function that resolves an id or name to the full id. Raises NotFound."""


def matching_tasks(found: Sequence[TaskDetails], filters: Filters, node: Identify) -> list[TaskDetails]:
    """Return the swarm tasks that match a client's filters, as in `docker service ps --filter`.

    The caller must already have applied the `service` filter. The `label` filter is matched against the
    labels of each task's service. Raises Failed or NotFound for an invalid filter value.
    """
    for state in filters.get("desired-state", ()):
        if state.lower() not in TASK_STATES:
            raise Failed(f"Invalid desired-state filter: '{state}'")
    wanted = {
        "desired-state": tuple(state.lower() for state in filters.get("desired-state", ())),
        "node": tuple(node(term) for term in filters.get("node", ())),
    }
    only_up_to_date = by.parse_boolean_filter(filters, "_up-to-date")
    return [
        seen
        for seen in found
        if by.matches_prefix(filters, "id", seen.record.id)
        and by.matches_prefix(filters, "name", seen.name)
        and by.matches_labels(filters, seen.service.spec.labels if seen.service is not None else {})
        and by.matches_exactly(wanted, "desired-state", seen.record.desired)
        and by.matches_exactly(wanted, "node", seen.record.node)
        and by.matches_exactly(filters, "runtime", "container", "")
        and (not only_up_to_date or seen.up_to_date)
    ]
