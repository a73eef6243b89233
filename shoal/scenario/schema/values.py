"""Defines the basic types of the scenario schema: quantities, and a struct that rejects unknown keys."""

import re
from collections.abc import Callable
from typing import Annotated

import msgspec

from shoal.node.settings import parse_size_in_bytes

PARSER = "parser"
"""The entry of a number's metadata with the function that reads it from a text with a unit."""
BANDWIDTH_HINT = "write 512kbit, 10mbit or 1gbit"
BYTES_HINT = "write 1400 or 256k"
_PERCENT = re.compile(r"(\d+(?:\.\d+)?)%")
_RATE = re.compile(r"(\d+(?:\.\d+)?)([kmg]?)(?:bit)?(?:/s)?", re.IGNORECASE | re.ASCII)
_DECIMAL = {"": 1, "k": 10**3, "m": 10**6, "g": 10**9}


class Seconds(float):
    """A time or duration in seconds. Scenario files write it with a unit, such as "250ms", "10s" or "2m"."""


def seconds(default: float) -> Seconds:
    """Return a msgspec field with this duration as its default."""
    return msgspec.field(default_factory=lambda: Seconds(default))


class Struct(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The base of all parts of a scenario."""


def parse_fraction(text: str) -> float:
    """Parse "10%" or "0.1" into a number from 0 to 1. Raises ValueError."""
    percent = _PERCENT.fullmatch(text)
    value = float(f"{percent[1]}e-2" if percent is not None else text)
    if not 0 <= value <= 1:
        raise ValueError(text)
    return value


def parse_bandwidth(text: str) -> float:
    """Parse a rate such as "10mbit" into bits per second. Raises ValueError."""
    rate = _RATE.fullmatch(text)
    if rate is None:
        raise ValueError(text)
    return float(rate[1]) * _DECIMAL[rate[2].lower()]


def _quantity(parse: Callable[[str], float], *examples: str) -> msgspec.Meta:
    return msgspec.Meta(extra={PARSER: parse}, examples=list(examples))


FRACTION = _quantity(parse_fraction, "5%")
Fraction = Annotated[float, FRACTION]
BANDWIDTH = _quantity(parse_bandwidth, "10mbit")
BitsPerSecond = Annotated[float, BANDWIDTH]
BYTES = _quantity(parse_size_in_bytes, "256k")
