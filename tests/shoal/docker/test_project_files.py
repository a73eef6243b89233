"""Shoal finds the files of a project as Docker Compose does, which is the reference here."""

import json
from pathlib import Path

import pytest

from shoal.cli.commands.scenario import check
from shoal.cli.results import ResultWriter
from shoal.docker.compose.program.project_files import (
    compose_command,
    find_compose_files,
    is_project_named_after_folder,
    run_command,
)
from shoal.docker.compose.program.reading import read_model
from shoal.docker.compose.scenario_project import ComposeReader
from shoal.scenario.files.load import load
from shoal.scenario.files.paths import with_relative_folders
from shoal.system.masking.known import known_secrets
from shoal.testbed.interface import Unsupported
from shoal.trial.plan.layout import scenario_for_compose_project
from tests.support.choice import one_in

pytestmark = pytest.mark.slow


def write(folder: Path, names: str, env: str = "") -> None:
    (folder / "sub").mkdir()
    (folder / ".env").write_text(env)
    for number, name in enumerate(names.split()):
        services = {f"s{number}": {"image": "a:${TAG:-none}"}, "last": {"image": f"b:{number}"}}
        (folder / name).write_text(json.dumps({"services": services}))


@pytest.mark.parametrize(
    ("names", "env", "start"),
    one_in(
        2,
        [
            ("compose.yaml compose.yml compose.override.yaml compose.override.yml", "TAG=1", "."),
            ("docker-compose.yaml docker-compose.yml compose.override.yaml", "TAG=1", "sub"),
            (
                "compose.yaml compose.override.yaml b.yml",
                'B=b\nexport COMPOSE_FILE="${B}.yml:compose.yaml"',
                ".",
            ),
            ("a.yml b.yml", "COMPOSE_FILE=a.yml,b.yml\nCOMPOSE_PATH_SEPARATOR=,", "."),
            ("sub/a.yml", "COMPOSE_FILE=sub/a.yml\nTAG=2", "."),
            ("compose.yaml", "# COMPOSE_FILE=a.yml", "."),
        ],
    ),
)
def test_the_project_is_the_one_that_compose_finds(tmp_path: Path, names: str, env: str, start: str) -> None:
    write(tmp_path, names, env)
    reference = run_command(*compose_command(), "config", "--format", "json", cwd=tmp_path / start)
    assert read_model(find_compose_files(folder=tmp_path / start)) == json.loads(reference.stdout)


@pytest.mark.parametrize(
    ("start", "env"),
    one_in(
        4,
        [
            ("base/sub", ""),
            ("base/sub", "COMPOSE_PROJECT_NAME=other"),
            ("staging", "COMPOSE_FILE=../base/compose.yaml"),
            ("staging", "COMPOSE_FILE=../base/b.yml:../base/compose.yaml"),
        ],
    ),
)
def test_try_and_its_saved_scenario_take_the_env_file_that_compose_takes(tmp_path, monkeypatch, start, env):
    for name in ("base", "staging"):
        (tmp_path / name).mkdir()
    write(tmp_path / "base", "compose.yaml b.yml", "TAG=production")
    monkeypatch.chdir(tmp_path / start)
    Path(".env").write_text(f"TAG=testing\n{env}")
    reference = json.loads(run_command(*compose_command(), "config", "--format", "json").stdout)
    paths = find_compose_files()
    assert read_model(paths) == reference
    assert known_secrets.resolve_references("<secret:TAG>") == "testing"
    ResultWriter().save_scenario(scenario_for_compose_project(reference, paths), Path("saved/s.yaml"))
    monkeypatch.chdir(tmp_path)
    assert read_model(load(Path(start, "saved/s.yaml")).compose_files) == reference
    assert read_model(paths, variables={"TAG": "chosen"})["services"]["s0"]["image"] == "a:chosen"


def test_only_a_default_name_gets_its_override(tmp_path: Path) -> None:
    write(tmp_path, "compose.yaml compose.override.yaml other.yaml")
    assert find_compose_files([Path("compose.yaml")], tmp_path)[1:] == (tmp_path / "compose.override.yaml",)
    assert find_compose_files([Path("other.yaml")], tmp_path) == (tmp_path / "other.yaml",)
    with pytest.raises(Unsupported, match=r"there is no Compose file .*typo.yaml"):
        find_compose_files([Path("typo.yaml")], tmp_path)


def test_a_scenario_names_several_files(tmp_path: Path) -> None:
    write(tmp_path, "a.yml b.yml")
    (tmp_path / "s.yaml").write_text("{title: t, compose: [a.yml, b.yml], place: {s0: node-2, s1: node-3}}")
    scenario = load(tmp_path / "s.yaml", projects=ComposeReader(read_model))
    assert with_relative_folders(scenario, tmp_path / "sub").compose == ("../a.yml", "../b.yml")


def test_a_name_comes_from_the_file_a_variable_or_the_folder(tmp_path: Path) -> None:
    write(tmp_path, "a.yml", "# COMPOSE_PROJECT_NAME=shop")
    (tmp_path / "b.yml").write_text("name: shop")
    assert is_project_named_after_folder([tmp_path / "a.yml"])
    assert not is_project_named_after_folder([tmp_path / "a.yml", tmp_path / "b.yml"])
    (tmp_path / ".env").write_text("COMPOSE_PROJECT_NAME=shop")
    assert not is_project_named_after_folder([tmp_path / "a.yml"])


@pytest.mark.parametrize(
    ("keys", "reason"),
    [
        ("runtime: wasm", "the runtime wasm"),
        ("devices: [/dev/dri:/dev/dri]", "the device /dev/dri"),
        ("volumes: [remote:/data]", 'plugin "rexray" not found'),
        ("volumes: [/sys/fs/cgroup:/groups]", "/sys/fs/cgroup cannot be mounted"),
        ("secrets: [word]", "path does not exist"),
        ("build: .", "Dockerfile, which does not exist"),
        ("depends_on: [nobody]", "Compose cannot read"),
    ],
)
def test_check_refuses_what_no_host_can_start(tmp_path: Path, capsys, keys: str, reason: str) -> None:
    sections = "volumes: {remote: {driver: rexray}}\nsecrets: {word: {file: ./word}}"
    (tmp_path / "a.yml").write_text(f"services: {{web: {{image: a, {keys}}}}}\n{sections}")
    (tmp_path / "s.yaml").write_text("{title: t, compose: a.yml}")
    assert check.main([str(tmp_path / "s.yaml")], standalone_mode=False) == 2
    assert reason in " ".join(capsys.readouterr().err.split())


def test_secrets_are_masked_although_compose_cannot_read_them_all(tmp_path, monkeypatch) -> None:
    monkeypatch.chdir(tmp_path)
    Path(".env").write_text("API_TOKEN=made-up-1Ab2Cd3\nthis is no assignment\n")
    (folder := tmp_path / "deploy").mkdir()
    job = {
        "image": "a",
        "profiles": ["once"],
        "depends_on": ["gone"],
        "command": "--password=made-up-4Ef5Gh6",
    }
    (folder / "compose.yaml").write_text(json.dumps({"services": {"web": {"image": "a"}, "job": job}}))
    read_model([folder])
    assert "made-up" not in known_secrets.mask_text("made-up-1Ab2Cd3 and made-up-4Ef5Gh6")


def test_a_large_secret_is_masked_to_its_end_or_refused(tmp_path) -> None:
    project = {
        "services": {"web": {"image": "a", "secrets": ["keys"]}},
        "secrets": {"keys": {"file": "keys"}},
    }
    (tmp_path / "compose.yaml").write_text(json.dumps(project))
    (tmp_path / "keys").write_text("made-up-first-7Ij8\n" * 4000 + "made-up-last-9Kl0Mn1\n")
    read_model([tmp_path])
    assert known_secrets.mask_text("made-up-last-9Kl0Mn1") == "<secret:secrets/keys>"

    (tmp_path / "keys").write_text("x" * (2**20 + 1))
    with pytest.raises(Unsupported, match="more than the 1 MiB"):
        read_model([tmp_path])
