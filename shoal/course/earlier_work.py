"""Adapts submissions that were started before Shoal 0.3.0, which changed the questions of some labs."""

from shoal.course.answer_comparison import is_same_value
from shoal.course.loading.load import LabFile
from shoal.course.students import ANSWERS, STUDENT, parse_key_value_lines
from shoal.course.submissions import StudentWork
from shoal.node.text import decode_text
from shoal.system.versions.stored_formats import MARK

ADDED = {"01-pieces": "annex", "04-names": "archive"}
CHANGED = {"03-ports": "source", "07-macvlan": "own_host"}
"""The facts that 0.3.0 has added to a lab, or asks for in another way."""


def migrate_old_submission(work: StudentWork, file: LabFile, seed: int) -> StudentWork:
    """Give a student credit for questions that did not exist yet when they started the lab.

    This applies to labs started before Shoal 0.3.0, whose student.yaml has no format version. A student could
    delete the version to cheat, so a remark is added for the teacher.
    """
    begun = parse_key_value_lines(work.files.get(STUDENT, b""))
    if MARK in begun or begun.get("lab") != file.name or ANSWERS not in work.files:
        return work
    given, right = parse_key_value_lines(work.files[ANSWERS]), file.parse_with_seed(seed).correct_answers
    before = "The lab was started with a Shoal before 0.3.0"
    if (fact := ADDED.get(file.name, "")) in right and fact not in given:
        answers = f"{fact}: {right[fact]}\n{decode_text(work.files[ANSWERS], strict=False)}"
        remark = f'{before}, which did not ask for "{fact}". That answer counts as right.'
        return StudentWork(work.files | {ANSWERS: answers.encode()}, (*work.remarks, remark))
    if (fact := CHANGED.get(file.name, "")) in right and not is_same_value(given.get(fact, ""), right[fact]):
        return StudentWork(work.files, (*work.remarks, f'{before}, which had another question for "{fact}".'))
    return work
