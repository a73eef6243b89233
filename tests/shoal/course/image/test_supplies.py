"""A lab's packages are fetched once for each Python, and a guest gets only the images that it needs."""

import os
import socket
from pathlib import Path

import pytest

from shoal.course.guest import packages
from shoal.course.guest.images import LabImage, images_for_submission
from shoal.course.guest.local_sources import local_pip_environment
from shoal.course.guest.packages import PythonTarget
from shoal.course.lab import LabError
from shoal.course.loading.load import LabFile
from shoal.engines.progress import Progress
from tests.shoal.course.image.wheels import write_wheel

QUIET = Progress(log=lambda _: None)


@pytest.fixture
def index(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    (folder := tmp_path / "index").mkdir()
    for name, value in {"CONFIG_FILE": os.devnull, "NO_INDEX": "1", "FIND_LINKS": str(folder)}.items():
        monkeypatch.setenv(f"PIP_{name}", value)
    monkeypatch.setattr(packages, "CACHE", tmp_path / "cache")
    monkeypatch.setattr(packages, "INSTALLERS", ("web",))
    return folder


@pytest.mark.slow
@pytest.mark.long
def test_each_python_gets_its_wheels_once(index: Path) -> None:
    write_wheel(index, "web", "1", "Requires-Dist: fast", 'Requires-Dist: backport; python_version < "3.9"')
    write_wheel(index, "web", "2", "Requires-Python: >=3.12", "Requires-Dist: fast")
    write_wheel(index, "backport", "1")
    write_wheel(index, "unused", "1")
    for tag in ("cp38-cp38-manylinux2014_x86_64", "cp314-cp314-musllinux_1_2_x86_64", "cp39-cp39-win_amd64"):
        write_wheel(index, "fast", "1", tag=tag)
    wanted = ["web==1", "web==2"], [PythonTarget(8), PythonTarget(14, is_musl=True)], QUIET
    folder = packages.fetch_wheels(*wanted)
    assert sorted(path.stem for path in folder.iterdir()) == [
        "backport-1-py3-none-any",
        "fast-1-cp314-cp314-musllinux_1_2_x86_64",
        "fast-1-cp38-cp38-manylinux2014_x86_64",
        "web-1-py3-none-any",
        "web-2-py3-none-any",
    ]
    index.rename(index.with_name("gone"))
    assert packages.fetch_wheels(*wanted) == folder


@pytest.mark.slow
@pytest.mark.long
def test_without_the_internet_pip_asks_no_remote_index(index: Path, monkeypatch) -> None:
    write_wheel(index, "web", "1")
    with socket.create_server(("127.0.0.1", 0)) as proxy:
        proxy.setblocking(False)
        (settings := index.with_name("pip.conf")).write_text(
            "[global]\nindex-url = http://index.invalid/simple\nretries = 0\ntimeout = 1\n"
            f"proxy = http://127.0.0.1:{proxy.getsockname()[1]}\n"
        )
        monkeypatch.setenv("PIP_CONFIG_FILE", str(settings))
        monkeypatch.setenv("SHOAL_NODE_INTERNET", "false")
        monkeypatch.delenv("PIP_NO_INDEX")
        folder = packages.fetch_wheels(["web"], [packages.OWN_PYTHON], QUIET)
        assert [path.stem for path in folder.iterdir()] == ["web-1-py3-none-any"]
        with pytest.raises(LabError, match='"flask" cannot be fetched: SHOAL_NODE_INTERNET is false'):
            packages.fetch_wheels(["flask"], [packages.OWN_PYTHON], QUIET)
        with pytest.raises(BlockingIOError):
            proxy.accept()


def test_only_the_sources_on_this_machine_are_local() -> None:
    listed = """:env:.find-links='/wheels https://example.com/wheels'
global.index-url='https://example.com/simple'
global.extra-index-url='\\nhttp://127.0.0.1:3141/simple\\nhttp://10.0.0.1/simple'
"""
    assert local_pip_environment({"PIP_FIND_LINKS": "all"}, listed) == {
        "PIP_CONFIG_FILE": os.devnull,
        "PIP_FIND_LINKS": "/wheels",
        "PIP_INDEX_URL": "http://127.0.0.1:3141/simple",
        "no_proxy": "*",
    }
    assert local_pip_environment({}, "")["PIP_NO_INDEX"] == "1"


@pytest.mark.slow
@pytest.mark.long
def test_a_package_that_does_not_exist_is_named(index: Path) -> None:
    with pytest.raises(LabError, match='the package "flaks" cannot be fetched'):
        packages.fetch_wheels(["flaks"], [packages.OWN_PYTHON], QUIET)


@pytest.mark.parametrize(
    ("files", "used"),
    [
        ({"Dockerfile": "ARG V=3.12\nFROM python:${V}", "run.py": "python3"}, ["python:3.12"]),
        (
            {"Dockerfile": "FROM docker.io/library/python:3\nCOPY --from=redis:7 /a /a"},
            ["python:3", "redis:7"],
        ),
        ({"Dockerfile": "FROM python:3", "README.md": "python:3.12, redis"}, ["python:3"]),
        ({"Dockerfile": "FORM", "/test.py": 'run("python:3.12", f"redis:{7}")'}, ["python:3.12", "redis:7"]),
    ],
)
def test_a_guest_gets_only_the_images_that_are_named(files: dict[str, str], used: list[str]) -> None:
    lab = LabFile("own", "title: T\nsubmission: {}\ntests: {command: make, points: 1}").parse_with_seed(0)
    images = [LabImage(name, b"", (), (), ()) for name in ("python:3", "python:3.12", "redis:7")]
    chosen = images_for_submission(images, lab, {name: text.encode() for name, text in files.items()})
    assert [image.name for image in chosen] == used
