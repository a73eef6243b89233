"""Handles requests for features that an emulated host lacks: managed plugins and checkpoints."""

from shoal.system.machine.installation import manual_page

from ... import errors
from ...errors import NotFound
from ..http import Answer, Request, json_response
from ..router import route

PLUGINS = (
    "plugins cannot be installed on an emulated host: start the plugin's program beside it, "
    f"and tell the host where it listens ({manual_page('reference/cluster/plugins.md')})"
)
CHECKPOINTS = (
    "This experimental feature is disabled by default. "
    "Start the Docker daemon in experimental mode in order to enable it."
)
"""Docker's error message."""


class UnsupportedFeatureRoutes:
    """Routes for the unsupported plugin and checkpoint endpoints."""

    @route("GET", "/plugins")
    async def list_plugins(self, _request: Request) -> Answer:
        """Return an empty list: managed plugins cannot be installed."""
        return json_response([])

    @route("GET", "/plugins/{name}/json")
    @route("POST", *(f"/plugins/{{name}}/{verb}" for verb in ("enable", "disable", "set", "push")))
    @route("DELETE", "/plugins/{name}")
    async def report_plugin_not_found(self, _request: Request, name: str) -> Answer:
        """Raise NotFound, since no managed plugin is ever installed."""
        raise NotFound(f'plugin "{name}" not found')

    @route("GET", "/plugins/privileges")
    @route("POST", "/plugins/pull", "/plugins/create", "/plugins/{name}/upgrade")
    async def refuse_plugin_install(self, _request: Request, *_names: str) -> Answer:
        """Reject installing a plugin, with a message on how to run one instead."""
        raise errors.NotImplemented(PLUGINS)

    @route("GET", "/containers/{name}/checkpoints")
    @route("POST", "/containers/{name}/checkpoints")
    async def refuse_checkpoint(self, _request: Request, _name: str) -> Answer:
        """Reject checkpoint requests, as Docker does outside experimental mode."""
        raise errors.NotImplemented(CHECKPOINTS)
