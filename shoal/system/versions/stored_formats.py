"""Defines the format versions of Shoal's stored data, and rejects data from a newer, unknown format.

JSON data carries its version in the field "format_version", and text files in a line "format_version: 1".
Data without a version counts as version 1.

Increment a version when an older Shoal would misread the data, or lose part of it on rewriting. Shoal must
still be able to read all older versions, which tests/promises checks.
"""

from dataclasses import dataclass
from typing import Any

import msgspec

from shoal.system.decoding import prepared

MARK = "format_version"
FIRST = 1
SHOWN_CHARACTERS_MAX = 20


class UnknownFormat(Exception):
    """Raised when stored data has a format version that this release of Shoal cannot read.

    Callers must not treat the data as corrupt, or modify it.
    """


class _VersionField(msgspec.Struct):
    format_version: Any = FIRST


_version_decoder = msgspec.json.Decoder(prepared(_VersionField))


@dataclass(frozen=True, slots=True)
class VersionedFormat:
    """The current format version of one kind of stored data, with methods to write and check that version."""

    version: int
    """The version that this Shoal writes, and the newest one that it reads."""
    otherwise: str
    """What a user can do with newer data, other than upgrade."""

    @property
    def version_line(self) -> str:
        """The line "format_version: N" that declares this version in a text file."""
        return f"{MARK}: {self.version}\n"

    def add_version_field(self, document: bytes) -> bytes:
        """Insert the format_version field into a compact JSON object."""
        assert document.startswith(b"{"), "only an object has a place for the mark"
        comma = b"" if document == b"{}" else b","
        return b'{"%b":%d%b%b' % (MARK.encode(), self.version, comma, document[1:])

    def require_readable_version(self, found: object, subject: object) -> None:
        """Raise UnknownFormat if the format version ``found`` (an int or a string) is too new or invalid.

        ``subject`` names the data in the error message.
        """
        text = str(found)[:SHOWN_CHARACTERS_MAX]
        number = int(text) if text.isascii() and text.isdecimal() else 0
        if number > self.version:
            raise UnknownFormat(
                f"{subject} is from a newer Shoal (format version {number}, and this one reads up to "
                f"{self.version}): upgrade Shoal, or {self.otherwise}"
            )
        if number < FIRST:
            raise UnknownFormat(
                f"{subject} has the {MARK} {text!r}, which is no version: correct it, or {self.otherwise}"
            )

    def check_json_version(self, document: bytes, subject: object) -> bytes:
        """Check the format version of a JSON document, and return the document. Raises UnknownFormat."""
        try:
            found = _version_decoder.decode(document).format_version
        except msgspec.DecodeError, UnicodeDecodeError, RecursionError:
            return document  # malformed; the caller's decoder reports the error
        self.require_readable_version(found, subject)
        return document


_SAME_SHOAL = "use the Shoal that wrote it"

STORE = VersionedFormat(1, "move the file away to start empty")
"""state.db, as SQLite's user_version. It also covers the files and logs of the node's containers."""
RECORD = VersionedFormat(1, _SAME_SHOAL)
"""Each JSON value in etcd and in state.db."""
CLUSTER = VersionedFormat(7, "stop the cluster with the Shoal that started it")
"""cluster.json. It has all settings of its nodes, so a new setting or default needs a new version."""
RECORDING = VersionedFormat(5, _SAME_SHOAL)
"""The first line of a recording, and of a saved moment. See also simulator/cluster/old_recordings/."""
JOINED_SWARM = VersionedFormat(1, _SAME_SHOAL)
"""swarm.json. It also covers the certificates beside it."""
LAYERS = VersionedFormat(1, "set layer_store to another folder")
"""layer.json, the caches of steps, names and uses, and each host's list of its layers."""
GRADE = VersionedFormat(1, "choose another folder with --out")
"""grade.json. It also covers the student's other files."""
SWEEP = VersionedFormat(1, "choose another folder with --keep")
"""shoal-sweep.json. It also covers the run.json and the tables of each run."""
WORKPLACE = VersionedFormat(1, _SAME_SHOAL)
"""student.yaml. It also covers answers.yaml."""
USER_FILE = VersionedFormat(1, "get a file for this version")
"""Scenarios, lab.yaml, wrong.yaml and the settings of a node. People write them, so the mark is optional."""
