"""Services and tasks in JSON: the same answers to the same wishes as a real engine (28.5.2) gave."""

import json
import re
from pathlib import Path
from typing import Any

import pytest

from shoal.engines.simulator.world import World
from tests.node.services.asking import ask, filters
from tests.shoal.engines.simulator.play import overlay, play, settle

RECORDED = json.loads(
    (Path(__file__).parents[2] / "data" / "engine-recordings" / "services.json").read_text()
)
FILES = {"SecretID": "secrets", "ConfigID": "configs"}
LIKE = (
    (re.compile(r"[a-z0-9]{25}"), "ID"),
    (re.compile(r"[0-9a-f]{64}"), "CONTAINER"),
    (re.compile(r"\d{4}-\d\d-\d\dT[0-9:.]+Z"), "TIME"),
    (re.compile(r"10\.0\.\d+\.\d+/24"), "ADDRESS"),
)
NUMBERS = ("PID", "Index", "Slot")


def general(value: Any, key: str = "") -> Any:
    """An answer without what differs from swarm to swarm."""
    if isinstance(value, dict):
        return {name: general(inner, name) for name, inner in value.items()}
    if isinstance(value, list):
        return [general(inner) for inner in value]
    if isinstance(value, str):
        return next((word for pattern, word in LIKE if pattern.fullmatch(value)), value)
    return "NUMBER" if key in NUMBERS else value


async def with_own_ids(world: World, sent: dict[str, Any]) -> dict[str, Any]:
    """The wish, after everything exists that it names."""
    for attachment in sent["TaskTemplate"].get("Networks", ()):
        await overlay(world, attachment["Target"])
    container = dict(sent["TaskTemplate"]["ContainerSpec"])
    for identity, path in FILES.items():
        name, kind = identity.replace("ID", "Name"), path.capitalize()
        for reference in container.get(kind, ()):
            body = {"Name": reference[name], "Data": "eA=="}
            reference[identity] = (await ask(world, "POST", f"/{path}/create", body))["ID"]
    return sent


@pytest.mark.parametrize("row", RECORDED, ids=lambda row: row["command"])
def test_a_service_is_shown_as_docker_shows_it(row: dict[str, Any]) -> None:
    async def scenario(world: World) -> None:
        await ask(world, "POST", "/services/create", await with_own_ids(world, row["sent"]))
        await settle(world, 5.0)
        listed = (await ask(world, "GET", "/services?status=true"))[0]
        if "ServiceStatus" not in row["service"]:
            listed.pop("ServiceStatus")
        assert general(listed) == general(row["service"])
        if "task" in row:
            tasks = await ask(world, "GET", f"/tasks?{filters(service=[row['sent']['Name']])}")
            assert general(tasks[0]) == general(row["task"])

    play(scenario)
