"""Jails and the fast path work on imitations of other machines, or the run is refused."""

import json
import subprocess
import sys
from pathlib import Path

import pytest

from tests.shoal.course.handing_in import GRADE, answer, hand_in
from tests.shoal.course.maelstrom.runs import PROGRAMS
from tests.tools.machines import on

pytestmark = pytest.mark.long

ROOT = Path(__file__).parents[2]
TWO_LEADERS = ROOT / "examples" / "election" / "two-leaders.yaml"
SHOAL = (sys.executable, "-m", "shoal")
DIRECT = """
trap 'shoal down >/dev/null' EXIT
shoal up -d --nodes 2 >/dev/null
eval "$(shoal env node-1)"
docker network create -d overlay --attachable app >/dev/null
docker run -d --name far --network app alpine sleep 1000 >/dev/null
eval "$(shoal env node-2)"
docker run --rm --network app alpine ping -c 50 -i 0.02 -q far
shoal metrics node-2 | grep 'shoal_frames_total{stage="direct"}'
"""
SCRIPT = """
import shoal

with shoal.simulated(nodes=1) as swarm:
    print("simulated programs run:", swarm.run("small").ping("localhost"))
    program = {"image": "python", "command": ["python", "-c", "input()"]}
    steps = {"run": {"container": {**program, "on": "node-1"}}, "create-service": {"service": program}}
    for action, fields in steps.items():
        try:
            swarm.do(action, name="mine", **fields)
        except shoal.Refused as refusal:
            print(refusal)
"""


@pytest.fixture(params=["ubuntu-24.04", "container"])
def machine(request: pytest.FixtureRequest, namespaces: None, crun: str) -> str:
    """A machine on which Shoal cannot simply unshare its namespaces."""
    if request.param == "container":
        request.getfixturevalue("needs_root")
    return request.param


def run(machine: str, *command: str | Path, folder: Path = ROOT) -> subprocess.CompletedProcess[str]:
    return subprocess.run(on(machine, *command), capture_output=True, text=True, cwd=folder)


def test_the_imitation_denies_what_the_machine_denies(machine: str) -> None:
    assert run(machine, "unshare", "--mount", "true").returncode != 0
    in_user_namespace = run(machine, "unshare", "--user", "--keep-caps", "unshare", "--net", "true")
    assert machine != "ubuntu-24.04" or "not permitted" in in_user_namespace.stderr


@pytest.mark.parametrize("machine", ["ubuntu-24.04", "container"], indirect=True)
@pytest.mark.release
def test_a_simulation_finds_the_planted_bug(machine: str) -> None:
    done = run(machine, *SHOAL, "sim", TWO_LEADERS)
    progress = "seed 0 is at ", "Seed 0 has failed", "Looking for the cause"
    warnings = [line for line in done.stderr.splitlines() if not line.startswith(progress)]
    assert (done.returncode, warnings) == (1, [])
    assert "leader of term 1" in done.stdout


@pytest.mark.parametrize(
    "machine", ["ubuntu-24.04", pytest.param("container", marks=pytest.mark.release)], indirect=True
)
def test_submissions_are_graded_in_jails(machine: str, tmp_path: Path) -> None:
    peek = {"main.py": f"open({__file__!r})".encode()}
    hand_in(tmp_path, {"ada": answer("9", "ada"), "eve": answer("9", "eve") | peek})
    done = run(machine, *GRADE, "9", "class", "--json", folder=tmp_path)
    assert done.returncode == 0, done.stderr
    grades = json.loads(done.stdout)["grades"]
    assert grades["ada"]["points"] == grades["ada"]["points_max"]
    assert "FileNotFoundError" in json.dumps(grades["eve"])


def test_real_containers_talk_through_the_kernel(
    namespaces: None, crun: str, docker_cli: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("SHOAL_HOME", str(tmp_path))
    done = run("ubuntu-24.04", "bash", "-ec", DIRECT)
    assert "50 packets received" in done.stdout, done.stdout + done.stderr
    assert float(done.stdout.split()[-1]) > 0, "all frames have passed the simulated hosts"


def test_without_jails_a_simulation_of_python_programs_is_refused(namespaces: None) -> None:
    for options in ((), ("--seeds", "2")):
        done = run("no-namespaces", *SHOAL, "sim", TWO_LEADERS, *options)
        assert (done.returncode, done.stdout) == (2, "")
        assert "need jails" in done.stderr
        assert "sudo sysctl user.max_user_namespaces" in done.stderr


def test_without_jails_a_script_is_refused_only_python_programs(namespaces: None) -> None:
    done = run("no-namespaces", sys.executable, "-c", SCRIPT)
    assert done.returncode == 0, done.stderr
    small, container, service = done.stdout.splitlines()
    assert small == "simulated programs run: True"
    assert "need jails" in container
    assert "need jails" in service


def test_without_jails_a_trusted_program_runs_with_a_warning(namespaces: None) -> None:
    done = run("no-namespaces", *SHOAL, "maelstrom", "test", "-w", "echo", "--bin", PROGRAMS / "echo.py")
    assert done.returncode == 0, done.stdout + done.stderr
    assert done.stderr.count("programs run without jails") == 1
