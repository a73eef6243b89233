"""Derives each student's seed, names the files of a submission, and parses student.yaml and answers.yaml."""

import hashlib
import unicodedata
from collections.abc import Mapping

from shoal.node.text import decode_text
from shoal.system.advice.suggestions import STUDENT_FILE
from shoal.system.versions.stored_formats import FIRST, MARK, WORKPLACE

SEEDS = 10**9
ANSWERS = "answers.yaml"
STUDENT = STUDENT_FILE
SCRIPT = "answer.sh"
LANGUAGES = ("python", "javascript", "go", "java", "rust")
"""The languages that have a starter."""
EXECUTABLE = "main"
"""A program that runs in real time. It may have been built from source with other libraries."""
PROGRAMS = ("main.py", "main.js", "main.go", "Main.java", "main.rs", EXECUTABLE)
"""The accepted file names of a student's program, in the order in which they are graded."""
QUOTES = "\"'\u201c\u201d\u201e\u2018\u2019"
"""The quotes that are stripped from values. Word processors and TextEdit make straight quotes curly."""
LINES_MAX, VALUE_CHARACTERS_MAX = 200, 300


def derive_student_seed(student: str, lab: str, course: str = "") -> int:
    """Derive a student's seed for a lab by hashing the names. Anyone can compute it.

    >>> derive_student_seed("Zoë O'Neil", "02-bridge") == derive_student_seed("oneil, zoe", "02-bridge")
    True
    """
    return (
        int.from_bytes(hashlib.sha256(f"{course}/{lab}/{_normalize_name(student)}".encode()).digest()) % SEEDS
    )


def is_same_name(name: str, other: str) -> bool:
    """Return whether two spellings name the same student, ignoring case and the order of the letters.

    >>> is_same_name("Ada Lovelace", "lovelaceada"), is_same_name("s12", "s21")
    (True, False)
    """
    return _normalize_name(name) == _normalize_name(other)


def _normalize_name(name: str) -> str:
    """Reduce a student's name to its digits and its sorted, lowercase letters.

    The seed is derived from the result, so a student cannot get another seed by spelling the name
    differently.
    """
    signs = filter(str.isalnum, unicodedata.normalize("NFKD", name).casefold())
    return "".join(sorted(signs, key=lambda sign: "" if sign.isdigit() else sign))


def parse_student_file(content: bytes, subject: object) -> dict[str, str]:
    """Parse student.yaml. ``subject`` names the file in errors. Raises UnknownFormat."""
    pairs = parse_key_value_lines(content)
    WORKPLACE.require_readable_version(pairs.get(MARK, FIRST), subject)
    return pairs


def parse_key_value_lines(content: bytes) -> dict[str, str]:
    """Parse "key: value" lines into strings. A malformed line is skipped, and affects no other.

    >>> parse_key_value_lines(b'# a question\\nmac: "02:42" # seen\\nport:80')
    {'mac': '02:42', 'port': '80'}
    """
    pairs = {}
    for line in decode_text(content, strict=False).replace("\r", "\n").split("\n", LINES_MAX)[:LINES_MAX]:
        key, colon, value = line.partition(" #")[0].strip().partition(":")
        if colon and not key.startswith("#"):
            pairs[key.strip()] = value.strip().strip(QUOTES)[:VALUE_CHARACTERS_MAX]
    return pairs


def has_commands(files: Mapping[str, bytes]) -> bool:
    """Return whether a submission has an answer.sh with more than comments."""
    return any(line.partition(b"#")[0].strip() for line in files.get(SCRIPT, b"").splitlines())
