"""Detects which version of etcd has written a data directory.

etcd 3.4 and 3.5 have no version file, so this module searches their database and write-ahead log for the
version entry. The search patterns contain control characters, so they cannot match Shoal's own JSON values.
"""

import mmap
import re
from pathlib import Path

from shoal.system.machine.program_versions import Version

RECORDS = {
    # The first key of the bucket "cluster" in bbolt, between a 32-bit size and its value.
    "member/snap/db": re.compile(rb"clusterVersion(?<=\0\0\0clusterVersion)(\d+)\.(\d+)\.0"),
    # The request that sets it, in protobuf. A killed member may not have applied it yet.
    "member/wal/*.wal": re.compile(rb"/0/version\x22[\x05\x06](\d+)\.(\d+)\.0"),
}


def data_directory_version(data: Path) -> Version:
    """Return the newest etcd version (major, minor) that has written to ``data``, or (). Raises OSError."""
    versions: list[Version] = []
    for files, record in RECORDS.items():
        for path in data.glob(files):
            versions += _find_versions_in_file(path, record)
    return max(versions, default=())


def _find_versions_in_file(path: Path, record: re.Pattern[bytes]) -> list[Version]:
    if path.stat().st_size == 0:  # which mmap refuses
        return []
    with path.open("rb") as file, mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ) as content:
        return [(int(major), int(minor)) for major, minor in record.findall(content)]
