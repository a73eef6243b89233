"""The two halves of a Dockerfile's COPY and ADD. One runs chrooted in the source, the other in the image.

the source --select--> a tar archive --copy--> the image
"""

from __future__ import annotations

import contextlib
import errno
import glob
import hashlib
import importlib
import os
import re
import tarfile
from collections.abc import Sequence
from typing import IO

from . import files, layers

_WHOSE = {"u": 0o4700, "g": 0o2070, "o": 0o1007}
_RIGHTS = {"r": 0o444, "w": 0o222, "x": 0o111, "s": 0o6000, "t": 0o1000}

for _name in ("gzip", "bz2", "lzma"):  # tarfile imports them lazily, which fails after the chroot
    with contextlib.suppress(ImportError):
        importlib.import_module(_name)


def select(pattern: str, archive: IO[bytes], *, extracts: bool) -> tuple[str, int, bool]:
    """Pack the paths that match a glob pattern; return the digest, matches and is_file of a Selection."""
    pattern = os.path.normpath(f"/{pattern.lstrip('/')}")
    matches = sorted(glob.glob(pattern.replace("[^", "[!"), include_hidden=True))
    if not matches and (os.path.exists(pattern) or not glob.has_magic(pattern)):
        matches = [pattern]
    is_file = False
    with layers.writer(archive) as tar:
        for match in matches:
            path = os.path.realpath(match, strict=True)
            if os.path.isdir(path):
                for each in sorted(entry.path for entry in files.walk(path)):
                    layers.add(tar, each, each.removeprefix(path).lstrip("/"))
            elif extracts and _is_archive(path):
                with tarfile.open(path) as inner:
                    for entry in layers.entries(inner):
                        entry.type = tarfile.REGTYPE if entry.isreg() else entry.type
                        entry.pax_headers = {
                            key: text for key, text in entry.pax_headers.items() if "xattr" in key
                        }
                        tar.addfile(entry, inner.extractfile(entry) if entry.isreg() else None)
            else:
                layers.add(tar, path, os.path.basename(match))
                is_file = len(matches) == 1
    return f"{_digest(archive)}{is_file}", len(matches), is_file


def _is_archive(path: str) -> bool:
    if not os.path.isfile(path):
        return False
    try:
        with tarfile.open(path) as tar:
            return tar.next() is not None  # a file of zeros would count as an empty one
    except (tarfile.TarError, EOFError):
        return False


def _digest(archive: IO[bytes]) -> str:
    archive.seek(0)
    digest = hashlib.sha256()
    with tarfile.TarFile(fileobj=archive) as tar:
        for entry in tar:
            known = entry.name, entry.type, entry.mode, entry.uid, entry.gid, entry.linkname, entry.size
            digest.update(ascii((known, entry.pax_headers)).encode())
            content = tar.extractfile(entry) if entry.isreg() else None
            while content and (piece := content.read(layers.PIECE_BYTES)):
                digest.update(piece)
    return digest.hexdigest()


def copy(
    archives: Sequence[IO[bytes]], destination: str, owner: str, mode: int | str | None, *, is_file: bool
) -> None:
    """Extract archives into ``destination``. With ``is_file`` they hold one file, which it may rename."""
    ids = _ids(owner) if owner else None
    renames = is_file and not destination.endswith("/") and not os.path.isdir(destination)
    destination = os.path.realpath(destination)
    _make_folder(os.path.dirname(destination) if renames else destination, ids)
    if not archives and isinstance(mode, int):
        os.chmod(destination, mode)
    for archive in archives:
        with layers.reader(archive) as tar:
            for entry in layers.entries(tar):
                path = destination if renames else os.path.join(destination, entry.name)
                if not entry.isdir() and os.path.isdir(path) and not os.path.islink(path):
                    raise OSError(errno.EISDIR, "a file cannot replace the folder", path)
                entry.uid, entry.gid = ids or (entry.uid, entry.gid)
                entry.mode = mode if isinstance(mode, int) else _changed_mode(entry, mode or "")
                _make_folder(os.path.dirname(path), ids)
                layers.create(tar, entry, path, destination)


def _changed_mode(entry: tarfile.TarInfo, change: str) -> int:
    """Apply a change such as "u+x,go-w" (chmod(1))."""
    mode = entry.mode
    for clause in change.split(","):
        whose = sum(bits for who, bits in _WHOSE.items() if who in clause or "a" in clause) or 0o7777
        for sign, written in re.findall(r"([-+=])(\w*)", clause):
            letters = written.replace("X", "x" if entry.isdir() or mode & 0o111 else "")
            rights = whose & sum(_RIGHTS[letter] for letter in set(letters))
            mode = {"+": mode | rights, "-": mode & ~rights, "=": mode & ~whose | rights}[sign]
    return mode


def _make_folder(path: str, ids: tuple[int, int] | None) -> None:
    if not os.path.isdir(path):
        _make_folder(os.path.dirname(path), ids)
        os.mkdir(path)
        layers.change_owner(path, *(ids or (0, 0)))


def _ids(owner: str) -> tuple[int, int]:
    """Parse "USER" or "USER:GROUP", each a name or a number, into uid and gid. Raises ValueError.

    "NUMBER:" takes that user's primary group.
    """
    user, colon, group = owner.partition(":")
    if colon and not group and user.isdecimal():
        lines = (line.split(":") for line in files.read("/", "etc/passwd").splitlines())
        group = next((fields[3] for fields in lines if len(fields) > 3 and fields[2] == user), "0")
    uid, gid = _look_up(user, "etc/passwd")
    return int(uid), int(_look_up(group, "etc/group")[0] if group else gid)


def _look_up(name: str, path: str) -> Sequence[str]:
    for fields in (line.split(":") for line in f"{files.read('/', path)}\nroot:x:0:0".splitlines()):
        if fields[0] == name and len(fields) > 3:
            return fields[2:4]
    if not name.isdecimal():
        raise ValueError(f'the image has no "{name}" in /{path}')
    return name, name
