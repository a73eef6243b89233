"""Prints the CPU milliseconds of a virtual second during a large rolling update. Both versions run it."""

import asyncio
import json
import time
from typing import Any

from moved import World, loop

NODES, TASKS, AT_A_TIME, UPDATE_S = 50, 1000, 20, 60


def spec(*environment: str) -> dict[str, Any]:
    """Return the spec of the service."""
    container = {"Image": "alpine", "Args": ["sleep", "100000"], "Env": environment}
    return {
        "Name": "many",
        "TaskTemplate": {"ContainerSpec": container},
        "Mode": {"Replicated": {"Replicas": TASKS}},
        "UpdateConfig": {"Parallelism": AT_A_TIME, "Order": "stop-first"},
    }


async def second_ms() -> float:
    """Start the service, and measure the first minute of its update."""
    async with World(nodes=NODES, settings={"lease_s": 10}) as world:

        async def ask(method: str, path: str, body: object = None) -> Any:
            answer = await world.request("node-1", method, path, body)
            assert answer.status < 300, answer.body
            return json.loads(answer.body or b"null")

        await ask("POST", "/services/create", spec())
        while (await ask("GET", "/services?status=true"))[0]["ServiceStatus"]["RunningTasks"] < TASKS:
            await asyncio.sleep(1)
        version = (await ask("GET", "/services/many"))["Version"]["Index"]
        await ask("POST", f"/services/many/update?version={version}", spec("A=1"))
        begun = time.process_time()
        await asyncio.sleep(UPDATE_S)
        spent = time.process_time() - begun
        running = [task for task in await ask("GET", "/tasks") if task["Status"]["State"] == "running"]
        assert any(task["Spec"]["ContainerSpec"].get("Env") for task in running), "no task was updated"
        await world.end()
    return 1000 * spent / UPDATE_S


if __name__ == "__main__":
    print(loop.run(second_ms()))
