"""Handles requests about volumes: list, inspect, create, remove, prune."""

from ...errors import Unavailable
from ...model.mount import ANONYMOUS_LABEL, VolumeRecord, VolumeSpec
from .. import filters as by
from .. import select
from ..backend import EngineApiBackend
from ..docker_json import volumes as volume_json
from ..fields import JsonFieldReader
from ..http import Answer, Request, Response, json_response
from ..router import route

PRUNES_ANONYMOUS = (1, 42)
"""Before this API version, `prune` removed named volumes too."""


class VolumeRoutes:
    """Routes for `docker volume`."""

    def __init__(self, backend: EngineApiBackend) -> None:
        self._volumes = backend.volumes

    @route("GET", "/volumes")
    async def list_volumes(self, request: Request) -> Answer:
        """Return the volumes that the filters select."""
        filters = by.parse(request.query_value("filters"), select.VOLUME_FILTERS)
        found = [
            (volume, len(self._volumes.containers_using(volume.name))) for volume in self._volumes.list()
        ]
        chosen = [
            volume_json.render_volume_inspect(volume) for volume in select.matching_volumes(found, filters)
        ]
        return json_response({"Volumes": chosen, "Warnings": None})

    @route("GET", "/volumes/{name}")
    async def inspect_volume(self, _request: Request, name: str) -> Answer:
        """Return all data of one volume."""
        return json_response(volume_json.render_volume_inspect(self._volumes.find(name)))

    @route("POST", "/volumes/create")
    async def create(self, request: Request) -> Answer:
        """Handle `docker volume create`. If the volume already exists, return it unchanged."""
        volume = await self._volumes.create(parse_volume_spec(request.json_field_reader()))
        return json_response(volume_json.render_volume_inspect(volume), 201)

    @route("PUT", "/volumes/{name}")
    async def refuse_update(self, _request: Request, _name: str) -> Answer:
        """Reject `docker volume update`, which applies only to Docker's cluster volumes. Shoal has none."""
        raise Unavailable("volume update only valid for cluster volumes, but swarm is unavailable")

    @route("DELETE", "/volumes/{name}")
    async def remove_volume(self, request: Request, name: str) -> Answer:
        """Remove a volume that no container mounts."""
        await self._volumes.remove(name, force=request.query_bool("force"))
        return Response(204)

    @route("POST", "/volumes/prune")
    async def prune_volumes(self, request: Request) -> Answer:
        """Handle `docker volume prune`: remove unused anonymous volumes.

        If the `all` filter is set, unused named volumes are removed too.
        """
        filters = by.parse(request.query_value("filters"), select.VOLUME_PRUNE_FILTERS)
        is_all = by.parse_boolean_filter(filters, "all") or request.version < PRUNES_ANONYMOUS

        def should_prune(volume: VolumeRecord) -> bool:
            is_included = is_all or ANONYMOUS_LABEL in volume.labels
            return is_included and select.is_prunable(volume.labels, 0, filters, 0)

        removed, reclaimed = await self._volumes.prune(should_prune)
        return json_response({"VolumesDeleted": [*removed], "SpaceReclaimed": reclaimed})


def parse_volume_spec(body: JsonFieldReader) -> VolumeSpec:
    """Read the body of POST /volumes/create. Raises InvalidParameter."""
    return VolumeSpec(
        name=body.read_string("Name"),
        driver=body.read_string("Driver"),
        options=body.read_string_map("DriverOpts"),
        labels=body.read_string_map("Labels"),
    )
