"""Parses a service's JSON into a normalized spec, so that equivalent requests compare equal."""

import re
from collections.abc import Mapping
from typing import Any

import msgspec
from msgspec.structs import replace

from ..errors import InvalidParameter
from ..model.go_json import json_object_to_struct
from ..model.image import Healthcheck
from ..model.service_spec import NetworkAttachment, ServiceSpec, TaskContainerSpec, to_docker_field_name
from .http import Request

_VERSION = re.compile(r"[0-9]{1,19}")


class _DockerJsonStruct(
    msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True, rename=to_docker_field_name
):
    """Base class for parts of a spec: serialized with Docker's field names, omitting empty fields."""


class _DriverConfig(_DockerJsonStruct, frozen=True):
    name: str = ""
    options: dict[str, str] = {}


class _BindOptions(_DockerJsonStruct, frozen=True):
    propagation: str = ""
    non_recursive: bool = False
    create_mountpoint: bool = False
    read_only_non_recursive: bool = False
    read_only_force_recursive: bool = False


class _VolumeOptions(_DockerJsonStruct, frozen=True):
    no_copy: bool = False
    labels: dict[str, str] = {}
    subpath: str = ""
    driver_config: _DriverConfig | None = None


class _TmpfsOptions(_DockerJsonStruct, frozen=True):
    size_bytes: int = 0
    mode: int = 0
    options: tuple[tuple[str, ...], ...] = ()


class _Mount(_DockerJsonStruct, frozen=True):
    type: str = ""
    source: str = ""
    target: str = ""
    read_only: bool = False
    bind_options: _BindOptions | None = None
    volume_options: _VolumeOptions | None = None
    tmpfs_options: _TmpfsOptions | None = None


class _Ulimit(_DockerJsonStruct, frozen=True):
    name: str
    hard: int
    soft: int


class _Seccomp(_DockerJsonStruct, frozen=True):
    mode: str = ""
    profile: bytes = b""


class _Privileges(_DockerJsonStruct, frozen=True):
    """The fields of a service's Privileges object that Shoal supports."""

    seccomp: _Seccomp | None = None
    no_new_privileges: bool = False


class _LegacyNetworksField(_DockerJsonStruct, frozen=True):
    """The deprecated top-level Networks field of a service spec. Newer clients put it in TaskTemplate."""

    networks: tuple[NetworkAttachment, ...] = ()


def parse_service_spec(body: Mapping[str, Any]) -> ServiceSpec:
    """Read the body of POST /services/create. Raises InvalidParameter."""
    spec = json_object_to_struct(body, ServiceSpec)
    template = spec.task_template
    networks = template.networks or json_object_to_struct(body, _LegacyNetworksField).networks
    container, log = template.container_spec, template.log_driver
    return replace(
        spec,
        task_template=replace(
            template,
            networks=networks,
            container_spec=None if container is None else _normalize_container(container),
            log_driver=None if log is None else normalize_driver(log),
        ),
    )


def normalize_driver(raw: dict[str, Any]) -> dict[str, Any]:
    """Normalize a Driver object (name and options) to the form that Docker returns."""
    return _normalize_json_object(raw, _DriverConfig)


def _normalize_container(container: TaskContainerSpec) -> TaskContainerSpec:
    check = container.healthcheck
    json_object_to_struct(container.privileges or {}, _Privileges)  # only validates the types
    return replace(
        container,
        mounts=tuple(_normalize_json_object(mount, _Mount) for mount in container.mounts),
        healthcheck=None if check is None else _normalize_json_object(check, Healthcheck),
        ulimits=tuple(_normalize_json_object(limit, _Ulimit) for limit in container.ulimits),
    )


def _normalize_json_object(raw: dict[str, Any], kind: type[msgspec.Struct]) -> dict[str, Any]:
    """Normalize a JSON object by decoding it into the struct type ``kind`` and encoding it again.

    This corrects the case of its keys, and drops unknown and empty fields.
    """
    shown: dict[str, Any] = msgspec.to_builtins(json_object_to_struct(raw, kind))
    return shown


def parse_version_parameter(request: Request, kind: str) -> int:
    """Return the object version that an update request is based on, for optimistic locking.

    Raises InvalidParameter if the `version` query parameter is not a valid number.
    """
    text = request.query_value("version")
    if not _VERSION.fullmatch(text):
        raise InvalidParameter(
            f"invalid {kind} version '{text}': strconv.ParseUint: parsing \"{text}\": invalid syntax"
        )
    return int(text)
