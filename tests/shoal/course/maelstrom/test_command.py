"""`shoal maelstrom test` takes the options of Maelstrom, and says how to play a run again."""

import json
import os
import signal
import subprocess
import sys

import click
import pytest
from click.testing import CliRunner

from shoal.cli.main import shoal
from tests.shoal.course.maelstrom.runs import PROGRAMS


def typed(line: str) -> tuple[int, str]:
    """Return the exit code and what is printed."""
    words = ["maelstrom", "test", *line.format(here=PROGRAMS).split()]
    done = CliRunner().invoke(shoal, words, standalone_mode=False)
    if isinstance(done.exception, click.ClickException):
        return done.exception.exit_code, done.exception.format_message()
    return done.return_value, done.output


@pytest.mark.long
def test_a_line_of_a_course_works(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(PROGRAMS)
    code, output = typed(
        "-w broadcast --bin ./gossip.py --node-count 4 --time-limit 4 --rate 20 --latency 100 "
        "--topology tree4 --nemesis partition --concurrency 2n --availability total --log-stderr"
    )
    assert code == 0, output
    assert output.startswith("broadcast, 4 nodes, seed 0: passed\n")
    assert "until all reads show a value" in output
    assert "virtual: the same seed gives the same run" in output


def test_the_path_of_maelstrom_can_stay_in_the_line() -> None:
    words = ["./maelstrom/maelstrom", "test", "-w", "echo", "--bin", str(PROGRAMS / "echo.py")]
    done = CliRunner().invoke(shoal, [*words, "--node-count", "1", "--time-limit", "1"])
    assert done.output.startswith("echo, 1 node, seed 0: passed\n")


def test_an_option_with_long_dashes_is_refused() -> None:
    code, message = typed("-w echo --bin {here}/echo.py \N{EN DASH}-nemesis partition")
    assert code == 2
    assert message.endswith('begins with a long dash, as on some web pages: type "--nemesis"')


@pytest.mark.long
def test_a_failed_run_says_how_to_play_it_again() -> None:
    code, output = typed("-w echo --bin {here}/echo.py --time-limit 2 --seeds 2 --seed=5 -- shout")
    assert code == 1
    assert "wrong echo: " in output
    again = output.split("maelstrom test ")[1].splitlines()[0]
    assert again == f"--seed 5 -w echo --bin {PROGRAMS}/echo.py --time-limit 2 -- shout"
    assert "wrong echo: " in typed(again)[1]


@pytest.mark.parametrize("ending", [signal.SIGINT, signal.SIGTERM])
@pytest.mark.long
def test_an_interrupted_run_leaves_one_line_and_no_process(ending: signal.Signals) -> None:
    words = ["maelstrom", "test", "-w", "echo", "--time-limit", "80000", "--log-net-send", "--bin"]
    command = [sys.executable, "-m", "shoal", *words, str(PROGRAMS / "echo.py")]
    with subprocess.Popen(command, stderr=subprocess.PIPE, text=True, start_new_session=True) as process:
        assert process.stderr is not None
        assert process.stderr.readline().startswith('send {"src":"c0"')
        os.killpg(process.pid, ending)
        lines = [line.strip() for line in process.stderr if not line.startswith("send ")]
    assert process.returncode == 130
    assert [line for line in lines if line] == ["shoal: interrupted"]


@pytest.mark.long
def test_too_few_answers_fail_the_run() -> None:
    code, output = typed(
        "-w echo --bin {here}/echo.py --time-limit 20 --nemesis crash --nemesis-interval 1 --availability 1 "
        "--json"
    )
    assert code == 1
    result = json.loads(output)
    assert result["mistakes"][0]["kind"] == "not available"
    assert result["passed"] is False


@pytest.mark.parametrize(
    ("line", "error"),
    [
        ("--bin {here}/echo.py --nemesis kill,fire", "'fire' is not one of partition, one-way"),
        ("--bin {here}/echo.py --speed 3", "No such option"),
        ("--bin {here}/echo.py --concurrency 0n", "'0n' is neither a number"),
        ("--bin {here}/echo.py --availability 2", "'2' is neither total nor a number from 0 to 1"),
        ("--bin {here}/echo.py --concurrency 10000", "write at most 9999"),
        ("--bin {here}/echo.py --nodes n1,n1", "node names must be unique"),
        ("--bin {here}/absent", "there is no program"),
        ("--bin /bin/cat --clock virtual", "cannot run on virtual time"),
        ("--bin {here}/echo.py --name other", "needs --in-containers"),
        ("--bin {here}/echo.py --in-containers --latency 9", 'type "shoal chaos delay 50ms"'),
        ("--bin {here}/echo.py --in-containers --clock virtual", "run in real time"),
        ("--bin {here}/echo.py --in-containers --name absent", 'cluster "absent" is not running'),
    ],
)
def test_what_is_wrong_is_refused(line: str, error: str) -> None:
    code, output = typed(line)
    assert code == 2
    assert error in output
