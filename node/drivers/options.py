"""Parses driver options (`-o key=value`), with the engine's error messages."""

import re
from collections.abc import Mapping

from ..errors import Failed, InvalidParameter
from ..stack.neighbors import GratuitousArpSchedule

MTU_OPTION = "com.docker.network.driver.mtu"
MTU_MIN = 68
"""The smallest MTU that IPv4 allows, in bytes (RFC 791)."""
MTU_MAX = 65535

TIMES_OPTION = "com.docker.network.advertise_addr_nmsgs"
INTERVAL_OPTION = "com.docker.network.advertise_addr_ms"
TIMES_MIN, TIMES_MAX = 0, 3
INTERVAL_MS_MIN, INTERVAL_MS_MAX = 100, 2000

DEVICE_NAME_MAX = 15
"""The maximum length of a device name in characters (Linux: IFNAMSIZ minus the terminating NUL)."""

_TRUE = ("1", "t", "T", "TRUE", "true", "True")
_FALSE = ("0", "f", "F", "FALSE", "false", "False")


def parse_bool(text: str) -> bool:
    """Parse a boolean as Go's strconv.ParseBool does. Raises ValueError."""
    if text not in _TRUE and text not in _FALSE:
        raise ValueError(f'strconv.ParseBool: parsing "{text}": invalid syntax')
    return text in _TRUE


def parse_int(text: str) -> int:
    """Parse an integer as Go's strconv.Atoi does. Raises ValueError."""
    if not re.fullmatch("[+-]?[0-9]+", text):
        raise ValueError(f'strconv.Atoi: parsing "{text}": invalid syntax')
    digits = text.lstrip("+-").lstrip("0") or "0"
    if len(digits) > len(str(2**63)) or int(digits) >= 2**63:
        raise ValueError(f'strconv.Atoi: parsing "{text}": value out of range')
    return -int(digits) if text.startswith("-") else int(digits)


def invalid_option_error(key: str, text: str, reason: object) -> InvalidParameter:
    """Return the engine's error for an option value that cannot be parsed."""
    return InvalidParameter(f"failed to parse {key} value: {text} ({reason})")


def boolean_option(options: Mapping[str, str], key: str, *, default: bool) -> bool:
    """Parse a boolean option. Raises InvalidParameter."""
    if key not in options:
        return default
    try:
        return parse_bool(options[key])
    except ValueError as error:
        raise invalid_option_error(key, options[key], error) from None


def mtu_option(options: Mapping[str, str], default: int) -> int:
    """Parse the MTU option, in bytes. Absent or 0 means ``default``. Raises InvalidParameter, Failed."""
    if MTU_OPTION not in options:
        return default
    try:
        number = parse_int(options[MTU_OPTION])
    except ValueError as error:
        raise invalid_option_error(MTU_OPTION, options[MTU_OPTION], error) from None
    if number < 0:
        raise InvalidParameter(f"invalid MTU number: {number}")
    if not MTU_MIN <= (number or default) <= MTU_MAX:
        raise Failed("invalid argument")
    return number or default


def parse_gratuitous_arp_schedule(options: Mapping[str, str]) -> GratuitousArpSchedule:
    """Parse the count and interval of gratuitous ARPs (moby: libnetwork/network_unix.go). Raises Failed."""
    problems: list[str] = []
    found: dict[str, int] = {}
    for key, kind, low, high in (
        (TIMES_OPTION, "an integer", TIMES_MIN, TIMES_MAX),
        (INTERVAL_OPTION, "integer milliseconds", INTERVAL_MS_MIN, INTERVAL_MS_MAX),
    ):
        if key not in options:
            continue
        try:
            found[key] = parse_int(options[key])
        except ValueError:
            problems.append(f'value for option {key} "{options[key]}" must be {kind}')
        else:
            if not low <= found[key] <= high:
                problems.append(f"{key} must be in the range {low} to {high}")
    if problems:
        raise Failed("\n".join(problems))
    default = GratuitousArpSchedule()
    interval_s = found[INTERVAL_OPTION] / 1000 if INTERVAL_OPTION in found else default.interval_s
    return GratuitousArpSchedule(found.get(TIMES_OPTION, default.times), interval_s)


def check_device_name(name: str) -> None:
    """Raise Failed if ``name`` is not a valid network device name (Linux: dev_valid_name)."""
    if len(name) > DEVICE_NAME_MAX:
        raise Failed("numerical result out of range")
    if name in (".", "..") or re.search(r"[/:\s]", name):
        raise Failed("invalid argument")
