"""Small behaviours for which moby's own tests, or its source, give the value."""

import gzip
import io
import json
import tarfile

import pytest

from shoal.engines.simulator.world import World
from shoal.node.api.frames import demultiplex_text
from tests.node.containers.test_files import packed, transfer
from tests.node.containers.test_limits import refused
from tests.node.containers.test_run_options import ask, created, names, running
from tests.node.services.asking import create, filters, update
from tests.node.services.test_service_logs import ALL, lines, read, saying
from tests.shoal.engines.simulator.play import play, settle


def on_a_host(scenario) -> None:
    play(scenario, nodes=1, swarm=False)


def test_restart_keeps_a_container_that_is_removed_at_its_exit() -> None:
    async def scenario(world: World) -> None:
        await running(world, "c1", HostConfig={"AutoRemove": True})
        await ask(world, "POST", "/containers/c1/restart?t=0")
        assert await names(world, status=["running"]) == ["c1"]
        await ask(world, "POST", "/containers/c1/stop?t=0")
        await settle(world)
        assert await names(world) == []

    on_a_host(scenario)


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"IpcMode": "invalid"}, "invalid IPC mode: invalid"),
        ({"PidMode": "invalid"}, "invalid PID mode: invalid"),
        ({"PidMode": "container"}, "invalid PID mode: container"),
        ({"PidMode": "container:nosuch"}, "No such container: nosuch"),
        ({"UTSMode": "invalid"}, "invalid UTS mode: invalid"),
        ({"CgroupnsMode": "invalid"}, "invalid cgroup namespace mode: invalid"),
        ({"Isolation": "hyperv"}, "invalid isolation 'hyperv' on linux"),
        ({"CpuShares": -1}, "invalid CPU shares (-1): value must be a positive integer"),
        ({"ShmSize": -1}, "SHM size can not be less than 0"),
        ({"OomScoreAdj": 1001}, "Invalid value 1001, range for oom score adj is [-1000, 1000]"),
        (
            {"Annotations": {"": "a"}},
            "invalid Annotations: the empty string is not permitted as an annotation key",
        ),
    ],
)
def test_invalid_options_are_refused(options, message) -> None:
    async def scenario(world: World) -> None:
        body = {"Image": "nginx", "HostConfig": options}
        assert await refused(world, "/containers/create", body) == (400, message)

    on_a_host(scenario)


def test_invalid_signals_and_addresses_are_refused() -> None:
    async def scenario(world: World) -> None:
        await running(world, "c1")
        assert (await refused(world, "/containers/c1/kill?signal=SIG42"))[1].endswith("invalid signal: SIG42")
        for verb in ("init", "join"):
            said = await refused(world, f"/swarm/{verb}", {"ListenAddr": ""})
            assert said == (400, 'invalid ListenAddr "": invalid empty address')

    on_a_host(scenario)


def test_inspect_and_the_list_show_what_the_engine_shows() -> None:
    async def scenario(world: World) -> None:
        notes = {"a": "b"}
        db = await running(world, "db", WorkingDir="/tmp/", StopTimeout=-1, HostConfig={"Annotations": notes})
        assert (db["Config"]["WorkingDir"], db["Config"]["StopTimeout"]) == ("/tmp", -1)
        assert (await ask(world, "GET", "/containers/json"))[0]["HostConfig"]["Annotations"] == notes
        await running(world, "app", HostConfig={"Links": ["db:/mysql"]})
        assert (await ask(world, "GET", "/containers/app/mysql/json"))["Id"] == db["Id"]

        made = (await ask(world, "POST", "/containers/app/exec", {"Cmd": ["sleep", "5"]}))["Id"]
        await ask(world, "POST", f"/exec/{made}/start", {"Detach": True})
        assert (await ask(world, "GET", "/containers/app/json"))["ExecIDs"] == [made]
        assert (await ask(world, "GET", "/containers/db/json"))["ExecIDs"] is None
        await settle(world, 6.0)
        assert (await ask(world, "GET", "/containers/app/json"))["ExecIDs"] is None

    on_a_host(scenario)


@pytest.mark.parametrize(
    "query", ["since=0&until={now}", "until={now}", "since=1970-01-01T00:00:00Z&until=0"]
)
def test_the_time_zero_is_a_time(query) -> None:
    async def scenario(world: World) -> None:
        await ask(world, "POST", "/volumes/create", {"Name": "ev"})
        answer = await transfer(world, "GET", f"/events?{query.format(now=int(world.clock.wall()) + 1)}")
        assert "ev" in [json.loads(line)["Actor"]["ID"] for line in answer.body.splitlines()]

    on_a_host(scenario)


def test_nothing_is_older_than_the_time_zero() -> None:
    async def scenario(world: World) -> None:
        await created(world, "c1")
        await ask(world, "POST", f"/containers/prune?{filters(until=['0'])}")
        assert await names(world) == ["c1"]
        await ask(world, "POST", "/containers/prune")
        assert await names(world) == []

    on_a_host(scenario)


def test_archives_are_named_as_the_path_ends() -> None:
    async def scenario(world: World) -> None:
        await created(world, "c1")
        for body in (b"", gzip.compress(packed(**{"d/f": "x"}))):
            assert (await transfer(world, "PUT", "/containers/c1/archive?path=/tmp", body)).status == 200
        for path, expected in (
            ("tmp/d/.", {".", "./f"}),
            ("/tmp/d/", {"d", "d/f"}),
            ("/tmp/d/..", {"tmp", "tmp/d/f"}),
            ("/", {"/tmp/d/f"}),
            (".", {"./tmp/d/f"}),
        ):
            answer = await transfer(world, "GET", f"/containers/c1/archive?path={path}")
            with tarfile.open(fileobj=io.BytesIO(answer.body)) as tar:
                assert expected <= set(tar.getnames())
        no_directory = await transfer(world, "GET", "/containers/c1/archive?path=/tmp/d/f/")
        assert (no_directory.status, b"not a directory" in no_directory.body) == (500, True)
        bomb = gzip.compress(bytes(5_000_000))
        assert b"no space" in (await transfer(world, "PUT", "/containers/c1/archive?path=/tmp", bomb)).body

    on_a_host(scenario)


def test_details_of_logs_are_what_the_log_options_choose() -> None:
    async def scenario(world: World) -> None:
        options = {"env": "A,NO", "labels-regex": "^z", "tag": "{{.ImageName}}"}
        body = {"Cmd": ["echo", "hi"], "Env": ["A=1 2", "B=3"], "Labels": {"zone": "a/b", "other": ""}}
        await running(world, "c1", **body, HostConfig={"LogConfig": {"Config": options}})
        await settle(world)
        answer = await transfer(world, "GET", "/containers/c1/logs?stdout=1&details=1")
        assert demultiplex_text(answer.body) == "A=1+2,tag=alpine,zone=a%2Fb hi\n"

        template = saying("echo hi; sleep 99")["TaskTemplate"]
        template["ContainerSpec"]["Env"] = ["A={{.Task.Slot}}"]
        template["LogDriver"] = {"Name": "json-file", "Options": {"env": "A"}}
        await create(world, "web", TaskTemplate=template)
        await settle(world, 3.0)
        [line] = lines(await read(world, f"/services/web/{ALL}&details=1"))
        assert line.startswith("A=1,com.docker.swarm.node.id=")

    play(scenario, nodes=1)


def test_an_update_right_after_create_has_a_status_and_tasks_are_filtered() -> None:
    async def scenario(world: World) -> None:
        await running(world, "plain")
        await create(world, "web", **saying("sleep 99"))
        await update(world, "web", **saying("sleep 999"))
        await settle(world, 30.0)
        assert (await ask(world, "GET", "/services/web"))["UpdateStatus"]["State"] == "completed"
        assert await names(world, **{"is-task": ["false"]}) == ["plain"]
        assert {name[:4] for name in await names(world, **{"is-task": ["true"]})} == {"web."}

    play(scenario, nodes=1)


def test_a_node_shows_the_trust_root_of_its_swarm() -> None:
    async def scenario(world: World) -> None:
        await ask(world, "POST", "/swarm/init", {})
        root = (await ask(world, "GET", "/swarm"))["TLSInfo"]["TrustRoot"]
        assert root
        assert (await ask(world, "GET", "/nodes/node-1"))["Description"]["TLSInfo"]["TrustRoot"] == root

    on_a_host(scenario)
