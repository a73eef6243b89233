"""Full points mean a right program, and a right program in another style gets full points."""

from pathlib import Path

import pytest
from msgspec.structs import replace

from shoal.course.checks.program_checks import StudentProgramChecker
from shoal.course.checks.student_program import jail_limits, prepare_program_invocation
from shoal.course.grade import run_lab_checks
from shoal.course.grading import GradingJob, grade
from shoal.course.loading.load import LABS, built_in_labs, find, load
from shoal.course.submissions import write_files
from shoal.course.teacher.verify import solution_files, wrong_answers
from tests.support.choice import by_suite, one_in

pytestmark = pytest.mark.slow

RIGHT = Path(__file__).with_name("right")
RAFT = find("14")
MISTAKES = {
    f"{folder.name}: {name}": (folder, wrong)
    for folder in built_in_labs()[8:18]
    for name, wrong in wrong_answers(folder).items()
}


def lost_by(lab: str, name: str, text: str) -> str:
    (library,) = LABS.glob(f"starters/*/node{Path(name).suffix}")
    files = {name: text.encode(), library.name: library.read_bytes()}
    return "".join(
        mark.student_feedback()
        for mark in grade(GradingJob(load(find(lab)), "", (1,), files, trusts=True)).marks
    )


@pytest.mark.parametrize(
    "name",
    by_suite(
        MISTAKES,
        ordinary=["14-raft: votes of earlier terms count", "14-raft: a client waits for an index"],
        long=list(MISTAKES)[::6],
    ),
)
def test_each_planted_mistake_gets_its_reason(name: str, tmp_path: Path) -> None:
    """Plays only the runs that can give the reason. `shoal lab verify` plays all, which takes minutes."""
    folder, wrong = MISTAKES[name]
    lab = load(folder).parse_with_seed(0)
    lost = [replace(check, needs=(), after=()) for check in lab.checks if check.name in wrong.loses]
    with_reason = [
        replace(check, conditions=(condition,))
        for check in lost
        for condition in check.conditions
        if wrong.says in f"{condition.why} {condition.hint} {lab.runs[condition.run]} {lab.silent}"
    ]
    write_files(solution_files(folder, 0, wrong), tmp_path / "app")
    checker = StudentProgramChecker(
        {0: lab}, prepare_program_invocation(tmp_path / "app" / "main.py"), jail_limits()
    )
    marks = (
        mark
        for check in with_reason or lost  # a workload words its own reasons
        for mark in run_lab_checks(replace(lab, checks=(check,)), {}, checker.check_condition)
    )
    assert any(wrong.says in mark.student_feedback() for mark in marks)


def test_each_case_of_raft_is_played_with_three_and_with_five_nodes() -> None:
    """Three nodes cannot build the cases of the others: see notes.md."""
    lab, sizes = load(RAFT).parse_with_seed(0), dict[str, set[int]]()
    for condition in lab.all_check_conditions():
        run = lab.runs[condition.run]
        sizes.setdefault(condition.run.partition("-of-")[0], set()).update(
            size.nodes for size in (run, *run.sizes)
        )
    assert {name: found for name, found in sizes.items() if found != {3, 5}} == {
        **{name: {3} for name in ("retry", "last-words", "last-copy", "older-request", "replaced-entries")},
        **{name: {3} for name in ("replaced-one", "replaced-two", "long-repair")},
        **{name: {3} for name in ("search-election", "search-requests")},
        **{name: {5} for name in ("pairs", "early-apply", "old-matches", "new-matches", "everything")},
    }


@pytest.mark.release
@pytest.mark.parametrize(
    "styles",
    [
        "no-op, ignores candidates, waits after a start, a new term restarts the timer",
        "no-op, pre-vote, check quorum, refuses candidates",
        "pre-vote as a flag, tries again, one entry at a time",
        "only with heartbeats, slow",
    ],
)
def test_a_raft_in_another_style_gets_full_points(styles: str) -> None:
    text = (RIGHT / "raft.py").read_text().replace("STYLES = set()", f"STYLES = {styles.split(', ')}")
    assert all(f'"{style}" ' in text for style in styles.split(", "))
    assert lost_by("14", "main.py", text) == ""


@pytest.mark.release
@pytest.mark.parametrize(("lab", "file"), [("12", "five_a_second.js"), ("14", "raft.js")])
@pytest.mark.timeout(900)
def test_a_right_answer_in_javascript_gets_full_points(lab: str, file: str, node_js: str) -> None:
    assert lost_by(lab, "main.js", (RIGHT / file).read_text()) == ""


@pytest.mark.parametrize("folder", one_in(4, built_in_labs()[8:18]), ids=lambda folder: folder.name)
def test_no_victim_key_or_value_is_the_same_for_all_seeds(folder: Path) -> None:
    def constants(seed: int) -> set[str]:
        found = set()
        for name, run in load(folder).parse_with_seed(seed).runs.items():
            # A search expects no certain answers, so a program gains nothing from knowing its requests.
            for number, step in enumerate(() if run.search else run.script):
                nodes = sorted(node for node in getattr(step, "nodes", ()) if node[1:].isdigit())
                chosen = [nodes] if nodes else []
                fields = getattr(step, "body", {}) | getattr(step, "answer", {})
                chosen += [fields[key] for key in data & fields.keys() if fields[key] is not None]
                found |= {f"{name}, step {number + 1}: {choice}" for choice in chosen}
        return found

    data = {"key", "value", "from", "to", "msg", "message", "delta", "echo", "offsets"}
    assert set.intersection(*map(constants, range(4))) == set()
