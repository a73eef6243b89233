"""Defines the grid of a sweep, which is the key `vary`, and puts the values of one point into a scenario."""

import itertools
import math
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import lru_cache
from typing import Any

from shoal.node.model.times import parse_duration
from shoal.scenario.files.load_errors import suggest_alternative
from shoal.scenario.files.typed_texts import UntypedText, with_typed_texts
from shoal.scenario.files.write import to_flow_yaml
from shoal.scenario.results.columns import is_column
from shoal.scenario.schema.model import Scenario
from shoal.scenario.schema.values import parse_bandwidth
from shoal.scenario.schema.variables import is_permitted_variable
from shoal.scenario.validation.limits import Problem
from shoal.system.masking.rules import Source, secret_texts
from shoal.system.masking.vocabulary import is_ordinary_phrase

KEY = "vary"
NAMES_MAX = 20
CHECKED_POINTS_MAX = 100
_PLACEHOLDER = re.compile(r"\$\{(\w+)\}")
_NUMBER = re.compile(r"[-+]?(\d+\.?\d*|\.\d+)([eE][-+]?\d{1,2})?", re.ASCII)

type Point = Mapping[str, str]
"""One value for each varied name, as the user has written it."""


@dataclass(frozen=True, slots=True)
class Grid:
    """The values of each varied name. Without `vary`, there is no name, and one point."""

    values: dict[str, tuple[str, ...]]

    @property
    def size(self) -> int:
        """The number of points."""
        return math.prod(map(len, self.values.values()))

    def points(self) -> Iterator[Point]:
        """Yield each combination of values. The last name changes fastest."""
        for chosen in itertools.product(*self.values.values()):
            yield dict(zip(self.values, chosen, strict=True))

    def points_to_check(self) -> Iterator[Point]:
        """Yield all points of a small grid, and of a large one a point for each value."""
        if self.size <= CHECKED_POINTS_MAX:
            yield from self.points()
            return
        first = next(self.points())
        yield first
        for name, values in self.values.items():
            yield from ({**first, name: value} for value in values[1:])

    def narrowed(self, chosen: Mapping[str, Sequence[str]]) -> Grid:
        """Return the grid with other values for some of its names. Raises ValueError."""
        for name, values in chosen.items():
            if name not in self.values:
                raise ValueError(
                    f'the scenario varies no "{name}"{suggest_alternative(name, [*self.values])}'
                )
            if reason := _problem_of_values(name, tuple(values)):
                raise ValueError(reason)
        return Grid({name: tuple(chosen.get(name, values)) for name, values in self.values.items()})


def describe_point(point: Point) -> str:
    """Return a point for messages, as in "loss=5%, members=3"."""
    return ", ".join(f"{name}={value}" for name, value in point.items())


def quantity_of(text: str) -> tuple[float, str] | None:
    """Return a value as a number and its base unit: "", "s", "per_s" or "bit_per_s"; else None."""
    if _NUMBER.fullmatch(text):
        return float(text), ""
    if text.endswith("%") and _NUMBER.fullmatch(text[:-1]):
        return round(float(text[:-1]) / 100, 15), ""
    try:
        if text.endswith("/s") and _NUMBER.fullmatch(text[:-2]):
            return float(text[:-2]), "per_s"
        if "bit" in text.lower():
            return parse_bandwidth(text), "bit_per_s"
        return parse_duration(text), "s"
    except ValueError:
        return None


def grid_of(parsed: Any) -> Grid:
    """Return the grid of a parsed scenario in which ``grid_problems`` has found nothing."""
    written = parsed.get(KEY, {}) if isinstance(parsed, dict) else {}
    return Grid({name: tuple(map(_as_text, values)) for name, values in written.items()})


def _as_text(value: object) -> str:
    return value if isinstance(value, str) else to_flow_yaml(value)


def grid_problems(parsed: Any) -> Iterator[Problem]:
    """Yield (path, message) for each error in the key `vary` of a parsed scenario."""
    if not isinstance(parsed, dict) or KEY not in parsed:
        return
    written = parsed[KEY]
    if not isinstance(written, dict) or not 0 < len(written) <= NAMES_MAX:
        yield (KEY,), f"write 1 to {NAMES_MAX} names with their values, as in {{loss: [0%, 1%, 5%]}}"
        return
    used, variables = names_in(parsed), parsed.get("variables")
    for name, values in written.items():
        if not is_permitted_variable(name):
            reason = "a varied name has only letters, digits and _, and is no variable of Compose itself"
        elif is_column(name):
            reason = f"the CSV files have a column {name} of their own: choose another name"
        elif name in _figure_names(parsed):
            reason = f"a step's figure fills the column {name}: give one of the two another name"
        elif not isinstance(values, list):
            reason = f"write the values of {name} as a list, as in [1, 2, 5]"
        elif isinstance(variables, dict) and name in variables:
            reason = f"{name} is in `variables` too, where the seed chooses its value: keep one of the two"
        elif name not in used and not parsed.get("compose"):
            reason = f'nothing uses {name}: write "${{{name}}}" in place of a value'
        else:
            reason = _problem_of_values(name, tuple(map(_as_text, values)))
        if reason:
            yield (KEY, name), reason


def _figure_names(parsed: dict[str, Any]) -> Iterator[object]:
    """Yield the names in the `figures` of all steps. The scenario is not validated yet."""
    if not isinstance(timeline := parsed.get("timeline"), list):
        return
    for step in timeline:
        if isinstance(step, dict) and isinstance(figures := step.get("figures"), dict):
            yield from figures


@lru_cache(NAMES_MAX)  # each point is read with all values
def _problem_of_values(name: str, values: tuple[str, ...]) -> str:
    if not values or not all(values):
        return f"{name} lacks a value: write a list, as in [1, 2, 5]"
    if any(secret_texts(name, value, Source.AMBIENT, is_ordinary_phrase) for value in values):
        return f"a value of {name} looks like a secret, and tables and file names would show it: vary a label"
    seen: dict[object, str] = {}
    for value in values:
        meaning = quantity_of(value) or value
        # Versions such as 1.1 and 1.10 differ, so only a unit makes two texts the same value.
        if _NUMBER.fullmatch(value) and _NUMBER.fullmatch(seen.get(meaning, "")):
            meaning = value
        if meaning in seen:
            return f"{name} has the value {seen[meaning]} twice: to play a point again, use --repeat"
        seen[meaning] = value
    return ""


def names_in(parsed: dict[str, Any]) -> set[str]:
    """Return the names of all `${...}` in the values of a parsed scenario."""
    texts = _texts_in({key: value for key, value in parsed.items() if key != KEY})
    return {name for text in texts for name in _PLACEHOLDER.findall(text)}


def _texts_in(value: object) -> Iterator[str]:
    if isinstance(value, str):
        yield value
    elif isinstance(value, dict):
        yield from _texts_in(list(value.values()))
    elif isinstance(value, list):
        for item in value:
            yield from _texts_in(item)


def at_point(parsed: dict[str, Any], point: Point) -> dict[str, Any]:
    """Return a parsed scenario without `vary`, and with the point's values in place of their names."""
    filled = {key: _fill(value, point) for key, value in parsed.items() if key != KEY}
    typed: dict[str, Any] = with_typed_texts(filled, Scenario)
    if typed.get("compose") and isinstance(variables := typed.get("variables", {}), dict):
        typed["variables"] = variables | {name: [value] for name, value in point.items()}
    return typed


def _fill(value: Any, point: Point) -> Any:
    if isinstance(value, list):
        return [_fill(item, point) for item in value]
    if isinstance(value, dict):
        return {key: _fill(item, point) for key, item in value.items()}
    if not isinstance(value, str):
        return value
    filled = _PLACEHOLDER.sub(lambda found: point.get(found[1], found[0]), value)
    return value if filled == value else UntypedText(filled)
