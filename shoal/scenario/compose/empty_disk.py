"""Replaces a container of a Compose project by a new one with empty volumes, for `loses_files`."""

from __future__ import annotations

import json
from functools import partial
from pathlib import PurePosixPath
from typing import Any
from urllib.parse import quote

from shoal.scenario.compose.names import PROJECT_LABEL
from shoal.scenario.compose.volumes import SHARED_LABEL
from shoal.scenario.docker.client import ok
from shoal.scenario.docker.commands import TrackedContainer
from shoal.scenario.schema.containers import normalize_folder_paths
from shoal.scenario.validation.data_folders import ADVICE
from shoal.scenario.worlds.testbed import Outcome, Testbed


class _ReplacementRefused(Exception):
    def __init__(self, outcome: Outcome) -> None:
        self.outcome = outcome


async def recreate_with_empty_volumes(testbed: Testbed, name: str, placed: TrackedContainer) -> Outcome:
    """Remove a container and its private volumes, and start a new container with the same settings.

    Return a failed outcome if a mount in a data folder cannot be emptied, such as a bind mount. If the
    container has no declared data folders, every writable mount is assumed to hold data.
    """
    try:
        inspected = await _request_json(testbed, placed.node, "GET", f"/containers/{quote(name)}/json")
        volumes = await _private_volumes(testbed, name, placed, inspected)
        ask = partial(_request_json, testbed, placed.node)
        placed.expected = False
        await ask("DELETE", f"/containers/{quote(name)}?force=1&v=1")
        for volume in volumes:
            await ask("DELETE", f"/volumes/{quote(volume['Name'])}?force=1")
            if PROJECT_LABEL in (volume["Labels"] or {}):  # the others were anonymous
                await ask("POST", "/volumes/create", {key: volume[key] for key in ("Name", "Labels")})
        await ask("POST", f"/containers/create?name={quote(name)}", _create_request_body(inspected))
        await ask("POST", f"/containers/{quote(name)}/start")
    except _ReplacementRefused as refused:
        return refused.outcome
    placed.expected = placed.spec.restart in ("always", "unless-stopped")
    return Outcome(204, "")


async def _request_json(testbed: Testbed, node: str, method: str, path: str, body: object = None) -> Any:
    if not ok(outcome := await testbed.request(node, method, path, body)):
        raise _ReplacementRefused(outcome)
    return json.loads(outcome.text or "null")


async def _private_volumes(
    testbed: Testbed, name: str, placed: TrackedContainer, inspected: Any
) -> list[Any]:
    """Return the writable volumes that only this container uses, and that are therefore safe to empty."""
    folders, volumes = normalize_folder_paths(placed.spec.data), []
    for mount in inspected["Mounts"]:
        if not mount["RW"] or mount["Type"] == "tmpfs":
            continue
        reason = "it is a bind mount"
        if mount["Type"] == "volume":
            volume = await _request_json(testbed, placed.node, "GET", f"/volumes/{quote(mount['Name'])}")
            query = quote(json.dumps({"volume": [mount["Name"]]}))
            users = await _request_json(
                testbed, placed.node, "GET", f"/containers/json?all=1&filters={query}"
            )
            labels = volume["Labels"] or {}
            is_ours = labels.get(PROJECT_LABEL) == inspected["Config"]["Labels"].get(PROJECT_LABEL)
            is_anonymous = "com.docker.volume.anonymous" in labels and mount["Name"] not in _mount_sources(
                inspected
            )
            if len(users) > 1 or SHARED_LABEL in labels:
                reason = "another container mounts that volume, too"
            elif volume["Options"] or not (is_ours or is_anonymous):
                reason = "that volume is external, or has driver_opts"
            else:
                volumes.append(volume)
                continue
        place = mount["Destination"]
        if not folders or any(PurePosixPath(place).is_relative_to(folder) for folder in folders):
            advice = "" if folders else f". If its data are elsewhere, {ADVICE}"
            raise _ReplacementRefused(
                Outcome(-1, f"{name} cannot lose its files in {place}: {reason}{advice}")
            )
    return volumes


def _mount_sources(inspected: Any) -> set[str]:
    """Return the volume names and host paths that a container was explicitly configured to mount."""
    host = inspected["HostConfig"]
    binds = {bind.partition(":")[0] for bind in host.get("Binds") or ()}
    return binds | {mount.get("Source", "") for mount in host.get("Mounts") or ()}


def _create_request_body(inspected: Any) -> dict[str, Any]:
    """Return the body of POST /containers/create for a container like the inspected one."""
    own_name = inspected["Id"][:12]
    endpoints = {
        network: {
            "Aliases": [alias for alias in endpoint.get("Aliases") or () if alias != own_name],
            **{key: endpoint.get(key) for key in ("IPAMConfig", "Links", "DriverOpts")},
        }
        for network, endpoint in inspected["NetworkSettings"]["Networks"].items()
    }
    config, host = dict(inspected["Config"]), inspected["HostConfig"]
    if config["Hostname"] == own_name or host["NetworkMode"].startswith(("container:", "host")):
        config["Hostname"] = ""
    return {**config, "HostConfig": host, "NetworkingConfig": {"EndpointsConfig": endpoints}}
