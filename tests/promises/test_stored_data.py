"""Data that earlier releases have stored opens whole. record_data.py has made it by running them."""

import asyncio
import csv
import io
import json
import re
import shutil
import sqlite3
import tarfile
from contextlib import closing
from pathlib import Path
from unittest.mock import ANY

import pytest

from shoal.kvstore.etcd import EtcdStore
from shoal.kvstore.store import Put, Transaction
from shoal.node.config import AUTHORITIES, CERTIFICATE, KEY, NodeConfig
from shoal.node.edge.http.join_client import ensure_joined
from shoal.node.edge.images.store import LayerStore
from tests.promises.engine_api import call, logs, request, shown, until
from tests.promises.releases import COMMITS, LAST_RELEASE
from tests.support.choice import one_in
from tests.support.real_etcd import running_etcd

pytestmark = pytest.mark.slow

RELEASES = sorted(file.name.partition(".")[0] for file in Path(__file__).with_name("data").glob("*.tar.gz"))
FIRST, SECOND = "a7ec8c7", "c56313d1"
SHOWN_OTHERWISE = r"/Runtime: was 'shoal', is 'simulated'|/IPAM/Options: was None, is \{\}|/logs: .* is ''$"
"""Since 0.1.0: the name of the runtime, the form of no options, and logs, which it did not store."""
COUNTED_OTHERWISE = r"/chaos list/\d/hits: was 10, is 5"
"""Since c56313d1: a delay no longer counts the answers to calls that it does not delay."""
REWORDED = r"/chaos list/\d/what: was 'delays by 9 ms(.*)', is 'traffic is delayed by 9ms\1'"


def lost(before, now, path=""):
    """Yield what was shown before, and is missing or different now. New fields are no loss."""
    if isinstance(before, dict) and isinstance(now, dict):
        for key, value in before.items():
            yield from lost(value, now.get(key, "(missing)"), f"{path}/{key}")
    elif isinstance(before, list) and isinstance(now, list) and len(before) == len(now):
        for number, pair in enumerate(zip(before, now, strict=True)):
            yield from lost(*pair, f"{path}/{number}")
    elif before != now:
        yield f"{path}: was {before!r}, is {now!r}"


def rows(place):
    return list(csv.DictReader(io.StringIO((place.path / "grades/grades.csv").read_text("utf-8"))))


def output(socket, name):
    """`docker start -a`: all that the container has ever printed."""
    call(socket, "POST", f"/containers/{name}/start")
    call(socket, "POST", f"/containers/{name}/wait")
    return logs(socket, name)


def file_of(socket, name, path):
    """`docker cp NAME:PATH -`"""
    status, content = request(socket, "GET", f"/containers/{name}/archive?path={path}")
    assert status == 200, content
    with tarfile.open(fileobj=io.BytesIO(content)) as archive:
        return archive.extractfile(Path(path).name).read()


@pytest.mark.parametrize("release", RELEASES)
@pytest.mark.long
async def test_a_swarm_goes_on_from_its_stores(place, release):
    place.unpack(release)
    async with running_etcd(place.path / "etcd") as etcd:
        store = EtcdStore([etcd.member.client_endpoint])
        try:
            puts = tuple(Put(key, value.encode()) for key, value in place.json("etcd.json").items())
            await store.commit(Transaction((), puts))
        finally:
            await store.close()
        with place.nodes(2, (etcd.member.client_endpoint,)) as sockets:
            await asyncio.to_thread(check_swarm, place, *sockets)


def check_swarm(place, first, second):
    for socket in (first, second):
        until(lambda: request(socket, "GET", "/networks/app")[0] == 200, "the node has read etcd")  # noqa: B023
        assert not [text for text in call(socket, "GET", "/info")["Warnings"] or () if "be read" in text]
    losses = list(lost(place.json("shown.json"), {"node-1": shown(first), "node-2": shown(second)}))
    if not (place.path / "pulled").exists():
        losses = [loss for loss in losses if not re.search(SHOWN_OTHERWISE, loss)]
    assert not losses, "\n".join(losses)

    for container in call(first, "GET", "/containers/json?all=1"):
        assert call(first, "GET", f"/images/{container['ImageID']}/json")["RepoTags"]
    until(lambda: len(call(first, "GET", "/containers/json")) == 2, "web and db have restarted")
    until(lambda: "10.9.0.77" in output(second, "probe"), "web answers by its alias, at its address")
    assert {"STORE_PORT_80_TCP_PORT=80", "STORE_ENV_KIND=small"} <= set(output(first, "linked").split())
    call(first, "POST", "/containers/who/start")
    assert call(first, "GET", "/containers/who/json")["NetworkSettings"]["Ports"]["80/tcp"][0]["HostPort"]

    if (place.path / "pulled").exists():  # 0.1.0 stored no files, volumes and services
        assert file_of(first, "done", "/note") == b"kept\n"
        assert file_of(first, "writer", "/notes/one") == b"kept\n"
        (task,) = until(lambda: call(second, "GET", '/containers/json?filters={"name":["api"]}'), "the task")
        spec = {"Cmd": ["cat", "/run/secrets/password", "/motto"], "AttachStdout": True, "Tty": True}
        reading = call(second, "POST", f"/containers/{task['Id']}/exec", spec)["Id"]
        assert request(second, "POST", f"/exec/{reading}/start", {"Tty": True})[1] == b"sesameonward"


@pytest.mark.long
def test_a_record_that_cannot_be_read_keeps_its_files(place):
    place.unpack(SECOND)
    key = "/shoal/v1/containers/" + place.json("shown.json")["node-1"]["container /done"]["Id"]
    change = "UPDATE item SET value = CAST(replace(value, ?, ?) AS BLOB) WHERE key = ?"
    for before, after in (('"name"', '"nome"'), ('"nome"', '"name"')):
        with closing(sqlite3.connect(place.path / "home/old/node-1/state.db", isolation_level=None)) as file:
            file.execute(change, (before, after, key))
        with place.nodes(1) as (socket,):
            if after == '"name"':
                assert file_of(socket, "done", "/note") == b"kept\n"


@pytest.mark.parametrize("release", one_in(3, RELEASES))
def test_a_cluster_record_opens(place, release):
    place.unpack(release)
    before, now = place.json("status.json"), json.loads(place.shoal("status --json"))
    for key in ("name", "role", "lan_address", "underlay_address", "docker_host"):
        assert [node[key] for node in now["nodes"]] == [node[key] for node in before["nodes"]]
    place.shoal("down")
    assert not (place.path / "home/old").exists()


@pytest.mark.parametrize("release", RELEASES)
async def test_a_node_stays_in_the_swarm_that_it_has_joined(place, release):
    place.unpack(release)
    config = await ensure_joined(NodeConfig(name="guest", directory=place.path / "guest"))
    files = sorted((AUTHORITIES, CERTIFICATE, KEY))
    assert place.json("guest/shown.json") == {
        "role": config.role,
        "store": [*config.store],
        "certificates": files,
    }
    assert config.certificates == place.path / "guest/certificates"


@pytest.mark.parametrize("release", [release for release in RELEASES if release != FIRST])
@pytest.mark.long
def test_recordings_and_saved_moments_play_to_the_same_state(place, release):
    place.unpack(release)
    shutil.rmtree(place.path / "home/old")
    with place.cluster("up -d --simulated --nodes 2"):
        for moment in ("early", "late"):
            shutil.copy(place.path / f"simulated/{moment}.jsonl", place.path / "home/old/saved")
            now = json.loads(place.shoal(f"rewind {moment} --json"))
            now["node-1"] = shown(place.path / "home/old/node-1/engine.sock")
            now |= {command: json.loads(place.shoal(f"{command} --json")) for command in ("ps", "chaos list")}
            changed = lost(place.json(f"simulated/{moment}.json"), now)
            assert [
                change for change in changed if not re.fullmatch(f"{COUNTED_OTHERWISE}|{REWORDED}", change)
            ] == []


@pytest.mark.parametrize(
    "release", one_in(6, [release for release in RELEASES if release not in (FIRST, SECOND)])
)
def test_a_kept_run_has_the_same_files_and_fields(place, release):
    place.unpack(release)
    place.shoal("sim kept.yaml --keep now")
    before, now = (
        {file.relative_to(place.path / name) for file in (place.path / name).rglob("*")}
        for name in ("kept", "now")
    )
    assert before <= now
    changed = lost(place.json("kept/verdict.json"), place.json("now/verdict.json"))
    assert [change for change in changed if change.endswith("is '(missing)'")] == []


@pytest.mark.long
def test_layers_and_the_files_of_real_containers_open(place, layers):
    with place.nodes(1) as (socket,):
        assert file_of(socket, "real", "/one") == b"layer\n"
        assert file_of(socket, "real", "/v/two") == b"volume\n"
        call(socket, "POST", "/containers/create?name=new", {"Image": "mine:1", "Cmd": ["none"]})
        assert file_of(socket, "new", "/note.txt") == b"from a layer\n"
        assert b"from a layer\n" in request(socket, "GET", "/images/mine:1/get")[1]
        context = Path(shutil.make_archive(place.path / "context", "tar", place.path / "context"))
        assert request(socket, "POST", "/build", context.read_bytes())[1].count(b"Using cache") == 2
    pulled = LayerStore(layers, place.path).last_pulled_image(
        (place.path / "pulled").read_text(), "linux/amd64"
    )
    assert f"image {pulled.id}" in place.json("shown.json")["node-2"]


@pytest.mark.long
def test_a_student_goes_on_and_gets_the_same_grade(place, namespaces, docker_cli):
    place.unpack(SECOND)
    place.environment["XDG_CACHE_HOME"] = str(place.path / "cache")  # without a guest kernel, grading is fast
    before = place.json("grades/ada/grade.json")
    (table,) = rows(place)
    assert json.loads(place.shoal("lab hint --json", "class/Ada"))["hint"]
    # This Shoal has other code than the one that wrote the grade, whatever their version numbers are.
    assert "Graded 1 " in place.python("shoal", "grade", "1", "class", "--out", "grades", "--trust").stderr
    now = place.json("grades/ada/grade.json")
    assert now["digest"] != before.pop("digest")
    assert 'did not ask for "annex"' in now["notes"].pop()
    assert "real programs" in now["notes"].pop().lower()  # they cannot run here
    for mark in now["marks"]:  # the release had its guess at the cause within `why`
        mark["why"] = f"{mark['why']} {mark['hint']}".strip()
    assert list(lost(before, now)) == []
    (row,) = rows(place)
    appended = {"platform_id": "", "undecided": ANY, "real_programs": ANY, "remarks": ANY}
    assert list(row.items()) == [*table.items(), *appended.items()]


@pytest.mark.long
def test_the_grades_of_the_last_release_are_kept_when_the_class_is_graded_again(
    place, namespaces, docker_cli
):
    place.unpack(COMMITS[LAST_RELEASE])
    place.environment["XDG_CACHE_HOME"] = str(place.path / "cache")  # as then, there is no guest kernel
    before, (table,) = place.json("grades/ada/grade.json"), rows(place)
    assert "Graded 1 " in place.python("shoal", "grade", "1", "class", "--out", "grades", "--trust").stderr
    now, (row,) = place.json("grades/ada/grade.json"), rows(place)
    assert (list(lost(before, now)), list(lost(table, row))) == ([], [])
