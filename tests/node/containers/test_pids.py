"""No PID that the Engine API shows for a stub can be that of a process of the machine."""

from shoal.engines.simulator.world import World
from shoal.node.api.docker_json.services import _task_status_json
from shoal.node.model.service import TaskStatus
from tests.node.services.asking import ask, create
from tests.shoal.engines.simulator.play import play, settle

PID_MAX_LIMIT = 1 << 22


def test_a_stub_has_pids_that_no_process_can_have() -> None:
    async def scenario(world: World) -> None:
        await create(world, "web")
        await settle(world, 3.0)
        (task,) = await ask(world, "GET", "/tasks")
        status = task["Status"]["ContainerStatus"]
        path = f"/containers/{status['ContainerID']}"
        made = await ask(world, "POST", f"{path}/exec", {"Cmd": ["sleep", "60"]})
        await ask(world, "POST", f"/exec/{made['Id']}/start", {"Detach": True})
        pids = [status["PID"], (await ask(world, "GET", f"/exec/{made['Id']}/json"))["Pid"]]
        assert (await ask(world, "GET", f"{path}/json"))["State"]["Pid"] == pids[0]
        rows = (await ask(world, "GET", f"{path}/top?ps_args=-o+pid,ppid"))["Processes"]
        assert [int(pid) for pid, _ in rows] == pids
        assert min(int(pid) for row in rows for pid in row) > PID_MAX_LIMIT

    play(scenario, nodes=1)


def test_a_task_that_a_manager_has_given_up_has_no_pid() -> None:
    status = TaskStatus(state="orphaned", since="", container="c0ffee", pid=4242)
    assert _task_status_json(status)["ContainerStatus"]["PID"] == 0
