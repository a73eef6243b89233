"""On virtual time, a seed gives the same run each time. In real time, any program runs."""

from pathlib import Path

import pytest

from shoal.course.maelstrom.programs.choose import choose
from shoal.course.maelstrom.programs.launcher import StartError
from shoal.course.maelstrom.result import REAL, VIRTUAL, Result
from tests.shoal.course.maelstrom.runs import PROGRAMS, run


def play_twice(workload: str, program: str) -> None:
    def once(seed: int) -> Result:
        return run(workload, program, "crash", "partition", "loss", seed=seed)

    first = once(3)
    assert first.clock == VIRTUAL
    assert once(3) == first
    assert once(4).figures != first.figures


@pytest.mark.long
def test_a_python_program_replays_exactly() -> None:
    play_twice("broadcast", "gossip.py")


@pytest.mark.long
def test_a_javascript_program_replays_exactly(node_js: str) -> None:
    play_twice("pn-counter", "counter.js")


@pytest.mark.long
def test_a_program_that_never_lets_time_pass_stops_no_run(node_js: str, tmp_path: Path) -> None:
    program = tmp_path / "program.js"
    program.write_text("""
        const fs = require('fs')
        const isSocket = number => { try { return fs.fstatSync(+number).isSocket() } catch { return false } }
        const simulation = +fs.readdirSync('/proc/self/fd').find(isSocket)
        const wakeAtOnce = 'idle 0 0\\n'
        for (;;) {
          fs.writeSync(simulation, wakeAtOnce)
          fs.readSync(simulation, Buffer.alloc(1000))
        }
    """)
    result = run("echo", str(program), nodes=1)
    assert "has not answered init" in result.mistakes[0].sentence


def test_a_program_sees_only_its_own_folder(tmp_path: Path) -> None:
    tmp_path.chmod(0o700)
    (tmp_path / "blocking.py").write_bytes((PROGRAMS / "blocking.py").read_bytes())
    program = tmp_path / "program.py"
    program.write_text(
        "import os\nfrom blocking import Node\nnode = Node()\n"
        f"there = os.path.exists({str(Path(__file__))!r})\n"
        "node.on('echo')(lambda source, body: {'echo': 'it sees more' if there else body['echo']})\n"
        "node.run()\n"
    )
    result = run("echo", str(program))
    assert result.passed, result


@pytest.mark.slow
@pytest.mark.long
def test_a_program_runs_in_real_time_too() -> None:
    result = run("echo", "echo.py", "pause", time_limit_s=3.0, is_real_time=True)
    assert result.clock == REAL
    assert result.passed, result
    assert " answered" in result.figures["requests"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("program", "reason"),
    [
        ("echo.py exit", "has ended by itself, with exit code 1. Its last lines on standard error:"),
        ("echo.py endless", "has written more than 1 MiB without a newline"),
    ],
)
def test_a_broken_program_is_told_its_reason_in_real_time_too(program: str, reason: str) -> None:
    result = run("echo", program, time_limit_s=3.0, is_real_time=True)
    assert reason in result.mistakes[0].sentence


def test_what_cannot_start_is_refused(tmp_path_factory: pytest.TempPathFactory) -> None:
    with pytest.raises(StartError, match="there is no program absent"):
        choose("absent", [])
    plain = tmp_path_factory.mktemp("plain") / "program"
    plain.write_text("#!/bin/sh\n")
    with pytest.raises(StartError, match="is not executable: type chmod"):
        choose(str(plain), [])
    plain.chmod(0o755)
    assert choose(str(plain), ["-x"]).real_time_command == (str(plain), "-x")
    assert choose("python3", [str(PROGRAMS / "echo.py")]).language == "python"
