"""Computes how many bytes can still be written to a file on a full disk, using blocks it already has."""

from __future__ import annotations

import errno
import os

BLOCK_BYTES = 4096


def bytes_writable_without_allocating(fd: int, offset: int, length: int) -> int:
    """Return how many of ``length`` bytes can be written at ``offset`` without allocating new disk blocks.

    For a sparse file this is an estimate, because tmpfs does not reveal where preallocated blocks are:
    lseek(2) reports them as holes, and FIEMAP is unsupported. The estimate assumes that they are in the holes
    being written to. Only blocks left over after filling every hole count as space past the end of the file.
    Raises OSError.
    """
    status, position = os.fstat(fd), os.lseek(fd, 0, os.SEEK_CUR)
    size, allocated = _round_up_to_block(status.st_size), status.st_blocks * 512
    if allocated >= size:
        return max(0, min(length, allocated - offset))
    try:
        extents = data_extents(fd)
    finally:
        os.lseek(fd, position, os.SEEK_SET)
    reserved, reached = max(0, allocated - sum(end - start for start, end in extents)), offset
    for start, end in (*extents, (size, size)):
        hole = start - (reached - reached % BLOCK_BYTES)
        if hole > reserved:
            reached = start - hole + reserved
            break
        reserved, reached = reserved - max(0, hole), max(reached, end)
    return max(0, min(length, reached - offset))


def data_extents(fd: int) -> list[tuple[int, int]]:
    """Return the (start, end) byte offsets of each part of a sparse file that holds data."""
    extents: list[tuple[int, int]] = []
    end = 0
    while True:
        try:
            start = os.lseek(fd, end, os.SEEK_DATA)
        except OSError as error:
            if error.errno == errno.ENXIO:
                return extents
            raise
        end = _round_up_to_block(os.lseek(fd, start, os.SEEK_HOLE))
        extents.append((start, end))


def _round_up_to_block(size: int) -> int:
    return size + -size % BLOCK_BYTES
