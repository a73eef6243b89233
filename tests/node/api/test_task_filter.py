"""The `is-task` filter of `docker ps`."""

import msgspec

from shoal.node.api.app import EngineApiApp
from tests.node.api.asking import created
from tests.node.api.memory import Node
from tests.node.api.test_containers import names


async def test_is_task_selects_the_containers_of_swarm_tasks(app: EngineApiApp, node: Node) -> None:
    await created(app, "plain")
    await created(app, "web.1")
    task = next(container for container in node.containers.values() if container.name == "web.1")
    node.containers[task.id] = msgspec.structs.replace(
        task, spec=msgspec.structs.replace(task.spec, task="t1")
    )
    assert await names(app, "all=1", **{"is-task": ["true"]}) == ["web.1"]
    assert await names(app, "all=1", **{"is-task": ["false"]}) == ["plain"]
    assert await names(app, "all=1") == ["web.1", "plain"]
