"""Scenarios with programs of the user: what a file may say, and what the engine is asked."""

import platform
import sys
from pathlib import Path

import pytest
from click.testing import CliRunner

from shoal.cli.main import shoal
from shoal.docker.deployment.container_body import container_create_request_body
from shoal.engines.simulator.package_versions import describe_versions
from shoal.engines.simulator.play import play
from shoal.scenario.files.load import ScenarioError, load, parse
from shoal.scenario.schema.model import RunStep
from shoal.testbed.interface import Unsupported

OWN = """\
title: a key-value store
nodes: 2
containers:
  kv:
    on: node-1
    image: python
    files: ./kv
    command: [python, server.py]
    environment: {PORT: "8080"}
    user: nobody
    cap_add: [NET_ADMIN]
timeline:
  - at: 1s
    do: run
    name: later
    container: {on: node-2, image: python, files: kv}
"""


@pytest.fixture
def file(tmp_path: Path) -> Path:
    """A scenario file beside the folder that it names."""
    (tmp_path / "kv").mkdir()
    (tmp_path / "own.yaml").write_text(OWN)
    return tmp_path / "own.yaml"


def test_files_are_a_read_only_folder_at_app_where_the_program_starts(file: Path) -> None:
    scenario = load(file)
    body = container_create_request_body(scenario.containers["kv"])
    folder = str(file.parent / "kv")
    assert body["HostConfig"]["Mounts"] == [
        {"Type": "bind", "Source": folder, "Target": "/app", "ReadOnly": True}
    ]
    assert (body["WorkingDir"], body["Cmd"]) == ("/app", ["python", "server.py"])
    assert (body["Env"], body["User"]) == (["PORT=8080"], "nobody")
    assert body["HostConfig"]["CapAdd"] == ["NET_ADMIN"]
    (later,) = scenario.timeline
    assert isinstance(later, RunStep)
    assert later.container.files == folder


@pytest.mark.parametrize(
    ("folder", "reason"),
    [
        ("./none", 'there is no folder "./none"'),
        ("own.yaml", 'there is no folder "own.yaml"'),
        ("..", "does not lie beside the scenario file"),
        ("/etc", "does not lie beside the scenario file"),
        ("link", "does not lie beside the scenario file"),
    ],
)
def test_a_scenario_shows_only_folders_beside_it(file: Path, folder: str, reason: str) -> None:
    (file.parent / "link").symlink_to("/etc")
    file.write_text(OWN.replace("./kv", folder))
    with pytest.raises(ScenarioError) as told:
        load(file)
    assert str(told.value).startswith(f"{file}, line 7, column 5: ")
    assert reason in str(told.value)


@pytest.mark.parametrize(
    ("lines", "line", "reason"),
    [
        ("image: host", 3, 'image "host" has real programs'),
        ("files: kv", 3, "only the image python reads files"),
        ("cap_add: [NET_ADMIN]", 3, "capabilities have no effect"),
    ],
)
def test_the_page_of_a_simulation_refuses_real_programs_with_their_line(
    file: Path, lines: str, line: int, reason: str
) -> None:
    file.write_text(f"title: x\ncontainers:\n  one: {{on: node-1, {lines}}}\n")
    told = CliRunner().invoke(shoal, ["web", str(file)], standalone_mode=False)
    assert told.return_value == 2
    assert f"{file}, line {line}, column " in told.stderr.replace("\n", " ")
    assert reason in " ".join(told.stderr.split())
    assert "shoal play" in " ".join(told.stderr.split())
    assert load(file).containers["one"], "a live cluster can play it"


def test_a_simulation_refuses_a_container_that_starts_later() -> None:
    later = "  - {at: 1s, do: run, name: one, container: {on: node-1, image: host}}\n"
    with pytest.raises(Unsupported, match="shoal play"):
        play(parse(f"title: x\ntimeline:\n{later}"))


@pytest.mark.slow
@pytest.mark.long
def test_a_simulation_runs_the_program_with_the_python_of_the_user(file: Path, monkeypatch) -> None:
    monkeypatch.chdir(file.parent)  # a Python below the current folder would get a relative path
    (file.parent / "kv" / "server.py").write_text(
        "import json, sys, yaml\nprint('it is', sys.version_info[0])\n"
    )
    file.write_text(
        "title: x\ncontainers:\n  one: {on: node-1, image: python, files: kv}\ntimeline:\n"
        "  - {at: 1s, do: exec, container: one, command: [python, server.py], prints: it is 4}\n"
    )
    said = CliRunner().invoke(shoal, ["sim", str(file), "--python", sys.executable], standalone_mode=False)
    assert said.return_value == 1
    assert "it is 3" in said.stdout
    assert f"--python {sys.executable} --seed 0" in said.stdout
    assert f"This needs the same versions: Python {platform.python_version()}, PyYAML " in said.stdout


@pytest.mark.slow
def test_asking_for_versions_runs_no_file_of_the_current_folder(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "platform.py").write_text("def python_version(): return 'of a stranger'")
    monkeypatch.chdir(tmp_path)
    assert describe_versions(sys.executable, ["."]) == f"Python {platform.python_version()}"
