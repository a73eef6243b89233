"""Only a gap that a submission has really met leaves its failure undecided."""

import sys
from pathlib import Path

import pytest

from shoal.course.guest import old_python
from shoal.course.guest.gaps import GapRecord
from shoal.course.guest.package_index import PackageIndex
from shoal.course.image.omissions import gaps_of_omissions
from shoal.course.loading.load import LabFile
from shoal.node.builder.account import BuildAccount
from shoal.node.builder.dockerfile import (
    InstructionError,
    UnsupportedInstruction,
    check_flags_supported,
    parse,
)
from shoal.node.builder.running import CommandFailed
from shoal.node.errors import Failed, TimedOut
from tests.shoal.course.image.wheels import write_wheel


def build(outcome: str, bases: str = "", tags: str = "app:latest") -> dict[str, str]:
    return {"event": "build.ended", "outcome": outcome, "built_in_bases": bases, "tags": tags}


def create(image: str) -> dict[str, str]:
    return {"event": "container.create", "id": "c0ffee", "image": image}


def missing(image: str) -> dict[str, str]:
    return {"event": "image.missing", "image": image}


@pytest.mark.parametrize(
    ("events", "has_died", "gap"),
    [
        ([build("built", "python")], True, ""),
        ([build("built", "alpine:built-in")], True, ""),
        ([build("built", "python:3.14-slim")], False, "imitation of the image python:3.14-slim"),
        ([build("step failed", "ubuntu")], False, "imitation of the image ubuntu"),
        ([build("mistake", "python:3.14-slim"), missing("app:latest")], False, ""),
        ([build("step failed"), missing("app:latest")], False, ""),
        ([missing("golang:1.23"), build("limitation")], False, "golang:1.23 is not built in"),
        ([build("limitation")], False, "needs BuildKit"),
        ([create("python:3.8")], False, "imitation of the image python:3.8"),
        ([create("python:3.12")], True, ""),
        ([create("redis:8")], True, "imitation of the image redis:8"),
        ([create("redis:8")], False, ""),
        ([create("nginx")], True, ""),
        ([create("ubuntu")], False, "imitation of the image ubuntu"),
        ([build("built", tags="nginx:mine"), create("nginx:mine")], True, ""),
        ([{"event": "internet.missed", "name": "deb.debian.org"}], False, "has asked for deb.debian.org"),
    ],
)
def test_which_events_are_gaps(events, has_died: bool, gap: str) -> None:
    record = GapRecord(["python:3.12"], ["python:3.12", "python:built-in", "ubuntu"])
    for event in events:
        record.record_event(event)
    found = list(map(str, record.find(["c0ffee123"] if has_died else [], [])))
    assert [gap in sentence for sentence in found] == ([True] if gap else []), found


def test_a_lab_that_lists_its_images_does_not_mean_the_python_of_the_grader() -> None:
    record = GapRecord(["python:3.12"], ["python:3.12"])
    record.record_event(build("built", "python"))
    assert "imitation of the image python:" in str(next(record.find([], [])))


def test_the_teacher_is_not_told_to_list_an_image_that_she_has_listed() -> None:
    record = GapRecord([], ["python:3.12-slim"])
    record.record_event(build("built", "python:3.12-slim python:3.11"))
    listed, other = map(str, record.find([], []))
    assert ("nor could it be pulled" in listed, "can add it" in listed) == (True, False)
    assert "can add it" in other


def test_the_lookups_of_a_check_are_no_gaps() -> None:
    record = GapRecord([], [])
    record.counts_lookups = False
    record.record_event({"event": "internet.missed", "name": "example.com"})
    assert not list(record.find([], []))


@pytest.mark.parametrize(
    ("line", "error", "outcome"),
    [
        ("COPY sever.py .", InstructionError("not found"), "mistake"),
        ("COPY --from=python /usr/local/bin/uv .", InstructionError("not found"), "step failed"),
        ("RUN false", CommandFailed(["false"], 1), "step failed"),
        ("RUN true", TimedOut("crun"), "limitation"),
        ("ADD https://example.com/a .", Failed("cannot download"), "limitation"),
        ("FROM golang", UnsupportedInstruction("no registry"), "limitation"),
    ],
)
def test_who_is_to_blame_for_a_build(line: str, error: Exception, outcome: str) -> None:
    (instruction,) = parse(line)
    account = BuildAccount(running=instruction)
    account.record_failure(
        instruction.add_position_to_error(error) if isinstance(error, InstructionError) else error
    )
    assert account.outcome == outcome


def test_a_flag_of_buildkit_is_a_limitation() -> None:
    (instruction,) = parse("RUN --security=insecure true")
    with pytest.raises(UnsupportedInstruction):
        check_flags_supported(instruction)


@pytest.mark.parametrize(
    ("paths", "has_failed", "missed"),
    [
        (["simple/Web_Kit/", "files/web_kit-1-py3-none-any.whl"], True, []),
        (["simple/web-kit/"], False, ["web-kit"]),
        (["simple/web-kit/", "files/web_kit-1-py3-none-any.whl", "simple/web-kit/"], True, ["web-kit"]),
        (["simple/flaks/"], True, ["flaks"]),
        (["simple/pip/"], False, []),
        (["simple/pip/"], True, ["pip"]),
        (["simple/pip/", "simple/web-kit/", "files/web_kit-1-py3-none-any.whl"], True, []),
    ],
)
def test_a_package_is_missed_if_pip_takes_none_of_its_files(
    paths, has_failed, missed, tmp_path: Path
) -> None:
    write_wheel(tmp_path, "web_kit", "1")
    index = PackageIndex(tmp_path)
    for path in paths:
        index.answer(f"/{path}")
    assert index.missed_packages(has_failed_build=has_failed) == missed


@pytest.mark.parametrize(("needed", "conflicts"), [("lib>=2", ["web"]), ("lib>=1,<3", []), ("other>=2", [])])
def test_a_package_from_which_pip_must_backtrack_is_missed(needed, conflicts, tmp_path: Path) -> None:
    write_wheel(tmp_path, "web", "2", f"Requires-Dist: {needed}")
    write_wheel(tmp_path, "lib", "1")
    index = PackageIndex(tmp_path)
    for name in ("web-2", "lib-1"):
        index.answer(f"/files/{name}-py3-none-any.whl")
    assert index.packages_in_conflict() == conflicts


@pytest.mark.slow
@pytest.mark.parametrize(
    ("newest", "source", "is_gap"),
    [
        ((4, 0), b"new syntax", True),
        ((4, 0), b"import os.path, flask; from json import loads; os.path.join, flask.a", False),
        ((4, 0), b"import itertools; itertools.newer", True),
        ((4, 0), b" x = 1", False),
        ((3, 0), b"a b", False),
    ],
)
def test_only_an_old_python_may_be_wrong_about_her_code(newest, source, is_gap, monkeypatch) -> None:
    monkeypatch.setattr(old_python, "NEWEST", newest)
    assert bool(old_python.gaps_of_old_python(sys.executable, {"app.py": source, "a.txt": b"a b"})) == is_gap


def test_the_index_serves_only_its_wheels(tmp_path: Path) -> None:
    (tmp_path / "wheels").mkdir()
    write_wheel(tmp_path / "wheels", "modern", "1", "Requires-Python: >=3.12")
    write_wheel(tmp_path, "private", "1")
    index = PackageIndex(tmp_path / "wheels")
    assert b'data-requires-python="&gt;=3.12"' in index.answer("/simple/modern/")[1]
    assert index.answer("/files/..%2Fprivate-1-py3-none-any.whl") is None


@pytest.mark.parametrize(
    ("line", "ignored", "is_mistake", "is_gap"),
    [
        ("COPY . .", "", False, True),
        ("COPY . .", "node_modules", False, False),
        ("COPY server.py .", "", False, False),
        ("COPY . .\nCOPY sever.py .", "", True, False),
        ("COPY ./node_* /app/", "", True, True),
        ("COPPY . .", "", True, False),
    ],
)
def test_a_file_that_is_left_out_matters_only_if_it_is_copied(line, ignored, is_mistake, is_gap) -> None:
    lab = LabFile("own", "title: T\nsubmission: {}\ntests: {command: make, points: 1}").parse_with_seed(0)
    files = {"Dockerfile": f"FROM python\n{line}".encode(), ".dockerignore": ignored.encode()}
    assert bool(gaps_of_omissions(lab, files, ["node_modules/.bin/tsc"], only_named=is_mistake)) == is_gap
