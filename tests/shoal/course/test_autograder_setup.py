"""The setup.sh of an autograder, with mocks for the commands that would download or change the machine."""

import hashlib
import os
import re
import subprocess
import zipfile
from pathlib import Path

import pytest

from shoal.cluster.live.etcd_binary import is_free_of_data_loss_bugs
from shoal.course.loading.load import find, load
from shoal.course.teacher.autograder import write_autograder
from shoal.system.machine.program_versions import parse_version
from tests.support.sources import ROOT

pytestmark = pytest.mark.slow

DOWNLOAD = b"an archive"
MOCKS = {
    "apt-get": "",
    "apt-cache": "exit 100",
    "tar": "",
    "node": "",
    "uname": 'echo "$MACHINE"',
    "curl": f"printf '{DOWNLOAD.decode()}' >archive",
    "python3": "mkdir -p uv/bin; cp mocks/pip mocks/uv uv/bin",
    "uv": "mkdir -p opt/python/cpython-3.15.3-linux/bin; cp mocks/python3.15 opt/python/cpython-*/bin",
    "python3.15": "mkdir -p venv/bin; cp mocks/pip mocks/python venv/bin",
    "pip": "",
    "python": "",
}


@pytest.fixture(scope="module")
def files(tmp_path_factory: pytest.TempPathFactory) -> dict[str, str]:
    path = tmp_path_factory.mktemp("autograder") / "grader.zip"
    write_autograder(load(find("9")), (), path)
    with zipfile.ZipFile(path) as archive:
        return {name: archive.read(name).decode() for name in ("setup.sh", "requirements.txt")}


def set_up(script: str, folder: Path, machine: str = "x86_64") -> tuple[int, str]:
    """Exit code, and the error messages together with the calls of all mocks."""
    (folder / "mocks").mkdir()
    for name, body in MOCKS.items():
        (folder / "mocks" / name).write_text(f'#!/bin/sh\necho "{name} $*" >&2\n{body}\n')
        (folder / "mocks" / name).chmod(0o700)
    (folder / "setup.sh").write_text(script.replace("/usr/local/bin/node", "node").replace("/opt/", "opt/"))
    environment = {**os.environ, "PATH": f"{folder}/mocks:{os.environ['PATH']}", "MACHINE": machine}
    done = subprocess.run(["bash", folder / "setup.sh"], env=environment, capture_output=True, text=True)
    return done.returncode, done.stderr


@pytest.mark.long
def test_the_requirements_are_the_lock(files: dict[str, str]) -> None:
    assert files["requirements.txt"] == (ROOT / "requirements/runtime.lock").read_text()


@pytest.mark.parametrize(("machine", "platform"), [("x86_64", "x64"), ("aarch64", "arm64")])
def test_it_installs_a_new_node_js_and_checks_the_hashes_of_packages(
    machine: str, platform: str, files: dict[str, str], tmp_path: Path
) -> None:
    script = re.sub(r"\b[0-9a-f]{64}\b", hashlib.sha256(DOWNLOAD).hexdigest(), files["setup.sh"])
    code, said = set_up(script, tmp_path, machine)
    assert code == 0, said
    [major] = re.findall(rf"^curl .* https://nodejs.org/dist/v(\d+)\S+-linux-{platform}.tar.xz$", said, re.M)
    assert int(major) >= 26
    assert re.search(r"^apt-get install .* libatomic1$", said, re.M)
    assert re.search(r"^uv python install .* 3.15\npython3.15 -m venv venv$", said, re.M)
    assert re.search(r"^pip install .*--require-hashes --requirement requirements.txt$", said, re.M)


@pytest.mark.parametrize(
    ("lab", "installed"),
    [("1", {"docker.io"}), ("9", {"nodejs.org", "jdk-headless", "rustc", "go.txt"})],
)
@pytest.mark.long
def test_it_installs_what_its_lab_needs(lab: str, installed: set[str], tmp_path: Path) -> None:
    write_autograder(load(find(lab)), (), tmp_path / "grader.zip")
    with zipfile.ZipFile(tmp_path / "grader.zip") as archive:
        script = archive.read("setup.sh").decode()
    code, said = set_up(re.sub(r"\b[0-9a-f]{64}\b", hashlib.sha256(DOWNLOAD).hexdigest(), script), tmp_path)
    assert code == 0, said
    assert {
        download
        for download in ("docker.io", "nodejs.org", "jdk-headless", "rustc", "go.txt")
        if download in said
    } == installed


def test_a_lab_with_real_programs_gets_a_sound_etcd(files: dict[str, str], tmp_path: Path) -> None:
    script = re.sub(r"\b[0-9a-f]{64}\b", hashlib.sha256(DOWNLOAD).hexdigest(), files["setup.sh"])
    code, said = set_up(script.replace("answer=program", "answer=real"), tmp_path)
    assert code == 0, said
    [version] = re.findall(r"^tar .* /usr/local/bin .* etcd-v(\S+)-linux-amd64/etcd$", said, re.M)
    assert is_free_of_data_loss_bugs(parse_version(version))


@pytest.mark.long
def test_a_lab_takes_its_rules_along(tmp_path: Path) -> None:
    write_autograder(load(find("18")), (), tmp_path / "grader.zip")
    with zipfile.ZipFile(tmp_path / "grader.zip") as archive:
        archive.extractall(tmp_path, [name for name in archive.namelist() if name.startswith("lab/")])
    assert load(tmp_path / "lab/18-commit").parse_with_seed(0) == load(find("18")).parse_with_seed(0)


def test_a_download_with_another_checksum_is_not_unpacked(files: dict[str, str], tmp_path: Path) -> None:
    code, said = set_up(files["setup.sh"], tmp_path)
    assert (code, "has a wrong checksum" in said, "\ntar " in said) == (1, True, False)


def test_an_unknown_processor_is_refused(files: dict[str, str], tmp_path: Path) -> None:
    code, said = set_up(files["setup.sh"], tmp_path, "riscv64")
    assert (code, "needs an x86-64 or ARM64 machine, and this is riscv64" in said) == (1, True)
