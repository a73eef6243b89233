"""`shoal lab run` and `shoal lab replay`: run a student's solution to a lab, and show what happens."""

import dataclasses
import shlex
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import Any

import click
lazy import msgspec
lazy from msgspec.structs import replace

from shoal.cli.grades import convert_lab_errors, print_grade
from shoal.cli.image_replays import replay_check_of_image
from shoal.cli.output import json_option, name_option, print_json, print_next_step
from shoal.cli.parameter_types import TIME
from shoal.cli.search_options import create_driver
from shoal.cli.terminal import set_status_line
from shoal.course.maelstrom.programs.invocation import ProgramInvocation
from shoal.course.maelstrom.schedules.schedule import parse_schedule
from shoal.course.maelstrom.settings import TIME_LIMIT_S_MAX, Settings
from shoal.course.maelstrom.steps import search_step_of
from shoal.system.advice.suggestions import suggested_command
lazy from shoal.course.checks.program_checks import (
    config_and_seed_for_repetition,
    maelstrom_settings_of,
    run_student_program_with_settings,
)
lazy from shoal.course.checks.student_program import jail_limits
lazy from shoal.course.generated_files import write_generated_files
lazy from shoal.course.grading import grade
lazy from shoal.course.maelstrom.diagram import RunSequenceDiagram
lazy from shoal.course.maelstrom.page import maelstrom_report_html
lazy from shoal.course.maelstrom.real_time_gaps import dropped_in_real_time
lazy from shoal.course.maelstrom.result import Result, report_lines
lazy from shoal.course.maelstrom.run import MaelstromRunCallbacks
lazy from shoal.course.maelstrom.seed_player import MaelstromPlayer
lazy from shoal.course.maelstrom.shrink import Play
lazy from shoal.course.students import PROGRAMS
lazy from shoal.course.workplace import StudentLabFolder
lazy from shoal.engines.search.driver import SearchRequest
lazy from shoal.scenario.results.gaps import verdict_despite
lazy from shoal.system.advice.borrowed_packages import describe_borrowed_packages

type _Play = Play  # named directly in a dataclass, it would be imported at once

EVENTS_MAX = 1000
"""The maximum number of messages in the JSON output of a replay."""
seed_option = click.option(
    "--seed", type=click.IntRange(min=0), help="Seed of the run.  [default: your personal seed]"
)


@click.command("run")
@click.argument("run", required=False)
@seed_option
@click.option("--in-containers", is_flag=True, help="Run each node in a container of a live cluster.")
@click.option(
    "--build-kernel",
    is_flag=True,
    help="Build the guest kernel if answer.sh needs a second run with real programs. That takes 15 to 20 CPU "
    "minutes on a slow machine, once.",
)
@name_option
@json_option
def run_answer(
    run: str | None,
    seed: int | None,
    in_containers: bool,
    name: str,
    as_json: bool,
    build_kernel: bool = False,
) -> int:
    """Run your answer, and show what it prints.

    answer.sh runs in a new cluster, and is graded as your teacher will grade it. So is a Dockerfile, with
    the output of its build and of the lab's tests. If your answer is a program, RUN selects which of the
    lab's runs to play. The default is the first run.
    """

    def show(node: str, text: bytes) -> None:
        for line in text.decode(errors="replace").splitlines():
            click.echo(f"{node}| {line}", err=True)

    with convert_lab_errors():
        place = lab_folder_to_run()
        kind = place.parsed_lab.answer_kind
        if kind == "program":
            if build_kernel:
                raise click.UsageError("a program runs without the guest kernel: leave out --build-kernel")
            with _prepare_run(place, run, seed, name if in_containers else "") as chosen:
                result = chosen.play(chosen.settings, chosen.seed, MaelstromRunCallbacks(show))
            if as_json:
                print_json(result.as_json())
            else:
                click.echo("\n".join(report_lines(result, suggested_command(chosen.words))))
            return result.verdict.exit_code
        if run or seed is not None or in_containers:
            raise click.UsageError("RUN, --seed and --in-containers are for labs with a program")
        action = "Building your image" if kind == "image" else "Running answer.sh"
        click.echo(f"{action} in a new cluster ...", err=True)
        answer_grade = grade(place.create_grading_job(builds_kernel=build_kernel), partial(show, ""))
    print_grade(answer_grade, as_json=as_json)
    if answer_grade.passed:
        click.echo("Hand in this folder.", err=True)
    elif kind == "commands":
        click.echo("Only the commands in answer.sh count here.", err=True)
    return answer_grade.verdict.exit_code


@click.command()
@click.argument("run", required=False)
@seed_option
@click.option(
    "--try",
    "number",
    type=click.IntRange(min=1),
    default=1,
    help="Number of the try to replay, if the lab plays this run several times.",
)
@click.option(
    "--schedule", metavar="FAULTS", help="Faults of a search to replay, as a failed check names them."
)
@click.option("--until", type=TIME, help="Show the messages before this time.  [default: the first mistake]")
@click.option(
    "--shrink/--no-shrink",
    default=None,
    help="Look for a smaller failing run.  This is the default unless you give --until, --json, "
    "--time-limit, --rate, --nemesis or --nemesis-interval.",
)
@click.option(
    "--time-limit",
    type=click.FloatRange(0.01, TIME_LIMIT_S_MAX),
    help="Duration of the workload, in seconds.",
)
@click.option("--rate", type=click.FloatRange(0.01, 1000), help="Requests per second of the workload.")
@click.option("--nemesis", metavar="LIST", help="Comma-separated kinds of random fault to keep.")
@click.option(
    "--nemesis-interval",
    type=click.FloatRange(0.01, TIME_LIMIT_S_MAX),
    help="Mean time until a random fault starts or ends, in seconds.",
)
@json_option
def replay(
    run: str | None,
    seed: int | None,
    number: int,
    until: float | None,
    shrink: bool | None,
    as_json: bool,
    **sizes: Any,
) -> None:
    """Play a run of your program again, shrink it if it fails, and draw what led to the failure.

    If your answer is a Dockerfile, RUN is the number of a check, and only --seed and --try apply.

    \b
    shoal lab replay partition --seed 412
    shoal lab replay partition --until 3.5s
    """
    given = {f"--{name.replace('_', '-')}": str(value) for name, value in sizes.items() if value is not None}
    interrupt = None
    with convert_lab_errors("playing"):
        if (place := lab_folder_to_run()).parsed_lab.submission:
            if given or until is not None or shrink is not None:
                raise click.UsageError("this lab is answered with a Dockerfile: give only --seed and --try")
            replay_check_of_image(place, run, seed, number, as_json=as_json)
            return
        if place.parsed_lab.cluster is not None:
            raise click.UsageError(
                f'this lab has no program: "{suggested_command("trace --help")}" shows how to follow packets'
            )
        with _prepare_run(place, run, seed, "", number) as chosen:
            settings = _apply_schedule(_apply_workload_options(chosen.settings, sizes), sizes["schedule"])
            if shrink is None:
                shrink = not (given or as_json or until is not None)

            def command_for(_seed: int, changed: Mapping[str, str]) -> str:
                options = {**given, **changed}
                return suggested_command(" ".join([chosen.words, *map(shlex.join, options.items())]))

            player = MaelstromPlayer(settings, chosen.program, chosen.play, command_for, set_status_line)
            request = SearchRequest([chosen.seed], shrinks=shrink and bool(settings.time_limit_s))
            driver = create_driver(player, request, err=True)
            try:
                driver.run()
            except KeyboardInterrupt as error:
                if driver.worst is None:
                    raise
                interrupt = error  # it has ended the shrinking, so the whole run is shown
        shown = player.as_shown(driver.run_to_report(is_interrupted=False), driver.smaller)
        result, diagram = shown.played.result, RunSequenceDiagram(shown.settings, shown.played, until)
        again = player.replay_command(result, shown.changed)
        hint = " --no-shrink shows the whole run." if shown.changed else ""
        notes = [shown.sentence + hint] if shown.sentence else []
        page = maelstrom_report_html(result, diagram, again, notes)
        for kept in write_generated_files(Path(), {"replay.html": page.encode()}):
            click.echo(f"Your version of replay.html is now {kept}.", err=True)
    if as_json:
        print_json({**result.verdict.as_json(), **_replay_result_as_json(result, diagram), "again": again})
    else:
        if notes and (given or shown.changed):
            notes.append(f"Play it again: {again}")
        _print_replay(result, diagram, notes)
    if interrupt:
        raise interrupt


def _print_replay(result: Result, diagram: RunSequenceDiagram, notes: list[str]) -> None:
    undecided = [f"undecided: {reason}" for reason in result.undecided]
    verdict = [*(mistake.sentence for mistake in result.mistakes), *undecided]
    click.echo(
        "\n".join(
            [*diagram.terminal_lines(), "", *(verdict or ["The judge finds no wrong answer in this run."])]
        )
    )
    if notes:
        click.echo("\n".join(["", *notes]))
    print_next_step("xdg-open replay.html", "it has the other lines too; --until shows earlier ones here")


def _apply_workload_options(settings: Settings, sizes: dict[str, Any]) -> Settings:
    """Return the settings with --time-limit, --rate and the --nemesis options applied. Raises UsageError."""
    fields = {"time_limit_s": "time_limit", "rate": "rate", "fault_interval_s": "nemesis_interval"}
    changes = {field: sizes[option] for field, option in fields.items() if sizes[option] is not None}
    if sizes["nemesis"] is not None:
        changes["faults"] = tuple(filter(None, sizes["nemesis"].split(",")))
        if unknown := [kind for kind in changes["faults"] if kind not in settings.faults]:
            has = ", ".join(settings.faults) or "none"
            raise click.UsageError(f'this run has no random fault "{unknown[0]}": it has {has}')
    if changes and not settings.time_limit_s:
        raise click.UsageError("this run is only a script: leave out the options for a workload")
    return dataclasses.replace(settings, **changes)


def _apply_schedule(settings: Settings, text: str | None) -> Settings:
    """Return the settings with --schedule applied. Raises UsageError."""
    if text is None:
        return settings
    if search_step_of(settings.script) is None:
        raise click.UsageError("this run has no search: leave out --schedule")
    try:
        return dataclasses.replace(settings, schedule=parse_schedule(text))
    except ValueError as error:
        raise click.UsageError(f"--schedule: {error}") from None


def _replay_result_as_json(result: Result, diagram: RunSequenceDiagram) -> dict[str, Any]:
    return {
        "mistakes": result.as_json()["mistakes"],
        "events": msgspec.to_builtins([row for row, _ in diagram.event_rows(EVENTS_MAX)]),
        "excerpt": msgspec.to_builtins([line.as_terminal_row() for line in diagram.most_relevant_lines]),
    }


def lab_folder_to_run() -> StudentLabFolder:
    """Return the current lab folder, and warn if its programs would get packages of Shoal."""
    place = current_lab_folder()
    if place.parsed_lab.submission:
        return place
    remedy = "the grader installs no packages, so ask your teacher before you rely on that"
    if warning := describe_borrowed_packages((), [place.folder], remedy):
        click.echo(f"Warning: {warning}", err=True)
    return place


def current_lab_folder() -> StudentLabFolder:
    return StudentLabFolder.from_folder(Path())


@dataclasses.dataclass(frozen=True, slots=True)
class PreparedLabRun:
    """Everything needed to run a student's program through one of a lab's test runs."""

    words: str
    """The arguments of the `shoal` command that replays this run."""
    settings: Settings
    seed: int
    """The seed with which this run is played."""
    program: ProgramInvocation
    play: _Play


@contextmanager
def _prepare_run(
    place: StudentLabFolder, name: str | None, seed: int | None, cluster: str, number: int = 1
) -> Iterator[PreparedLabRun]:
    """Prepare the student's program for the lab's test run called ``name``, and yield a PreparedLabRun.

    ``name`` defaults to the lab's first run, and ``seed`` to the student's own seed. For a run that the lab
    repeats, ``number`` selects the repetition, starting at 1.
    """
    seed = place.student_seed if seed is None else seed
    runs = place.lab_file.parse_with_seed(seed).runs
    name = name or next(iter(runs))
    if name not in runs:
        raise click.UsageError(f'this lab has no run "{name}": choose from {", ".join(runs)}')
    if number > runs[name].tries:
        raise click.UsageError(f'the run "{name}" has no try {number}: its last is {runs[name].tries}')
    run, try_seed = config_and_seed_for_repetition(runs[name], seed, number)
    title = f"{name}, seed {seed}"
    words = f"lab replay {name} --seed {seed}"
    if number > 1:
        title += f", try {number}"
        words += f" --try {number}"
    settings = maelstrom_settings_of(run, None if cluster else jail_limits(), cluster)
    with place.prepare_program() as choice:
        if choice is None:
            raise click.UsageError(f"this folder has no program: write one of {', '.join(PROGRAMS)}")

        def play(settings: Settings, seed: int, watch: MaelstromRunCallbacks) -> Result:
            result = run_student_program_with_settings(run, settings, choice, seed, watch)
            gaps = () if choice.language else dropped_in_real_time(settings)
            return replace(result, title=title, verdict=verdict_despite(gaps, result.verdict))

        yield PreparedLabRun(words, settings, try_seed, choice, play)
