"""Lets decoded records share their equal parts. Each host keeps all tasks and endpoints of the swarm."""

from functools import lru_cache

from msgspec.structs import replace

from ..model.network import EndpointRecord
from ..model.service import TaskRecord
from ..model.service_spec import TaskSpec

TEXTS_MAX = 2048
SPECS_MAX = 256
"""The number of specs that are remembered. A full table is cleared."""

_specs: dict[tuple[str, int], TaskSpec] = {}
"""The spec of the tasks of each service and spec version."""


@lru_cache(TEXTS_MAX)
def shared_text(text: str) -> str:
    """Return the first of equal texts. sys.intern would write to a table that forked nodes share."""
    return text


def with_shared_parts[Record](record: Record) -> Record:
    """Return an equal record, whose spec and repeated texts are those of earlier records."""
    if isinstance(record, TaskRecord):
        return replace(
            record,
            spec=_shared_spec(record),
            service=shared_text(record.service),
            service_name=shared_text(record.service_name),
            node=shared_text(record.node),
        )
    if isinstance(record, EndpointRecord):
        return replace(
            record,
            network=shared_text(record.network),
            node=shared_text(record.node),
            interface=shared_text(record.interface),
        )
    return record


def _shared_spec(task: TaskRecord) -> TaskSpec:
    key = task.service, task.specs
    if _specs.get(key) != task.spec:
        if len(_specs) >= SPECS_MAX:
            _specs.clear()
        _specs[key] = task.spec
    return _specs[key]
