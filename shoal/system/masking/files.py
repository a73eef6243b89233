"""Masks the known secrets in the content of a file, also inside archives."""

import bz2
import gzip
import io
import lzma
import tarfile
import zipfile
import zlib
from collections.abc import Iterable, Iterator
from compression import zstd
from contextlib import suppress

from shoal.system.masking.known import known_secrets

UNPACKED_BYTES_MAX, DEPTH_MAX = 256 << 20, 4
"""The limits for all archives in one file."""
OVERLAP_BYTES = 1 << 13
"""How far a secret can reach across the place at which a stream is cut."""
_ZIP, _GZIP = b"PK\3\4", b"\x1f\x8b\x08"
_UNREADABLE = {
    b"7z\xbc\xaf\x27\x1c": "7-Zip",
    b"Rar!\x1a\x07": "RAR",
    b"\x04\x22\x4d\x18": "LZ4",
    b"LZIP\1": "lzip",
    b"\x1f\x9d\x90": "compress",
    b"\xff\6\0\0sNaPpY": "Snappy",
}
"""The formats that Python cannot unpack, by how their files begin."""
_TAR, _TAR_OFFSET = b"ustar", 257
_COMPRESSORS = {
    **{b"BZh%d1AY" % level: bz2 for level in range(1, 10)},
    b"\xfd7zXZ\0": lzma,
    b"\x28\xb5\x2f\xfd": zstd,
}
"""The modules for the formats that hold one stream without a name, by how their files begin."""
_DAMAGE = (
    zipfile.BadZipFile,
    tarfile.TarError,
    zlib.error,
    lzma.LZMAError,
    zstd.ZstdError,
    EOFError,
    OSError,
    RuntimeError,
    ValueError,
)


class CannotMask(Exception):
    """A file is an archive that cannot be searched. The message says why."""


def is_archive(start: bytes) -> bool:
    """Return whether a file that begins with these bytes is an archive, so that it needs ``mask_file``."""
    return start.startswith((_ZIP, _GZIP, *_COMPRESSORS, *_UNREADABLE)) or _is_tar(start)


def _is_tar(start: bytes) -> bool:
    return start.startswith(_TAR, _TAR_OFFSET) and b"\0" in start[:_TAR_OFFSET]


def mask_stream(pieces: Iterable[bytes]) -> Iterator[bytes]:
    """Yield a long file without its secrets, and otherwise byte for byte. A binary file keeps its length."""
    if not known_secrets.has_secrets:
        yield from pieces
        return
    held, is_binary = b"", False
    for piece in pieces:
        is_binary |= b"\0" in piece
        if len(held) > 2 * OVERLAP_BYTES:
            cut = held.rfind(b"\n", -OVERLAP_BYTES) + 1
            if not cut:  # a secret can lie across any other place
                around = known_secrets.mask_bytes(held[-OVERLAP_BYTES:] + piece[:OVERLAP_BYTES])
                held, cut = held[:-OVERLAP_BYTES] + around + piece[OVERLAP_BYTES:], len(held)
            else:
                held += piece
            yield _mask_plain(held[:cut], is_binary=is_binary)
            held = held[cut:]
        else:
            held += piece
    yield _mask_plain(held, is_binary=is_binary)


def _mask_plain(data: bytes, *, is_binary: bool) -> bytes:
    if is_binary:
        return known_secrets.mask_bytes(data)
    return known_secrets.mask_text(data.decode(errors="surrogateescape")).encode(errors="surrogateescape")


def mask_file(content: bytes) -> bytes:
    """Return a file's content without secrets. A binary file keeps its length. Raises CannotMask."""
    if not known_secrets.has_secrets:
        return content
    try:
        return _Masker().mask(content, 0)
    except _DAMAGE as error:
        raise CannotMask(f"it is an archive that cannot be read ({error})") from None


class _Masker:
    def __init__(self) -> None:
        self._bytes_left = UNPACKED_BYTES_MAX

    def mask(self, content: bytes, depth: int) -> bytes:
        for start, name in _UNREADABLE.items():
            if content.startswith(start):
                raise CannotMask(f"it is an archive of {name}")
        if depth > DEPTH_MAX:
            raise CannotMask(f"it has more than {DEPTH_MAX} archives inside each other")
        if content.startswith(_ZIP):
            return self._mask_zip(content, depth)
        if _is_tar(content):
            content = self._mask_tar(content, depth)
        elif content.startswith(_GZIP):
            with gzip.GzipFile(fileobj=io.BytesIO(content)) as file:
                plain = self._counted(file.read(self._bytes_left + 1))
            masked = self.mask(plain, depth + 1)
            # The header can have the original's name, and a comment.
            is_clean = masked == plain and known_secrets.mask_bytes(content) == content
            return content if is_clean else gzip.compress(masked)
        for start, module in _COMPRESSORS.items():
            if content.startswith(start):
                with module.open(io.BytesIO(content)) as stream:
                    plain = self._counted(stream.read(self._bytes_left + 1))
                masked = self.mask(plain, depth + 1)
                if masked == plain and known_secrets.mask_bytes(content) != content:
                    raise CannotMask("it has a secret outside its compressed data")
                return content if masked == plain else bytes(module.compress(masked))
        if b"\0" not in content:
            with suppress(UnicodeError):
                return known_secrets.mask_text(content.decode()).encode()
        return known_secrets.mask_bytes(content)

    def _mask_zip(self, content: bytes, depth: int) -> bytes:
        packed, is_clean = io.BytesIO(), known_secrets.mask_bytes(content) == content
        with zipfile.ZipFile(io.BytesIO(content)) as source, zipfile.ZipFile(packed, "w") as target:
            for entry in source.infolist():
                with source.open(entry) as file:
                    plain = self._counted(file.read(self._bytes_left + 1))
                masked, name = self.mask(plain, depth + 1), known_secrets.mask_text(entry.filename)
                is_clean &= (masked, name) == (plain, entry.filename)
                entry.filename = name
                target.writestr(entry, masked)
        return content if is_clean else packed.getvalue()

    def _mask_tar(self, content: bytes, depth: int) -> bytes:
        """Mask the members that are archives. All other bytes of a tar can be searched as they are."""
        packed, is_clean = io.BytesIO(), True
        with (
            tarfile.open(fileobj=io.BytesIO(content)) as source,
            tarfile.open(fileobj=packed, mode="w") as target,
        ):
            for member in source:
                file = source.extractfile(member) if member.isfile() else None
                if member.issparse():
                    raise CannotMask("it is a tar with a sparse file")
                plain = file.read() if file else b""
                masked = self.mask(plain, depth + 1) if is_archive(plain) else plain
                is_clean &= masked == plain
                member.size = len(masked)
                target.addfile(member, io.BytesIO(masked))
            if content[source.offset :].strip(b"\0"):  # tarfile takes a damaged header for the end
                raise CannotMask("it is a tar with data after its last readable member")
        return content if is_clean else packed.getvalue()

    def _counted(self, unpacked: bytes) -> bytes:
        self._bytes_left -= len(unpacked)
        if self._bytes_left < 0:
            raise CannotMask(f"it unpacks to more than {UNPACKED_BYTES_MAX >> 20} MiB")
        return unpacked
