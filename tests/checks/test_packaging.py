"""Every way to install Shoal gives the same files, whatever became of the links and the line ends."""

import os
import re
import shutil
import subprocess
import sys
import sysconfig
import tomllib
import venv
from collections.abc import Callable
from pathlib import Path

import pytest
from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

from tests.support.choice import by_suite
from tests.support.sources import PAGES, ROOT, Links, copy_sources

pytestmark = pytest.mark.slow

PIP = (sys.executable, "-m", "pip", "--disable-pip-version-check")
OFFLINE = ("--no-index", "--no-deps", "--no-build-isolation", "--no-cache-dir")
PROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
NOT_INSTALLED = re.compile(
    r"__pycache__|shoal/labs/\d[^/]*/(solution/|wrong\.yaml|notes\.md)|scenario\.schema\.json"
)
COMPANIONS = (
    *("examples/**/*", "docs/**/*.md", "docs/images/*", "docs/*.json", *PAGES),
    *("deploy/plugins/example.py", "deploy/grafana/shoal.json", "deploy/shoal-node.service"),
)


def run(*command: str | Path, folder: Path | None = None) -> str:
    done = subprocess.run(command, cwd=folder, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def git(*arguments: str | Path) -> str:
    if shutil.which("git") is None:
        pytest.skip("the command git is missing: install the package git")
    alone = ("env", "GIT_CONFIG_GLOBAL=/dev/null", "GIT_CONFIG_NOSYSTEM=1")
    return run(*alone, "git", "-c", "user.name=Test", "-c", "user.email=test@example.org", *arguments)


def files_in(folder: Path) -> dict[str, bytes]:
    """The files of the package in this folder, also those behind links."""
    paths = [
        Path(above, name) for above, _, names in os.walk(folder / "shoal", followlinks=True) for name in names
    ]
    return {str(path.relative_to(folder)): path.read_bytes() for path in paths}


def differences(source: str | Path, site: Path) -> list[str]:
    """Install, and name the files that are not as a developer's Python sees them."""
    run(*PIP, "install", *OFFLINE, "--no-compile", "--target", site, source)
    broker = (site / "shoal.libs").rglob("*")
    assert {"broker.py", "LICENSE.md"} <= {path.name for path in broker}
    found = files_in(site)
    expected = {name: data for name, data in files_in(ROOT).items() if not NOT_INSTALLED.search(name)}
    expected["shoal/course/runtime.lock"] = (ROOT / "requirements/runtime.lock").read_bytes()
    for path in (path for pattern in COMPANIONS for path in ROOT.glob(pattern)):
        if path.is_file() and "__pycache__" not in path.parts:
            expected[f"shoal/{path.relative_to(ROOT)}"] = path.read_bytes()
    return sorted(name for name in {*found, *expected} if found.get(name) != expected.get(name))


def test_a_tree_without_links_installs_everything(tmp_path: Path) -> None:
    assert differences(copy_sources(tmp_path / "source", "text"), tmp_path / "site") == []


def repository(folder: Path) -> Path:
    source = copy_sources(folder / "repository")
    git("-C", source, "init")
    git("-C", source, "add", ".")
    git("-C", source, "commit", "--message", "All")
    return source


def clone(folder: Path, setting: str) -> Path:
    git("clone", "--config", setting, repository(folder), folder / "clone")
    return folder / "clone"


def zip_file(folder: Path) -> Path:
    git("-C", repository(folder), "archive", "--prefix=shoal-main/", "--output", folder / "main.zip", "HEAD")
    return folder / "main.zip"


def wheel(folder: Path) -> Path:
    run(*PIP, "wheel", *OFFLINE, "--wheel-dir", folder, copy_sources(folder / "source"))
    [made] = folder.glob("*.whl")
    return made


def sdist(folder: Path, links: Links) -> Path:
    build = f"from setuptools import build_meta; build_meta.build_sdist({str(folder)!r})"
    run(sys.executable, "-c", build, folder=copy_sources(folder / "source", links))
    [made] = folder.glob("*.tar.gz")
    return made


WAYS: dict[str, Callable[[Path], str | Path]] = {
    "wheel": wheel,
    "sdist": lambda folder: sdist(folder, "kept"),
    "sdist of a tree without links": lambda folder: sdist(folder, "text"),
    "git URL": lambda folder: f"git+{repository(folder).as_uri()}",
    "zip": zip_file,
    "core.symlinks=false": lambda folder: clone(folder, "core.symlinks=false"),
    "core.autocrlf=true": lambda folder: clone(folder, "core.autocrlf=true"),
    "links left out": lambda folder: copy_sources(folder / "source", "missing"),
}


@pytest.mark.parametrize("way", by_suite(WAYS, long=["git URL"]))
def test_every_way_installs_everything(way: str, tmp_path: Path) -> None:
    assert differences(WAYS[way](tmp_path), tmp_path / "site") == []


def test_a_tree_that_lacks_a_part_is_refused(tmp_path: Path) -> None:
    source = copy_sources(tmp_path / "source", "text")
    shutil.rmtree(source / "kvstore")
    done = subprocess.run([*PIP, "wheel", *OFFLINE, source], cwd=tmp_path, capture_output=True, text=True)
    assert done.returncode != 0
    assert "kvstore is missing: build Shoal from its whole repository" in done.stderr


def install_editable(source: Path, environment: Path) -> Path:
    """Return the command shoal of a new environment, which finds its dependencies in ours."""
    venv.create(environment)
    [packages] = environment.glob("lib/python*/site-packages")
    (packages / "needed.pth").write_text(sysconfig.get_path("purelib") + "\n")
    run(*PIP, "--python", environment / "bin/python", "install", *OFFLINE, "--editable", source)
    return environment / "bin/shoal"


def links_in(folder: Path) -> dict[Path, Path]:
    links = [path for path in (folder / "shoal").rglob("*") if path.is_symlink()]
    return {link.relative_to(folder): link.readlink() for link in links}


@pytest.mark.long
@pytest.mark.parametrize("way", ["core.symlinks=false", "links left out"])
def test_an_editable_install_makes_the_links(way: str, tmp_path: Path) -> None:
    source = Path(WAYS[way](tmp_path))
    assert links_in(source) == {}
    shoal = install_editable(source, tmp_path / "environment")
    assert links_in(source) == links_in(ROOT)
    assert "raft" in run(shoal, "lab", "list", folder=tmp_path).lower()
    if (source / ".git").exists():
        assert git("-C", source, "status", "--porcelain", "--untracked-files=no") == ""


@pytest.mark.long
def test_make_and_its_script_run_in_a_clone_with_autocrlf(tmp_path: Path) -> None:
    source = clone(tmp_path, "core.autocrlf=true")
    assert "w/crlf" not in git("-C", source, "ls-files", "--eol")
    assert "make demo" in run("make", "help", folder=source)
    assert run("env", f"PYTHON={sys.executable}", "sh", "requirements/setup.sh", "find-python", folder=source)


@pytest.mark.parametrize(
    ("lock", "extras"), [("runtime", ()), ("dev", ("dev",)), ("docs", ("dev", "docs"))], ids=str
)
def test_the_locks_fit_the_bounds(lock: str, extras: tuple[str, ...]) -> None:
    locked = dict(re.findall(r"^([\w-]+)==(\S+)", (ROOT / f"requirements/{lock}.lock").read_text(), re.M))
    optional = [line for extra in extras for line in PROJECT["optional-dependencies"][extra]]
    for needed in map(Requirement, [*PROJECT["dependencies"], *optional]):
        assert locked[canonicalize_name(needed.name)] in needed.specifier, (
            f"run `sh requirements/compile.sh` for {needed}"
        )


def test_aiomqtt_3_is_not_installed() -> None:
    """It has no MqttError and no Message, and our broker does not speak its MQTT 5."""
    [needed] = [Requirement(line) for line in PROJECT["dependencies"] if line.startswith("aiomqtt")]
    assert not needed.specifier.contains("3.0.0")
