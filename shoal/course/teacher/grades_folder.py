"""Keeps the folder with the grades of one lab, which the teacher edits between two gradings.

Each row below shows output files and who they are for:

GRADES/index.html, grades.csv                                       for the teacher
GRADES/STUDENT/index.html, results.json, junit.xml, grade.json      for each student
GRADES/.shoal-*, STUDENT/.shoal-*                                   for Shoal: what it has generated
"""

import hashlib
import os
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

import msgspec

from shoal.course.generated_files import (
    EDITED,
    assume_generated,
    replace_content,
    set_aside,
    write_generated_files,
)
from shoal.course.grade import Grade
from shoal.course.lab import LabError
from shoal.course.loading.load import LabFile
from shoal.course.teacher import formats, pages
from shoal.course.teacher.sheet import Conflict, Sheet, Table, merge
from shoal.node.model.visible import escape_control_characters
from shoal.system.decoding import prepared
from shoal.system.versions import stored_formats

GRADE = "grade.json"
PAGE = "index.html"
TABLE = "grades.csv"
GENERATED_TABLE = ".shoal-grades.csv"
"""The table without the teacher's edits."""
LAB = ".shoal-lab"
"""Has the name of the lab's folder, since a copy of a lab can keep its title."""
SUBMISSIONS = ".shoal-submissions"
"""Lies in a student's folder, and has a line for each submission that was graded, the latest last."""
SUBMISSIONS_MAX = 100


@dataclass(frozen=True, slots=True)
class GradesFolder:
    """The folder ``path`` with the grades of the lab ``file``. Its methods can raise LabError and OSError."""

    path: Path
    file: LabFile

    def check_usable(self) -> None:
        """Raise LabError if grading into this folder could lose something. Change nothing."""
        for file in self.path.glob(f"*/{GRADE}"):
            try:
                stored_formats.GRADE.check_json_version(file.read_bytes(), file)
            except stored_formats.UnknownFormat as error:
                raise LabError(str(error)) from None
        name = (self.path / LAB).read_text("utf-8") if (self.path / LAB).exists() else self.file.name
        for grade in self._read_grades().values():
            if name != self.file.name or grade.lab != self.file.parse_with_seed(grade.seed).title:
                raise LabError(
                    f'{self.path} has the grades of another lab, "{escape_control_characters(grade.lab)}": '
                    f"choose another folder, as with --out {self.path}-{self.file.name}"
                )
        self._read_sheet()

    def prepare(self, ids: Mapping[str, str]) -> None:
        """Create the folder, or record what an earlier release has generated in it."""
        self.path.mkdir(mode=0o700, parents=True, exist_ok=True)
        replace_content(self.path / LAB, self.file.name.encode())
        grades = self._read_grades()
        for name, grade in grades.items():
            assume_generated(self.path / name, _student_files(grade))
        if grades and not (self.path / GENERATED_TABLE).exists() and (sheet := self._read_sheet()):
            table = Table.parse(formats.as_csv(grades, ids))
            # Earlier releases had fewer columns.
            headings = {cell.strip() for row in sheet.cells for cell in row} | {"folder"}
            columns = tuple(column for column in table.columns if column[0] in headings)
            self._write_generated_table(replace(table, columns=columns))

    def read_grade(self, name: str) -> Grade | None:
        """Return the stored grade of the student with the folder ``name``, if there is a readable one."""
        try:
            return msgspec.json.decode((self.path / name / GRADE).read_bytes(), type=prepared(Grade))
        except FileNotFoundError, msgspec.DecodeError, UnicodeDecodeError:
            return None

    def write_grade(self, name: str, grade: Grade) -> None:
        """Write the files of the student with the folder ``name``."""
        (self.path / name).mkdir(exist_ok=True)
        write_generated_files(self.path / name, _student_files(grade))

    def record_submission(self, name: str, source: Sequence[Path], files: Mapping[str, bytes]) -> None:
        """Record that the grade in the folder ``name`` is that of these files, which lay in ``source``."""
        new = _line_for_submission(source, files)
        lines = [*(line for line in self._read_submissions(name) if line != new), new]
        replace_content(self.path / name / SUBMISSIONS, "\n".join(lines[-SUBMISSIONS_MAX:]).encode())

    def is_superseded(self, name: str, source: Sequence[Path], files: Mapping[str, bytes]) -> bool:
        """Return whether a submission was graded before, and one from another place after it.

        Files that have changed in their place are the latest work, even if they have changed back.
        """
        line, lines = _line_for_submission(source, files), self._read_submissions(name)
        if line not in lines:
            return False
        (place, content), (last_place, last_content) = line.split(), lines[-1].split()
        return place != last_place and content != last_content

    def _read_submissions(self, name: str) -> list[str]:
        file = self.path / name / SUBMISSIONS
        return file.read_text("utf-8").splitlines() if file.exists() else []

    def write_summary(
        self, grades: Mapping[str, Grade], ids: Mapping[str, str], remarks: Sequence[str]
    ) -> list[str]:
        """Add grades to the table and the class's page, which keep the students of earlier gradings.

        Return ``remarks``, and further ones on the teacher's edits.
        """
        earlier = {
            name: grade for name, grade in self._read_grades().items() if self._has_todays_checks(grade)
        }
        everyone = dict(sorted({**earlier, **grades}.items()))
        remarks = list(remarks)
        for conflict in self._write_table(everyone, ids):
            student = everyone[conflict.folder].student if conflict.folder in everyone else conflict.folder
            remarks.append(
                f'{student}: {TABLE} keeps your entry "{escape_control_characters(conflict.entry)}" for '
                f'"{conflict.column[0]}", but the new grading has "{conflict.value}".'
            )
        remarks += map(self._describe_kept_file, sorted(self.path.rglob(f"*{EDITED}*")))
        page = pages.class_page(everyone, remarks).encode()
        return [*remarks, *map(self._describe_kept_file, write_generated_files(self.path, {PAGE: page}))]

    def _describe_kept_file(self, path: Path) -> str:
        name = path.relative_to(self.path)
        return f"{name} may have your edits. A new version of that file has taken its place."

    def _write_table(self, grades: Mapping[str, Grade], ids: Mapping[str, str]) -> list[Conflict]:
        generated = self.path / GENERATED_TABLE
        former = Table.parse(generated.read_text("utf-8") if generated.exists() else "")
        new = _renew_table(former, grades, ids)
        hers = self._read_sheet()
        conflicts: list[Conflict] = []
        if hers is None or hers.cells == former.as_cells():
            sheet = Sheet(new.as_cells())
        else:
            sheet, conflicts = merge(former, hers, new)
        if hers is None or sheet.cells != hers.cells:
            self._write_sheet(sheet)
        for folder, column, _, _ in conflicts:  # so each grading reports it, until she has settled it
            new.rows[folder] = new.rows[folder] | {column: former.rows.get(folder, {}).get(column, "")}
        self._write_generated_table(new)
        return conflicts

    def _write_sheet(self, sheet: Sheet) -> None:
        path = (self.path / TABLE).resolve()
        try:
            content = sheet.as_text().encode(sheet.encoding)
        except UnicodeEncodeError:
            set_aside(path)  # its encoding is only a guess, so the conversion may garble her letters
            content = sheet.as_text().encode("utf-8-sig")
        replace_content(path, content, syncs=True)

    def _write_generated_table(self, table: Table) -> None:
        replace_content(self.path / GENERATED_TABLE, Sheet(table.as_cells()).as_text().encode(), syncs=True)

    def _read_sheet(self) -> Sheet | None:
        path = self.path / TABLE
        content = path.read_bytes() if path.exists() else b""
        try:
            return Sheet.parse(content) if content.strip() else None
        except ValueError as error:
            raise LabError(f"{path} cannot take new grades, because {error}, or move it away") from None

    def _read_grades(self) -> dict[str, Grade]:
        names = sorted(file.parent.name for file in self.path.glob(f"*/{GRADE}"))
        return {name: grade for name in names if (grade := self.read_grade(name))}

    def _has_todays_checks(self, grade: Grade) -> bool:
        checks = self.file.parse_with_seed(grade.seed).checks
        return [mark.name for mark in grade.marks] == [check.name for check in checks]


def _renew_table(former: Table, grades: Mapping[str, Grade], ids: Mapping[str, str]) -> Table:
    """Return the table with these grades. The other students keep their rows."""
    known_ids = {name: row.get(("platform_id", 0), "") for name, row in former.rows.items()}
    headings = {heading for heading, _ in former.columns}
    # The names of checks can vary with the student. The first in order gives the headings, which must stay.
    order = sorted(
        grades, key=lambda name: not headings >= {mark.name.strip() for mark in grades[name].marks}
    )
    table = Table.parse(formats.as_csv({name: grades[name] for name in order}, {**known_ids, **ids}))
    return Table(table.columns, former.rows | table.rows)


def _line_for_submission(source: Sequence[Path], files: Mapping[str, bytes]) -> str:
    """Return the digests of a submission's place and of its content."""
    parts = [os.fsencode(path.absolute()) for path in source], sorted(files.items())
    return " ".join(hashlib.sha256(msgspec.msgpack.encode(part)).hexdigest() for part in parts)


def _student_files(grade: Grade) -> dict[str, bytes]:
    return {
        PAGE: pages.student_page(grade).encode(),
        "results.json": formats.as_gradescope_json(grade).encode(),
        "junit.xml": formats.as_junit_xml(grade).encode(),
        GRADE: formats.as_json(grade).encode(),  # written last: it marks the folder as complete
    }
