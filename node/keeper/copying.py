"""Implements a Dockerfile's COPY and ADD, in two steps.

A process that is chrooted into the source packs the matching files into a tar archive. Another process,
chrooted into the new image, extracts that archive.
"""

import contextlib
import errno
import glob
import hashlib
import importlib
import os
import re
import tarfile
from collections.abc import Iterable, Sequence
from typing import IO

from ..model.ignore import PathPatterns
from . import files, layers

_WHOSE = {"u": 0o4700, "g": 0o2070, "o": 0o1007}
_RIGHTS = {"r": 0o444, "w": 0o222, "x": 0o111, "s": 0o6000, "t": 0o1000}

for _name in ("gzip", "bz2", "lzma"):  # tarfile imports them lazily, which fails after the chroot
    with contextlib.suppress(ImportError):
        importlib.import_module(_name)


def pack_matching_files(
    pattern: str, excludes: Sequence[str], archive: IO[bytes], *, extracts: bool
) -> tuple[str, int, bool]:
    """Write the files that match the source pattern of a COPY or ADD to a tar archive.

    Returns a digest of the content, the number of matches, and whether the match is a single file. The
    patterns ``excludes`` apply to the paths inside a matching directory, and to the name of a matching file.
    With ``extracts``, a matching tar file is replaced by its contents.
    """
    excluded, is_file = PathPatterns(excludes), False
    matches = [
        match
        for match in _glob(pattern)
        if not (os.path.isfile(match) and excluded.match(os.path.basename(match)))
    ]
    with layers.open_tar_writer(archive) as tar:
        for match in matches:
            path = os.path.realpath(match, strict=True)
            if os.path.isdir(path):
                _add_paths_to_tar(
                    tar, path, (name for name in _relative_paths_below(path, "") if not excluded.match(name))
                )
            elif extracts and _is_archive(path):
                with tarfile.open(path) as inner:
                    for entry in layers.validated_tar_entries(inner):
                        entry.type = tarfile.REGTYPE if entry.isreg() else entry.type
                        entry.pax_headers = {
                            key: text for key, text in entry.pax_headers.items() if "xattr" in key
                        }
                        tar.addfile(entry, inner.extractfile(entry) if entry.isreg() else None)
            else:
                layers.add_to_archive(tar, path, os.path.basename(match))
                is_file = len(matches) == 1
    return f"{_archive_digest(archive)}{is_file}", len(matches), is_file


def pack_matching_files_with_parents(
    source: str, excludes: Sequence[str], archive: IO[bytes]
) -> tuple[str, int, bool]:
    """Write the files that match ``source`` to a tar archive, with their parent directories (COPY --parents).

    If ``source`` contains "/./", only the parents after that marker are kept. ** matches any number of
    directories. Returns a tuple (content digest, number of base directories searched, is a single file),
    whose last item is always False.
    """
    above, pivot, pattern = source.partition("/./")
    roots, pattern = _glob(above if pivot else "/"), _absolute_path(pattern if pivot else source)[1:] or "**"
    included, excluded = PathPatterns([f"/{pattern}"]), PathPatterns(excludes)
    start = os.path.dirname(re.split(r"[*?[\\]", pattern)[0]) if glob.has_magic(pattern) else pattern
    with layers.open_tar_writer(archive) as tar:
        for root in roots:
            if not glob.has_magic(source):
                os.lstat(os.path.join(root, start))  # it must exist
            names = (*filter(None, [start]), *_relative_paths_below(root, start))
            _add_paths_to_tar(
                tar, root, (name for name in names if included.match(name) and not excluded.match(name))
            )
    return _archive_digest(archive), len(roots), False


def _absolute_path(path: str) -> str:
    return os.path.normpath(f"/{path.lstrip('/')}")


def _glob(pattern: str) -> list[str]:
    """Expand the source pattern of a COPY or ADD into a sorted list of absolute paths.

    A plain path without wildcards is returned even if no such file exists.
    """
    pattern = _absolute_path(pattern)
    matches = sorted(glob.glob(pattern.replace("[^", "[!"), include_hidden=True))
    return [pattern] if not matches and (os.path.exists(pattern) or not glob.has_magic(pattern)) else matches


def _relative_paths_below(root: str, start: str) -> list[str]:
    """Return all paths below the directory ``start`` of ``root``, relative to ``root``."""
    return sorted(
        entry.path.removeprefix(root).lstrip("/") for entry in files.walk(os.path.join(root, start))
    )


def _add_paths_to_tar(tar: tarfile.TarFile, root: str, names: Iterable[str]) -> None:
    """Add the paths ``names``, relative to ``root``, to a tar archive, each after its parent directories."""
    added = {""}
    for name in names:
        if not os.path.lexists(path := os.path.join(root, name)):
            continue
        missing, parent = [], name
        while (parent := os.path.dirname(parent)) not in added:
            missing.append(parent)
        for parent in reversed(missing):
            layers.add_to_archive(tar, os.path.realpath(os.path.join(root, parent)), parent)
        layers.add_to_archive(tar, path, name)
        added.update(missing, [name])


def _is_archive(path: str) -> bool:
    if not os.path.isfile(path):
        return False
    try:
        with tarfile.open(path) as tar:
            return tar.next() is not None  # a file of zeros would count as an empty one
    except tarfile.TarError, EOFError:
        return False


def _archive_digest(archive: IO[bytes]) -> str:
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


def extract_copied_files(
    archives: Sequence[IO[bytes]], destination: str, owner: str, mode: int | str | None, *, is_file: bool
) -> None:
    """Extract the tar archives of a COPY or ADD into ``destination``, applying --chown and --chmod.

    Set ``is_file`` if only a single file is being copied. As with cp(1), ``destination`` is then the file's
    new path, unless it names a directory.
    """
    ids = _parse_owner(owner) if owner else None
    renames = is_file and not destination.endswith("/") and not os.path.isdir(destination)
    destination = os.path.realpath(destination)
    _make_folder(os.path.dirname(destination) if renames else destination, ids)
    if not archives and isinstance(mode, int):
        os.chmod(destination, mode)
    for archive in archives:
        with layers.open_tar_reader(archive) as tar:
            for entry in layers.validated_tar_entries(tar):
                path = destination if renames else os.path.join(destination, entry.name)
                if not entry.isdir() and os.path.isdir(path) and not os.path.islink(path):
                    raise OSError(errno.EISDIR, "a file cannot replace the folder", path)
                entry.uid, entry.gid = ids or (entry.uid, entry.gid)
                entry.mode = mode if isinstance(mode, int) else _apply_symbolic_mode(entry, mode or "")
                _make_folder(os.path.dirname(path), ids)
                layers.extract_entry(tar, entry, path, destination)


def _apply_symbolic_mode(entry: tarfile.TarInfo, change: str) -> int:
    """Return a tar entry's permission bits after a symbolic chmod(1) change such as "u+x,go-w"."""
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


def _parse_owner(owner: str) -> tuple[int, int]:
    """Convert a `--chown` value, "USER" or "USER:GROUP", to a uid and a gid. Raises ValueError.

    Both parts can be names or numbers. A uid with a trailing colon, such as "1000:", selects that user's
    primary group.
    """
    user, colon, group = owner.partition(":")
    if colon and not group and user.isdecimal():
        lines = (line.split(":") for line in files.read("/", "etc/passwd").splitlines())
        group = next((fields[3] for fields in lines if len(fields) > 3 and fields[2] == user), "0")
    uid, gid = _look_up_ids(user, "etc/passwd")
    return int(uid), int(_look_up_ids(group, "etc/group")[0] if group else gid)


def _look_up_ids(name: str, path: str) -> Sequence[str]:
    for fields in (line.split(":") for line in f"{files.read('/', path)}\nroot:x:0:0".splitlines()):
        if fields[0] == name and len(fields) > 3:
            return fields[2:4]
    if not name.isdecimal():
        raise ValueError(f'the image has no "{name}" in /{path}')
    return name, name
