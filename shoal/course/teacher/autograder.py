"""Builds the zip file of a Gradescope autograder (gradescope/autograder_samples, docs/specs.md).

It bundles the lab, this copy of Shoal and its lock file, so that Gradescope gives the same grades as here.
"""

import hashlib
import os
import shlex
import zipfile
from collections.abc import Sequence
from importlib.metadata import version
from pathlib import Path

from shoal.course.checks.rules import RULES
from shoal.course.generated_files import set_aside
from shoal.course.lab import LabError
from shoal.course.loading.lab_files import STARTER
from shoal.course.loading.load import FILE, LabFile
from shoal.course.submissions import STARTERS
from shoal.system.machine.installation import COMPANIONS

SHOAL = Path(__file__).parents[2]
SETUP = Path(__file__).with_name("autograder_setup.sh")
LOCKS = (SHOAL / "course/runtime.lock", SHOAL.parent / "requirements/runtime.lock")
"""The paths of the dependency lock file: where setup.py installs it, and in the repository."""
RUN = """#!/bin/bash
set -eu
cd "$(dirname "$0")/source"
export PATH="/usr/local/bin:$PATH"
rm -rf grades
venv/bin/python -m shoal {words}
# Gradescope has no undecided score. Without results, it records that the grader has failed, and not the
# student. It tells her to contact the staff, and shows them this output.
if ! grep -q '^  "score":' grades/*/results.json; then
    echo "Shoal could not decide this grade. Review it, or grade the submission on your own machine."
    cat grades/*/results.json
    exit 1
fi
cp grades/*/results.json ../results/results.json
"""


def write_autograder(file: LabFile, options: Sequence[str], path: Path) -> Path | None:
    """Write a lab's Gradescope autograder to the zip file ``path``. Raises LabError, OSError.

    ``options`` are the command-line options that the autograder passes to `shoal grade`. If ``path`` is a
    file that a person has made or changed, set it aside, and return its new path.
    """
    if file.gaps:  # an autograder could not tell that the file is missing
        raise LabError(f"{file.name}: {file.gaps[0]}")
    lock = next((candidate for candidate in LOCKS if candidate.is_file()), LOCKS[0])
    lab = file.parse_with_seed(0)
    answer = "real" if lab.needs_real_programs else lab.answer_kind
    texts = {
        "setup.sh": SETUP.read_text().replace("=ANSWER", f"={answer}"),
        "run_autograder": RUN.format(
            words=shlex.join(["grade", f"lab/{file.name}", "..", "--out", "grades", *options])
        ),
        "requirements.txt": lock.read_text(),
        "shoal.dist-info/METADATA": f"Metadata-Version: 2.1\nName: shoal\nVersion: {version('shoal')}\n",
        f"lab/{file.name}/{FILE}": file.text,
    }
    if file.rules:
        texts[f"lab/{file.name}/{RULES}"] = file.rules
    if file.table_path:
        texts[os.path.normpath(f"lab/{file.name}/{file.table_path}")] = file.table
    contents = {f"lab/{file.name}/{name}": content for name, content in file.files}
    contents |= {f"lab/{file.name}/{STARTER}/{name}": content for name, content in file.starter}
    contents |= {name: text.encode() for name, text in texts.items()}
    kept = set_aside(path) if path.is_file() and not _is_unedited_autograder(path) else None
    with zipfile.ZipFile(path, "w", zipfile.ZIP_DEFLATED, strict_timestamps=False) as archive:
        for name, content in contents.items():
            member = zipfile.ZipInfo(name)
            member.external_attr = 0o100755 << 16
            archive.writestr(member, content, zipfile.ZIP_DEFLATED)
        for starter in sorted(STARTERS.glob("*/*.*")):
            archive.write(starter, starter.relative_to(SHOAL.parent))
        for above, folders, names in os.walk(SHOAL, followlinks=True):
            folders[:] = sorted(set(folders) - {"__pycache__", "labs", *COMPANIONS})
            for name in sorted(names):
                archive.write(Path(above, name), Path(above, name).relative_to(SHOAL.parent))
        archive.comment = _digest_of_members(archive)
    return kept


def _is_unedited_autograder(path: Path) -> bool:
    try:
        with zipfile.ZipFile(path) as archive:
            return archive.comment == _digest_of_members(archive)
    except zipfile.BadZipFile:
        return False


def _digest_of_members(archive: zipfile.ZipFile) -> bytes:
    members = [(member.filename, member.CRC) for member in archive.infolist()]
    return hashlib.sha256(repr(members).encode()).hexdigest().encode()
