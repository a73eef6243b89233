"""All stored data has a version mark. Data of a newer Shoal is refused in a sentence, and stays as it is."""

import asyncio
import json
import shutil
import sqlite3
from contextlib import closing
from datetime import UTC, datetime
from pathlib import Path

import pytest
import yaml

import shoal
from shoal.course.grading import GradingJob
from shoal.course.lab import LabError
from shoal.course.loading.load import LabFile, find, load
from shoal.course.teacher.classroom import ClassGrader
from shoal.course.teacher.exports import find_submissions
from shoal.course.teacher.verify import wrong_answers
from shoal.course.workplace import StudentLabFolder
from shoal.kvstore.store import Put, Transaction
from shoal.node import config
from shoal.node.edge.http.join_client import ensure_joined
from shoal.node.edge.images import store as layer_store
from shoal.node.errors import NodeError
from shoal.node.images.content import CachedBuildStep
from shoal.scenario.files.load import ScenarioError, parse
from shoal.system.versions import code_digest
from shoal.system.versions.stored_formats import RECORD, UnknownFormat, VersionedFormat
from tests.promises.engine_api import call, request
from tests.shoal.engines.simulator.play import play
from tests.support.real_etcd import free_ports

NEWER = "is from a newer Shoal (format version 99, and this one reads up to 1): upgrade Shoal, or "
MARK = "format_version"
PORTS = ("data", "cable", "control", "metrics")


def make_newer(file: Path) -> bytes:
    """Give a JSON file a later version, and content that today's Shoal cannot read."""
    file.write_text('{"format_version": 99, "all": "is different"}\n')
    return file.read_bytes()


def refused(error):
    return pytest.raises(error, match=r"newer Shoal \(format version 99.*: upgrade Shoal, or ")


def test_the_mark():
    second = VersionedFormat(2, "wait")
    assert json.loads(second.add_version_field(b"{}")) == {MARK: 2}
    assert json.loads(second.add_version_field(b'{"a":1}')) == {MARK: 2, "a": 1}
    for document in (b"{}", b'{"format_version":1}', b'{"a":{"format_version":3}}', b"[3]", b"", b"\xff{"):
        assert second.check_json_version(document, "it") == document
    with pytest.raises(UnknownFormat, match=r"^it is from a newer Shoal .*: upgrade Shoal, or wait$"):
        second.check_json_version(b'{"a":1, "format_version":3}', "it")


@pytest.mark.parametrize("mark", [0, -1, 1.5, True, None, "two", "²", [1], ""])
def test_a_mark_that_is_no_version_is_refused(mark):
    with pytest.raises(UnknownFormat, match="which is no version: correct it"):
        RECORD.check_json_version(json.dumps({MARK: mark}).encode(), "it")


@pytest.mark.slow
@pytest.mark.parametrize(
    "change",
    [
        "PRAGMA user_version = 99",
        "UPDATE item SET value = CAST('{\"format_version\":99}' AS BLOB) WHERE key LIKE '%/containers/%'",
    ],
    ids=["file", "record"],
)
@pytest.mark.long
def test_a_node_does_not_start_on_a_newer_store(place, change):
    place.unpack("c56313d1")

    def content(*statements):
        with closing(sqlite3.connect(place.path / "home/old/node-1/state.db", isolation_level=None)) as file:
            for statement in statements:
                file.execute(statement)
            return list(file.iterdump())

    before = content(change)
    ports = [f"--{name}-port={port}" for name, port in zip(PORTS, free_ports(len(PORTS)), strict=True)]
    words = "--name node-1 --directory home/old/node-1 --underlay-address 127.0.0.1"
    done = place.python("shoal.node", *words.split(), *ports)
    assert done.returncode == 1
    assert NEWER in done.stderr
    assert content() == before
    assert (place.path / "home/old/node-1/volumes/real/_data/two").exists()
    assert list(place.path.glob("home/old/node-1/containers/*/upper/one"))


def test_a_newer_record_of_the_swarm_is_named_and_not_overwritten():
    async def scenario(world):
        store = world.running_agent("node-1").swarm_cache.store
        items = (await store.list("/shoal/v1/")).items
        assert {json.loads(entry.value)[MARK] for entry in items if entry.value.startswith(b"{")} == {1}
        (node,) = (entry for entry in items if entry.key == "/shoal/v1/nodes/node-1")
        newer = json.dumps(json.loads(node.value) | {MARK: 99}).encode()
        await store.commit(Transaction((), (Put(node.key, newer),)))
        await asyncio.sleep(1)
        assert NEWER in (await world.request("node-1", "GET", "/info")).body.decode()
        seen = json.loads((await world.request("node-1", "GET", "/nodes/node-1")).body)
        target = f"/nodes/{seen['ID']}/update?version={seen['Version']['Index']}"
        answer = await world.request("node-1", "POST", target, seen["Spec"] | {"Labels": {"a": "b"}})
        assert NEWER in answer.body.decode()
        assert (await store.get(node.key)).value == newer

    play(scenario, nodes=1)


@pytest.mark.slow
def test_a_newer_cluster_is_left_alone(place):
    for name in ("new", "old"):
        (place.path / "home" / name).mkdir(parents=True)
    content = make_newer(record := place.path / "home/new/cluster.json")
    (place.path / "home/old/cluster.json").write_text("damaged")
    for line in ("status --name new", "up -d --simulated --name new", "down --all"):
        assert f"{record} {NEWER.replace('up to 1', 'up to 7')}stop the cluster" in place.refusal(line)
    assert record.read_bytes() == content
    assert not (place.path / "home/old").exists()


@pytest.mark.slow
@pytest.mark.long
def test_recordings_that_cannot_be_played_are_refused(place):
    home = place.path / "home/old"
    with place.cluster("lab start 1 --as Ada"):
        assert place.json("home/old/cluster.json")[MARK] == 7
        start = (home / "saved/start.jsonl").read_text()
        assert json.loads(start.partition("\n")[0])[MARK] == 5
        unknown = '[0.5,{"type":"Teleport"}]\n'
        (home / "saved/odd.jsonl").write_text(start + unknown)
        content = make_newer(home / "saved/new.jsonl")
        assert (
            f"line {len(start.splitlines()) + 1} of {home}/saved/odd.jsonl is no input that"
            in place.refusal("rewind odd")
        )
        never = '[9.0,{"type":"Chosen","values":{"id of a ghost":"1"},"stored":["id of a ghost"]}]\n'
        (home / "saved/other.jsonl").write_text(start + never)
        assert "the id of a ghost was 1, and is missing now" in place.refusal("rewind other")
        newer = NEWER.replace("up to 1", "up to 5")
        assert newer in place.refusal("rewind new")
        assert newer in place.refusal("save new")
        assert (home / "saved/new.jsonl").read_bytes() == content
        assert call(home / "node-1/engine.sock", "GET", "/networks"), "the cluster goes on"
        with (home / "recording.jsonl").open("a") as file:
            file.write(unknown)
        assert "is no input that this Shoal knows" in place.refusal("lab check", "lab-01-pieces")


async def test_a_newer_joined_swarm_is_refused(tmp_path):
    content = make_newer(tmp_path / "swarm.json")
    with refused(NodeError):
        await ensure_joined(config.NodeConfig(name="guest", directory=tmp_path))
    assert (tmp_path / "swarm.json").read_bytes() == content


@pytest.mark.slow
@pytest.mark.long
def test_a_newer_layer_is_refused_and_survives_a_prune(place, layers):
    (file,) = layers.glob("layer-*/layer.json")
    content = make_newer(file)
    with place.nodes(1) as (socket,):
        status, answer = request(socket, "GET", "/images/mine:1/get")
        assert (status, NEWER in answer.decode()) == (500, True)
        for image in call(socket, "GET", "/images/json"):
            if "mine:1" in image["RepoTags"]:
                call(socket, "DELETE", f"/images/{image['Id']}?force=1")
        call(socket, "POST", "/build/prune?all=1")
    assert file.read_bytes() == content


def test_newer_caches_and_lists_of_the_layer_store_stay(tmp_path, monkeypatch):
    monkeypatch.setattr(layer_store, "STEPS_MAX", 2)
    store, step = (
        layer_store.LayerStore(tmp_path / "store", tmp_path),
        CachedBuildStep(datetime(2020, 1, 1, tzinfo=UTC), None),
    )
    store.create_directories()
    content = make_newer(newer := tmp_path / "store/steps/newer")
    with refused(NodeError):
        store.find_cached_step("newer")
    for key in ("newer", "one", "two"):  # the last one finds the cache full
        store.cache_build_step(key, step)
    assert newer.read_bytes() == content
    assert (store.find_cached_step("one"), store.find_cached_step("two")) == (None, step)
    assert json.loads(newer.with_name("two").read_text())[MARK] == 1

    store.retain_layers(["sha256:1"])
    assert (tmp_path / "layers").read_text() == "format_version: 1\nsha256:1"
    assert store.needed_layers() == {"sha256:1"}
    (tmp_path / "layers").write_text("format_version: 99\nall is different")
    for action in (store.needed_layers, lambda: store.retain_layers([])):
        with refused(NodeError):
            action()


def graded(place):
    classroom = ClassGrader(load(find("1")), place.path / "grades")
    return list(classroom.grade_all(find_submissions(place.path / "class")[0]))


def test_a_newer_grade_is_not_overwritten(place):
    place.unpack("c56313d1")
    content = make_newer(file := place.path / "grades/ada/grade.json")
    with refused(LabError):
        graded(place)
    assert file.read_bytes() == content


def test_a_newer_folder_of_a_student_is_refused(place):
    (place.path / "class").mkdir()
    work = StudentLabFolder(place.path / "class/Ada", find("1"), "Ada")
    work.write_starter_files("python")
    file = work.folder / "student.yaml"
    file.write_text(newer := file.read_text().replace("format_version: 1\n", "format_version: 99\n"))
    with refused(LabError):
        work.write_starter_files("python")
    assert file.read_text() == newer
    ((_, grade, _),) = graded(place)
    assert f"student.yaml {NEWER}" in grade.marks[0].why
    assert place.json("grades/ada/grade.json")[MARK] == 1


@pytest.mark.parametrize(
    "changed", ["course/grade.py", "course/prelude.sh", "node/dns/resolver.py", "lab.yaml"]
)
def test_a_grade_is_reused_only_with_the_same_code_and_lab(tmp_path, monkeypatch, changed):
    for folder in ("course", "node/dns"):
        shutil.copytree(Path(shoal.__file__).parent / folder, tmp_path / folder)
    (tmp_path / "lab.yaml").touch()
    monkeypatch.setattr(code_digest, "ROOT", tmp_path)

    def digest():
        try:
            code_digest.code_digest.cache_clear()
            return GradingJob(load(tmp_path), "Ada", (1,), {}).cache_key
        finally:
            code_digest.code_digest.cache_clear()

    before = digest()
    assert digest() == before
    with (tmp_path / changed).open("a") as file:
        file.write("#\n")
    assert digest() != before


def test_files_that_people_write_may_have_a_mark(tmp_path):
    def written(name, text):
        (tmp_path / name).write_text(text)
        return tmp_path / name

    lab, settings = load(find("1")).text, {"name": "a", "directory": "b"}
    readers = [
        (ScenarioError, lambda mark: parse(f"title: t\n{mark}")),
        (LabError, lambda mark: LabFile("one", f"{lab}\n{mark}").parse_with_seed(0)),
        (LabError, lambda mark: wrong_answers(written("wrong.yaml", mark).parent)),
        (
            config.ConfigError,
            lambda mark: config.load(written("a", json.dumps(settings | yaml.safe_load(mark)))),
        ),
    ]
    for error, read in readers:
        read("format_version: 1")
        with refused(error):
            read("unknown_today: 1\nformat_version: 99")
