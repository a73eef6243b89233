"""shoal grade: grades the lab submissions of a class."""

import shlex
import time
from pathlib import Path
from typing import Any

import click

from shoal.cli.grades import GRADE_SEEDS_MAX, convert_lab_errors
from shoal.cli.output import dask_options, json_option, print_json, print_next_step
from shoal.cli.search_options import parse_seeds_option
from shoal.cli.terminal import set_status_line
lazy from shoal.course.loading.load import find, load
lazy from shoal.course.teacher import formats, pages
lazy from shoal.course.teacher.autograder import write_autograder
lazy from shoal.course.teacher.classroom import ClassGrader, describe_skipped_file
lazy from shoal.course.teacher.exports import find_submissions
lazy from shoal.engines.search.pools.dask_pool import dask_executor
lazy from shoal.judge.values import counted

MISTAKES_SHOWN = 3


@click.command()
@click.argument("lab")
@click.argument("submissions", required=False, type=click.Path(exists=True, file_okay=False, path_type=Path))
@click.option(
    "--out",
    type=click.Path(file_okay=False, path_type=Path),
    default="grades",
    show_default=True,
    help="Folder for the grades.",
)
@click.option("--course", default="", help="The code that students gave to `shoal lab start --course`.")
@click.option(
    "--seed",
    "more_seeds",
    type=click.IntRange(min=0),
    multiple=True,
    help="Programs and images must also pass with this seed. Can be repeated.",
)
@click.option(
    "--seeds",
    metavar="COUNT|RANGES",
    help="They must also pass with these seeds. Give a count (starting at 0), or ranges such as 1-20 or"
    " 3,7,20-25.",
)
@click.option("--any-name", is_flag=True, help="Accept any name that a student gave to `lab start --as`.")
@click.option(
    "--time-limit",
    "time_limit_s",
    type=click.FloatRange(1, 3600),
    default=60,
    show_default=True,
    help="Time limit for answer.sh, in real seconds. A whole submission may take five times as long per "
    "seed.",
)
@click.option(
    "--trust", "trusts", is_flag=True, help="Grade without jails if this machine does not allow them."
)
@click.option(
    "--jobs",
    type=click.IntRange(1, 1024),
    help="Number of submissions to grade in parallel.  [default: one per CPU]",
)
@dask_options
@click.option(
    "--autograder",
    type=click.Path(dir_okay=False, path_type=Path),
    help="Write an autograder zip file for Gradescope instead of grading.",
)
@json_option
def command(lab: str, submissions: Path | None, autograder: Path | None, **options: Any) -> None:
    """Grade the submissions of a class, each isolated in jails (namespace sandboxes).

    SUBMISSIONS has a folder or an archive for each student, or is an unpacked export of Moodle, Canvas or
    Gradescope. When run again, the command grades only new and changed submissions, and keeps your edits.

    \b
    shoal grade 2 submissions/ --out grades/
    shoal grade 14 submissions/ --seed 4711 --seed 815
    shoal grade ./my-lab submissions/ --on tls://scheduler:8786
    shoal grade 2 --autograder autograder.zip
    """
    if (submissions is None) == (autograder is None):
        raise click.UsageError("name either the folder with the submissions, or --autograder FILE")
    if (seeds := options.pop("seeds")) is not None:
        options["more_seeds"] += tuple(parse_seeds_option(seeds, 0, limit=GRADE_SEEDS_MAX))
    run_options = {key: options.pop(key) for key in ("jobs", "on", "insecure", "as_json")}
    with convert_lab_errors():
        classroom = ClassGrader(load(source := find(lab)), **options)
        if classroom.file.parse_with_seed(0).needs_real_programs:
            private_paths = (autograder,) if autograder else (submissions, classroom.out)
            for path in private_paths:
                if path and path.resolve().is_relative_to(source.resolve()):
                    raise click.UsageError(
                        f"the lab's folder reaches each submission's guest: move {path} out of it"
                    )
        if classroom.file.parse_with_seed(0).answer_kind == "commands" and classroom.more_seeds:
            raise click.UsageError("answer.sh works only with its student's seed: leave out --seed, --seeds")
        if autograder is not None:
            if kept := write_autograder(classroom.file, _autograder_arguments(classroom), autograder):
                click.echo(f"Your earlier {autograder} is now {kept}.", err=True)
            click.echo(f'Upload {autograder} in Gradescope, under "Configure Autograder".', err=True)
        elif submissions is not None:
            _grade_submissions(classroom, submissions, **run_options)


def _autograder_arguments(classroom: ClassGrader) -> list[str]:
    flags = {"--any-name": classroom.any_name, "--trust": classroom.trusts}
    return [
        f"--course={classroom.course}",
        f"--time-limit={classroom.time_limit_s:g}",
        *(f"--seed={seed}" for seed in classroom.more_seeds),
        *(flag for flag, is_set in flags.items() if is_set),
    ]


def _grade_submissions(
    classroom: ClassGrader, folder: Path, *, jobs: int | None, on: str, insecure: bool, as_json: bool
) -> None:
    if folder.resolve() in (classroom.out.resolve(), classroom.out.resolve().parent):
        raise click.UsageError(f"{classroom.out} would look like a submission: choose --out outside {folder}")
    submissions, strays = find_submissions(folder)
    for name in strays:
        click.echo(describe_skipped_file(name), err=True)
    if not submissions:
        raise click.UsageError(
            f"{folder} has no submissions: it needs a folder or an archive for each student"
        )
    grades, new, begun = {}, 0, time.monotonic()
    try:
        set_status_line(
            f"waiting for the workers of {on}" if on else f"grading {len(submissions)} submissions"
        )
        with dask_executor(on, insecure=insecure) as machines:
            for name, grade, is_new in classroom.grade_all(submissions, jobs or 0, machines):
                grades[name], new = grade, new + is_new
                set_status_line(f"{len(grades)} of {len(submissions)} submissions are graded")
    finally:
        set_status_line("")
    grades = dict(sorted(grades.items()))
    remarks = classroom.write_class_summary(grades, submissions, strays)
    unchanged = f"; {len(grades) - new} had not changed" if len(grades) > new else ""
    click.echo(
        f"Graded {counted(new, 'submission')} in {time.monotonic() - begun:.0f} s{unchanged}.", err=True
    )
    if as_json:
        print_json(
            {
                "grades": {name: formats.grade_as_dict(grade) for name, grade in grades.items()},
                "remarks": remarks,
            }
        )
        return
    click.echo(pages.summarize_class(list(grades.values())))
    mistakes = pages.commonest_mistakes(list(grades.values()))[:MISTAKES_SHOWN]
    for title, lines in (("The commonest mistakes:", mistakes), ("Please look at these yourself:", remarks)):
        if lines:
            click.echo("\n  ".join([title, *lines]))
    print_next_step(
        f"xdg-open {shlex.quote(str(classroom.out / 'index.html'))}", "grades.csv is in the same folder"
    )
