"""Parses the JSON of container and exec requests into specs, rejecting malformed values.

Values that conflict with each other or with existing objects are rejected in node/containers/defaults.py.
"""

import posixpath
import re
from ipaddress import ip_address
from typing import Any

from msgspec.structs import replace

from ..errors import InvalidParameter
from ..model.container import ContainerSpec, ExecSpec, RestartPolicy
from ..model.network import EndpointSpec
from .docker_json.host_config import HOST_CONFIG_DEFAULTS, UNSET
from .fields import JsonFieldReader
from .parse_network import parse_endpoint_spec
from .shapes import CONFIG, HOST_CONFIG, Shape, read_known_fields

RESTART_POLICIES = ("no", "always", "on-failure", "unless-stopped")
PORTS_MAX = SIZE_MAX = 65_535

KEPT_WHEN_EMPTY = {
    "MemorySwap": -1,
    "CpuShares": -1,
    "ShmSize": -1,
    "PidsLimit": -1,
    "MaskedPaths": [],
    "ReadonlyPaths": [],
}
"""HostConfig values that are in UNSET but meaningful for their field, so they are kept."""
PROTOCOLS = ("tcp", "udp", "sctp")

RUNTIME: Shape = {"Runtime": HOST_CONFIG["Runtime"]}
"""The Runtime field, which docker-py sends outside of HostConfig."""
_PORTS = re.compile(r"([0-9]{1,5})(?:-([0-9]{1,5}))?")


def parse_container_spec(body: JsonFieldReader) -> ContainerSpec:
    """Read the body of POST /containers/create. Raises InvalidParameter."""
    host = body.read_object("HostConfig")
    has_network = not body.read_bool("NetworkDisabled")
    mode = (host.read_string("NetworkMode") or "default") if has_network else "none"
    return ContainerSpec(
        image=body.read_string("Image"),
        command=body.read_string_or_list("Cmd"),
        entrypoint=_parse_entrypoint(body),
        environment=body.read_strings("Env"),
        working_directory=_normalize_directory(body.read_string("WorkingDir")),
        user=body.read_string("User"),
        hostname=body.read_string("Hostname"),
        domainname=body.read_string("Domainname"),
        tty=body.read_bool("Tty"),
        open_stdin=body.read_bool("OpenStdin"),
        stdin_once=body.read_bool("StdinOnce"),
        labels=body.read_string_map("Labels"),
        stop_signal=body.read_string("StopSignal"),
        stop_timeout_s=body.read_int("StopTimeout") if body.is_set("StopTimeout") else None,
        network_mode=mode,
        endpoints=_parse_endpoints(body, mode) if has_network else {},
        restart=restart_policy(host.read_object("RestartPolicy")),
        auto_remove=host.read_bool("AutoRemove"),
        exposed_ports=tuple(_normalize_port(text) for text in body.read_object_map("ExposedPorts")),
        port_bindings=_port_bindings(host),
        publish_all=host.read_bool("PublishAllPorts"),
        dns=host.read_strings("Dns"),
        dns_options=host.read_strings("DnsOptions"),
        dns_search=host.read_strings("DnsSearch"),
        extra_hosts=host.read_strings("ExtraHosts"),
        links=host.read_strings("Links"),
        uts_mode=host.read_string("UTSMode"),
        config=_read_settings_shown_by_inspect(body, CONFIG),
        host_config={
            **_read_settings_shown_by_inspect(body, RUNTIME),
            **_read_settings_shown_by_inspect(host, HOST_CONFIG),
        },
    )


def _read_settings_shown_by_inspect(fields: JsonFieldReader, shape: Shape) -> dict[str, Any]:
    """Extract the settings that `docker inspect` will later show from a request to create a container.

    ``shape`` lists the fields to extract, with their types. Fields that the client left unset are omitted.
    """
    given = [
        (key, value)
        for key, value in read_known_fields(fields, shape).items()
        if not _is_default_path_list(key, value)
    ]
    meaningful = KEPT_WHEN_EMPTY.items()
    return {key: value for key, value in given if value not in UNSET or (key, value) in meaningful}


def _is_default_path_list(key: str, value: Any) -> bool:
    """Return whether a HostConfig field is MaskedPaths or ReadonlyPaths with Docker's default value.

    Tools that recreate a container send these defaults explicitly, having copied them from `docker inspect`.
    """
    return key in ("MaskedPaths", "ReadonlyPaths") and set(value or ()) == set(HOST_CONFIG_DEFAULTS[key])


def _normalize_directory(path: str) -> str:
    """Normalize an absolute path. A relative path is left unchanged, so that a later error can quote it."""
    return posixpath.normpath("/" + path.lstrip("/")) if path.startswith("/") else path


def _parse_entrypoint(body: JsonFieldReader) -> tuple[str, ...] | None:
    """Parse the Entrypoint field of a request to create a container.

    Return None if the image's entrypoint applies, and () if the user cleared it with `--entrypoint ""`.
    """
    if not body.is_set("Entrypoint"):
        return None
    entrypoint = body.read_string_or_list("Entrypoint")
    return () if entrypoint == ("",) else entrypoint or None


def restart_policy(fields: JsonFieldReader) -> RestartPolicy:
    """Read a RestartPolicy object. Raises InvalidParameter (moby: ValidateRestartPolicy)."""
    name, retries = fields.read_string("Name") or "no", fields.read_int("MaximumRetryCount")
    if name not in RESTART_POLICIES:
        raise InvalidParameter(
            f"invalid restart policy: unknown policy '{name}'; "
            "use one of 'no', 'always', 'on-failure', or 'unless-stopped'"
        )
    if name != "on-failure" and retries != 0:
        hint = " and cannot be negative" if retries < 0 else ""
        raise InvalidParameter(
            "invalid restart policy: maximum retry count can only be used with 'on-failure'" + hint
        )
    if retries < 0:
        raise InvalidParameter("invalid restart policy: maximum retry count cannot be negative")
    return RestartPolicy(name, retries)


def _parse_endpoints(body: JsonFieldReader, mode: str) -> dict[str, EndpointSpec]:
    """Parse a new container's endpoint settings, and return them by network name.

    Old clients send one MAC address for the whole container. That address is applied to the container's main
    network, which is named by ``mode``, the value of `--network`.
    """
    named = body.read_object("NetworkingConfig").read_object_map("EndpointsConfig")
    endpoints = {name: parse_endpoint_spec(settings) for name, settings in named.items()}
    if (mac := body.read_string("MacAddress")) == "":
        return endpoints
    if mode not in endpoints and len(endpoints) == 1:
        (mode,) = endpoints  # the mode may be the id of the network that is named here
    main = endpoints.get(mode, EndpointSpec())
    if main.mac not in ("", mac):
        raise InvalidParameter(
            "the container-wide MAC address must match the endpoint-specific MAC address for the main "
            "network, or be left empty"
        )
    return {**endpoints, mode: replace(main, mac=mac)}


def _normalize_port(text: str) -> str:
    """Return "80/tcp" for "80" or "80/tcp". Raises InvalidParameter."""
    number, _, protocol = text.partition("/")
    _check_ports(number)
    if "-" in number:
        raise InvalidParameter(f'invalid port specification: "{number}"')
    protocol = protocol.lower() or "tcp"
    if protocol not in PROTOCOLS:
        raise InvalidParameter(f"invalid proto: {protocol}")
    return f"{number}/{protocol}"


def _check_ports(text: str) -> None:
    """Check that a text is a port or a range of ports. Raises InvalidParameter."""
    match = _PORTS.fullmatch(text)
    first, last = (int(match[1]), int(match[2] or match[1])) if match is not None else (1, 0)
    if not first <= last <= PORTS_MAX:
        raise InvalidParameter(f'invalid port specification: "{text}"')


def _check_host_address(text: str) -> None:
    try:
        ip_address(text)
    except ValueError:
        raise InvalidParameter(f"invalid IP address: {text}") from None


def _port_bindings(host: JsonFieldReader) -> dict[str, tuple[tuple[str, str], ...]]:
    """Parse HostConfig.PortBindings into a map from container port to (host address, host port) pairs.

    A container port with an empty list of bindings is published on any host port.
    """
    bindings: dict[str, tuple[tuple[str, str], ...]] = {}
    wanted = JsonFieldReader(host.read_plain_dict("PortBindings"), "PortBindings")
    for port in host.read_plain_dict("PortBindings"):
        addresses = [
            (binding.read_string("HostIp"), binding.read_string("HostPort"))
            for binding in wanted.read_object_list(port)
        ]
        for address, host_port in addresses:
            if address:
                _check_host_address(address)
            if host_port:
                _check_ports(host_port)
        bindings[_normalize_port(port)] = tuple(addresses) or (("", ""),)
    return bindings


def ignored_port_warnings(spec: ContainerSpec) -> list[str]:
    """Return a warning if a new container publishes ports in host network mode, where they are ignored."""
    if spec.network_mode == "host" and (spec.port_bindings or spec.publish_all):
        return ["Published ports are discarded when using host network mode"]
    return []


def parse_exec_spec(body: JsonFieldReader) -> ExecSpec:
    """Read the body of POST /containers/{name}/exec. Raises InvalidParameter."""
    command = body.read_strings("Cmd")
    if not command:
        raise InvalidParameter("No exec command specified")
    return ExecSpec(
        command=command,
        environment=body.read_strings("Env"),
        working_directory=body.read_string("WorkingDir"),
        user=body.read_string("User"),
        privileged=body.read_bool("Privileged"),
        tty=body.read_bool("Tty"),
        attach_stdin=body.read_bool("AttachStdin"),
        attach_stdout=body.read_bool("AttachStdout"),
        attach_stderr=body.read_bool("AttachStderr"),
        detach_keys=body.read_string("DetachKeys"),
        console_size=console_size(body),
    )


def console_size(body: JsonFieldReader) -> tuple[int, int]:
    """Return the size of the client's terminal as (rows, columns), from the request's ConsoleSize field.

    Returns (0, 0) if the field is missing or out of range. Raises InvalidParameter if it has the wrong type.
    """
    size = body.read_int_list("ConsoleSize")
    if len(size) != 2 or not all(0 <= number <= SIZE_MAX for number in size):
        return 0, 0
    return size[0], size[1]
