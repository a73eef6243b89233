"""Validates the options of `docker create`, and fills in defaults: name, networks, command.

Conflicting options are rejected as by Docker (moby: runconfig/hostconfig.go, hostconfig_unix.go).
"""

import itertools
import random
import re
from collections.abc import Callable, Iterator

import msgspec

from shoal.system.decoding import prepared

from ..errors import InvalidParameter, NotFound
from ..model.choices import record_choice
from ..model.container import ContainerRecord, ContainerSpec, LegacyLinkRecord
from ..model.ids import container_name
from ..model.image import Healthcheck, ImageConfig, without_nulls
from ..model.link import parse_link
from ..model.network import EndpointSpec, NetworkRecord
from ..networks.validate_endpoint import check_endpoints
from ..runtime.capabilities import effective_capabilities
from ..runtime.security_options import parse_security_options
from ..runtime.signals import parse_signal
from .container_records import ContainerRecordStore
from .health import validate_health_check
from .log_drivers import check_log_config, with_default_log_driver
from .resources import check_resources, with_default_swap_limit

BUILD_LABEL = "shoal.build"
"""Marks build containers, which a host removes on startup. So it is never inherited from an image."""
LINKING_MODES = ("bridge", "none")
"""Network modes in which `--link` works on the default bridge, and not by DNS."""
HOST_AND_LINKS = (
    "conflicting options: host type networking can't be used with links. "
    "This would result in undefined behavior"
)
IMAGE_PORTS_MAX = 65_536
_PORTS = re.compile(r"([0-9]{1,5})(?:-([0-9]{1,5}))?(?:/(tcp|udp|sctp))?")


def generate_unused_name(records: ContainerRecordStore, rng: random.Random, identity: str) -> str:
    """Generate a random name for a container, which no other container on this node has."""
    taken = {container.name for container in records.all_newest_first()}
    attempt = 0
    while (name := container_name(rng, attempt)) in taken:
        attempt += 1
    return record_choice(rng, f"name of container {identity}", name, lambda candidate: candidate not in taken)


def check_spec(spec: ContainerSpec, find: Callable[[str], NetworkRecord]) -> None:
    """Validate a new container's options, including its settings for each network.

    Raises InvalidParameter if options conflict with each other or with a network's configuration.
    """
    validate_container_options(spec)
    endpoints = {_resolve_default_network(name): endpoint for name, endpoint in spec.endpoints.items()}
    check_endpoints((_network_or_none(name, find), name, endpoint) for name, endpoint in endpoints.items())


def _check_process_settings(spec: ContainerSpec) -> None:
    for variable in spec.environment:
        if not variable.partition("=")[0]:
            raise InvalidParameter(f"invalid environment variable: {variable}")
    path = spec.working_directory
    if path and not path.startswith("/"):
        raise InvalidParameter(f"the working directory '{path}' is invalid, it needs to be an absolute path")
    if spec.stop_signal:
        parse_signal(spec.stop_signal)


def resolve_link_targets(spec: ContainerSpec, records: ContainerRecordStore) -> tuple[LegacyLinkRecord, ...]:
    """Resolve the `--link` options to container ids (moby: registerLinks). Raises InvalidParameter.

    This applies only to the default bridge: on user-defined networks, links are endpoint options.
    """
    if _resolve_default_network(spec.network_mode) not in LINKING_MODES:
        return ()
    links: dict[str, LegacyLinkRecord] = {}
    for text in spec.links:
        try:
            name, alias = parse_link(text)
        except ValueError as error:
            raise InvalidParameter(str(error)) from None
        target = _find_link_target(name, records)
        if target.spec.network_mode == "host":
            raise InvalidParameter(HOST_AND_LINKS)
        links.setdefault(alias, LegacyLinkRecord(target=target.id, name=target.name, alias=alias))
    return tuple(links.values())


def _find_link_target(name: str, records: ContainerRecordStore) -> ContainerRecord:
    """Find the container that a `--link` option points to.

    If the named container runs with `--network container:OTHER`, return OTHER instead. If it does not exist,
    raise InvalidParameter rather than NotFound, which Docker clients would report as a missing image
    (moby#39823).
    """
    try:
        target = records.find(name)
        while target.spec.network_mode.startswith("container:"):
            name = target.spec.network_mode.removeprefix("container:")
            target = records.find(name)
    except NotFound as error:
        raise InvalidParameter(f"could not get container for {name}: {error}") from None
    return target


def with_log_and_swap_defaults(spec: ContainerSpec) -> ContainerSpec:
    """Return a container's spec with the default log driver and swap limit filled in where unset."""
    return msgspec.structs.replace(
        spec, host_config=with_default_log_driver(with_default_swap_limit(spec.host_config))
    )


def resolve_namespace_owner_ids(spec: ContainerSpec, records: ContainerRecordStore) -> ContainerSpec:
    """Replace the names in `--network container:NAME` and `--pid container:NAME` with container ids.

    This keeps the options valid if the other container is renamed. If `--pid` names a missing container,
    raise InvalidParameter rather than NotFound, which Docker clients would report as a missing image.
    """
    host = spec.host_config
    kind, _, term = host.get("PidMode", "").partition(":")
    if kind == "container":
        try:
            host = {**host, "PidMode": f"container:{records.find(term).id}"}
        except NotFound as error:
            raise InvalidParameter(str(error)) from None
    mode = spec.network_mode
    if (joined := find_namespace_owner(mode, records)) is not None:
        mode = f"container:{joined.id}"
    return msgspec.structs.replace(spec, network_mode=mode, host_config=host)


def find_namespace_owner(mode: str, records: ContainerRecordStore) -> ContainerRecord | None:
    """Return the container that a namespace mode of the form "container:NAME" refers to.

    Return None if there is no such container, or if the mode has another form.
    """
    kind, _, term = mode.partition(":")
    if kind != "container":
        return None
    try:
        return records.find(term)
    except NotFound:
        return None  # as in Docker, the error is reported on start


def networks_of(spec: ContainerSpec, find: Callable[[str], NetworkRecord]) -> dict[str, EndpointSpec]:
    """Return the networks that a new container will join, as a map from name to endpoint options.

    They come from the spec's endpoints and from its network mode (`--network`).
    """
    mode = spec.network_mode
    if mode.startswith("container:"):
        return {}
    main = _resolve_default_network(mode)
    endpoints = {_resolve_default_network(name): endpoint for name, endpoint in spec.endpoints.items()}
    names_all = spec.task or mode == "default"
    if main not in endpoints and not (endpoints and names_all):
        endpoints = {main: EndpointSpec(), **endpoints}
    return {_network_name(term, find): endpoint for term, endpoint in endpoints.items()}


def _resolve_default_network(name: str) -> str:
    return "bridge" if name == "default" else name


def _network_name(term: str, find: Callable[[str], NetworkRecord]) -> str:
    network = _network_or_none(term, find)
    return network.name if network is not None else term


def _network_or_none(term: str, find: Callable[[str], NetworkRecord]) -> NetworkRecord | None:
    try:
        return find(term)
    except NotFound:
        return None  # as in Docker, the error is reported on start


def with_image_defaults(spec: ContainerSpec, image: ImageConfig) -> ContainerSpec:
    """Fill in the options that the user left unset from the image (moby: daemon/commit.go, merge)."""
    named = {variable.partition("=")[0] for variable in spec.environment}
    inherited = (variable for variable in image.environment if variable.partition("=")[0] not in named)
    ports = itertools.islice(_expand_exposed_ports(image), IMAGE_PORTS_MAX)
    config = dict(spec.config)
    if image.healthcheck is not None:
        given = {key: value for key, value in (config.get("Healthcheck") or {}).items() if value}
        config["Healthcheck"] = msgspec.to_builtins(image.healthcheck) | given
    if image.volumes:
        config["Volumes"] = image.volumes | (config.get("Volumes") or {})
    if image.shell:
        config.setdefault("Shell", [*image.shell])
    return msgspec.structs.replace(
        spec,
        entrypoint=image.entrypoint if spec.entrypoint is None else spec.entrypoint,
        command=spec.command or (image.command if spec.entrypoint is None else ()),
        environment=(*spec.environment, *inherited),
        exposed_ports=tuple(dict.fromkeys((*spec.exposed_ports, *ports))),
        user=spec.user or image.user,
        is_user_given=bool(spec.user) and BUILD_LABEL not in spec.labels,
        working_directory=spec.working_directory or image.working_directory,
        labels={key: value for key, value in image.labels.items() if key != BUILD_LABEL} | spec.labels,
        stop_signal=spec.stop_signal or image.stop_signal,
        config=config,
    )


def _expand_exposed_ports(image: ImageConfig) -> Iterator[str]:
    """Yield an image's exposed ports, normalizing "8000-8010" and "80/TCP" and skipping invalid ones."""
    for found in filter(None, (_PORTS.fullmatch(text.lower()) for text in image.exposed_ports)):
        for number in range(int(found[1]), min(int(found[2] or found[1]), 65_535) + 1):
            yield f"{number}/{found[3] or 'tcp'}"


def image_config_from_spec(spec: ContainerSpec) -> ImageConfig:
    """Convert a container's spec to an image configuration, for `docker commit`."""
    return ImageConfig(
        entrypoint=spec.entrypoint or (),
        command=spec.command,
        environment=spec.environment,
        exposed_ports={port: {} for port in spec.exposed_ports},
        user=spec.user,
        working_directory=spec.working_directory,
        labels=spec.labels,
        stop_signal=spec.stop_signal,
        healthcheck=msgspec.convert(
            without_nulls(spec.config.get("Healthcheck")), prepared(Healthcheck | None)
        ),
        volumes={path: {} for path in spec.config.get("Volumes") or ()},
        shell=tuple(spec.config.get("Shell") or ()),
    )


def arguments_of(spec: ContainerSpec) -> tuple[str, ...]:
    """Return the argv of a container's main program: the entrypoint followed by the command.

    Raises InvalidParameter if the argv is empty, or if the environment, working directory, stop signal or
    health check is invalid. These settings are checked even if they were inherited from the image.
    """
    _check_process_settings(spec)
    validate_health_check(spec.config)
    arguments = (*(spec.entrypoint or ()), *spec.command)
    if not arguments:
        raise InvalidParameter("no command specified")
    return arguments


def validate_container_options(spec: ContainerSpec) -> None:
    """Raise InvalidParameter for invalid or conflicting options."""
    _check_process_settings(spec)
    check_resources(spec.host_config)
    _check_namespaces(spec)
    check_log_config(spec.host_config)
    validate_health_check(spec.config)
    effective_capabilities(spec.host_config)
    parse_security_options(spec.host_config.get("SecurityOpt") or ())
    mode = spec.network_mode
    if spec.auto_remove and spec.restart.name not in ("", "no"):
        raise InvalidParameter("can't create 'AutoRemove' container with restart policy")
    if mode == "container" or mode.startswith("container:"):
        _check_shared_network_options(spec, mode.partition(":")[2])
    if mode == "host" and spec.links:
        raise InvalidParameter(HOST_AND_LINKS)
    if spec.uts_mode == "host":
        _reject_conflicting_option(spec.hostname, "hostname and the UTS mode")


def _check_namespaces(spec: ContainerSpec) -> None:
    """Reject unknown namespace modes (moby: verifyPlatformContainerSettings, validateHostConfig)."""
    host = spec.host_config
    for what, mode, valid in (
        ("IPC", host.get("IpcMode", ""), "none|private|shareable|host|container:.*"),
        ("PID", host.get("PidMode", ""), "host|container:.+"),
        ("UTS", spec.uts_mode, "host"),
        ("cgroup namespace", host.get("CgroupnsMode", ""), "private|host"),
    ):
        if mode and not re.fullmatch(valid, mode):
            raise InvalidParameter(f"invalid {what} mode: {mode}")
    if (isolation := host.get("Isolation", "")).lower() not in ("", "default"):
        raise InvalidParameter(f"invalid isolation '{isolation}' on linux")
    if "" in host.get("Annotations", ()):
        raise InvalidParameter("invalid Annotations: the empty string is not permitted as an annotation key")


def _check_shared_network_options(spec: ContainerSpec, other: str) -> None:
    """Reject network options on a container that joins another container's network namespace."""
    if not other:
        raise InvalidParameter("invalid network mode: invalid container format container:<name|id>")
    _reject_conflicting_option(spec.hostname, "hostname and the network mode")
    if spec.links:
        raise InvalidParameter(
            "conflicting options: container type network can't be used with links. "
            "This would result in undefined behavior"
        )
    _reject_conflicting_option(spec.dns, "dns and the network mode")
    _reject_conflicting_option(spec.extra_hosts, "custom host-to-IP mapping and the network mode")
    published = spec.port_bindings or spec.publish_all
    _reject_conflicting_option(published, "port publishing and the container type network mode")
    _reject_conflicting_option(spec.exposed_ports, "port exposing and the container type network mode")


def _reject_conflicting_option(given: object, options: str) -> None:
    if given:
        raise InvalidParameter(f"conflicting options: {options}")
