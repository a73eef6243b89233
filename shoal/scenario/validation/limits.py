"""Checks that every duration and number in a scenario or a lab is within its range.

A field has the default range of its type, unless RANGES lists it. So new fields are checked, too.
"""

from collections.abc import Iterator

import msgspec

from shoal.node.services.validate_service import TASKS_MAX
from shoal.scenario.schema import model
from shoal.scenario.schema.values import Seconds
from shoal.scenario.schema.variant import ScenarioWithChangedFaults

type Key = tuple[str | int, ...]
type Problem = tuple[Key, str]

TIME_S_MAX = 100 * 365 * 86_400
"""The longest duration, 100 years. Simulated faults can be very long, but Go's limit is 292 years."""
NUMBER_MAX = 10**15
FAULTS_MAX = 100_000
"""The most faults that one entry of `chaos` may generate at its slowest pace."""
RANGES: dict[str, tuple[float, float]] = {
    "replicas": (0, TASKS_MAX),
    "ports": (0, 65_535),
    "code": (-1, 255),
    "offset": (-TIME_S_MAX, TIME_S_MAX),
    "at": (0, model.DURATION_S_MAX),
}
"""The lowest and the highest allowed value, by the key in the file."""
VALUES = ("vary", "is", "is_not", "body", "answer", "variables", "json", "first")
"""The keys of a lab or a scenario whose numbers are data, and not amounts."""


def problems(struct: msgspec.Struct, key: Key = ()) -> Iterator[Problem]:
    """Yield (path, message) for each number that is out of its range."""
    must_fail = bool(getattr(struct, "fails", ""))  # such a step may test the engine's own limits
    for attribute, name in zip(struct.__struct_fields__, struct.__struct_encode_fields__, strict=True):
        if (
            isinstance(struct, ScenarioWithChangedFaults)
            and attribute not in model.Scenario.__struct_fields__
        ):
            continue  # no user has written it
        if name not in VALUES and (name == "at" or not must_fail):
            value = getattr(struct, attribute)
            yield from _range_problems(value, (*key, name), RANGES.get(name))
    if isinstance(struct, model.Scenario):
        for number, chaos in enumerate(struct.chaos):
            if chaos.until_s(struct.lasts) - chaos.begins > FAULTS_MAX * chaos.every[1]:
                reason = f"this makes more than {FAULTS_MAX} faults: write longer times"
                yield (*key, "chaos", number, "every"), reason


def _range_problems(value: object, key: Key, allowed: tuple[float, float] | None) -> Iterator[Problem]:
    match value:
        case msgspec.Struct():
            yield from problems(value, key)
        case dict() | tuple():
            items = value.items() if isinstance(value, dict) else enumerate(value)
            for name, item in items:
                yield from _range_problems(item, (*key, name), allowed)
        case int() | float():
            unit = " s" if isinstance(value, Seconds) else ""
            least, most = allowed or (0, TIME_S_MAX if unit else NUMBER_MAX)
            if not least <= value <= most:
                name = next(part for part in reversed(key) if isinstance(part, str))
                yield key, f'"{name}" is out of range: write {least:.0f} to {most:.0f}{unit}'
