"""Each lab gives its solution all points, and names each planted mistake. Its text can be typed."""

import re
import shutil
from pathlib import Path

import pytest

from shoal.course.lab import LabError
from shoal.course.loading.load import LABS, ORDER, LabFile, built_in_labs, find, load
from shoal.course.students import derive_student_seed
from shoal.course.submissions import write_files
from shoal.course.teacher.verify import solution_files, untested_checks, verify, wrong_answers
from tests.support.choice import by_suite
from tests.support.terminal import terminal
from tests.verdicts.ways import crash

NAMES = [folder.name for folder in built_in_labs()]
SEEDS = range(5)
BLOCK = re.compile(r"^```sh\n(.*?)^```$", re.DOTALL | re.MULTILINE)


@pytest.mark.long
def test_the_course_has_whole_labs_in_a_good_order() -> None:
    labs = {folder: load(folder).parse_with_seed(0) for folder in built_in_labs()}
    assert [int(folder.name[:2]) for folder in labs] == sorted(ORDER)
    assert sum(lab.max_points for lab in list(labs.values())[:14]) == 100
    for folder, lab in labs.items():
        sentences = [wrong.says for wrong in wrong_answers(folder).values()]
        assert len(set(sentences)) == len(sentences) >= 4, folder.name
        assert len(lab.hints) == 3, folder.name
    assert len({load(find("8")).placeholder_values(seed)["cause"] for seed in SEEDS}) == 4


@pytest.mark.parametrize("seed", by_suite(SEEDS[:2], ordinary=[0], long=[]))
@pytest.mark.parametrize(
    "name",
    by_suite(NAMES[:8], ordinary=["01-pieces"], long=["06-services", "08-broken"]),
)
def test_each_answer_gets_its_grade(name: str, seed: int, docker_cli: str) -> None:
    assert verify(find(name), seed) == []


@pytest.mark.parametrize("seed", SEEDS[2:])
@pytest.mark.release
def test_each_answer_gets_its_grade_with_every_hidden_fault(seed: int, docker_cli: str) -> None:
    assert verify(find("8"), seed) == []


@pytest.mark.parametrize("name", by_suite(NAMES[8:18], long=["15-rpc"]))
def test_each_program_gets_its_grade(name: str) -> None:
    """Only the first lab has its mistakes graded whole. test_programs.py plays those of the others."""
    assert verify(find(name), 0, only_solution=name != NAMES[8]) == []


@pytest.mark.parametrize(
    ("name", "option"),
    by_suite(
        [*((name, "") for name in NAMES[:8]), ("05-overlay", "--live")],
        long=[("01-pieces", ""), ("05-overlay", "--live")],
    ),
)
def test_a_student_types_the_text_and_then_the_solution(
    name: str, option: str, tmp_path: Path, docker_cli: str
) -> None:
    write_files(solution_files(find(name), derive_student_seed("Ada", name)), tmp_path / "right")
    with terminal(tmp_path) as type_in:
        type_in(f"shoal lab start {name} --as Ada {option}")
        type_in("".join(BLOCK.findall((tmp_path / f"lab-{name}" / "README.md").read_text())))
        there = f'cd lab-{name}; eval "$(shoal env node-1)"\n'
        assert ": 0 of " in type_in(f"{there} ! shoal lab check")
        type_in(f"{there} cp ../right/* .; source answer.sh; shoal lab check")


@pytest.mark.long
def test_a_hidden_fault_is_not_listed_logged_or_healed(tmp_path: Path, docker_cli: str) -> None:
    near = load(find("5")).placeholder_values(derive_student_seed("Ada", "05-overlay"))["near"]
    with terminal(tmp_path) as type_in:
        said = type_in("shoal lab start 5 --as Ada; shoal chaos list; shoal chaos heal; shoal logs")
        assert "No fault is active.\nHealed 0 faults." in said
        assert "fault.injected" not in said
        assert "100% packet loss" in type_in(
            f'eval "$(shoal env {near})"; ! docker exec here ping -c1 -W1 -s1400 there'
        )


@pytest.mark.slow
@pytest.mark.release
def test_a_student_finds_a_mistake_in_javascript(tmp_path: Path, node_js: str) -> None:
    with terminal(tmp_path) as type_in:
        said = type_in("shoal lab start 9 --language javascript; cd lab-09-ids; ! shoal lab check")
        assert "0 of 5 points" in said
        with (tmp_path / "lab-09-ids" / "main.js").open("a") as program:
            program.write("let count = 0; node.on('echo', one => node.reply(one, { echo: one.echo }))\n")
            program.write("node.on('generate', one => node.reply(one, { id: count++ + node.id }))\n")
            program.write("console.error('I begin')\n")
        said = type_in("cd lab-09-ids; ! shoal lab check")
        assert "4 of 5 points" in said
        replay = said.partition("Look: ")[2].splitlines()[0]
        said = type_in(f"cd lab-09-ids; {replay}; shoal lab run echo; shoal lab hint 3; cat replay.html")
        for words in (
            "starts again",
            "generate_ok id=",
            "n1| I begin",
            "Count the starts",
            '"packet"',
            "is dead",
        ):
            assert words in said


@pytest.mark.long
def test_a_teacher_hears_that_her_lab_misses_a_mistake(tmp_path: Path, docker_cli: str) -> None:
    with terminal(tmp_path) as type_in:
        assert "with 1 of 1 seeds" in type_in("shoal lab new mine; shoal lab verify mine --seeds 1")
        said = type_in(
            "sed -i 's/fetches: <<server>>/converged: true/' mine/lab.yaml; ! shoal lab verify mine --seeds 1"
        )
        assert "the default bridge: it should lose The visitor gets the page\n  It gets all points." in said


@pytest.mark.slow
@pytest.mark.long
def test_a_misspelt_field_gives_no_free_points(tmp_path: Path, docker_cli: str) -> None:
    mine = shutil.copytree(LABS / "template", tmp_path / "mine")
    misspelt = (
        "{why: No container may wait., inspect: {container: visitor, field: State.Runing}, is_not: false}"
    )
    (mine / "lab.yaml").write_text(load(mine).text.replace("is: true\n", f"is: true\n      - {misspelt}\n"))
    (problem,) = verify(mine, 0)
    assert 'the field "State.Runing" would pass also if it were misspelt' in problem


@pytest.mark.slow
def test_a_mistake_can_name_its_check_and_its_message_with_placeholders(
    tmp_path: Path, docker_cli: str
) -> None:
    mine = shutil.copytree(LABS / "template", tmp_path / "mine")
    lab = load(mine).text.replace("The server runs", "The <<server>> runs")
    mistakes = (mine / "wrong.yaml").read_text().replace("The server runs", "The <<server>> runs")
    (mine / "lab.yaml").write_text(lab)
    (mine / "wrong.yaml").write_text(mistakes.replace("says: No container", "says: No container <<server>>"))
    assert verify(mine, 0) == []
    assert untested_checks(mine) == []


@pytest.mark.parametrize(
    ("right", "wrong", "error"),
    [
        ("points: 2", "point: 2", 'line 27, column 5: "point" means nothing here: did you mean "points"?'),
        ("needs: [The server runs]", "needs: [Other]", 'no earlier check has the name "Other"'),
        ("do: expect", "do: expekt", 'did you mean "expect"?'),
        ("fact: subnet", "fact: net", 'there is no fact "net": this lab has subnet'),
        ("        is: true\n", "", "go together with is"),
        ("<<octet>>", "<<octett>>", "<<octett>> has no value"),
        ("10-200", "many", 'vary "octet" needs a list or a range'),
        ("on: node-1", "on: node-7", 'there is no host "node-7"'),
    ],
)
def test_a_mistake_in_a_lab_is_told(right: str, wrong: str, error: str) -> None:
    with pytest.raises(LabError, match=re.escape(error)):
        LabFile("mine", load(LABS / "template").text.replace(right, wrong)).parse_with_seed(0)


def test_a_misspelt_kind_of_mistake_gives_no_free_points() -> None:
    text = load(LABS / "13-log").text.replace("[lost message,", "[lost mesage,")
    with pytest.raises(LabError, match='did you mean "lost message"'):
        LabFile("mine", text).parse_with_seed(0)


@pytest.mark.parametrize("name", [*NAMES[:8], *NAMES[18:]])
def test_no_check_gives_points_for_facts_that_all_students_share(name: str) -> None:
    labs = [load(find(name)).parse_with_seed(seed) for seed in SEEDS]
    for check in labs[0].checks:
        if all(condition.fact for condition in check.conditions):
            answers = {
                tuple(lab.correct_answers[condition.fact] for condition in check.conditions) for lab in labs
            }
            assert len(answers) > 1, check.name


def test_a_crash_in_a_node_makes_the_grade_undecided(
    monkeypatch: pytest.MonkeyPatch, docker_cli: str
) -> None:
    monkeypatch.setattr("shoal.node.networks.name_server.NameServer._accept", crash)
    (problem,) = verify(find("1"), 0, only_solution=True)
    assert "it is undecided" in problem
    assert "a bug of Shoal in node-1" in problem
