"""Converts the keyword arguments of a script into the steps and keys of a scenario."""

from typing import Any

import msgspec

from shoal.scenario.files.load import explain_error, explain_step_error, parse_seconds
from shoal.scenario.files.typed_texts import with_typed_texts
from shoal.scenario.schema import model
from shoal.scenario.schema.model import AnyStep
from shoal.scenario.schema.values import Seconds
from shoal.system.decoding import prepared


def build_step(action: str, options: dict[str, Any]) -> AnyStep:
    """Build a step from its fields. Raises ValueError, which names fields as the Python API does."""
    fields = {"do": action, "at": 0.0, **options}
    try:
        typed = with_typed_texts(fields, AnyStep)
        step: AnyStep = msgspec.convert(typed, prepared(AnyStep), dec_hook=_decode_duration)
    except msgspec.ValidationError as error:
        reason = explain_step_error(error, fields).replace(
            '"for"', '"seconds"'
        )  # `for` is a keyword of Python
        raise ValueError(f"{action}: {reason}") from None
    return step


def build_partial_scenario(call: str, fields: dict[str, Any]) -> model.Scenario:
    """Build a partial scenario from ``fields``, which are top-level keys of a scenario file.

    Raises ValueError for an invalid field. The message begins with ``call``, the method that the script
    called.
    """
    plain = {"title": "", **fields}
    try:
        typed = with_typed_texts(plain, model.Scenario)
        return msgspec.convert(typed, prepared(model.Scenario), dec_hook=_decode_duration)
    except msgspec.ValidationError as error:
        raise ValueError(f"{call}: {explain_error(error, plain)}") from None


def _decode_duration(_kind: type[Any], value: object) -> Seconds:
    """Decode a duration: a number of seconds, or text with a unit as in scenario files, such as "20ms"."""
    return Seconds(value) if isinstance(value, int | float) else parse_seconds(value)
