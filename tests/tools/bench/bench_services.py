"""Services: how soon they run, how soon they run elsewhere, and what their balancers cost."""

from __future__ import annotations

import asyncio
import json
import os
import signal
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from typing import Any

from shoal.cluster.engine_client import Engine
from shoal.cluster.layout import ClusterOptions
from shoal.cluster.lifecycle import start, stop
from shoal.cluster.live import node_processes
from shoal.cluster.processes import send_signal
from shoal.cluster.record import Cluster, existing
from shoal.node.model.times import seconds
from shoal.simulator.loop import run
from shoal.simulator.world import World

NODES, TASKS = 50, 1000
NODES_LIVE, REPLICAS, ROUNDS = 5, 20, 5
AT_A_TIME = 20
"""Slots that the rolling update replaces at once."""
UPDATE_S = 60
"""So much of the update is measured, in virtual time."""
POLL_S = 0.02
RESTART_DELAY_S = 5.0
REQUESTS = 200
FETCH = """
import sys, time, urllib.request
urls, times = sys.argv[2:], {}
for _ in range(int(sys.argv[1])):
    for url in urls:
        begun = time.perf_counter()
        urllib.request.urlopen(url, timeout=5).read()
        times.setdefault(url, []).append(time.perf_counter() - begun)
print(*(sorted(times[url])[len(times[url]) // 2] * 1000 for url in urls))
"""


def spec(name: str, replicas: int, **more: Any) -> dict[str, Any]:
    """The body of a request that creates a service."""
    container = {"Image": "alpine", "Args": ["sleep", "100000"], **more.pop("container", {})}
    return {
        "Name": name,
        "TaskTemplate": {"ContainerSpec": container, **more.pop("template", {})},
        "Mode": {"Replicated": {"Replicas": replicas}},
        **more,
    }


# -- on virtual time ------------------------------------------------------------------------------


async def rolling_update() -> dict[str, float]:
    """Update a thousand tasks on fifty hosts; how much faster than real time that is."""
    async with World(nodes=NODES, settings={"lease_s": 10}) as world:

        async def ask(method: str, path: str, body: object = None) -> Any:
            answer = await world.request("node-1", method, path, body)
            assert answer.status < 300, answer.body
            return json.loads(answer.body or b"null")

        async def running() -> int:
            (service,) = await ask("GET", "/services?status=true")
            return int(service["ServiceStatus"]["RunningTasks"])

        created = await ask("POST", "/services/create", spec("many", TASKS))
        begun, spent = world.clock.now(), time.process_time()
        while await running() < TASKS:
            await asyncio.sleep(1.0)
        converged_s, converged_cpu_s = world.clock.now() - begun, time.process_time() - spent
        service = await ask("GET", f"/services/{created['ID']}")
        changed = spec("many", TASKS, container={"Env": ["A=1"]})
        changed["UpdateConfig"] = {"Parallelism": AT_A_TIME, "Order": "stop-first"}
        version = service["Version"]["Index"]
        await ask("POST", f"/services/{created['ID']}/update?version={version}", changed)
        spent = time.process_time()
        await asyncio.sleep(UPDATE_S)
        speed = UPDATE_S / (time.process_time() - spent)
        updated = sum(
            task["Spec"]["ContainerSpec"].get("Env") == ["A=1"] and task["Status"]["State"] == "running"
            for task in await ask("GET", "/tasks")
        )
        await world.end()
    return {"converged_s": converged_s, "cpu_s": converged_cpu_s, "speed": speed, "updated": updated}


def simulated() -> list[dict[str, Any]]:
    """In a process of its own: what was measured before must not cost time here."""
    command = [sys.executable, "-m", "tests.tools.bench.bench_services"]
    told = json.loads(subprocess.run(command, check=True, capture_output=True, text=True).stdout)
    what = f"{TASKS:,} tasks on {NODES} hosts in a simulation, a rolling update under way: speed"
    return [
        {
            "what": what,
            "value": told["speed"],
            "unit": "x real time",
            "target": "at least 50",
            "ok": told["speed"] >= 50 and told["updated"] > 0,
        }
    ]


# -- on a live cluster ----------------------------------------------------------------------------


def running(engine: Engine, name: str) -> list[dict[str, Any]]:
    """The tasks of a service that run, and are to run."""
    wanted = json.dumps({"service": [name], "desired-state": ["running"]})
    tasks: list[dict[str, Any]] = engine.call("GET", "/tasks", filters=wanted)
    return [task for task in tasks if task["Status"]["State"] == "running"]


def until(condition: Callable[[], bool], limit_s: float = 60.0) -> None:
    """Wait until the condition holds."""
    begun = time.perf_counter()
    while not condition():
        assert time.perf_counter() - begun < limit_s, "it does not come true"
        time.sleep(POLL_S)


def converge_s(engine: Engine, number: int) -> float:
    """Create a service, and remove it; how long until all its tasks ran."""
    name = f"soon-{number}"
    begun = time.perf_counter()
    engine.call("POST", "/services/create", spec(name, REPLICAS))
    until(lambda: len(running(engine, name)) == REPLICAS)
    took = time.perf_counter() - begun
    engine.call("DELETE", f"/services/{name}")
    until(lambda: not engine.call("GET", "/tasks"))
    return took


def elsewhere_s(cluster: Cluster, engine: Engine) -> float:
    """Kill a node; how long after the restart delay the last of its tasks runs elsewhere."""
    engine.call("POST", "/services/create", spec("moved", REPLICAS))
    until(lambda: len(running(engine, "moved")) == REPLICAS)
    before = {task["ID"] for task in running(engine, "moved")}
    node_processes.kill(existing(cluster.name).nodes[-1])
    until(lambda: len({task["ID"] for task in running(engine, "moved")} - before) == REPLICAS // NODES_LIVE)
    new = [task for task in running(engine, "moved") if task["ID"] not in before]
    waited = (seconds(task["Status"]["Timestamp"]) - seconds(task["CreatedAt"]) for task in new)
    return max(waited) - RESTART_DELAY_S


def request_ms(cluster: Cluster, engine: Engine) -> list[float]:
    """The median of a request straight to a task, through its service's address, and through the mesh."""
    send_signal(
        existing(cluster.name).fast_path_process, signal.SIGKILL
    )  # now all frames pass the switchboards
    engine.call("POST", "/networks/create", {"Name": "app", "Driver": "overlay", "Attachable": True})
    port = {"Protocol": "tcp", "TargetPort": 80, "PublishedPort": 8080}
    web = spec("web", 1, container={"Image": "nginx", "Args": None}, EndpointSpec={"Ports": [port]})
    web["TaskTemplate"] |= {
        "Networks": [{"Target": "app"}],
        "Placement": {"Constraints": ["node.hostname==node-2"]},
    }
    engine.call("POST", "/services/create", web)
    until(lambda: len(running(engine, "web")) == 1)
    client = engine.create("python", ["sleep", "1000"], network="app", name="client")
    engine.call("POST", f"/containers/{client}/start")
    own = cluster.nodes[0].config.lan_address.partition("/")[0]
    urls = ["http://tasks.web", "http://web", f"http://{own}:8080"]
    code, said = engine.execute(client, ["python", "-c", FETCH, str(REQUESTS), *urls])
    assert code == 0, said
    return [float(word) for word in said.split()]


def live() -> list[dict[str, Any]]:
    """Five hosts with real programs."""
    os.environ["SHOAL_HOME"] = tempfile.mkdtemp(prefix="shoal-bench-")
    settings = {"node_down_after_s": "1"}
    cluster = start(
        ClusterOptions(name="bench", nodes=NODES_LIVE, block=93, settings=settings), lambda _: None
    )
    engine = Engine(cluster.nodes[0].config.socket_path)
    try:
        soon = statistics.median(converge_s(engine, number) for number in range(ROUNDS))
        straight, virtual, mesh = request_ms(cluster, engine)
        moved = elsewhere_s(cluster, engine)
    finally:
        stop("bench")
    return [
        _row(f"{REPLICAS} replicas run on {NODES_LIVE} hosts (median)", soon, "s", 3),
        _row("the tasks of a dead host run elsewhere, after the restart delay", moved, "s", 1),
        _request("a request through the address of a service", virtual, straight),
        _request("a request through a published port", mesh, straight),
    ]


def _row(what: str, value: float, unit: str, most: float) -> dict[str, Any]:
    return {"what": what, "value": value, "unit": unit, "target": f"at most {most:g}", "ok": value <= most}


def _request(what: str, value: float, straight: float) -> dict[str, Any]:
    ratio = value / straight
    told = {"what": f"{what} (median), compared with one to the task itself", "value": value, "unit": "ms"}
    return {**told, "target": "at most 1.5 x", "ok": ratio <= 1.5, "baseline": straight, "ratio": ratio}


def measure() -> dict[str, Any]:
    """See tests/tools/bench/__main__.py."""
    return {"title": "Services", "rows": [*live(), *simulated()]}


def main() -> None:
    """The simulated part."""
    print(json.dumps(run(rolling_update())))


if __name__ == "__main__":
    main()
