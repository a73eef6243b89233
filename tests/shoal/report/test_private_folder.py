"""A kept folder has no archive that may hide a known secret, and no such archive is lost."""

import gzip
import io
import lzma
import subprocess
import tarfile
import tempfile
import zipfile
from unittest.mock import Mock

import pytest

from shoal.report import data_folders, run_files
from shoal.system.masking.known import known_secrets
from shoal.system.masking.private_folder import PrivateFolder
from shoal.system.masking.rules import Source
from tests.shoal.report.test_run_files import SECRET, archive_of
from tests.support.warm_command import warm_shoal

HIDDEN = gzip.compress(SECRET.encode() * 9)
SEVEN_ZIP = b"7z\xbc\xaf\x27\x1c" + HIDDEN


def tar_of(content, kind=tarfile.REGTYPE):
    entry = tarfile.TarInfo("a")
    entry.type, entry.size = kind, len(content)
    return entry.tobuf(tarfile.GNU_FORMAT) + content.ljust(512, b"\0")


UNSEARCHABLE = {
    "7-Zip": SEVEN_ZIP,
    "LZ4": b"\x04\x22\x4d\x18" + HIDDEN,
    "cut": HIDDEN[:-6],
    "nested": gzip.compress(SEVEN_ZIP),
    "sparse": tar_of(HIDDEN, tarfile.GNUTYPE_SPARSE) + bytes(1024),
    "a damaged header": tar_of(b"1") + b"?" + tar_of(HIDDEN)[1:] + bytes(1024),
    "behind the stream": lzma.compress(b"1", preset=0) + SECRET.encode(),
    "large": gzip.compress(bytes(5000) + SECRET.encode(), 0),
}


def files_in(folder):
    return {str(path.relative_to(folder)): path.read_bytes() for path in folder.rglob("*") if path.is_file()}


def keep(folder, content):
    """Keep an archive, a hard link to it and a text. Return the remarks and the notes for the terminal."""
    file = archive_of(
        ("a", tarfile.REGTYPE, content), ("b", tarfile.LNKTYPE, "a"), ("c", tarfile.REGTYPE, b"plain")
    )
    private = PrivateFolder(folder)
    return [*run_files.write_run_files(folder, [file], private)], private.notes()


@pytest.mark.parametrize("content", UNSEARCHABLE.values(), ids=UNSEARCHABLE)
def test_what_cannot_be_searched_is_kept_apart(content, tmp_path, monkeypatch):
    monkeypatch.setattr(run_files, "UNPACKED_BYTES_MAX", 4000)
    known_secrets.add_variables({"API_TOKEN": SECRET}, Source.PASSED_IN)
    remarks, [note] = keep(tmp_path / "run", content)
    (apart,) = tmp_path.glob("run-unmasked-*")
    assert files_in(tmp_path / "run") == {"out/load/c": b"plain"}
    assert files_in(apart) == {".gitignore": b"*\n", "out/load/a": content, "out/load/b": content}
    assert apart.stat().st_mode & 0o777 == 0o700
    assert (f"{apart}/out/load/a" in remarks[0], "2 files" in note, str(apart) in note) == (True,) * 3


def test_without_a_secret_every_file_stays(tmp_path):
    known_secrets.clear()
    assert keep(tmp_path / "run", SEVEN_ZIP) == ([], [])
    assert files_in(tmp_path)["run/out/load/a"] == SEVEN_ZIP


def test_the_file_is_kept_even_if_nothing_can_be_made_beside_the_folder(tmp_path, monkeypatch):
    monkeypatch.setattr(tempfile, "tempdir", str(tmp_path))
    shared = tmp_path / "missing/run"
    assert PrivateFolder(shared).place_for(shared / "a").parent.parent == tmp_path


def test_the_archives_of_a_data_folder_follow_the_same_rule(tmp_path, monkeypatch):
    monkeypatch.setattr(data_folders, "period_to_copy", lambda _: (0, 1))
    known_secrets.add_variables({"API_TOKEN": SECRET}, Source.PASSED_IN)
    with zipfile.ZipFile(packed := io.BytesIO(), "w") as archive:
        for name, content in {"db/": b"", "db/log.gz": HIDDEN, "db/old.7z": SEVEN_ZIP}.items():
            archive.writestr(name, content)
    (folder := tmp_path / "run").mkdir()
    copy = data_folders.FolderCopy(0.5, packed.getvalue())
    [*data_folders.write_damaged_folders(folder, Mock(), [copy], PrivateFolder(folder))]
    assert [*map(gzip.decompress, files_in(folder).values())] == [b"<secret:API_TOKEN>" * 9]
    assert [path.read_bytes() for path in tmp_path.glob("run-unmasked-*/data/db/*")] == [SEVEN_ZIP]


@pytest.mark.long
@pytest.mark.parametrize("options", [(), ("--repeat", "2"), ("--seeds", "2")], ids=["run", "sweep", "search"])
def test_the_terminal_says_where_the_file_is(options, tmp_path, monkeypatch):
    (tmp_path / "app").mkdir()
    (tmp_path / "app/pack.py").write_text(f"open('/out/a.7z', 'wb').write({SEVEN_ZIP!r})")
    (tmp_path / "s.yaml").write_text(
        "nodes: 1\ncontainers: {job: {on: node-1, image: python, files: ./app, command: [python, pack.py]}}\n"
        "lasts: 1s"
    )
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("API_TOKEN", SECRET)
    command = [warm_shoal(), "sim", "s.yaml", "--keep", "run", *options]
    done = subprocess.run(command, capture_output=True, text=True, check=True)
    (apart,) = tmp_path.glob("run-unmasked-*")
    assert str(apart) in done.stderr
    assert not [*(tmp_path / "run").rglob("*.7z")]
    assert {path.read_bytes() for path in apart.rglob("*.7z")} == {SEVEN_ZIP}
