"""Finds each student's latest submission in a folder exported from a learning platform.

The name of a file or folder identifies the student. The table shows how each platform names submissions:

    platform    example name                               meaning
    Moodle      Ada Lovelace_4711_assignsubmission_file/   a folder with a student's files
                ..._assignsubmission_file_answer.sh        a single file, exported without a folder
                Group A_12_..., Default group_...          a group's submission
                Participant_4711_...                       an anonymous submission (blind marking)
    Canvas      lovelaceada_LATE_4711_90210_answer-1.sh    4711 is the student's id, 90210 the file's id
                LATE_anon_aB3xZ_90210_answer.sh            an anonymous submission
    Gradescope  submission_4711/                           submission_metadata.yml names the student
                submission/                                in the autograder, where the metadata is JSON
    none        ada/, ada.zip, ada.tar.gz                  a submission that was collected by hand
"""

import json
import re
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple

import yaml

from shoal.course.archives import archive_suffix, decode_file_name, is_ignored
from shoal.course.lab import LabError
from shoal.node.model.visible import escape_control_characters
from shoal.node.text import decode_text

ANONYMOUS = "anon"
AUTOGRADER_METADATA, EXPORT_METADATA = "submission_metadata.json", "submission_metadata.yml"

_MOODLE = re.compile(r"(.+?)(?:_(\d+))?_assignsubmission_file_?(.*)")
_FILE = r"_([1-9]\d*)_(.+?)(?:-\d+)?((?:\.\w+)*)"
_CANVAS_ANONYMOUS = re.compile(rf"(?:LATE_|late_)?({ANONYMOUS})_([A-Za-z0-9]{{5}}){_FILE}")
_CANVAS = re.compile(rf"([^_]+)(?:_LATE|_late)?_([1-9]\d*){_FILE}")
_CANVAS_UNDERSCORES = re.compile(rf"(.+?)(?:_LATE|_late)?_([1-9]\d*){_FILE}")
_GROUP = "group|team|gruppe|groupe|grupo|gruppo|groep|grupa|grupp|[eé]quipe|equipo|группа"
_NO_PERSON = re.compile(
    rf"\b(?:{_GROUP}|participante?|teilnehmer(?:in)?|partecipante|deelnemer)\b"
    rf"|(?:{_GROUP})[\W_]*(?:\d+|[a-z]?)$",
    re.IGNORECASE,
)
"""Matches the usual names of groups and of blind marking. Exports do not mark them in any other way."""


@dataclass(slots=True)
class Submission:
    """The files that one student or group has submitted."""

    student: str
    paths: dict[str, Path] = field(default_factory=dict)
    """Paths by file name, in the order of their upload; a folder has the name ""."""
    platform_id: str = ""
    members: tuple[str, ...] = ()
    """The names with which the lab may have been started; empty if the export does not tell them."""
    replaced: tuple[str, ...] = ()
    """The names of earlier submissions, which are not graded."""


class _StudentUpload(NamedTuple):
    order: int
    student: str
    identity: str
    """An ID that tells students of the same name apart. It is part of the name of the grade's folder."""
    name: str
    path: Path
    platform_id: str = ""
    members: tuple[str, ...] = ()
    is_whole: bool = False
    """Whether this upload replaces all earlier uploads of the student."""


def find_submissions(folder: Path) -> tuple[dict[str, Submission], list[str]]:
    """Find each student's latest submission in a folder downloaded from a learning platform.

    Return the submissions, keyed by the name of the folder that will hold the student's grade, and the names
    of the files that match no student. Raises LabError, OSError.
    """
    uploads, strays = list(_gradescope_uploads(folder)), []
    known = {upload.path.name for upload in uploads}
    is_autograder = (folder / AUTOGRADER_METADATA).is_file()  # its other files are Shoal's own
    paths = [] if is_autograder else sorted(folder.iterdir())
    for path in paths:
        if path.name in (*known, EXPORT_METADATA) or is_ignored(path.name):
            continue
        if not known and (upload := _identify_upload(path)):
            uploads.append(upload)
        else:
            strays.append(escape_control_characters(decode_file_name(path.name)))
    latest: dict[tuple[str, str], Submission] = {}
    for upload in sorted(uploads):
        submission = latest.setdefault(
            (upload.student, upload.identity), Submission(escape_control_characters(upload.student))
        )
        submission.platform_id, submission.members = (
            escape_control_characters(upload.platform_id),
            upload.members,
        )
        for name in [name for name in submission.paths if upload.is_whole or name == upload.name]:
            submission.replaced += (
                escape_control_characters(decode_file_name(submission.paths.pop(name).name)),
            )
        submission.paths[upload.name] = upload.path
    used: Counter[str] = Counter()
    submissions = {}
    for (student, identity), submission in sorted(latest.items()):
        safe = re.sub(r"\W+", "-", f"{student} {identity}".lower())[:60].strip("-") or "student"
        used[safe] += 1
        submissions[safe if used[safe] == 1 else f"{safe}.{used[safe]}"] = submission
    return submissions, strays


def _identify_upload(path: Path) -> _StudentUpload | None:
    """Identify the student from the name of an uploaded file or folder. Return None if that fails."""
    name, changed = decode_file_name(path.name), path.lstat().st_mtime_ns
    archive = archive_suffix(name)
    if moodle := _MOODLE.fullmatch(name):
        student, identity, file = moodle.groups("")
        members = _student_names_unless_group(student) if identity else ()  # only the default group has no id
        return _StudentUpload(changed, student, identity, file, path, identity, members)
    if "_assignsubmission_" in name:
        return None  # a text or a comment that was typed into Moodle
    canvas = _CANVAS_ANONYMOUS.fullmatch(name) or _CANVAS.fullmatch(name)
    canvas = canvas or (None if archive else _CANVAS_UNDERSCORES.fullmatch(name))
    if canvas and not path.is_dir():
        student, identity, file = canvas[1], canvas[2], canvas[4] + canvas[5]
        if student == ANONYMOUS:
            return _StudentUpload(int(canvas[3]), f"{student}_{identity}", "", file, path, identity)
        return _StudentUpload(
            int(canvas[3]), student, identity, file, path, identity, _student_names_unless_group(student)
        )
    if archive or path.is_dir():
        student = name[: len(name) - len(archive)]
        return _StudentUpload(
            changed,
            student,
            "",
            archive and name,
            path,
            "",
            _student_names_unless_group(student),
            is_whole=True,
        )
    return None


def _student_names_unless_group(name: str) -> tuple[str, ...]:
    return () if _NO_PERSON.search(name) else (name,)


def _gradescope_uploads(folder: Path) -> Iterator[_StudentUpload]:
    """Yield an upload for each submitter in Gradescope's metadata file, if the folder has such a file."""
    try:
        if (file := folder / AUTOGRADER_METADATA).is_file():
            # A teacher's test submission has no users.
            users = json.loads(decode_text(file.read_bytes()))["users"] or [{"name": "nobody"}]
            names, email = tuple(str(user["name"]) for user in users), users[0].get("email") or ""
            yield _StudentUpload(0, names[0], "", "", folder / "submission", str(email), names)
        elif (file := folder / EXPORT_METADATA).is_file():
            listed = yaml.load(decode_text(file.read_bytes()), yaml.BaseLoader)  # noqa: S506 - only texts
            for name, metadata in listed.items():
                order, path = int(re.sub(r"\D", "", name) or 0), folder / Path(name).name
                names = tuple(who[":name"].strip() for who in metadata[":submitters"])
                for who in metadata[":submitters"]:
                    email = who.get(":email", "").strip()
                    shown = email or who.get(":sid", "").strip()
                    yield _StudentUpload(order, who[":name"], email, "", path, shown, names, is_whole=True)
    except (ValueError, LookupError, TypeError, AttributeError, RecursionError, yaml.YAMLError) as error:
        raise LabError(f"{file} is not as Gradescope writes it ({error!r}): export it again") from None
