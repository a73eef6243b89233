"""Validation of a node's settings: allowed values, type conversion and error messages.

For example, the value "soon" for lease_s gives: expected a number between 0.5 and 600 seconds, got "soon".
The misspelled name leese_s gives: there is no such setting; did you mean lease_s?
"""

import contextlib
import difflib
import enum
import ipaddress
import json
import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from types import UnionType
from typing import Annotated, Any, get_args, get_origin

import msgspec

from shoal.system.decoding import prepared
from shoal.system.masking.written import without_written_secrets

AUTO = "auto"
"""Stands for a value that depends on where the node runs (node/edge/sockets/address_discovery.py)."""
VALUE_LENGTH_MAX = 60
"""Error messages truncate an invalid value to this length."""

NODE_NAME = re.compile(r"[a-zA-Z0-9][a-zA-Z0-9_.-]{0,62}")
LOG_LEVELS = ("debug", "info", "warning", "error")
"""From the least important to the most important."""

_PLACE = re.compile(r"([\w-]{1,63}\.)*[\w-]{1,63}:[0-9]{1,5}", re.ASCII)
_SIZE = re.compile(r"(\d{1,19}(?:\.\d{1,9})?) ?(?:([kmgt])i?)?b?", re.ASCII | re.IGNORECASE)
_GENERIC_RESOURCE = re.compile(r"[\w./-]{1,63}=(?:\d{1,9}|(?!-?\d+$)[\w.:/-]{1,128})", re.ASCII)
GENERIC_RESOURCES_MAX = 256
LAN_ROUTES_MAX = 1024


class MachineEffect(enum.Enum):
    """What a setting does outside the emulation. It annotates the setting's type in NodeConfig."""

    STARTS_PROGRAM = "starts a program on this machine"
    WRITES_FILES = "writes files on this machine"
    OPENS_ACCESS = "opens access to real addresses or files"


@dataclass(frozen=True, slots=True)
class SettingConstraint:
    """A constraint on a setting: its description for error messages, and a predicate on typed values."""

    words: str
    holds: Callable[[Any], bool] = lambda _: True


def _range_constraint(least: float, most: float, unit: str) -> SettingConstraint:
    return SettingConstraint(
        f"a number between {least:g} and {most:g}{unit}", lambda value: least <= value <= most
    )


def _choice_constraint(*choices: str) -> SettingConstraint:
    quoted = [f'"{choice}"' for choice in choices]
    return SettingConstraint(f"{', '.join(quoted[:-1])} or {quoted[-1]}", lambda value: value in choices)


def _constraint_from_parser(reader: Callable[[str], object], words: str) -> SettingConstraint:
    """Return a constraint that accepts the values that ``reader`` parses without a ValueError.

    ``words`` describes the expected value in error messages.
    """

    def holds(value: str) -> bool:
        try:
            reader(value)
        except ValueError:
            return False
        return True

    return SettingConstraint(words, holds)


_PORT = _range_constraint(1, 65535, "")


def _host_and_port_constraint(example: str, *, or_socket: bool = False) -> SettingConstraint:
    """Return a validation rule for a setting that must be HOST:PORT or empty.

    If ``or_socket`` is set, the path of a Unix socket is also accepted.
    """

    def holds(text: str) -> bool:
        if not text or (or_socket and text.startswith("/")):
            return True
        return bool(_PLACE.fullmatch(text)) and _PORT.holds(int(text.rpartition(":")[2]))

    further = ", a socket's path" if or_socket else ""
    return SettingConstraint(f"HOST:PORT such as {example}{further}, or nothing", holds)


def parse_size_in_bytes(size: int | str, base: int = 1024) -> int:
    """Parse a size such as "4G" or "1.5 MiB", as Docker does. A "k" is ``base`` bytes. Raises ValueError."""
    found = _SIZE.fullmatch(str(size))
    if found is None:
        raise ValueError(f"invalid size: '{size}'")
    factor: int = base ** " kmgt".index((found[2] or " ").lower())
    return int(float(found[1]) * factor)


def _is_valid_memory(size: int | str) -> bool:
    try:
        return 4 << 20 <= parse_size_in_bytes(size) <= 1 << 50
    except ValueError:
        return False


def _are_valid_generic_resources(texts: Sequence[str]) -> bool:
    """Return whether a node's generic resources, such as "ssd=3" or "gpu=a", are valid.

    Each kind of resource must have either a single count, or distinct names.
    """
    kinds = [text.partition("=")[0] for text in texts]
    counted = [kind for kind, text in zip(kinds, texts, strict=True) if text.partition("=")[2].isdecimal()]
    return (
        len(set(texts)) == len(texts) <= GENERIC_RESOURCES_MAX
        and all(map(_GENERIC_RESOURCE.fullmatch, texts))
        and all(kinds.count(kind) == 1 for kind in counted)
    )


def _are_valid_routes(routes: Mapping[str, str]) -> bool:
    """Return whether each route maps a canonical subnet, other than the default, to an IPv4 address."""
    try:
        subnets = {
            text: ipaddress.ip_network(text) for text, via in routes.items() if ipaddress.IPv4Address(via)
        }
    except ValueError:
        return False
    return len(routes) <= LAN_ROUTES_MAX and all(
        subnet.prefixlen and str(subnet) == text for text, subnet in subnets.items()
    )


EXPECTED: Mapping[str, SettingConstraint] = {
    "name": SettingConstraint(
        "letters, digits and . _ - (at most 63)", lambda value: bool(NODE_NAME.fullmatch(value))
    ),
    "underlay_address": _constraint_from_parser(ipaddress.IPv4Address, "an address such as 127.0.0.2"),
    "listen_address": _constraint_from_parser(
        lambda text: text and ipaddress.IPv4Address(text), "an address such as 0.0.0.0, or nothing"
    ),
    "lan_address": _constraint_from_parser(
        ipaddress.IPv4Interface, "an address with its prefix, such as 192.168.65.2/24"
    ),
    "lan_gateway": _constraint_from_parser(ipaddress.IPv4Address, "an address such as 192.168.65.1"),
    "neighbors": SettingConstraint(
        '{"node-2": {"underlay_address": "127.0.0.3", "lan_address": "192.168.65.3"}}'
    ),
    "topology": SettingConstraint("sites, links, machine_site and store_site, as `shoal up` writes them"),
    "lan_routes": SettingConstraint(
        f'at most {LAN_ROUTES_MAX} subnets with their hosts, as in {{"10.1.0.0/24": "192.168.65.2"}}',
        _are_valid_routes,
    ),
    "data_port": _PORT,
    "cable_port": _PORT,
    "control_port": _PORT,
    "join_port": _PORT,
    "operator_port": _range_constraint(0, 65535, ""),
    "metrics_port": _range_constraint(0, 65535, ""),
    "broker": _host_and_port_constraint("127.0.0.1:1883", or_socket=True),
    "cluster": SettingConstraint(
        "letters, digits and . _ - (at most 63)", lambda value: bool(NODE_NAME.fullmatch(value))
    ),
    "store": SettingConstraint('a list such as ["127.0.0.1:2379"]'),
    "engine_address": _host_and_port_constraint("127.0.0.1:2375"),
    "join": _host_and_port_constraint("10.0.0.1:2378"),
    "role": _choice_constraint("manager", "worker"),
    "cpus": _range_constraint(1, 4096, ""),
    "memory": SettingConstraint("a size between 4M and 1024T, such as 4G", _is_valid_memory),
    "generic_resources": SettingConstraint(
        'a list with one count or different names for each kind, such as ["ssd=3", "gpu=a", "gpu=b"]',
        _are_valid_generic_resources,
    ),
    "lease_s": _range_constraint(0.5, 600, " seconds"),
    "idle_pause_s": _range_constraint(0, 60, " seconds"),
    "node_down_after_s": _range_constraint(0, 86400, " seconds"),
    "key_rotation_s": _range_constraint(1, 31_536_000, " seconds"),
    "plugin_timeout_s": _range_constraint(0.5, 600, " seconds"),
    "bridge_macs": _choice_constraint("random", "address"),
    "default_address_pools": SettingConstraint('a list such as [{"base": "172.30.0.0/16", "size": 24}]'),
    "default_addr_pool": SettingConstraint('a list such as ["10.0.0.0/8"]'),
    "static_peers": SettingConstraint(
        'networks and their further tunnel endpoints, as in {"app": ["10.1.1.1"]}'
    ),
    "host_ports": SettingConstraint(
        "a list of ports such as [5000]", lambda ports: all(0 < port < 65536 for port in ports)
    ),
    "container_environment": SettingConstraint(
        'a list such as ["PIP_INDEX_URL=https://mirror.example.edu/simple"]',
        lambda variables: all(variable.find("=") > 0 for variable in variables),
    ),
    "registry_mirror": SettingConstraint(
        "a URL such as https://mirror.example.edu",
        lambda url: not url or url.startswith(("http://", "https://")),
    ),
    "insecure_registries": SettingConstraint('a list such as ["10.0.0.5:5000"]'),
    "log_format": _choice_constraint("text", "json"),
    "log_level": _choice_constraint(*LOG_LEVELS),
}
"""The constraint of each setting; those not listed are checked only by type."""

_BY_TYPE = {bool: "true or false", int: "a whole number", float: "a number", str: "text", Path: "a path"}


def invalid_value_message(key: str, kind: Any, value: object) -> str:
    """Describe what is wrong with a value: "expected ..., got ..."."""
    expected = EXPECTED.get(key)
    return (
        f"expected {_describe_type(kind) if expected is None else expected.words}, got {_format_value(value)}"
    )


def _describe_type(kind: Any) -> str:
    while get_origin(kind) in (Annotated, UnionType):  # the latter is "... | None", an optional setting
        kind = get_args(kind)[0]
    return _BY_TYPE.get(kind, "a list")


def _format_value(value: object) -> str:
    text = without_written_secrets(json.dumps(value, default=str, ensure_ascii=False))
    return text if len(text) <= VALUE_LENGTH_MAX else f"{text[:VALUE_LENGTH_MAX]}..."


def convert_to_setting_type(value: object, kind: Any) -> Any:
    """Convert a setting's value to the type ``kind``, or raise ValueError.

    A string is first interpreted as JSON and, if that does not work, as plain text.
    """
    readings = [value]
    if isinstance(value, str):
        with contextlib.suppress(ValueError, RecursionError):  # then it is text, and nothing else
            readings.insert(0, json.loads(value))
    for reading in readings:
        try:
            return msgspec.convert(reading, prepared(kind), strict=False, dec_hook=_decode_path)
        except msgspec.ValidationError:
            continue
    raise ValueError(value)


def _decode_path(kind: type[Any], value: object) -> Path:
    """Convert a setting to a Path. This is msgspec's decoding hook, because it has no support for paths."""
    assert kind is Path
    if not isinstance(value, str | Path):
        raise ValueError(value)
    return Path(value)


def unknown_setting_message(key: str, known: Iterable[str], spell: Callable[[str], str]) -> str:
    """Return the error message for an unknown setting, suggesting a similar name if there is one."""
    near = difflib.get_close_matches(key.lower(), list(known), n=1)
    return "there is no such setting" + (f"; did you mean {spell(near[0])}?" if near else "")
