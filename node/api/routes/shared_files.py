"""Handles requests about secrets and configs. A secret's data is never returned."""

from typing import Any

import msgspec

from ...model.go_json import json_object_to_struct
from ...model.service import ConfigRecord, SecretRecord
from ...services.shared_files import SecretOrConfigBackend, SharedFile
from .. import filters as by
from .. import select_services as select
from ..backend import EngineApiBackend
from ..docker_json import services as service_json
from ..http import Answer, Request, Response, json_response
from ..parse_service import normalize_driver, parse_version_parameter
from ..router import route

BODY_BYTES_MAX = 2 * 1024 * 1024
"""Room for the largest config, which base64 enlarges by a third, plus its labels."""


class _SecretOrConfigBody(msgspec.Struct, frozen=True, rename="pascal"):
    """Describes a secret or config as a client sends it."""

    name: str = ""
    labels: dict[str, str] = {}
    data: bytes = b""
    driver: dict[str, Any] | None = None
    templating: dict[str, Any] | None = None


class SecretAndConfigRoutes:
    """Routes for `docker secret` and `docker config`.

    Each handler serves both commands, and tells them apart by the URL path (/secrets or /configs).
    """

    def __init__(self, backend: EngineApiBackend) -> None:
        self._files = {"secrets": backend.secrets, "configs": backend.configs}

    @route("GET", "/secrets", "/configs")
    async def list_secrets_or_configs(self, request: Request) -> Answer:
        """Return the secrets or configs that the filters select."""
        files = self._backend_for_path(request)
        found = files.list()
        allowed = select.SECRET_FILTERS if request.path == "/secrets" else select.CONFIG_FILTERS
        chosen = select.matching_secrets_or_configs(found, by.parse(request.query_value("filters"), allowed))
        return json_response(
            [service_json.render_secret_or_config(record, files.version_of(record)) for record in chosen]
        )

    @route("POST", "/secrets/create", "/configs/create")
    async def create(self, request: Request) -> Answer:
        """Create a secret or config, and return its id."""
        return json_response({"ID": await self._backend_for_path(request).create(_read_spec(request))}, 201)

    @route("POST", "/secrets/{id}/update", "/configs/{id}/update")
    async def update_labels(self, request: Request, term: str) -> Answer:
        """Update the labels of a secret or config."""
        await self._backend_for_path(request).update_labels(
            term, parse_version_parameter(request, request.path[1:7]), _read_spec(request)
        )
        return Response(200)

    @route("GET", "/secrets/{id}", "/configs/{id}")
    async def inspect_secret_or_config(self, request: Request, term: str) -> Answer:
        """Return a secret or config by id, name or id prefix."""
        files = self._backend_for_path(request)
        found = files.find(term)
        return json_response(service_json.render_secret_or_config(found, files.version_of(found)))

    @route("DELETE", "/secrets/{id}", "/configs/{id}")
    async def remove_secret_or_config(self, request: Request, term: str) -> Answer:
        """Remove a secret or config that no service uses."""
        await self._backend_for_path(request).remove(term)
        return Response(204)

    def _backend_for_path(self, request: Request) -> SecretOrConfigBackend:
        return self._files[request.path.split("/")[1]]


def _read_spec(request: Request) -> SharedFile:
    """Parse the request body into a secret or config record. Raises InvalidParameter."""
    spec = json_object_to_struct(request.json_body(BODY_BYTES_MAX), _SecretOrConfigBody)
    common: dict[str, Any] = {
        "id": "",
        "created": "",
        "updated": "",
        "name": spec.name,
        "labels": spec.labels,
        "templating": None if spec.templating is None else normalize_driver(spec.templating),
    }
    if request.path.startswith("/secrets/"):
        return SecretRecord(**common, sealed=spec.data, driver=spec.driver and normalize_driver(spec.driver))
    return ConfigRecord(**common, data=spec.data)
