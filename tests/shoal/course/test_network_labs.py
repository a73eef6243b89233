"""Labs 19 and 20: their grades, each line of their solutions, and what their captures show."""

from itertools import product
from pathlib import Path

import pytest

from shoal.course.grading import GradingJob, grade
from shoal.course.loading.load import find, load
from shoal.course.students import SCRIPT, derive_student_seed
from shoal.course.submissions import write_files
from shoal.course.teacher.verify import SOLUTION, solution_files, untested_checks, verify
from tests.shoal.course.test_labs import BLOCK
from tests.support.choice import by_suite
from tests.support.terminal import terminal

NAMES = ("19-routing", "20-ipv6")
LINES = [
    (name, number)
    for name in NAMES
    for number, _ in enumerate((find(name) / SOLUTION / SCRIPT).read_text().splitlines(), start=1)
]
CAPTURES = """
tshark -r plain.pcapng -Y 'vxlan && http'
WIRESHARK_CONFIG_DIR=keys tshark -r vault.pcapng -o esp.enable_encryption_decode:TRUE -Y 'esp && http'
shoal capture node-1 --network field --count 9 -w field.pcapng &
while kill -0 $! 2>/dev/null; do shoal wait 1s; done
tshark -r field.pcapng
"""


@pytest.mark.parametrize("name", by_suite(NAMES, long=["20-ipv6"]))
def test_each_answer_gets_its_grade(name: str, docker_cli: str) -> None:
    assert verify(find(name), 0) == []
    assert untested_checks(find(name)) == []


@pytest.mark.parametrize(("name", "number"), LINES)
@pytest.mark.release
def test_a_solution_without_one_line_loses_points(name: str, number: int, docker_cli: str) -> None:
    files = solution_files(find(name), 0)
    lines = files[SCRIPT].splitlines(keepends=True)
    del lines[number - 1]
    found = grade(GradingJob(load(find(name)), "", (0,), {**files, SCRIPT: b"".join(lines)}, trusts=True))
    assert not found.verdict.undecided
    assert any(mark.state == "failed" and mark.points_max for mark in found.marks)


@pytest.mark.release
@pytest.mark.parametrize(("name", "option"), list(product(NAMES, ["", "--live"])))
def test_a_student_types_the_text_and_solves_the_lab(
    name: str, option: str, tmp_path: Path, docker_cli: str, tshark: str
) -> None:
    seed = derive_student_seed("Ada", name)
    write_files(solution_files(find(name), seed), tmp_path / "right")
    with terminal(tmp_path) as type_in:
        type_in(f"shoal lab start {name} --as Ada {option}")
        said = type_in("".join(BLOCK.findall((tmp_path / f"lab-{name}" / "README.md").read_text())))
        facts = load(find(name)).parse_with_seed(seed).correct_answers
        if name == "19-routing":
            shown = ["\nlost\n", "\nstill lost\n", "Operation not permitted", f"ttl={facts['ttl']}"]
        else:
            said += type_in(CAPTURES)
            shown = [f"pin={facts['pin']}", f"code={facts['code']}", facts["wanted"], facts["group"]]
            shown.append(f"{128 + int(facts['overhead'])},128")
        assert [words for words in shown if words not in said] == []
        there = f'cd lab-{name}; eval "$(shoal env node-1)"\n'
        assert ": 0 of " in type_in(f"{there} ! shoal lab check")
        type_in(f"{there} cp ../right/* .; source answer.sh; shoal lab check")
