"""Finds each student's latest submission in a folder exported from a learning platform.

Moodle       Ada Lovelace_4711_assignsubmission_file/          or ..._file_answer.sh
Canvas       lovelaceada_LATE_4711_90210_answer-1.sh           student id, file id, file name
Gradescope   submission_4711/ and submission_metadata.yml      in its autograder: submission/ and .json
by hand      ada/, ada.zip, ada.tar.gz
"""

from __future__ import annotations

import json
import os
import re
from collections import Counter
from dataclasses import dataclass, field
from pathlib import Path

import yaml

from shoal.course.lab import LabError
from shoal.course.submissions import ARCHIVES, IGNORED
from shoal.node.model.visible import visible

_MOODLE = re.compile(r"(.+?)_(\d+)_assignsubmission_file_?(.*)")
_CANVAS = re.compile(r"([^_]+)(?:_LATE|_late)?_([1-9]\d*)_([1-9]\d*)_(.+?)(?:-\d+)?((?:\.\w+)*)")


@dataclass(slots=True)
class Submission:
    """The files that one student has submitted."""

    student: str
    paths: dict[str, Path] = field(default_factory=dict)
    """Paths by file name; a folder has the name ""."""


def find_submissions(folder: Path) -> tuple[dict[str, Submission], list[str]]:
    """Return the submissions by grade folder name, and the unmatched files. Raises LabError, OSError."""
    named = _gradescope(folder)
    found: list[tuple[int, str, str, str, Path]] = []
    """Tuples of (upload order, student name, student id, file name, path)."""
    strays = []
    for path in sorted(folder.iterdir()):
        name, changed = os.fsencode(path.name).decode(errors="replace"), path.lstat().st_mtime_ns
        archive = next((suffix for suffix in ARCHIVES if name.lower().endswith(suffix)), "")
        if named or name.startswith(".") or name in IGNORED:
            found += [(int(re.sub(r"\D", "", name) or 0), *who, "", path) for who in named.get(name, ())]
        elif moodle := _MOODLE.fullmatch(name):
            found.append((changed, moodle[1], moodle[2], moodle[3], path))
        elif "_assignsubmission_" in name:
            strays.append(name)  # a text or a comment that was typed into Moodle
        elif not path.is_dir() and (canvas := _CANVAS.fullmatch(name)):
            found.append((int(canvas[3]), canvas[1], canvas[2], canvas[4] + canvas[5], path))
        elif archive or path.is_dir():
            found.append((changed, name[: len(name) - len(archive)], "", archive and name, path))
        else:
            strays.append(name)
    latest: dict[tuple[str, str], Submission] = {}
    for _, student, identity, name, path in sorted(found):
        paths = latest.setdefault((student, identity), Submission(visible(student))).paths
        if any(not one or one.lower().endswith(ARCHIVES) for one in (name, *paths)):
            paths.clear()  # a folder or an archive is a whole submission
        paths[name] = path
    used: Counter[str] = Counter()
    submissions = {}
    for (student, identity), submission in sorted(latest.items()):
        safe = re.sub(r"\W+", "-", f"{student} {identity}".lower())[:60].strip("-") or "student"
        used[safe] += 1
        submissions[safe if used[safe] == 1 else f"{safe}.{used[safe]}"] = submission
    return submissions, strays


def _gradescope(folder: Path) -> dict[str, list[tuple[str, str]]]:
    """Return the (name, e-mail) of each folder's submitters, from Gradescope's metadata; {} without it."""
    try:
        if (file := folder / "submission_metadata.json").is_file():
            users = json.loads(file.read_bytes())["users"] or [
                {"name": "nobody"}
            ]  # a teacher's test submission has no users
            return {"submission": [(users[0]["name"], "")]}
        if (file := folder / "submission_metadata.yml").is_file():
            listed = yaml.load(file.read_bytes(), yaml.BaseLoader)  # noqa: S506 - it makes only texts
            return {
                name: [(who[":name"], who.get(":email", "")) for who in one[":submitters"]]
                for name, one in listed.items()
            }
    except (ValueError, KeyError, TypeError, AttributeError, yaml.YAMLError) as error:
        raise LabError(f"{file} is not as Gradescope writes it ({error!r}): export it again") from None
    return {}
