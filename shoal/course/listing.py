"""Lists the labs that come with Shoal. `python -m shoal.course.listing` renews labs/listing.json.

Parsing all labs takes a second, so that file keeps their summaries. A lab that has changed since is parsed.
"""

import zlib
from pathlib import Path

import msgspec

from shoal.course.loading.load import FILE, LABS, ORDER, built_in_labs, load
from shoal.system.decoding import prepared

LISTING = LABS / "listing.json"


class LabSummary(msgspec.Struct, frozen=True):
    """A row of `shoal lab list`."""

    lab: int
    title: str
    points: int
    answer: str
    aim: str


def lab_summaries() -> list[LabSummary]:
    """Return a summary of each built-in lab, in the recommended order. Raises LabError, OSError."""
    stored = msgspec.json.decode(LISTING.read_bytes(), type=prepared(dict[str, LabSummary]))
    summaries = [stored.get(_version_of(folder)) or _summarize(folder) for folder in built_in_labs()]
    return sorted(summaries, key=lambda summary: ORDER.index(summary.lab))


def listing_json() -> bytes:
    """Parse all built-in labs, and return what labs/listing.json must contain."""
    summaries = {_version_of(folder): _summarize(folder) for folder in built_in_labs()}
    return msgspec.json.format(msgspec.json.encode(summaries)) + b"\n"


def _version_of(folder: Path) -> str:
    return f"{folder.name} {zlib.crc32((folder / FILE).read_bytes()):08x}"


def _summarize(folder: Path) -> LabSummary:
    lab = load(folder).parse_with_seed(0)
    return LabSummary(int(folder.name[:2]), lab.title, lab.max_points, lab.answer_kind, lab.aim)


if __name__ == "__main__":
    LISTING.write_bytes(listing_json())
