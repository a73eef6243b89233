"""--seeds takes a count or ranges, in every command that has it."""

from collections.abc import Sequence
from pathlib import Path
from unittest import mock

import pytest
from click.testing import CliRunner, Result

from shoal.cli.main import shoal
from shoal.cli.seed_ranges import parse_seeds
from shoal.course.loading.load import find
from shoal.course.workplace import StudentLabFolder
from shoal.engines.simulator import engine  # noqa: F401 - if first imported under a mock, it would keep that mock
from tests.shoal.course.maelstrom.runs import PROGRAMS

SCENARIO = Path(__file__).parents[3] / "examples" / "partition.yaml"
MAELSTROM = f"maelstrom test -w echo --bin {PROGRAMS}/echo.py"
PLAYS_SEEDS = "shoal.cli.maelstrom_runs.MaelstromTest.play_seeds"
WITH_SEED = {
    f"sim {SCENARIO}": "shoal.engines.simulator.engine.explore",
    "incident run stale-dns": "shoal.cli.commands.incident.explore",
    MAELSTROM: PLAYS_SEEDS,
}
"""The commands that also have --seed, each with the function that gets its seeds."""


def run(line: str) -> Result:
    return CliRunner().invoke(shoal, line.split())


def arguments_of(function: str, line: str) -> tuple:
    with mock.patch(function, side_effect=SystemExit) as called:
        output = run(line).output
    assert called.called, output
    return called.call_args.args


@pytest.mark.parametrize(
    ("text", "seeds"),
    [("7", [7]), ("7-7", [7]), ("1-3", [1, 2, 3]), ("7, 3,20-22", [7, 3, 20, 21, 22]), ("5,4-6", [5, 4, 6])],
)
def test_seeds_keep_their_order_and_come_once(text: str, seeds: list[int]) -> None:
    assert list(parse_seeds(text)) == seeds


def test_only_a_bare_number_can_be_a_count() -> None:
    assert parse_seeds("3", count_from=10) == range(10, 13)
    assert parse_seeds("3-3", count_from=10) == range(3, 4)
    assert parse_seeds("1-10000000") == range(1, 10_000_001)


@pytest.mark.parametrize(
    ("text", "message"),
    [
        *(
            (text, "is no seed or range: write 20, 0-99")
            for text in ("", "x", "-1", "1-", "1,", "1-2-3", "1.5")
        ),
        ("9" * 5000, "is no seed or range"),
        ("9-1", "the smaller number comes first: write 1-9"),
        ("0", "write at least 1, or 0-0 for seed 0"),
        *((text, "at most 10,000,000 seeds") for text in ("10000001", "0-10000000", f"0-{10**30}")),
        ("1,2-2000000", "at most 1,000,000 seeds"),
    ],
    ids=lambda value: value[:20],
)
def test_a_bad_value_is_refused_with_what_to_write(text: str, message: str) -> None:
    with pytest.raises(ValueError, match=message):
        parse_seeds(text, count_from=0)


@pytest.mark.parametrize("command", WITH_SEED)
@pytest.mark.parametrize(
    ("options", "seeds"),
    [("--seeds 2", [0, 1]), ("--seed 5 --seeds 2", [5, 6]), ("--seeds 7,2-3", [7, 2, 3])],
)
def test_a_command_plays_these_seeds(command: str, options: str, seeds: list[int]) -> None:
    arguments = arguments_of(WITH_SEED[command], f"{command} {options}")
    assert [list(argument) for argument in arguments if isinstance(argument, Sequence) and argument] == [
        seeds
    ]


@pytest.mark.parametrize("command", WITH_SEED)
def test_seed_with_a_range_is_refused(command: str) -> None:
    result = run(f"{command} --seed 0 --seeds 1-3")
    assert result.exit_code == 2
    assert "--seeds 1-3 names the seeds already: leave out --seed" in result.output


@pytest.mark.parametrize("command", [*WITH_SEED, "lab verify 1", "grade 10 ."])
def test_a_bad_range_is_a_usage_error(command: str) -> None:
    result = run(f"{command} --seeds 3-1")
    assert result.exit_code == 2
    assert "Invalid value for '--seeds': \"3-1\" is empty" in result.output


def test_maelstrom_takes_them_as_test_count_and_plays_a_range_of_one() -> None:
    assert arguments_of(PLAYS_SEEDS, f"{MAELSTROM} --test-count 4-5")[0] == range(4, 6)
    assert arguments_of("shoal.cli.maelstrom_runs.play", f"{MAELSTROM} --seeds 4-4")[2] == 4


def test_lab_verify_counts_from_0() -> None:
    for text, seeds in (("2", [0, 1]), ("9,4", [9, 4])):
        arguments = arguments_of("shoal.cli.commands.lab.play_seeds", f"lab verify 1 --seeds {text}")
        assert list(arguments[1]) == seeds


def test_a_grade_always_includes_the_students_seed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    place = StudentLabFolder(tmp_path, find("10"), "ada", "")
    place.write_starter_files("python")
    monkeypatch.chdir(tmp_path)
    for text, more in (("2", (0, 1)), ("4-5", (4, 5))):
        (job,) = arguments_of("shoal.cli.commands.lab.grade", f"lab check --seeds {text}")
        assert job.seeds == (place.student_seed, *more)
    assert "at most 1,000 seeds" in run("lab check --seeds 1001").output
    classroom, _ = arguments_of(
        "shoal.cli.commands.grade._grade_submissions", "grade 10 . --seed 9 --seeds 4-5"
    )
    assert classroom.more_seeds == (9, 4, 5)


@pytest.mark.slow
@pytest.mark.long
def test_an_incident_is_played_with_all_seeds() -> None:
    result = run("incident run address-exhaustion --seeds 7,3")
    assert "Played 2 of 2 seeds. The last was 3:" in result.output
    assert "This is the incident." in result.output
    assert "use --seeds or --live, not both" in run("incident run stale-dns --live --seeds 2").output


@pytest.mark.slow
@pytest.mark.parametrize("options", ["--seeds 4,2", "--seed 3 --seeds 1"])
@pytest.mark.long
def test_reconvergence_suggests_the_same_seeds_again(options: str) -> None:
    assert (
        f"{SCENARIO} {options} --reconvergence --report"
        in run(f"sim {SCENARIO} {options} --reconvergence").output
    )
