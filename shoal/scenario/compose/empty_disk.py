"""Replaces a container of a Compose project by a new one with empty volumes, for `loses_files`."""

from __future__ import annotations

import json
from functools import partial
from pathlib import PurePosixPath
from typing import Any
from urllib.parse import quote

from shoal.scenario.compose.volumes import SHARED_LABEL
from shoal.scenario.docker.client import ok
from shoal.scenario.docker.commands import PlacedContainer
from shoal.scenario.schema.containers import listed_folders
from shoal.scenario.validation.data_folders import ADVICE
from shoal.scenario.worlds.testbed import Outcome, Testbed

_PROJECT = "com.docker.compose.project"


class _Refused(Exception):
    def __init__(self, outcome: Outcome) -> None:
        self.outcome = outcome


async def replace_service(testbed: Testbed, name: str, placed: PlacedContainer) -> Outcome:
    """Remove a container and the volumes that only it uses, and start a new one with the same settings.

    Nothing changes if a mount with its data would stay. Without `data`, any writable mount may have them.
    """
    try:
        shown = await _ask(testbed, placed.node, "GET", f"/containers/{quote(name)}/json")
        volumes = await _own_volumes(testbed, name, placed, shown)
        ask = partial(_ask, testbed, placed.node)
        placed.expected = False
        await ask("DELETE", f"/containers/{quote(name)}?force=1&v=1")
        for volume in volumes:
            await ask("DELETE", f"/volumes/{quote(volume['Name'])}?force=1")
            if _PROJECT in (volume["Labels"] or {}):  # the others were anonymous
                await ask("POST", "/volumes/create", {key: volume[key] for key in ("Name", "Labels")})
        await ask("POST", f"/containers/create?name={quote(name)}", _body(shown))
        await ask("POST", f"/containers/{quote(name)}/start")
    except _Refused as refused:
        return refused.outcome
    placed.expected = placed.spec.restart in ("always", "unless-stopped")
    return Outcome(204, "")


async def _ask(testbed: Testbed, node: str, method: str, path: str, body: object = None) -> Any:
    if not ok(outcome := await testbed.request(node, method, path, body)):
        raise _Refused(outcome)
    return json.loads(outcome.text or "null")


async def _own_volumes(testbed: Testbed, name: str, placed: PlacedContainer, shown: Any) -> list[Any]:
    """Return the volumes that can be emptied."""
    folders, found = listed_folders(placed.spec.data), []
    for mount in shown["Mounts"]:
        if not mount["RW"] or mount["Type"] == "tmpfs":
            continue
        reason = "it is a bind mount"
        if mount["Type"] == "volume":
            volume = await _ask(testbed, placed.node, "GET", f"/volumes/{quote(mount['Name'])}")
            query = quote(json.dumps({"volume": [mount["Name"]]}))
            users = await _ask(testbed, placed.node, "GET", f"/containers/json?all=1&filters={query}")
            labels = volume["Labels"] or {}
            is_ours = labels.get(_PROJECT) == shown["Config"]["Labels"].get(_PROJECT)
            is_anonymous = "com.docker.volume.anonymous" in labels and mount["Name"] not in _sources(shown)
            if len(users) > 1 or SHARED_LABEL in labels:
                reason = "another container mounts that volume, too"
            elif volume["Options"] or not (is_ours or is_anonymous):
                reason = "that volume is external, or has driver_opts"
            else:
                found.append(volume)
                continue
        place = mount["Destination"]
        if not folders or any(PurePosixPath(place).is_relative_to(folder) for folder in folders):
            advice = "" if folders else f". If its data are elsewhere, {ADVICE}"
            raise _Refused(Outcome(-1, f"{name} cannot lose its files in {place}: {reason}{advice}"))
    return found


def _sources(shown: Any) -> set[str]:
    """Return what a container mounts by name. Such a volume was there before it, even an anonymous one."""
    host = shown["HostConfig"]
    binds = {bind.partition(":")[0] for bind in host.get("Binds") or ()}
    return binds | {mount.get("Source", "") for mount in host.get("Mounts") or ()}


def _body(shown: Any) -> dict[str, Any]:
    """Return the body of POST /containers/create for a container like the inspected one."""
    own_name = shown["Id"][:12]
    endpoints = {
        network: {
            "Aliases": [alias for alias in endpoint.get("Aliases") or () if alias != own_name],
            **{key: endpoint.get(key) for key in ("IPAMConfig", "Links", "DriverOpts")},
        }
        for network, endpoint in shown["NetworkSettings"]["Networks"].items()
    }
    config, host = dict(shown["Config"]), shown["HostConfig"]
    if config["Hostname"] == own_name or host["NetworkMode"].startswith(("container:", "host")):
        config["Hostname"] = ""
    return {**config, "HostConfig": host, "NetworkingConfig": {"EndpointsConfig": endpoints}}
