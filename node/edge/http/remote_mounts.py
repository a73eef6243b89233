"""Refuses a bind mount of a missing folder, if the request comes from another machine.

Docker would make an empty folder. But `-v "$PWD:/srv"` means the user's own files, which are not here.
"""

import json
from dataclasses import dataclass

from ...api.http import Answer, Request, json_response
from ...config import NodeConfig
from ...containers.host_paths import describe_missing_mount, mount_source_on_emulated_host
from ...containers.mounts import parse_binds_and_mounts
from ...errors import NodeError
from ...keeper.source_paths import kind_of
from .engine_server import Application


@dataclass(frozen=True, slots=True)
class MissingMountGuard:
    """An Engine API wrapper that lets no `docker run -v` create its source."""

    config: NodeConfig
    app: Application

    def streams_request_body(self, request: Request) -> bool:
        return self.app.streams_request_body(request)

    async def handle_request(self, request: Request) -> Answer:
        if request.path.endswith("/containers/create") and (missing := self._missing_sources(request.body)):
            return json_response({"message": describe_missing_mount(self.config.name, missing[0])}, 400)
        return await self.app.handle_request(request)

    def _missing_sources(self, body: bytes) -> list[str]:
        try:
            mounts = [request.mount for request in parse_binds_and_mounts(json.loads(body)["HostConfig"])]
        except ValueError, KeyError, TypeError, AttributeError, NodeError:
            return []  # the Engine API has the words for a malformed request
        return [
            mount.source
            for mount in mounts
            if mount.type == "bind"
            and not mount_source_on_emulated_host(mount, self.config)
            and _is_missing(mount.source)
        ]


def _is_missing(path: str) -> bool:
    try:
        return kind_of(path) == "missing"
    except OSError, ValueError:
        return False  # the Engine API refuses such a path, with the reason
