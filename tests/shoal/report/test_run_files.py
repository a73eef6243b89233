"""The output of steps and the folders /out reach the folder of --keep byte for byte, but without secrets."""

import bz2
import gzip
import io
import lzma
import pickle
import random
import tarfile
import tracemalloc
import zipfile
from compression import zstd

import pytest

from shoal.report import run_files
from shoal.scenario.results.run_files import RunFile, new_quota
from shoal.system.machine.spool import PIECE_BYTES, Spool
from shoal.system.masking.known import known_secrets
from shoal.system.masking.private_folder import PrivateFolder
from shoal.system.masking.rules import Source
from shoal.testbed.command_output import CommandOutput

SECRET = "k9Xq2mVt7LwZp4Rb"


def write_run_files(folder, files):
    return run_files.write_run_files(folder, files, PrivateFolder(folder))


def spool_of(data):
    (spool := Spool()).append(data)
    return spool


def archive_of(*entries):
    with tarfile.open(fileobj=(packed := io.BytesIO()), mode="w") as tar:
        for name, kind, content in entries:
            entry = tarfile.TarInfo(name)
            entry.type, entry.mode = kind, 0o4777
            if kind == tarfile.REGTYPE:
                entry.size = len(content)
                tar.addfile(entry, io.BytesIO(content))
            else:
                entry.linkname = content
                tar.addfile(entry)
    return RunFile("out", "load", "it", spool_of(packed.getvalue()))


def test_any_bytes_survive_the_way_from_another_process(tmp_path):
    data = random.Random(0).randbytes(2 * PIECE_BYTES + 5)
    file = pickle.loads(pickle.dumps(RunFile("stdout", "0-load", "it", spool_of(data))))
    assert [*write_run_files(tmp_path, [file])] == []
    assert (tmp_path / "steps/0-load.stdout").read_bytes() == data


def test_a_long_output_is_not_held_in_memory():
    output, piece = CommandOutput(new_quota()), b"request,1\n" * 6000
    tracemalloc.start()
    try:
        for _ in range(1000):
            output.write(1, piece)
        assert tracemalloc.get_traced_memory()[1] < output.stdout.size / 4
    finally:
        tracemalloc.stop()


@pytest.mark.long
@pytest.mark.parametrize("filler", [b"a,b\r\n\xff\x1b", b"no newline,"], ids=["lines", "one line"])
def test_a_secret_across_two_pieces_is_masked(filler, tmp_path):
    known_secrets.add_variables({"API_TOKEN": SECRET}, Source.PASSED_IN)
    before = (filler * PIECE_BYTES)[: PIECE_BYTES - 8]
    [
        *write_run_files(
            tmp_path, [RunFile("stdout", "it", "it", spool_of(before + SECRET.encode() + b";end"))]
        )
    ]
    written = (tmp_path / "steps/it.stdout").read_bytes()
    assert written.removeprefix(before) in (b"<secret:API_TOKEN>;end", b"*" * len(SECRET) + b";end")


def zipped(data):
    with zipfile.ZipFile(packed := io.BytesIO(), "w", zipfile.ZIP_DEFLATED) as archive:
        archive.comment = b"hers"
        archive.writestr("a", data)
    return packed.getvalue()


@pytest.mark.parametrize(
    ("pack", "unpack"),
    [
        (lambda data: gzip.compress(data, 1, mtime=5), gzip.decompress),
        (lambda data: bz2.compress(data, 1), bz2.decompress),
        (lambda data: lzma.compress(data, preset=0), lzma.decompress),
        (zstd.compress, zstd.decompress),
        (zipped, lambda data: zipfile.ZipFile(io.BytesIO(data)).read("a")),
    ],
    ids=["gzip", "bzip2", "xz", "zstd", "zip"],
)
def test_a_compressed_file_changes_only_if_it_has_a_secret(pack, unpack, tmp_path):
    known_secrets.add_variables({"API_TOKEN": SECRET}, Source.PASSED_IN)
    clean, secret = (pack(text.encode()) for text in ("a,1\n", f"{SECRET},1\n"))
    assert not [
        *write_run_files(
            tmp_path, [archive_of(("a.gz", tarfile.REGTYPE, clean), ("b.gz", tarfile.REGTYPE, secret))]
        )
    ]
    assert (tmp_path / "out/load/a.gz").read_bytes() == clean
    assert unpack((tmp_path / "out/load/b.gz").read_bytes()) == b"<secret:API_TOKEN>,1\n"


def test_only_folders_and_plain_files_are_made(tmp_path):
    archive = archive_of(
        ("./link", tarfile.SYMTYPE, str(tmp_path)),
        ("./link/through", tarfile.REGTYPE, b"1"),
        ("../../above", tarfile.REGTYPE, b"2"),
        ("./device", tarfile.CHRTYPE, ""),
        ("./same", tarfile.LNKTYPE, "./link/through"),
    )
    remarks = [*write_run_files(tmp_path / "run", [archive])]
    files = [path for path in sorted(tmp_path.rglob("*")) if not path.is_dir()]
    assert [str(path.relative_to(tmp_path / "run/out/load")) for path in files] == ["link/through", "same"]
    assert not any(path.stat().st_mode & 0o7111 for path in files)
    assert [remark.split()[1] for remark in remarks] == ["link", "../../above", "device"]
