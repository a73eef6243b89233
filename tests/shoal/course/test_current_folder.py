"""Shoal's own processes run no file of the folder in which a command is typed."""

import subprocess
from pathlib import Path

import pytest

from shoal.system.advice.suggestions import SCRIPT
from tests.shoal.course.handing_in import answer, hand_in

pytestmark = [pytest.mark.slow, pytest.mark.long]


@pytest.mark.parametrize(
    ("command", "said"),
    [("grade 1 class", "1 of 1 submissions"), ("lab verify 1 --only-solution --seeds 2", "2 of 2 seeds")],
)
def test_a_students_file_is_not_taken_for_a_module_of_python(
    command: str, said: str, tmp_path: Path, docker_cli: str
) -> None:
    hand_in(tmp_path, {"ada": answer("1", "ada")})
    for module in ("multiprocessing", "signal", "random"):
        (tmp_path / f"{module}.py").write_text(f"open('{tmp_path}/has-run', 'w')")
    done = subprocess.run([SCRIPT, *command.split()], cwd=tmp_path, capture_output=True, text=True)
    assert not (tmp_path / "has-run").exists()
    assert said in done.stdout + done.stderr
