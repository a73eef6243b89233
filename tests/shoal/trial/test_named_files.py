"""The files that a finding's tests name exist after the run, even if later runs of the tests delete them."""

import gzip
import io
import os
import shutil
import time
import zipfile
from pathlib import Path
from unittest import mock

import pytest

from shoal.cli.try_runs import TryCommand
from shoal.system.masking.known import known_secrets
from shoal.system.masking.private_folder import PrivateFolder
from shoal.system.masking.rules import Source
from shoal.trial import named_files
from shoal.trial.entry import ProjectTrial
from shoal.trial.named_files import NamedFiles
from tests.shoal.trial.applications import add_and_count, new_name, notes
from tests.shoal.trial.test_recovery import wedging


@pytest.mark.long
def test_the_trace_of_a_finding_outlasts_tests_that_empty_their_results(tmp_path, monkeypatch):
    async def tests(connect):
        shutil.rmtree("results", ignore_errors=True)
        try:
            await add_and_count(connect)
        except OSError:
            os.mkdir("results")
            (trace := Path("results", f"{new_name()}.txt")).write_text(trace.stem)
            raise AssertionError(f"see {trace}") from None

    monkeypatch.chdir(tmp_path)
    project = notes(wedging(), tests)
    (row,) = project.tried("db: kill").rows
    writer = mock.Mock(**{"save_scenario.return_value": None})
    report = TryCommand(ProjectTrial(project.runner, mock.Mock(), False), writer, Path("shoal-try")).report(
        is_interrupted=False
    )
    (saved,) = Path().rglob("*.txt")
    assert (saved.parent, saved.read_text()) == (Path("shoal-try-files/db-kill/results"), saved.stem)
    assert (f"see results/{saved.name}" in row.output, f"see {saved}" in "".join(report.summary)) == (
        True,
        True,
    )


@pytest.mark.parametrize(
    ("name", "output"),
    [
        ("a/trace.zip", "Trace: \x1b[2ma/trace.zip\x1b[0m."),
        ("a/trace.zip", "see file://FOLDER/a/trace.zip:12 for more"),
        ("a/my shot.png", "saved as a/my shot.png"),
        ("a/my shot.png", "the file 'a/my shot.png' has it \0"),
    ],
)
def test_a_named_file_is_saved_only_if_it_has_changed(tmp_path, name, output):
    (file := tmp_path / name).parent.mkdir()
    file.write_text("first")
    files, output = NamedFiles(str(tmp_path)), output.replace("FOLDER", str(tmp_path))
    files.read_after_failure(output, time.time())
    files.keep(output)
    assert list(files.save_lost(output, tmp_path / "kept", PrivateFolder(tmp_path / "kept"))) == []
    file.write_text("later")
    assert len(list(files.save_lost(output, tmp_path / "kept", PrivateFolder(tmp_path / "kept")))) == 1
    assert (tmp_path / "kept" / name).read_text() == "first"


@pytest.mark.parametrize(("age_s", "note"), [(0, "which was too large to keep"), (60, "")])
def test_neither_a_large_file_nor_an_older_file_is_kept(tmp_path, monkeypatch, age_s, note):
    monkeypatch.setattr(named_files, "RUN_BYTES_MAX", 1)
    (tmp_path / "video").write_text("large")
    files = NamedFiles(str(tmp_path))
    files.read_after_failure("video", time.time() + age_s)
    files.keep("video")
    (tmp_path / "video").unlink()
    assert "".join(files.save_lost("video", tmp_path, PrivateFolder(tmp_path))).rpartition(", ")[2] == note
    assert list(tmp_path.iterdir()) == []


def notes_after_loss(folder, names, output):
    for name in names:
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(name)
    files = NamedFiles(str(folder))
    files.read_after_failure(output, time.time())
    files.keep(output)
    for name in names:
        (folder / name).unlink()
    return list(files.save_lost(output, folder / "kept", PrivateFolder(folder / "kept")))


@pytest.mark.parametrize(
    ("name", "output"),
    [
        ("res/t1/s.png", "artifacts in res/t1/"),
        ("res/t1/deep/s.png", "rootdir: FOLDER, artifacts in FOLDER/res/t1."),
        ("e2e/res/t.zip", "trace: res/t.zip"),
        ("e2e/res/t.zip", "trace: ../res/t.zip in ./ or /"),
        ("apps/e2e/my res/t1/s.png", "see './my res/t1'"),
    ],
)
def test_a_named_folder_and_a_path_from_a_subfolder_are_saved(tmp_path, name, output):
    output = output.replace("FOLDER", str(tmp_path))
    (note,) = notes_after_loss(tmp_path, [name, "e2e/pres/t.zip", "res/t10/s.png"], output)
    assert ((tmp_path / "kept" / name).read_text(), f"see {tmp_path}/kept/{name}" in note) == (name, True)


def test_many_saved_files_share_one_note(tmp_path):
    (note,) = notes_after_loss(tmp_path, [f"res/{number}" for number in range(9)], "see res")
    assert (len(os.listdir(tmp_path / "kept/res")), "9 files" in note) == (9, True)


def test_a_search_that_reaches_its_limit_says_so(tmp_path, monkeypatch):
    monkeypatch.setattr(named_files, "ENTRIES_MAX", 2)
    (note,) = notes_after_loss(tmp_path, ["a/b/c/res/t.zip"], "res/t.zip")
    assert "may be lost" in note


def zipped(content):
    with zipfile.ZipFile(packed := io.BytesIO(), "w", zipfile.ZIP_DEFLATED) as archive:
        archive.writestr("trace.network", content)
    return packed.getvalue()


def unzipped(content):
    return zipfile.ZipFile(io.BytesIO(content)).read("trace.network")


def saved_copy(folder, content):
    """Return the notes on a file that a later run deletes, and the contents of its copies."""
    known_secrets.add_variables({"API_TOKEN": "tok-4f9a8b7c6d5e"}, Source.DECLARED)
    (file := folder / "trace").write_bytes(content)
    files = NamedFiles(str(folder))
    files.read_after_failure("see trace", time.time())
    files.keep("see trace")
    file.unlink()
    notes = "".join(files.save_lost("see trace", folder / "kept", PrivateFolder(folder / "kept")))
    return notes, [copy.read_bytes() for copy in folder.glob("kept/*")]


@pytest.mark.parametrize(
    ("pack", "unpack", "mask"),
    [
        (bytes, bytes, b"<secret:API_TOKEN>"),
        (lambda text: b"\0" + text, lambda data: data[1:], b"*" * 16),
        (zipped, unzipped, b"<secret:API_TOKEN>"),
        (
            lambda text: gzip.compress(zipped(text)),
            lambda data: unzipped(gzip.decompress(data)),
            b"<secret:API_TOKEN>",
        ),
    ],
    ids=["text", "binary", "zip", "nested"],
)
def test_a_saved_file_has_its_secrets_masked(tmp_path, pack, unpack, mask):
    _, [copy] = saved_copy(tmp_path, pack(b"Bearer tok-4f9a8b7c6d5e\n"))
    assert unpack(copy) == b"Bearer " + mask + b"\n"


def test_an_archive_that_cannot_be_read_is_saved_apart(tmp_path):
    notes, copies = saved_copy(tmp_path, damaged := zipped(b"tok-4f9a8b7c6d5e")[:-30])
    (apart,) = tmp_path.glob("kept-unmasked-*/trace")
    assert (f"see {apart}" in notes, apart.read_bytes(), copies) == (True, damaged, [])
