"""No front end lets a user's program take a package of Shoal's environment without a word."""

import json
import os
import subprocess
import sys
import warnings
from unittest import mock

import pytest

import shoal
from shoal.engines import python_warning
from shoal.scenario.files.load import load
from shoal.system.advice import borrowed_packages, python_imports
from shoal.system.advice.borrowed_packages import OPTION, describe_borrowed_packages, find_users_environment

WARNING = "your Python programs get yaml from Shoal's environment"


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    for name in ("VIRTUAL_ENV", "CONDA_PREFIX", "CONDA_DEFAULT_ENV"):
        monkeypatch.delenv(name, raising=False)
    (tmp_path / ".git").mkdir()
    (tmp_path / "app").mkdir()
    (tmp_path / "app/main.py").write_text("import os\nimport helper\n")
    (tmp_path / "app/helper.py").write_text("from yaml import safe_load\n")
    return tmp_path


@pytest.fixture
def shoals_environment():
    if not borrowed_packages.is_environment_made_for_shoal():
        pytest.skip("these tests do not run in the clone's .venv")


def environment_at(folder):
    (folder / "bin").mkdir(parents=True)
    (folder / "bin/python").touch()
    return folder


def run_shoal(*words):
    return subprocess.run([sys.executable, "-m", "shoal", *words], capture_output=True, text=True)


@pytest.mark.parametrize(
    "command",
    [
        ["python", "-c", "import os, yaml as y; print(1)"],
        ["python", "-c", "try: import yaml.loader\nexcept ImportError: pass"],
        ["sh", "-c", "cd /app && python3 -c 'from yaml.loader import Loader'"],
        ["python", "-c", "__import__('yaml')"],
        ["python", "-c", "lazy import yaml"],
        ["python", "-c", "lazy from yaml import safe_load"],
        ["python", "-u", "-m", "yaml"],
    ],
)
def test_an_import_in_a_command_is_found(command):
    assert describe_borrowed_packages(command, [], OPTION).startswith(WARNING)


def test_only_what_a_program_takes_from_shoal_is_named(project):
    (project / "app/unused.py").write_text(
        "import click, pytest, shoal, json, absent, redis\n# import rich\n"
    )
    (project / "app/redis.py").touch()
    assert describe_borrowed_packages([], [project / "app/main.py"], OPTION).startswith(WARNING)
    assert "get click, yaml from" in describe_borrowed_packages([], [project / "app"], OPTION)
    assert describe_borrowed_packages(["python", "-c", "import json"], [], OPTION) == ""


def test_a_search_that_reaches_its_limit_warns(project, monkeypatch):
    monkeypatch.setattr(python_imports, "ENTRIES_MAX", 1)
    assert "get their packages from Shoal's" in describe_borrowed_packages([], [project], OPTION)


@pytest.mark.parametrize("source", [".", "app", "app/cache"])
@pytest.mark.parametrize(
    "files",
    [
        {"redis.py": "import redis"},
        {"__init__.py": "", "redis.py": "", "client.py": "from redis import Redis"},
    ],
)
def test_a_module_does_not_hide_the_package_after_which_it_is_named(project, source, files):
    (project / "app/cache").mkdir()
    for name, text in files.items():
        (project / "app/cache" / name).write_text(text)
    assert "get redis" in describe_borrowed_packages([], [project / source], OPTION)


def test_a_search_does_not_list_a_large_folder_beyond_its_limit(project, monkeypatch):
    for number in range(200):
        (project / f"app/{number}.jpg").touch()
    monkeypatch.setattr(python_imports, "ENTRIES_MAX", 10)
    with mock.patch.object(python_imports, "_is_skipped", return_value=False) as is_skipped:
        assert not python_imports.find_imports([], [project / "app"]).is_complete
    assert is_skipped.call_count <= 10


def test_a_host_reads_a_file_again_only_after_a_change(project):
    assert describe_borrowed_packages([], [project / "app"], OPTION).startswith(WARNING)
    with mock.patch.object(python_imports, "_imports_in", wraps=python_imports._imports_in) as search:
        assert describe_borrowed_packages([], [project / "app"], OPTION).startswith(WARNING)
    assert search.call_args_list == [mock.call("")]  # the commands
    (project / "app/helper.py").write_text("import click\n")
    assert "get click from" in describe_borrowed_packages([], [project / "app"], OPTION)


def test_the_active_environment_comes_before_that_of_the_project(project, monkeypatch):
    assert find_users_environment() is None
    of_project, conda = environment_at(project / ".venv"), environment_at(project / "conda")
    monkeypatch.chdir(project / "app")
    monkeypatch.setenv("CONDA_PREFIX", str(conda))
    assert find_users_environment() == conda
    monkeypatch.setenv("CONDA_DEFAULT_ENV", "base")
    monkeypatch.setenv("VIRTUAL_ENV", str(environment_at(project / "tool")))
    (project / "tool/pipx_metadata.json").touch()
    assert find_users_environment() == of_project


def test_shoal_in_the_users_environment_says_nothing(project, monkeypatch):
    monkeypatch.setattr(sys, "prefix", str(environment_at(project / ".venv")))
    assert describe_borrowed_packages([], [project / "app"], OPTION, find_users_environment()) == ""


def warning_for(project, capsys, scenario):
    (file := project / "s.yaml").write_text(json.dumps(scenario))
    read = load(file, allow_local=True)
    capsys.readouterr()
    python_warning.warn_in_command(read, file)
    return capsys.readouterr().err


def test_a_scenario_is_warned_only_if_it_has_shoals_python(project, capsys):
    app = {"on": "node-1", "image": "python", "command": ["python", "-c", "pass"]}
    assert warning_for(project, capsys, {"containers": {"app": app}}) == ""
    assert WARNING in warning_for(project, capsys, {"containers": {"app": app | {"files": "app"}}})
    environment_at(project / ".venv")
    assert warning_for(project, capsys, {"containers": {"app": app}}).endswith(
        "not from .venv: to use your own, add --python .venv/bin/python\n"
    )
    assert warning_for(project, capsys, {"containers": {"app": app | {"image": "alpine"}}}) == ""
    chosen = {"containers": {"app": app}, "settings": {"python": sys.executable}}
    assert warning_for(project, capsys, chosen) == ""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("service", "is_warned"),
    [
        ({"image": "python", "volumes": ["./app:/app"]}, True),
        ({"build": "app"}, True),
        ({"image": "python:3.12", "volumes": ["./app:/app"]}, False),
    ],
)
def test_a_compose_service_is_warned_if_it_has_the_built_in_image(project, capsys, service, is_warned):
    (project / "app/Dockerfile").write_text("FROM python:built-in\nCOPY . /app\n")
    (project / "compose.yaml").write_text(json.dumps({"services": {"web": service}}))
    assert (WARNING in warning_for(project, capsys, {"compose": "compose.yaml"})) == is_warned


@pytest.mark.slow
def test_a_script_is_warned_once_and_still_passes(shoals_environment, jails):
    python_warning._show_once.cache_clear()
    with warnings.catch_warnings(record=True) as shown, shoal.simulated(nodes=1) as swarm:
        warnings.simplefilter("error")
        for name in ("one", "two"):
            app = swarm.run(name, "python", "-c", "import time; time.sleep(99)", files="app")
        assert app.execute("python", "-c", "import msgspec").code == 0
    assert [str(each.message).split(" from ")[0].split()[-1] for each in shown] == ["yaml", "msgspec"]


@pytest.mark.long
@pytest.mark.parametrize("command", ["sim", "play"])
def test_a_command_warns_unless_the_user_has_chosen(project, command, jails, crun):
    app = {"on": "node-1", "image": "python", "files": "app", "command": ["python", "main.py"]}
    (project / "s.yaml").write_text(json.dumps({"nodes": 1, "containers": {"app": app}}))
    warned = run_shoal(command, "s.yaml")
    assert (warned.returncode, WARNING in warned.stderr) == (0, True), warned.stdout + warned.stderr
    assert WARNING not in run_shoal(command, "s.yaml", "--python", sys.executable).stderr


@pytest.mark.long
def test_maelstrom_warns_if_the_path_leads_to_shoals_python(monkeypatch):
    monkeypatch.setenv("PATH", os.path.dirname(sys.executable), prepend=os.pathsep)
    test = "maelstrom", "test", "-w", "echo", "--time-limit", "1", "--bin"
    assert WARNING in run_shoal(*test, "app/main.py").stderr
    assert WARNING not in run_shoal(*test, sys.executable, "app/main.py").stderr


@pytest.mark.long
def test_a_lab_warns_the_student(project, monkeypatch):
    assert run_shoal("lab", "start", "11", "--as", "ada").returncode == 0
    monkeypatch.chdir(next(project.glob("lab-*")))
    with open("main.py", "a") as program:
        program.write("\nimport yaml\n")
    assert WARNING in run_shoal("lab", "check").stderr


@pytest.mark.long
def test_a_host_warns_whoever_creates_such_a_container(project, shoals_environment, crun):
    body = {"Image": "python", "Cmd": ["python", "/app/main.py"]}
    with shoal.live(nodes=1) as swarm:
        plain = swarm.request("node-1", "POST", "/containers/create", body)
        body["HostConfig"] = {"Binds": [f"{project}/app:/app:ro"]}
        mounted = swarm.request("node-1", "POST", "/containers/create", body)
    assert [WARNING in " ".join(reply["Warnings"]) for reply in (plain, mounted)] == [False, True]
