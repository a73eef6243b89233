"""Files of containers: kept across starts, copied in and out, compared with the image."""

import io
import json
import tarfile

import pytest

from shoal.engines.simulator.world import World
from shoal.node.api.http import Request, Response, StreamingResponse
from shoal.node.model.output import DockerLogsOptions
from shoal.node.state import keys
from tests.node.containers.test_limits import refused
from tests.node.containers.test_run_options import ask, created, read
from tests.shoal.engines.simulator.play import play


def packed(**files: str) -> bytes:
    with io.BytesIO() as written:
        with tarfile.open(fileobj=written, mode="w") as tar:
            for name, text in files.items():
                entry = tarfile.TarInfo(name)
                entry.size = len(text)
                tar.addfile(entry, io.BytesIO(text.encode()))
        return written.getvalue()


def sparse(size: int) -> bytes:
    """An archive of some bytes with a file that says that it has so many (GNU tar, sparse format 0.1)."""
    with io.BytesIO() as made:
        with tarfile.open(fileobj=made, mode="w", format=tarfile.PAX_FORMAT) as tar:
            entry = tarfile.TarInfo("holes")
            entry.pax_headers = {"GNU.sparse.map": "0,0", "GNU.sparse.size": str(size)}
            tar.addfile(entry)
        return made.getvalue()


async def transfer(world: World, method: str, target: str, body: bytes = b"") -> Response:
    answer = await world.running_agent("node-1").app.handle_request(
        Request.from_request_target(method, target, {}, body)
    )
    if isinstance(answer, StreamingResponse):
        return Response(200, b"".join([piece async for piece in answer.pieces]), answer.headers)
    assert isinstance(answer, Response)
    return answer


def test_what_a_program_has_written_is_there_when_it_starts_again() -> None:
    async def scenario(world: World) -> None:
        script = "echo once more >>/data/log; cat /data/log; rm -f /etc/os-release; ls /etc"
        await created(world, "c1", Cmd=["sh", "-c", script], Volumes={"/data": {}})
        first, second = await read(world, "c1"), await read(world, "c1")
        assert (first.count("once more"), second.count("once more")) == (1, 3), "the log has both runs"
        assert "os-release" not in " ".join(second)
        changes = await ask(world, "GET", "/containers/c1/changes")
        assert changes == [
            {"Path": "/data", "Kind": 1},
            {"Path": "/etc", "Kind": 0},
            {"Path": "/etc/os-release", "Kind": 2},
        ]

    play(scenario, nodes=1, swarm=False)


def test_files_are_copied_into_a_container_and_out_of_it() -> None:
    async def scenario(world: World) -> None:
        await created(world, "c1", Cmd=["sh", "-c", "cat /tmp/a; echo new >/tmp/b"])
        answer = await transfer(world, "PUT", "/containers/c1/archive?path=/tmp", packed(a="hello\n"))
        assert answer.status == 200
        assert await read(world, "c1") == ["hello"]
        for path, files in (
            ("/tmp", {"tmp/a": b"hello\n", "tmp/b": b"new\n"}),
            ("/tmp/b", {"b": b"new\n"}),
        ):
            answer = await transfer(world, "GET", f"/containers/c1/archive?path={path}")
            assert (answer.status, len(answer.headers["X-Docker-Container-Path-Stat"]) > 50) == (200, True)
            with tarfile.open(fileobj=io.BytesIO(answer.body)) as tar:
                contents = {entry.name: tar.extractfile(entry) for entry in tar if entry.isreg()}
                assert {name: file.read() for name, file in contents.items() if file} == files

    play(scenario, nodes=1, swarm=False)


def test_names_are_found_in_files_that_hold_strange_bytes() -> None:
    async def scenario(world: World) -> None:
        await created(world, "c1", Cmd=["ping", "-c", "1", "-q", "here"])
        files = world.running_agent("node-1").programs.container_file_system("c1")
        files.write("/etc/hosts", b"# caf\xe9\n127.0.0.1 here\n")
        files.write("/etc/resolv.conf", b"# caf\xe9\n")
        assert "1 packets transmitted, 1 packets received, 0% packet loss" in await read(world, "c1")

    play(scenario, nodes=1, swarm=False)


@pytest.mark.parametrize(
    ("method", "path", "body", "status", "words"),
    [
        ("GET", "/nosuch", b"", 404, "Could not find the file /nosuch in container c1"),
        ("PUT", "/nosuch", b"", 404, "Could not find the file /nosuch in container c1"),
        ("PUT", "/etc/passwd", b"", 400, "extraction point is not a directory"),
        ("PUT", "/", b"junk" * 1000, 400, "the body is not a tar archive"),
        ("PUT", "/", sparse(1 << 45), 400, "no space left on device"),
        ("PUT", "/", packed(tmp="x"), 400, 'cannot overwrite directory "/tmp" with non-directory "tmp"'),
        ("PUT", "/tmp", packed(big="x" * 2_000_000), 400, "no space left on device"),
        ("GET", "", b"", 400, "bad parameter: pathcannot be empty"),
    ],
)
def test_what_cannot_be_copied_is_refused(
    method: str, path: str, body: bytes, status: int, words: str
) -> None:
    async def scenario(world: World) -> None:
        await created(world, "c1")
        answer = await transfer(world, method, f"/containers/c1/archive?path={path}", body)
        assert (answer.status, words in json.loads(answer.body)["message"]) == (status, True), answer.body
        assert (await refused(world, "/containers/nosuch/export", method="GET"))[0] == 404

    play(scenario, nodes=1, swarm=False)


@pytest.mark.parametrize("is_killed", [True, False])
def test_what_containers_have_written_outlives_their_node(is_killed: bool) -> None:
    async def scenario(world: World) -> None:
        script = "echo kept >/root/a; rm /etc/os-release; echo said; sleep 1000"
        await created(world, "c1", Cmd=["sh", "-c", script], Volumes={"/data": {}})
        await created(world, "gone", Cmd=["sh", "-c", "echo 1 >/root/a"])
        await world.running_agent("node-1").containers.start("c1")
        await read(world, "gone")
        await world.clock.sleep(1.0)
        changes = await ask(world, "GET", "/containers/c1/changes")
        await world.running_agent("node-1").containers.remove("gone", force=False)
        await world.clock.sleep(1.0)
        for _ in range(2):
            await (world.kill_node if is_killed else world.stop)("node-1")
            agent = await world.start("node-1")
            assert await ask(world, "GET", "/containers/c1/changes") == changes
            assert agent.programs.container_file_system("c1").read("/root/a") == b"kept\n"
            assert [
                output.data async for output in agent.programs.open_log_reader("c1", DockerLogsOptions())
            ] == [b"said\n"]
        kept = (await agent.own.store.list(keys.DISKS)).items
        assert {item.key.split("/")[3] for item in kept} == {agent.container_records.find("c1").id}

    play(scenario, nodes=1, swarm=False)
