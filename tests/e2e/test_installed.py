"""Shoal as people install it: a wheel in a fresh environment, used beside a `node.py` of their own.

Students of distributed systems call their file node.py. It must not matter to Shoal, nor Shoal to it.
"""

import re
import subprocess
import sys
import sysconfig
import venv
import zipfile
from pathlib import Path

import pytest

from tests.support.sources import ROOT, copy_sources

SCRIPT = """
import shoal
import node

with shoal.{kind}({arguments}) as swarm:
    swarm.create_network("app")
    swarm.run("web", image="nginx", network="app")
    probe = swarm.run("probe", on="node-2", network="app")
    print(node.MINE, swarm.hosts, probe.ping("web"))
"""


class Installed:
    """A folder of a student's, and the environment where Shoal is installed."""

    def __init__(self, folder: Path, environment: Path, home: Path) -> None:
        self.folder = folder
        self._programs = environment / "bin"
        self._home = home

    def run(self, program: str, *arguments: str, stream: str = "stdout") -> str:
        """What a program of the environment prints, called in the student's folder."""
        ran = subprocess.run(
            [self._programs / program, *arguments],
            cwd=self.folder,
            env={
                "PATH": f"{self._programs}:/usr/bin:/bin",
                "SHOAL_HOME": str(self._home),
                "SHOAL_LOCAL_IMAGES": "false",
                "HOME": str(self._home),
            },
            capture_output=True,
            text=True,
            timeout=300,
        )
        assert ran.returncode == 0, ran.stdout + ran.stderr
        return getattr(ran, stream)


@pytest.fixture(scope="module")
def installed(tmp_path_factory: pytest.TempPathFactory) -> Installed:
    """The wheel of a tree without links, in an environment that finds its dependencies in ours."""
    wheels, environment = tmp_path_factory.mktemp("wheels"), tmp_path_factory.mktemp("environment")
    pip = [sys.executable, "-m", "pip", "--disable-pip-version-check"]
    source = copy_sources(tmp_path_factory.mktemp("source") / "shoal", links="text")
    subprocess.run(
        [*pip, "wheel", "-q", "--no-deps", "--no-build-isolation", "-w", wheels, source], check=True
    )
    venv.create(environment, with_pip=False)
    python = environment / "bin" / "python"
    (wheel,) = wheels.glob("shoal-*.whl")
    subprocess.run([*pip, "--python", python, "install", "-q", "--no-deps", wheel], check=True)
    packages = next((environment / "lib").glob("python*")) / "site-packages"
    (packages / "needed.pth").write_text(sysconfig.get_path("purelib") + "\n")
    folder = tmp_path_factory.mktemp("homework")
    for name in ("node", "kvstore", "tests"):
        (folder / f"{name}.py").write_text("MINE = 'my own'\n")
    return Installed(folder, environment, tmp_path_factory.mktemp("h"))


@pytest.mark.parametrize(
    ("kind", "arguments"),
    [pytest.param("simulated", "nodes=2, seed=1", marks=pytest.mark.release), ("live", "nodes=2")],
)
@pytest.mark.long
def test_a_script_has_a_node_module_of_its_own(installed: Installed, kind: str, arguments: str) -> None:
    (installed.folder / "script.py").write_text(SCRIPT.format(kind=kind, arguments=arguments))
    assert installed.run("python", "script.py") == "my own ('node-1', 'node-2') True\n"


@pytest.mark.long
def test_the_command_works_beside_a_node_module(installed: Installed) -> None:
    installed.run("python", "-m", "shoal", "up", "-d", "--nodes", "2", "--name", "homework")
    try:
        assert "node-2" in installed.run("shoal", "status", "--name", "homework")
    finally:
        installed.run("shoal", "down", "--name", "homework")


@pytest.mark.long
def test_the_tour_works(installed: Installed) -> None:
    said = installed.run("shoal", "demo")
    assert "checks passed" in said
    paths = re.findall(r"\S+\.(?:md|py)\b", said)
    assert len(paths) >= 2
    assert [path for path in paths if not (installed.folder / path).is_file()] == []


@pytest.mark.release
@pytest.mark.timeout(900)
def test_a_git_url_installs_with_the_newest_packages_and_runs_the_tour(tmp_path_factory) -> None:
    source, environment = copy_sources(tmp_path_factory.mktemp("git") / "shoal"), tmp_path_factory.mktemp("e")
    git = ["git", "-C", source, "-c", "user.name=Ada", "-c", "user.email=ada@example.org"]
    for words in ("init -q", "add --all", "commit -qm first"):
        subprocess.run([*git, *words.split()], check=True)
    venv.create(environment, with_pip=False)
    pip = [sys.executable, "-m", "pip", "--python", environment / "bin/python", "install", "--quiet"]
    subprocess.run([*pip, f"git+{source.as_uri()}"], check=True)
    installed = Installed(tmp_path_factory.mktemp("work"), environment, tmp_path_factory.mktemp("h"))
    assert "checks passed" in installed.run("shoal", "demo")


@pytest.mark.long
def test_types_ship(installed: Installed) -> None:
    """Type checkers read the annotations of a package only if it has this file (PEP 561)."""
    found = installed.run("python", "-c", "import shoal; print(*shoal.__path__)")
    assert (Path(found.strip()) / "py.typed").exists()


@pytest.mark.long
def test_labs_come_without_their_solutions(installed: Installed) -> None:
    installed.run("shoal", "lab", "start", "9", "--as", "Ada")
    assert (installed.folder / "lab-09-ids" / "node.py").is_file()
    look = (
        "from shoal.course.loading.load import LABS; "
        "print(*sorted(path.parent.name for path in LABS.glob('*/solution')))"
    )
    assert installed.run("python", "-c", look) == "template template-image template-program\n"


@pytest.mark.long
def test_the_copy_of_a_lab_is_said_to_lack_its_solution(installed: Installed) -> None:
    said = installed.run("shoal", "lab", "new", "copy", "--like", "10", stream="stderr")
    assert "no solution" in said
    assert "put your solution into copy/solution" in said
    assert "a lab that works" not in said
    assert "a lab that works" in installed.run("shoal", "lab", "new", "plain", stream="stderr")


@pytest.mark.long
def test_its_autograder_has_the_locked_versions(installed: Installed) -> None:
    installed.run("shoal", "grade", "9", "--autograder", "grader.zip")
    with zipfile.ZipFile(installed.folder / "grader.zip") as archive:
        assert archive.read("requirements.txt") == (ROOT / "requirements/runtime.lock").read_bytes()
        assert "shoal/node/config.py" in archive.namelist()


@pytest.mark.long
def test_the_help_names_a_manual_whose_links_lead_to_installed_files(installed: Installed) -> None:
    places = dict(re.findall(r"(?m)^  (Manual|Examples): +(.*)$", installed.run("shoal", "--help")))
    assert Path(places["Examples"], "partition.yaml").is_file()
    manual = Path(places["Manual"]).parent
    assert not manual.is_relative_to(ROOT)
    pages = [*manual.rglob("*.md")]
    assert len(pages) > 40
    pages += [*manual.parent.glob("*.md"), *manual.parent.glob("examples/**/*.md")]
    links = [(page, link) for page in pages for link in re.findall(r"\]\(([^)#:\s]+)[#)]", page.read_text())]
    assert [f"{page.name}: {link}" for page, link in links if not (page.parent / link).exists()] == []
