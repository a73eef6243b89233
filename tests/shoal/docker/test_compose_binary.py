"""A Compose that is missing, old or broken is refused in a sentence, before a cluster starts."""

import json
import re
from pathlib import Path

import pytest
from click.testing import CliRunner

import shoal
from shoal.cli import doctor
from shoal.cli.commands import play, scenario
from shoal.cluster import lifecycle
from shoal.docker.compose.program import project_files, reading
from shoal.system.advice.packages import LinuxDistribution
from shoal.testbed.interface import Unsupported
from tests.support.stand_ins import stand_in

MODEL = json.dumps({"services": {"box": {"image": "alpine"}}})
OLD, NEW = "docker-compose version 1.29.2, build unknown", "Docker Compose version v2.19.0"


@pytest.fixture
def machine(tmp_path, monkeypatch):
    """A Debian 13 on which no cluster may start. This folder is its PATH, and has the scenario box.yaml."""
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "cache"))
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(LinuxDistribution, "current", lambda: LinuxDistribution("debian", "trixie"))
    monkeypatch.setattr(lifecycle, "start", lambda *_: pytest.fail("a cluster starts"))
    Path("compose.yaml").write_text(MODEL)
    Path("box.yaml").write_text("title: One box\ncompose: ./compose.yaml\nlasts: 1s\n")
    project_files.compose_command.cache_clear()
    yield tmp_path
    project_files.compose_command.cache_clear()


def install(name: str, version: str, config: str = "Usage: config [options]") -> None:
    script = f"case \"$*\" in *version) echo '{version}' ;; *) printf '{config}' ;; esac"
    Path(name).write_text(f"#!/bin/sh\n{script}\n")
    Path(name).chmod(0o755)


@pytest.mark.parametrize(
    ("programs", "words"),
    [
        ({}, "it is not installed"),
        ({"docker-compose": OLD}, "docker-compose has version 1.29.2"),
        ({"docker": "Docker Compose version v2.18.1"}, "docker compose has version 2.18.1"),
        ({"docker-compose": "Segmentation fault"}, "docker-compose version prints no version"),
    ],
)
def test_every_front_end_says_what_to_install(machine, programs, words):
    for name, version in programs.items():
        install(name, version)
    played = CliRunner().invoke(play.command, ["box.yaml"], standalone_mode=False)
    checked = CliRunner().invoke(scenario.check, ["box.yaml"])
    with pytest.raises(Unsupported) as refused:
        shoal.play("box.yaml", live=True)
    found = doctor.CHECKS["compose"]()
    assert (played.return_value, found.level) == (2, "warning")
    for said in (played.output, checked.output, str(refused.value), found.text):
        expected = f"Compose 2.19 or newer, but {words}.*forbids it.: sudo apt install docker-compose"
        assert re.search(expected, " ".join(said.split()))


@pytest.mark.parametrize("name", ["docker", "docker-compose"])
def test_a_version_dev_is_accepted_if_it_works(machine, name):
    install(name, "Docker Compose version dev")
    assert "prints no version and cannot read a project" in doctor.CHECKS["compose"]().text
    install(name, "Docker Compose version dev", MODEL)
    assert doctor.CHECKS["compose"]().text.startswith("a build without a version number, as docker")
    assert reading.read_model(Path("compose.yaml")) == json.loads(MODEL)


def test_a_docker_without_the_plugin_is_no_compose(machine):
    stand_in(machine, "docker", "docker: unknown command: docker compose", code=1)
    assert "but it is not installed" in doctor.CHECKS["compose"]().text


@pytest.mark.parametrize(("good", "old"), [("docker", "docker-compose"), ("docker-compose", "docker")])
def test_an_old_one_beside_a_good_one_is_passed_over(machine, good, old):
    install(good, NEW, MODEL)
    install(old, OLD)
    assert reading.read_model(Path("compose.yaml")) == json.loads(MODEL)
    assert doctor.CHECKS["compose"]().level == "ok"


@pytest.mark.parametrize("config", ["", "services:\\n  box: {}", "[]", "{}", "\\377\\376"])
def test_output_that_is_no_project_is_refused(machine, config):
    install("docker-compose", NEW, config)
    with pytest.raises(Unsupported, match=r"docker-compose config prints no project in JSON.*apt install"):
        shoal.play("box.yaml", live=True)
    assert reading.project_env_var_assignments(Path("compose.yaml")) == []


@pytest.mark.parametrize(
    ("system", "remedy"),
    [
        (LinuxDistribution("debian", "bookworm"), "https://docs.docker.com/compose/install/linux/"),
        (LinuxDistribution("debian", "trixie"), "sudo apt install docker-compose"),
        (LinuxDistribution("ubuntu", "jammy"), "sudo apt install docker-compose-v2"),
        (LinuxDistribution("fedora"), "sudo dnf install docker-compose"),
        (LinuxDistribution(""), "https://docs.docker.com/compose/install/linux/"),
    ],
)
def test_the_remedy_is_that_of_the_system(machine, monkeypatch, system, remedy):
    monkeypatch.setattr(LinuxDistribution, "current", lambda: system)
    assert doctor.CHECKS["compose"]().text.endswith(remedy)


@pytest.mark.parametrize("encoding", ["utf-8", "utf-16", "cp1252"])
def test_compose_gets_the_env_file_in_utf_8(machine, encoding):
    install("docker-compose", NEW)
    Path("docker-compose").write_text(
        f"""#!/bin/sh
        [ "$1" = version ] && echo '{NEW}' && exit
        if [ "$1" = --env-file ]; then . "$2"; else . ./.env; fi
        echo '{{"services": {{}}, "x-owner": "'$OWNER'"}}'
        """
    )
    Path(".env").write_text("OWNER=Jürgen\n", encoding)
    assert reading.read_model(Path("compose.yaml"))["x-owner"] == "Jürgen"
    Path(".env").write_text("OWNER=Дмитрий\n", "cp1251")
    with pytest.raises(Unsupported, match=r"\.env: it is neither UTF-8 nor Windows-1252"):
        reading.read_model(Path("compose.yaml"))
