"""Keeps the meaning of the scenarios that releases up to 0.8.0 have saved.

Their partitions never took etcd from a minority. Shoal now writes `majority` into each partition of whole
hosts, so a saved one without that key is of such a release.
"""

import re
from pathlib import Path
from typing import Any

from shoal.scenario.schema.chaos_kinds import DRAWN_ID_PREFIX

_NARROWING_KEYS = frozenset({"planes", "networks", "containers", "to", "protocols", "ports", "flows"})


def is_name_of_saved_scenario(path: Path) -> bool:
    """Return whether a file has a name under which Shoal saves the smallest scenario that fails."""
    return re.search(r"\.smaller(-\d+)?\.yaml$", path.name) is not None


def with_partitions_as_saved(value: Any, *, is_saved: bool) -> Any:
    """Return parsed YAML in which the old, saved partitions have `majority: false`.

    A step that `chaos` has drawn shows by its id that it was saved, also in a file that was renamed.
    """
    if not isinstance(value, dict) or not isinstance(value.get("timeline"), list):
        return value

    def migrate(step: Any) -> Any:
        if not isinstance(step, dict) or step.get("do") != "partition" or _NARROWING_KEYS & step.keys():
            return step
        is_drawn = re.fullmatch(rf"{DRAWN_ID_PREFIX}\d+", str(step.get("id")))
        return {"majority": False} | step if is_saved or is_drawn else step

    return value | {"timeline": [migrate(step) for step in value["timeline"]]}
