"""shoal lab run and shoal lab replay: play a student's answer, and show what happens."""

from __future__ import annotations

import math
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

import click

from shoal.cli.grades import print_grade, reporting_errors
from shoal.cli.output import json_option, name_option, next_step, print_json
from shoal.cli.parameter_types import TIME
from shoal.suggestions import suggested

if TYPE_CHECKING:
    from shoal.course.workplace import Workplace
    from shoal.maelstrom.result import Result
    from shoal.maelstrom.run import Watch

LINES_SHOWN, LINES_DRAWN = 25, 1000
"""How many messages a replay shows in the terminal, and on its HTML page."""
seed_option = click.option("--seed", type=click.IntRange(min=0), help="Seed of the run.  [default: your own]")


@click.command("run")
@click.argument("run", required=False)
@seed_option
@click.option("--in-containers", is_flag=True, help="Run each node in a container of a live cluster.")
@name_option
@json_option
def run_answer(run: str | None, seed: int | None, in_containers: bool, name: str, as_json: bool) -> int:
    """Run your answer, and show what it prints.

    answer.sh runs in a new cluster, and is graded as your teacher will grade it. A program plays one RUN of
    its lab; by default the first.
    """

    from shoal.course.grading import grade
    from shoal.maelstrom.result import text_of
    from shoal.maelstrom.run import Watch

    def show(node: str, text: bytes) -> None:
        for line in text.decode(errors="replace").splitlines():
            click.echo(f"{node}| {line}", err=True)

    with reporting_errors():
        place = here()
        if place.lab.cluster is None:
            run, result = _play(place, run, seed, Watch(show), name if in_containers else "")
            if as_json:
                print_json(result.as_json())
            else:
                click.echo("\n".join(text_of(result, suggested(f"lab replay {run} --seed {result.seed}"))))
            return result.verdict.exit_code
        if run or seed is not None or in_containers:
            raise click.UsageError("RUN, --seed and --in-containers are for labs with a program")
        click.echo("Running answer.sh in a new cluster ...", err=True)
        found = grade(place.job(), partial(show, ""))
    print_grade(found, as_json=as_json)
    click.echo(
        "Hand in this folder." if found.passed else "Only the commands in answer.sh count here.", err=True
    )
    return found.verdict.exit_code


@click.command()
@click.argument("run", required=False)
@seed_option
@click.option("--until", type=TIME, help="Show the messages before this time.  [default: the first mistake]")
@json_option
def replay(run: str | None, seed: int | None, until: float | None, as_json: bool) -> None:
    """Play a run of your program again, and draw its messages.

    \b
    shoal lab replay partition --seed 412
    shoal lab replay partition --until 3.5s
    """
    import msgspec

    from shoal.course.replay import NodeMessages, replay_page
    from shoal.maelstrom.run import Watch
    from shoal.report.messages import text_of

    log = NodeMessages()
    with reporting_errors("playing"):
        place = here()
        if place.lab.cluster is not None:
            raise click.UsageError(
                f'this lab has no program: "{suggested("trace --help")}" shows how to follow packets'
            )
        run, result = _play(place, run, seed, Watch(messages=log.watch), "")
        if until is None:
            until = min((one.at or math.inf for one in result.mistakes), default=math.inf)
        undecided = [f"undecided: {reason}" for reason in result.undecided]
        verdict = (
            "\n".join([*(one.sentence for one in result.mistakes), *undecided])
            or "The judge finds no wrong answer in this run."
        )
        lanes, rows = log.rows(result, until, LINES_DRAWN)
        drawn = replay_page(
            log, result, until, [*text_of(lanes, rows)], suggested(f"lab replay {run} --seed {result.seed}")
        )
        Path("replay.html").write_text(drawn, "utf-8")
    if as_json:
        shown = {"mistakes": result.as_json()["mistakes"], "events": msgspec.to_builtins(rows)}
        print_json({**result.verdict.as_json(), **shown})
        return
    click.echo("\n".join([*text_of(*log.rows(result, until, LINES_SHOWN)), "", verdict]))
    next_step("xdg-open replay.html", "it plays the run; --until shows earlier messages here")


def here() -> Workplace:
    from shoal.course.workplace import Workplace

    return Workplace.of(Path())


def _play(
    place: Workplace, run: str | None, seed: int | None, watch: Watch, cluster: str
) -> tuple[str, Result]:
    """Play one of the lab's runs with the student's program; return the run's name and result."""
    from msgspec.structs import replace

    from shoal.course.program_checks import play_run
    from shoal.course.student_program import choice_of, limits_here
    from shoal.course.students import PROGRAMS

    seed = place.seed if seed is None else seed
    runs = place.file.lab(seed).runs
    run = run or next(iter(runs))
    if run not in runs:
        raise click.UsageError(f'this lab has no run "{run}": choose from {", ".join(runs)}')
    with place.program() as program:
        if program is None:
            raise click.UsageError(f"this folder has no program: write one of {', '.join(PROGRAMS)}")
        jail = None if cluster else limits_here()
        result = play_run(runs[run], choice_of(program), seed, jail, watch, cluster)
    return run, replace(result, title=f"{run}, seed {seed}")
