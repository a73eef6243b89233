"""Parses the options of pulls, builds and commits. All functions raise InvalidParameter."""

import base64
from collections.abc import Sequence
from typing import Any

import msgspec

from shoal.system.decoding import prepared

from ..builder.build import BuildOptions
from ..builder.builder import CommitOptions
from ..errors import InvalidParameter
from ..images.content import RegistryCredentials
from ..model.reference import DOCKER_HUB, ImageReference, parse_image_reference
from .fields import JsonFieldReader
from .http import Request
from .parse_container import parse_container_spec

NO_BUILDKIT = (
    "BuildKit is not supported here: set DOCKER_BUILDKIT=0, as `shoal env` does. That does not help "
    "`docker buildx`: use `docker build`, and give `devcontainer` the flag `--buildkit never`"
)
_NUMBERS = {
    "memory": "Memory",
    "memswap": "MemorySwap",
    "cpushares": "CpuShares",
    "cpuperiod": "CpuPeriod",
    "cpuquota": "CpuQuota",
    "shmsize": "ShmSize",
}
_TEXTS = {
    "networkmode": "NetworkMode",
    "cpusetcpus": "CpusetCpus",
    "cpusetmems": "CpusetMems",
    "cgroupparent": "CgroupParent",
}
"""Build query parameters that apply to the build's containers, with their names in HostConfig."""


def registry_host_from_url(address: str) -> str:
    """Extract the registry's "host" or "host:port" from a server URL that `docker login` has saved."""
    host = address.rpartition("//")[2].partition("/")[0]
    return DOCKER_HUB if host in ("", "index.docker.io", "registry-1.docker.io") else host


def parse_auth_config(fields: JsonFieldReader) -> RegistryCredentials:
    """Read a user's registry credentials from Docker's AuthConfig JSON object."""
    return RegistryCredentials(
        *map(fields.read_string, ("username", "password", "identitytoken", "registrytoken"))
    )


def parse_registry_auth_header(request: Request) -> RegistryCredentials:
    """Parse the credentials in the X-Registry-Auth header."""
    return parse_auth_config(JsonFieldReader(_decode_json_header(request, "x-registry-auth")))


def _decode_json_header(request: Request, name: str) -> dict[str, Any]:
    try:
        data = base64.urlsafe_b64decode(request.headers.get(name, "") + "==")
        return msgspec.json.decode(data or b"{}", type=prepared(dict[str, Any] | None)) or {}
    except ValueError, msgspec.DecodeError, RecursionError:
        raise InvalidParameter(f"the header {name} is not JSON in base64") from None


def _decode_json_parameter(request: Request, name: str, kind: Any) -> Any:
    try:
        return msgspec.json.decode(request.query_value(name) or "null", type=prepared(kind | None))
    except (ValueError, msgspec.DecodeError, RecursionError) as error:
        raise InvalidParameter(f"invalid value for {name}: {error}") from None


def _unique_tags(names: Sequence[ImageReference]) -> Sequence[str]:
    if any(name.digest for name in names):
        raise InvalidParameter("a new image can get a tag, but no digest")
    return [*dict.fromkeys(map(str, names))]


def parse_commit_options(request: Request) -> CommitOptions:
    """Parse the query parameters of a `docker commit` or `docker import` request."""
    name = request.query_value("repo")
    return CommitOptions(
        tags=_unique_tags([parse_image_reference(name, request.query_value("tag"))] if name else []),
        comment=request.query_value("comment") or request.query_value("message"),
        author=request.query_value("author"),
        changes=request.query_values("changes"),
        pauses=request.query_bool("pause", default=True),
    )


def parse_build_options(request: Request) -> BuildOptions:
    """Read the options of POST /build."""
    if request.query_value("version") == "2":
        raise InvalidParameter(NO_BUILDKIT)
    for name, what in (("squash", "--squash"), ("outputs", "--output"), ("remote", "a context at a URL")):
        if request.query_bool(name):
            raise InvalidParameter(f"a build with {what} is not supported")
    host: dict[str, Any] = {
        **{key: request.query_int(name) for name, key in _NUMBERS.items()},
        **{key: request.query_value(name) for name, key in _TEXTS.items()},
        "ExtraHosts": [text.replace("=", ":", 1) for text in request.query_values("extrahosts")],
        "SecurityOpt": request.query_values("securityopt"),
        "Ulimits": _decode_json_parameter(request, "ulimits", list[Any]),
    }
    arguments = _decode_json_parameter(request, "buildargs", dict[str, str | None]) or {}
    logins = JsonFieldReader({"all": _decode_json_header(request, "x-registry-config")}).read_object_map(
        "all"
    )
    return BuildOptions(
        container=parse_container_spec(JsonFieldReader({"HostConfig": host})),
        dockerfile=request.query_value("dockerfile") or "Dockerfile",
        tags=_unique_tags([parse_image_reference(text) for text in request.query_values("t") if text]),
        target=request.query_value("target"),
        arguments={name: value for name, value in arguments.items() if value is not None},
        labels=_decode_json_parameter(request, "labels", dict[str, str]) or {},
        credentials={
            registry_host_from_url(address): parse_auth_config(fields) for address, fields in logins.items()
        },
        platform=request.query_value("platform"),
        uses_cache=not request.query_bool("nocache"),
        cache_from=_decode_json_parameter(request, "cachefrom", list[str]) or (),
        pulls=request.query_bool("pull"),
    )
