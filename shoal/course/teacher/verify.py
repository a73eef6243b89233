"""Tests a lab for its author.

The reference solution must pass, each deliberately wrong solution must fail the expected checks, and docker
commands must not reveal the answers.
"""

from collections.abc import Collection, Iterable, Iterator
from pathlib import Path

from shoal.course.archives import is_ignored
from shoal.course.grade import Grade, satisfies_condition
from shoal.course.grading import grade
from shoal.course.job import GradingJob
from shoal.course.lab import Lab, LabError
from shoal.course.loading.lab_files import read_solution_files
from shoal.course.loading.load import load, read_text
from shoal.course.students import ANSWERS
from shoal.course.submissions import add_starter_library
from shoal.course.teacher.readable_answers import find_leaked_answers
from shoal.scenario.files.load import ScenarioError, convert_and_validate
from shoal.scenario.files.located_yaml import parse_yaml
from shoal.scenario.schema.values import Struct

SOLUTION = "solution"
WRONG = "wrong.yaml"


class DeliberatelyWrongSolution(Struct, frozen=True, kw_only=True):
    """A deliberately wrong solution, used to test a lab.

    It consists of edits to the reference solution, and the checks that must fail as a result.
    """

    replace: tuple[tuple[str, str], ...]
    """Pairs of (old text, new text) to substitute in the solution's files."""
    loses: tuple[str, ...]
    """The checks that must fail. Checks that need them are skipped; those that come `after` them may fail."""
    says: str
    """A substring that the student's feedback must contain."""


def wrong_answers(folder: Path) -> dict[str, DeliberatelyWrongSolution]:
    """Read a lab's deliberately wrong solutions from its wrong.yaml, by name. Raises LabError."""
    if not (path := folder / WRONG).exists():
        return {}
    try:
        value, positions = parse_yaml(read_text(path), str(path))
        return convert_and_validate(
            value, positions, str(path), dict[str, DeliberatelyWrongSolution], lambda _: ()
        )
    except ScenarioError as error:
        raise LabError(str(error)) from None


def _wrong_answers_for_seed(folder: Path, seed: int) -> dict[str, DeliberatelyWrongSolution]:
    """Read a lab's wrong.yaml, and fill in the placeholders of ``loses`` and ``says``. Raises LabError."""
    file = load(folder)
    return {
        name: DeliberatelyWrongSolution(
            replace=wrong.replace,  # solution_files fills these in
            loses=tuple(file.fill_placeholders(check, seed) for check in wrong.loses),
            says=file.fill_placeholders(wrong.says, seed),
        )
        for name, wrong in wrong_answers(folder).items()
    }


def solution_files(
    folder: Path, seed: int, wrong: DeliberatelyWrongSolution | None = None
) -> dict[str, bytes]:
    """Return the files of a lab's reference solution for a seed. Raises LabError.

    With ``wrong``, the files are edited to contain that deliberate mistake.
    """
    file, others = load(folder), dict[str, bytes]()
    is_image = bool(file.parse_with_seed(seed).submission)
    if is_image and (folder / SOLUTION).is_dir():
        others = read_solution_files(folder)
        texts = {name: text for name, content in others.items() if (text := _as_text(content))}
    else:
        paths = [path for path in sorted(folder.glob(f"{SOLUTION}/*")) if not is_ignored(path.name)]
        texts = {path.name: read_text(path) for path in paths if path.is_file()}
    if not texts:
        raise LabError(
            f"{folder} has no files in {SOLUTION}/: Shoal's own solutions are only in "
            "its source archive and its repository"
        )
    texts = {name: file.fill_placeholders(text, seed) for name, text in texts.items()}
    texts.setdefault(
        ANSWERS,
        "".join(f"{fact}: {right}\n" for fact, right in file.parse_with_seed(seed).correct_answers.items()),
    )
    replacements = wrong.replace if wrong else ()
    for pair in replacements:
        old, new = (file.fill_placeholders(text, seed) for text in pair)
        if not any(old in text for text in texts.values()):
            raise LabError(f'{folder / WRONG} replaces "{old}", which the solution does not have')
        texts = {name: text.replace(old, new) for name, text in texts.items()}
    files = {name: text.encode() for name, text in texts.items()}
    return others | files if is_image else add_starter_library(files)


def _as_text(content: bytes) -> str:
    """Return the text of a UTF-8 file, and "" for any other file."""
    try:
        return content.decode()
    except UnicodeDecodeError:
        return ""


def verify(folder: Path, seed: int, *, only_solution: bool = False) -> list[str]:
    """Grade a lab's reference solution and its deliberately wrong solutions. Raises LabError.

    Return a message for each problem of the lab, such as an unexpected grade.
    """
    try:
        load(folder).fill_placeholders(read_text(folder / "text.md"), seed)
    except (LabError, OSError) as error:
        raise LabError(f"text.md cannot be given to students: {error}") from None
    answers = {SOLUTION: None, **({} if only_solution else _wrong_answers_for_seed(folder, seed))}
    grades = {
        name: grade(GradingJob(load(folder), "", (seed,), solution_files(folder, seed, wrong), trusts=True))
        for name, wrong in answers.items()
    }
    problems = [
        f"{name}: {problem}"
        for name in answers
        for problem in _describe_unexpected_grade(
            load(folder).parse_with_seed(seed), grades[name], answers[name]
        )
    ]
    if not only_solution:
        problems += _find_untested_inspect_fields(load(folder).parse_with_seed(seed), grades.values())
        problems += find_leaked_answers(load(folder), seed)
    return [f"{folder.name}, seed {seed}, {problem}" for problem in problems]


def untested_checks(folder: Path) -> list[str]:
    """Return the names of the lab's checks that are never tested with a wrong solution. Raises LabError.

    A check counts as tested if some entry in the lab's wrong.yaml is expected to fail it.
    """
    lost = {name for wrong in _wrong_answers_for_seed(folder, 0).values() for name in wrong.loses}
    return [check.name for check in load(folder).parse_with_seed(0).checks if check.name not in lost]


def _find_untested_inspect_fields(lab: Lab, grades: Iterable[Grade]) -> Iterator[str]:
    """Yield an error for each `inspect` condition of a lab in which a misspelt field would go unnoticed.

    `docker inspect` omits many empty fields, so a misspelt field simply reads as empty. A condition is
    reported if it accepts an empty value, and none of the test solutions graded in ``grades`` has failed it.
    """
    triggered = {
        (check.name, check.conditions[mark.condition - 1].why)
        for result in grades
        for check, mark in zip(lab.checks, result.marks, strict=True)
        if mark.condition
    }
    for check in lab.checks:
        for condition in check.conditions:
            is_proven = (check.name, condition.why) in triggered
            if (
                condition.inspect
                and not condition.apart_from
                and satisfies_condition(condition, None)
                and not is_proven
            ):
                yield (
                    f'the field "{condition.inspect.field}" would pass also if it were misspelt: '
                    f'add an answer to {WRONG} that gets the message "{condition.why}"'
                )


def _checks_depending_on(lab: Lab, lost: Collection[str]) -> set[str]:
    """Return the names of the checks that depend, directly or indirectly, on a failed check in ``lost``.

    A check declares its dependencies with the key `after` in lab.yaml.
    """
    reached = set(lost)
    for check in lab.checks:
        if reached.intersection(check.after):
            reached.add(check.name)
    return reached.difference(lost)


def _describe_unexpected_grade(
    lab: Lab, actual: Grade, wrong: DeliberatelyWrongSolution | None
) -> Iterator[str]:
    """Yield an error message if the grade ``actual`` is not what the lab's author expects.

    ``wrong`` is the deliberately wrong solution that was graded, or None for the reference solution.
    """
    if wrong is None and actual.passed:
        return
    later = _checks_depending_on(lab, wrong.loses if wrong else ())
    relevant = [mark for mark in actual.marks if mark.name not in later]
    failed = {mark.name: mark for mark in relevant if mark.state == "failed"}
    if undecided := [f"{mark.why} {mark.seen}".strip() for mark in relevant if mark.undecided]:
        yield "\n  ".join(["it is undecided", *undecided])
        return
    if wrong is not None and set(failed) == set(wrong.loses):
        if any(wrong.says in mark.student_feedback() for mark in failed.values()):
            return
        expected = f'no message has "{wrong.says}"'
    else:
        expected = f"it should lose {', '.join(wrong.loses) if wrong else 'nothing'}"
        if wrong and set(failed) > set(wrong.loses):
            further = ", ".join(name for name in failed if name not in wrong.loses)
            expected += f', but also loses {further}: add that to "loses"'
    lines = [
        f'  "{mark.name}": {mark.student_feedback()}'
        for mark in failed.values() or actual.marks[:1]
        if mark.why
    ]
    notes = (f"  {note}" for note in actual.notes)
    yield "\n".join([expected, *(lines or ["  It gets all points."]), *notes])
