"""What `docker run`, `update` and `exec` say of limits, logs, users and directories."""

import json
from typing import Any

import pytest

from shoal.engines.simulator.world import World
from shoal.node.errors import Failed
from shoal.node.model.container import ContainerRecord, ContainerSpec
from shoal.node.model.output import DockerLogsOptions
from shoal.node.programs.simulated_runtime import SimulatedRuntime, SimulatedTask
from shoal.node.runtime.runtime import ProgramSpec
from tests.node.containers.test_names_and_ends import told
from tests.node.containers.test_run_options import ask, created, read, running
from tests.shoal.engines.simulator.play import play

MEBIBYTE = 1024 * 1024


async def refused(world: World, path: str, body: object = None, method: str = "POST") -> tuple[int, str]:
    """The status and the words of a refusal."""
    answer = await world.request("node-1", method, path, body)
    assert answer.status >= 400
    return answer.status, json.loads(answer.body)["message"]


def test_inspect_follows_every_limit_that_update_changes() -> None:
    async def scenario(world: World) -> None:
        shown = await running(world, "c1", HostConfig={"Memory": 100 * MEBIBYTE, "NanoCpus": 500_000_000})
        assert shown["HostConfig"]["MemorySwap"] == 200 * MEBIBYTE, "as much again, unless said otherwise"
        changes = {
            "Memory": 300 * MEBIBYTE,
            "MemorySwap": 400 * MEBIBYTE,
            "MemoryReservation": 50 * MEBIBYTE,
            "NanoCpus": 1_500_000_000,
            "CpuShares": 512,
            "CpusetCpus": "0-1",
            "CpusetMems": "0",
            "BlkioWeight": 300,
            "PidsLimit": 50,
        }
        policy = {"RestartPolicy": {"Name": "always", "MaximumRetryCount": 0}}
        answer = await ask(world, "POST", "/containers/c1/update", {**changes, **policy})
        assert answer == {"Warnings": ["Without effect in an emulated container: --pids-limit"]}
        shown = (await ask(world, "GET", "/containers/c1/json"))["HostConfig"]
        assert {key: shown[key] for key in (*changes, *policy)} == {**changes, **policy}
        await ask(world, "POST", "/containers/c1/update", {"CpuShares": 0, "PidsLimit": -1})
        after = (await ask(world, "GET", "/containers/c1/json"))["HostConfig"]
        assert after == {**shown, "PidsLimit": 0}, "0 changes nothing, but for processes: no limit"

    play(scenario, nodes=1, swarm=False)


def test_update_limits_what_runs_and_changes_nothing_if_that_fails(monkeypatch: pytest.MonkeyPatch) -> None:
    limited: list[int] = []

    async def limit(_: SimulatedRuntime, container: ContainerRecord) -> None:
        shares = container.spec.host_config["CpuShares"]
        if shares > 1_000:
            raise Failed("the system allows less")
        limited.append(shares)

    monkeypatch.setattr(SimulatedRuntime, "apply_resource_limits", limit)

    async def scenario(world: World) -> None:
        shown = await running(world, "c1")
        await created(world, "stopped")
        for name in ("c1", "stopped"):
            await ask(world, "POST", f"/containers/{name}/update", {"CpuShares": 512})
        assert limited == [512]
        words = f"Cannot update container {shown['Id']}: the system allows less"
        assert await refused(world, "/containers/c1/update", {"CpuShares": 1_024}) == (500, words)
        assert (await ask(world, "GET", "/containers/c1/json"))["HostConfig"]["CpuShares"] == 512

    play(scenario, nodes=1, swarm=False)


def test_inspect_and_events_say_that_memory_was_full(monkeypatch: pytest.MonkeyPatch) -> None:
    async def scenario(world: World) -> None:
        shown = await running(world, "c1")
        assert not shown["State"]["OOMKilled"]
        monkeypatch.setattr(SimulatedTask, "out_of_memory", True)
        await ask(world, "POST", "/containers/c1/kill")
        assert (await ask(world, "GET", "/containers/c1/json"))["State"]["OOMKilled"]
        assert len(told(world, "oom")) == 1
        await ask(world, "POST", "/containers/c1/start")
        assert not (await ask(world, "GET", "/containers/c1/json"))["State"]["OOMKilled"]

    play(scenario, nodes=1, swarm=False)


def test_an_oom_kill_shows_while_the_container_runs_on(monkeypatch: pytest.MonkeyPatch) -> None:
    started: list[ProgramSpec] = []
    start = SimulatedRuntime.start

    async def remember(runtime: SimulatedRuntime, program: ProgramSpec) -> SimulatedTask:
        started.append(program)
        return await start(runtime, program)

    monkeypatch.setattr(SimulatedRuntime, "start", remember)

    async def scenario(world: World) -> None:
        await running(world, "c1")
        started[0].on_oom_kill()
        await world.clock.sleep(1)
        state = (await ask(world, "GET", "/containers/c1/json"))["State"]
        assert (state["Status"], state["OOMKilled"], len(told(world, "oom"))) == ("running", True, 1)
        monkeypatch.setattr(SimulatedTask, "out_of_memory", True)
        await ask(world, "POST", "/containers/c1/kill")
        assert len(told(world, "oom")) == 1, "the exit does not report the same kill again"

    play(scenario, nodes=1, swarm=False)


LIMITS: list[tuple[dict[str, Any], str]] = [
    ({"Memory": 1024}, "Minimum memory limit allowed is 6MB"),
    (
        {"Memory": 20 * MEBIBYTE, "MemorySwap": 10 * MEBIBYTE},
        "Minimum memoryswap limit should be larger than memory limit, see usage",
    ),
    ({"MemoryReservation": 1024}, "Minimum memory reservation allowed is 6MB"),
    (
        {"NanoCpus": 1_000_000_000, "CpuPeriod": 50_000},
        "Conflicting options: Nano CPUs and CPU Period cannot both be set",
    ),
    ({"CpuQuota": 1}, "CPU cfs quota can not be less than 1ms (i.e. 1000)"),
    ({"BlkioWeight": 1}, "Range of blkio weight is from 10 to 1000"),
]


def test_limits_that_make_no_sense_are_refused() -> None:
    async def scenario(world: World) -> None:
        shown = await running(world, "c1", HostConfig={"NanoCpus": 500_000_000})
        for limits, words in LIMITS:
            body = {"Image": "alpine", "HostConfig": limits}
            assert await refused(world, "/containers/create", body) == (400, words)
            assert await refused(world, "/containers/c1/update", limits) == (400, words)
        for limits, words in (
            (
                {"Memory": 300 * MEBIBYTE},
                "Memory limit should be smaller than already set memoryswap limit, "
                "update the memoryswap at the same time",
            ),
            (
                {"CpuQuota": 20_000},
                "Conflicting options: CPU Quota cannot be updated as NanoCPUs has already been set",
            ),
        ):
            prefix = f"Cannot update container {shown['Id']}: "
            assert await refused(world, "/containers/c1/update", limits) == (409, prefix + words)
        assert await ask(world, "GET", "/containers/c1/json") == shown

    play(scenario, nodes=1, swarm=False)


def test_log_drivers() -> None:
    async def scenario(world: World) -> None:
        for name, given, log in (
            ("plain", {"Type": "", "Config": {}}, {"Type": "json-file", "Config": {}}),
            (
                "sized",
                {"Type": "", "Config": {"max-size": "10m"}},
                {"Type": "json-file", "Config": {"max-size": "10m"}},
            ),
            ("local", {"Type": "local"}, {"Type": "local", "Config": {}}),
            ("silent", {"Type": "none"}, {"Type": "none", "Config": {}}),
        ):
            shown = await running(world, name, HostConfig={"LogConfig": given})
            assert shown["HostConfig"]["LogConfig"] == log
        short = {"LogConfig": {"Type": "", "Config": {"max-size": "1k", "max-file": "2"}}}
        numbers = "; ".join(f"echo {number}" for number in range(1, 101))
        await running(world, "short", Cmd=["sh", "-c", numbers], HostConfig=short)
        await world.clock.sleep(1)
        logs = world.running_agent("node-1").programs.open_log_reader("short", DockerLogsOptions())
        assert [output.data async for output in logs] == [b"%d\n" % n for n in range(82, 101)], "as JSON"
        for name, options, reason in (
            ("much", {"max-size": "much"}, "invalid size: 'much'"),
            ("nothing", {"max-size": "0k"}, "max-size must be a positive number"),
            ("few", {"max-file": "few"}, 'strconv.Atoi: parsing "few": invalid syntax'),
            ("fewer", {"max-file": "-1"}, "max-file cannot be less than 1"),
        ):
            wrong = {"Image": "alpine", "HostConfig": {"LogConfig": {"Type": "", "Config": options}}}
            await ask(world, "POST", f"/containers/create?name={name}", wrong)
            words = f"failed to create task for container: failed to initialize logging driver: {reason}"
            assert await refused(world, f"/containers/{name}/start") == (500, words)
        answer = await refused(world, "/containers/silent/logs?stdout=1", method="GET")
        assert answer == (501, "configured logging driver does not support reading")
        for log, words in (
            ({"Type": "asdf"}, 'error looking up logging plugin asdf: plugin "asdf" not found'),
            ({"Config": {"size": "1"}}, "unknown log opt 'size' for json-file log driver"),
            ({"Type": "local", "Config": {"tag": "1"}}, "unknown log opt 'tag' for log driver local"),
            ({"Config": {"mode": "fast"}}, "logger: logging mode not supported: fast"),
        ):
            body = {"Image": "alpine", "HostConfig": {"LogConfig": log}}
            assert await refused(world, "/containers/create", body) == (400, words)

    play(scenario, nodes=1, swarm=False)


NO_USER = "unable to find user nobodyhere: no matching entries in passwd file"
EXEC = "OCI runtime exec failed: exec failed: unable to start container process: "


@pytest.mark.parametrize(
    ("fields", "when", "words"),
    [
        ({"User": "nobodyhere"}, "create", NO_USER),
        ({"User": "0:nogroup"}, "create", "unable to find group nogroup: no matching entries in group file"),
        ({"User": "-1"}, "create", "uids and gids must be in range 0-2147483647"),
        (
            {"WorkingDir": "/nowhere"},
            "start",
            f'{EXEC}chdir to cwd ("/nowhere") set in config.json failed: no such file or directory',
        ),
        ({"Cmd": ["nosuch"]}, "start", f'{EXEC}exec: "nosuch": executable file not found in $PATH'),
    ],
)
def test_an_exec_that_cannot_run_is_refused(fields: dict[str, Any], when: str, words: str) -> None:
    async def scenario(world: World) -> None:
        await running(world, "c1")
        body = {"Cmd": ["pwd"], **fields}
        if when == "create":
            assert await refused(world, "/containers/c1/exec", body) == (400, words)
            return
        identity = (await ask(world, "POST", "/containers/c1/exec", body))["Id"]
        assert await refused(world, f"/exec/{identity}/start", {"Detach": True}) == (400, words)
        assert (await ask(world, "GET", f"/exec/{identity}/json"))["ExitCode"] == 127

    play(scenario, nodes=1, swarm=False)


def test_a_program_runs_as_its_user_in_its_directory() -> None:
    async def scenario(world: World) -> None:
        agent = world.running_agent("node-1")

        async def said(name: str, *command: str, user: str = "", place: str = "", **host: Any) -> list[str]:
            spec = ContainerSpec(
                image="alpine", command=command, user=user, working_directory=place, host_config=host
            )
            await agent.containers.create(name, spec)
            return await read(world, name)

        script = "id; id -u; pwd; echo $HOME"
        assert await said("root", "sh", "-c", script) == [
            "uid=0(root) gid=0(root) groups=0(root)", "0", "/", "/root",
        ]  # fmt: skip
        outcome = await said("other", "sh", "-c", script, user="1000", place="/new/place", GroupAdd=["2000"])
        assert outcome == [
            "uid=1000 gid=0(root) groups=0(root),2000",
            "1000",
            "/new/place",
            "/",
        ]
        assert await said("named", "whoami", user="nobody") == ["nobody"]
        assert (await said("listed", "ps", user="nobody"))[1:] == ["    1 nobody    0:00 ps"]
        await running(world, "steady", User="1000", Cmd=["sleep", "60"])
        assert [row.user for row in await agent.programs.list_processes("steady")] == ["1000"]
        logs = agent.programs.open_log_reader("named", DockerLogsOptions())
        assert [output.data async for output in logs] == [b"nobody\n"]
        body = {"Image": "alpine", "Cmd": ["id"], "User": "nobodyhere"}
        await ask(world, "POST", "/containers/create?name=no", body)
        assert await refused(world, "/containers/no/start") == (500, NO_USER)

    play(scenario, nodes=1, swarm=False)


def test_stats_count_what_goes_through_the_network() -> None:
    async def scenario(world: World) -> None:
        first = await running(world, "one", HostConfig={"Memory": 100 * MEBIBYTE})
        address = first["NetworkSettings"]["Networks"]["bridge"]["IPAddress"]
        before = await ask(world, "GET", "/containers/one/stats?stream=0&one-shot=1")
        assert (before["name"], before["memory_stats"]["limit"]) == ("/one", 100 * MEBIBYTE)
        await running(world, "two", Cmd=["ping", "-c", "3", address])
        await world.clock.sleep(4)
        after = await ask(world, "GET", "/containers/one/stats?stream=0&one-shot=1")
        grown = {
            key: after["networks"]["eth0"][key] - before["networks"]["eth0"][key]
            for key in ("rx_packets", "tx_packets")
        }
        assert grown == {"rx_packets": 5, "tx_packets": 4}, "an announcement, an ARP request, three pings"
        assert "networks" not in await ask(world, "GET", "/containers/two/stats?stream=0"), "it has ended"

    play(scenario, nodes=1, swarm=False)


def test_an_image_has_the_version_that_it_is_asked_by() -> None:
    async def scenario(world: World) -> None:
        for name, tags in (
            ("alpine", ["alpine:built-in", "alpine:latest"]),
            ("docker.io/library/alpine:3.20", ["alpine:built-in", "alpine:3.20"]),
        ):
            shown = await ask(world, "GET", f"/images/{name}/json")
            assert shown["RepoTags"] == tags
        digest = f"alpine@sha256:{'0' * 64}"
        assert digest in (await ask(world, "GET", f"/images/{digest}/json"))["RepoDigests"]

    play(scenario, nodes=1, swarm=False)


def test_options_that_are_not_simulated_are_named() -> None:
    async def scenario(world: World) -> None:
        idle = {"ReadonlyRootfs": True, "Sysctls": {"net.core.somaxconn": "1"}, "CapDrop": []}
        shape = await ask(world, "POST", "/containers/create", {"Image": "alpine", "HostConfig": idle})
        assert shape["Warnings"][1:] == ["Without effect in an emulated container: --read-only, --sysctl"]

    play(scenario, nodes=1, swarm=False)
