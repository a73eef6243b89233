"""Handles requests about services and their tasks."""

from collections.abc import Sequence

from msgspec.structs import replace

from ...images.content import ANONYMOUS
from ...interfaces import HostPort
from ...model.advice import Advice, without_seen_advice
from ...model.network import ANY_IPV4
from ...model.reference import parse_image_reference
from ...model.service_spec import ServiceSpec
from ...runtime import catalogue
from ...services.default_values import with_defaults
from ...services.validate_service import is_valid_image_reference, template_warnings
from .. import filters as by
from .. import select_services as select
from ..backend import EngineApiBackend
from ..docker_json import services as service_json
from ..http import Answer, Request, Response, json_response
from ..parse_image import parse_registry_auth_header
from ..parse_service import parse_service_spec, parse_version_parameter
from ..router import route

NO_CREDENTIALS = "hosts keep no credentials: if the image is private, run docker pull on each host"


class ServiceRoutes:
    """Routes for `docker service` and for tasks."""

    def __init__(self, backend: EngineApiBackend) -> None:
        self._services = backend.services
        self._swarm = backend.swarm
        self._tasks = backend.tasks
        self._outside = backend.outside
        self._limit = backend.limit
        self._transfers = backend.transfers
        self._claim_advice = backend.claim_advice

    @route("GET", "/services")
    async def list_services(self, request: Request) -> Answer:
        """Handle `docker service ls`: list the services that match the request's filters.

        If the query parameter `status` is set, each entry also includes the service's task counts.
        """
        found, counted = self._services.list(), request.query_bool("status")
        filters = by.parse(request.query_value("filters"), select.SERVICE_FILTERS)
        return json_response(
            [
                service_json.render_service(
                    service,
                    self._services.version_of(service),
                    self._swarm.require_manager().view.networks,
                    self._services.task_counts(service) if counted else None,
                )
                for service in select.matching_services(found, filters)
            ]
        )

    @route("POST", "/services/create")
    async def create(self, request: Request) -> Answer:
        """Create a service."""
        spec = parse_service_spec(request.json_body())
        warnings = self._spec_warnings(request, spec, ServiceSpec())
        identity = await self._services.create(spec, self._limit)
        return json_response({"ID": identity, "Warnings": self._unseen(warnings)}, 201)

    def _unseen(self, warnings: Sequence[str]) -> Sequence[str] | None:
        """Return the field "Warnings" of a request that has succeeded."""
        return without_seen_advice(warnings, self._claim_advice) or None

    def _spec_warnings(self, request: Request, spec: ServiceSpec, before: ServiceSpec) -> Sequence[str]:
        """Return the warnings about a service that is created or updated.

        The user is warned if a published port cannot be opened on the real machine, or if a Go template in
        the spec has a problem. Sending registry credentials also causes a warning, because Shoal does not
        store them.
        """
        ports = _published_ports(spec) - _published_ports(before)
        wanted = [HostPort("", protocol, ANY_IPV4, number) for number, protocol in sorted(ports)]
        private = [NO_CREDENTIALS] if parse_registry_auth_header(request) != ANONYMOUS else []
        closed = [str(error) for port in wanted if (error := self._outside.unavailable_error(port))]
        return [*closed, *private, *template_warnings(spec), *self._stand_in_warnings(spec, before)]

    def _stand_in_warnings(self, spec: ServiceSpec, before: ServiceSpec) -> list[str]:
        """Warn if tasks may run an imitation. For `latest`, other hosts do even if this one has pulled it."""
        container = spec.task_template.container_spec
        if container is None or not is_valid_image_reference(container.image):
            return []  # the validation refuses it
        if (old := before.task_template.container_spec) and old.image == container.image:
            return []
        name, found = (
            parse_image_reference(container.image),
            self._transfers.find_local_image(container.image),
        )
        image = catalogue.find_built_in_image(name.repository_name)
        is_imitated = name.digest_or_tag == "latest" or (
            found and found.id in catalogue.built_in_image_records()
        )
        warning = catalogue.stand_in_warning(name, image) if image and is_imitated else ""
        text = f"WARNING: on each host that has not pulled it, {warning}"
        return [Advice(text, topic=warning)] if warning else []

    @route("POST", "/services/{id}/update")
    async def update_service(self, request: Request, term: str) -> Answer:
        """Update a service's spec, or roll it back to the previous one."""
        version, spec = parse_version_parameter(request, "service"), parse_service_spec(request.json_body())
        if request.query_value("rollback") == "previous":
            await self._services.roll_back(term, version, self._limit)
            return json_response({"Warnings": None})
        warnings = self._spec_warnings(request, spec, self._services.find(term).spec)
        await self._services.update(term, version, spec, self._limit)
        return json_response({"Warnings": self._unseen(warnings)})

    @route("GET", "/services/{id}")
    async def inspect_service(self, request: Request, term: str) -> Answer:
        """Handle `docker service inspect` for the service whose id, name or id prefix is ``term``.

        If the query parameter `insertDefaults` is set, unset fields are shown with their default values.
        """
        service = self._services.find(term)
        version = self._services.version_of(service)
        if request.query_bool("insertDefaults"):
            service = replace(service, spec=with_defaults(service.spec))
        return json_response(
            service_json.render_service(service, version, self._swarm.require_manager().view.networks)
        )

    @route("DELETE", "/services/{id}")
    async def remove_service(self, _request: Request, term: str) -> Answer:
        """Remove a service. Its tasks stop afterwards."""
        await self._services.remove(term)
        return Response(200)

    @route("GET", "/tasks")
    async def list_tasks(self, request: Request) -> Answer:
        """Return the tasks that the filters select."""
        filters = by.parse(request.query_value("filters"), select.TASK_FILTERS)
        services = [self._tasks.service_id(term) for term in filters.get("service", ())]
        chosen = select.matching_tasks(self._tasks.list(services), filters, self._tasks.node_id)
        return json_response([service_json.render_task(seen) for seen in chosen])

    @route("GET", "/tasks/{id}")
    async def inspect_task(self, _request: Request, term: str) -> Answer:
        """Return one task, by id, name or id prefix."""
        return json_response(service_json.render_task(self._tasks.find(term)))


def _published_ports(spec: ServiceSpec) -> set[tuple[int, str]]:
    ports = spec.endpoint_spec.ports if spec.endpoint_spec is not None else ()
    return {
        (port.published_port, port.protocol or "tcp") for port in ports if 0 < port.published_port < 65536
    }
