"""Volumes as the Engine API shows them, and what containers mount of them."""

import json
from typing import Any
from urllib.parse import quote

import pytest

from shoal.node.api.app import EngineApiApp
from tests.node.api.asking import ask, created, refused


async def volumes(app: EngineApiApp, **filters: list[str]) -> list[str]:
    """The names that `docker volume ls` lists."""
    status, shape = await ask(app, "GET", f"/volumes?filters={quote(json.dumps(filters))}")
    assert status == 200, shape
    return [volume["Name"] for volume in shape["Volumes"]]


async def prune(app: EngineApiApp, version: str = "", **filters: list[str]) -> list[str]:
    """The names of the volumes that a prune removes."""
    status, shape = await ask(app, "POST", f"{version}/volumes/prune?filters={quote(json.dumps(filters))}")
    assert (status, shape["SpaceReclaimed"]) == (200, 0)
    return list(shape["VolumesDeleted"])


async def test_a_volume_is_created_once_shown_and_removed(app: EngineApiApp) -> None:
    spec = {"Name": "data", "Labels": {"tier": "back"}}
    status, volume = await ask(app, "POST", "/volumes/create", spec)
    assert (status, volume["Name"], volume["Labels"]) == (201, "data", {"tier": "back"})
    assert volume["Mountpoint"].endswith("/volumes/data/_data")
    assert await ask(app, "POST", "/volumes/create", {"Name": "data"}) == (201, volume)
    assert await ask(app, "GET", "/volumes/data") == (200, volume)
    assert await ask(app, "GET", "/volumes") == (200, {"Volumes": [volume], "Warnings": None})
    assert await ask(app, "DELETE", "/volumes/data") == (204, None)
    assert await refused(app, "GET", "/volumes/data") == (404, "get data: no such volume")
    assert await refused(app, "DELETE", "/volumes/data") == (404, "get data: no such volume")
    assert await ask(app, "DELETE", "/volumes/data?force=1") == (204, None)


async def test_a_volume_that_a_container_mounts_stays(app: EngineApiApp) -> None:
    identity = await created(app, "web", HostConfig={"Binds": ["data:/data:ro"]})
    in_use = (409, f"remove data: volume is in use - [{identity}]")
    assert await refused(app, "DELETE", "/volumes/data?force=1") == in_use
    assert await prune(app, all=["true"]) == []
    await ask(app, "DELETE", "/containers/web?v=1")
    assert await volumes(app) == ["data"], "a volume with a name outlives its containers"
    assert await prune(app) == []
    assert await prune(app, all=["true"]) == ["data"]


async def test_anonymous_volumes_go_with_their_container_if_asked(app: EngineApiApp) -> None:
    for name in ("kept", "gone"):
        await created(app, name, Volumes={"/data": {}})
    before = await volumes(app)
    assert [len(name) for name in before] == [64, 64]
    await ask(app, "DELETE", "/containers/kept")
    assert await volumes(app) == before
    await ask(app, "DELETE", "/containers/gone?v=1")
    left = await volumes(app)
    assert len(left) == 1
    assert await prune(app) == left


async def test_filters_choose_volumes(app: EngineApiApp) -> None:
    for name, labels in (("front", {"tier": "front"}), ("back", {"tier": "back"})):
        await ask(app, "POST", "/volumes/create", {"Name": name, "Labels": labels})
    await created(app, "web", HostConfig={"Binds": ["front:/data"]})
    assert await volumes(app) == ["back", "front"]
    assert await volumes(app, name=["fr"]) == ["front"]
    assert await volumes(app, label=["tier=back"]) == ["back"]
    assert await volumes(app, dangling=["true"]) == ["back"]
    assert await volumes(app, dangling=["false"]) == ["front"]
    assert await volumes(app, driver=["other"]) == []
    assert await refused(app, "GET", '/volumes?filters={"colour":["red"]}') == (
        400,
        "invalid filter 'colour'",
    )
    assert await prune(app, all=["1"], label=["tier=front"]) == []
    assert await prune(app, version="/v1.41") == ["back"], "old clients mean all volumes"


async def test_a_container_shows_what_it_mounts(app: EngineApiApp) -> None:
    host = {
        "Binds": ["data:/data", "/srv/../etc:/conf:ro"],
        "Mounts": [{"Type": "tmpfs", "Target": "/fast", "TmpfsOptions": {"SizeBytes": 2**20}}],
        "Tmpfs": {"/tmp": ""},
    }
    identity = await created(app, "web", HostConfig=host)
    _, shape = await ask(app, "GET", "/containers/web/json")
    _, volume = await ask(app, "GET", "/volumes/data")
    nothing: dict[str, Any] = {"Mode": "", "RW": True, "Propagation": ""}
    bind = {"Type": "bind", "Source": "/etc", "Mode": "ro", "RW": False, "Propagation": "rprivate"}
    data = {**nothing, "Type": "volume", "Name": "data", "Source": volume["Mountpoint"], "Driver": "local"}
    assert shape["Mounts"] == [
        {**bind, "Destination": "/conf"},
        {**data, "Destination": "/data", "Mode": "z"},
        {**nothing, "Type": "tmpfs", "Source": "", "Destination": "/fast"},
    ]
    for place in ("data", "/data", "/etc"):
        filters = quote(json.dumps({"volume": [place]}))
        _, rows = await ask(app, "GET", f"/containers/json?all=1&filters={filters}")
        assert [(row["Id"], row["Mounts"]) for row in rows] == [(identity, shape["Mounts"])], place


@pytest.mark.parametrize(
    ("body", "status", "message"),
    [
        (
            {"Name": "x"},
            400,
            "volume name is too short, names should be at least two alphanumeric characters",
        ),
        (
            {"Name": "a/b"},
            400,
            '"a/b" includes invalid characters for a local volume name, only "[a-zA-Z0-9][a-zA-Z0-9_.-]" are '
            "allowed. If you intended to pass a host directory, use absolute path",
        ),
        ({"Driver": "nfs"}, 404, 'error looking up volume plugin nfs: plugin "nfs" not found'),
        ({"DriverOpts": {"colour": "red"}}, 400, 'invalid option: "colour"'),
        ({"DriverOpts": {"type": "nfs"}}, 400, 'missing required option: "device"'),
        ({"DriverOpts": {"size": "10m"}}, 400, "quota size requested but no quota support"),
    ],
)
async def test_mistakes_have_the_engines_words(
    app: EngineApiApp, body: object, status: int, message: str
) -> None:
    spec = {"Name": "data", **body}  # type: ignore[dict-item]
    assert await refused(app, "POST", "/volumes/create", spec) == (
        status,
        f"create {spec['Name']}: {message}",
    )
