"""Handles requests that form, join, change and leave a swarm."""

from msgspec.structs import replace

from ...errors import InvalidParameter
from ...forming.formation import SwarmAddressOptions, SwarmInitOptions
from ...model.member import Role
from ...model.swarm import EncryptionConfig, SwarmSpec
from ...swarm.settings import merge_swarm_spec
from ..backend import EngineApiBackend
from ..docker_json import swarm as swarm_json
from ..fields import JsonFieldReader
from ..http import Answer, Request, Response, json_response
from ..router import route

SUBNET_SIZE = 24
ROTATIONS: dict[str, Role] = {"rotateWorkerToken": "worker", "rotateManagerToken": "manager"}


class SwarmRoutes:
    """Routes for `docker swarm`."""

    def __init__(self, backend: EngineApiBackend) -> None:
        self._swarm = backend.swarm
        self._formation = backend.formation

    @route("GET", "/swarm")
    async def inspect_swarm(self, _request: Request) -> Answer:
        """Return the data of the swarm."""
        self._swarm.nodes()  # raises Unavailable if this node is not a manager
        return json_response(swarm_json.render_swarm_inspect(self._swarm.state_for_docker_info()))

    @route("POST", "/swarm/init")
    async def init_swarm(self, request: Request) -> Answer:
        """Initialize a swarm, and return this node's id in it."""
        body = request.json_field_reader()
        spec = merge_swarm_spec(SwarmSpec(), body.read_plain_dict("Spec"))
        if body.read_bool("AutoLockManagers"):
            spec = replace(spec, encryption_config=EncryptionConfig(auto_lock_managers=True))
        new_swarm = SwarmInitOptions(
            spec,
            _parse_address_options(body),
            address_pools=body.read_strings("DefaultAddrPool"),
            subnet_size=body.read_int("SubnetSize") or SUBNET_SIZE,
            data_port=body.read_int("DataPathPort"),
            recovers=body.read_bool("ForceNewCluster"),
        )
        return json_response(await self._formation.create_swarm(new_swarm))

    @route("POST", "/swarm/join")
    async def join_swarm(self, request: Request) -> Answer:
        """Join a swarm through one of the given managers."""
        body = request.json_field_reader()
        await self._formation.join_swarm(
            _parse_address_options(body), body.read_strings("RemoteAddrs"), body.read_string("JoinToken")
        )
        return Response(200)

    @route("POST", "/swarm/leave")
    async def leave_swarm(self, request: Request) -> Answer:
        """Handle `docker swarm leave`. A manager can leave only with `--force`."""
        await self._formation.leave_swarm(force=request.query_bool("force"))
        return Response(200)

    @route("POST", "/swarm/update")
    async def update_swarm(self, request: Request) -> Answer:
        """Update the swarm's spec, and rotate the join tokens and the unlock key if requested."""
        self._swarm.require_manager()
        version = request.query_int("version")
        if version is None:
            raise InvalidParameter(
                "invalid swarm version '': strconv.ParseUint: parsing \"\": invalid syntax"
            )
        roles = [role for flag, role in ROTATIONS.items() if request.query_bool(flag)]
        renew_key = request.query_bool("rotateManagerUnlockKey")
        await self._swarm.settings.update_spec(version, request.json_body(), roles, renew_key=renew_key)
        return Response(200)

    @route("POST", "/swarm/unlock")
    async def unlock_manager(self, request: Request) -> Answer:
        """Unlock this manager after a restart with autolock."""
        await self._formation.unlock_and_rejoin(request.json_field_reader().read_string("UnlockKey"))
        return Response(200)

    @route("GET", "/swarm/unlockkey")
    async def get_unlock_key(self, _request: Request) -> Answer:
        """Return the key for unlocking a restarted swarm manager. The key is empty if autolock is off."""
        self._swarm.require_manager()
        return json_response({"UnlockKey": self._swarm.settings.swarm_record.unlock_key})


def _parse_address_options(body: JsonFieldReader) -> SwarmAddressOptions:
    """Parse the listen, advertise and data path addresses of a `swarm init` or `swarm join` request.

    Unlike Docker, Shoal accepts a request without ListenAddr.
    """
    if body.is_set("ListenAddr") and not body.read_string("ListenAddr"):
        raise InvalidParameter('invalid ListenAddr "": invalid empty address')
    return SwarmAddressOptions(
        listen=body.read_string("ListenAddr"),
        advertise=body.read_string("AdvertiseAddr"),
        data_path=body.read_string("DataPathAddr"),
        availability=body.read_string("Availability").lower() or "active",
    )
