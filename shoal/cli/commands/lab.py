"""shoal lab: starts, checks and replays labs for students, and verifies them for teachers."""

import getpass
import os
import shlex
import shutil
import sys
from functools import partial
from pathlib import Path
from typing import Any

import click
from click.core import ParameterSource
from msgspec.structs import asdict, astuple

from shoal.cli.grades import GRADE_SEEDS_MAX, convert_lab_errors, print_grade
from shoal.cli.lab_runs import current_lab_folder, lab_folder_to_run, replay, run_answer
from shoal.cli.output import CommandGroup, json_option, name_option, print_json, print_next_step, print_table
from shoal.cli.search_options import parse_seeds_option
from shoal.cli.terminal import print_progress, set_status_line
from shoal.cluster.directories import cluster_directory_path
from shoal.course.students import LANGUAGES, STUDENT
from shoal.system.advice.seen import remember_advice_in
from shoal.system.advice.suggestions import CLUSTER_VARIABLE, docker_env_command, suggested_command
from shoal.system.machine.installation import manual_page
lazy from shoal.cli.in_container import compose_hosts
lazy from shoal.cluster.lifecycle import delete
lazy from shoal.cluster.record import NAME, ClusterError
lazy from shoal.cluster.record import load as load_cluster
lazy from shoal.course.grading import grade
lazy from shoal.course.lab_clusters import choose_cluster, is_lab_cluster
lazy from shoal.course.listing import LabSummary, lab_summaries
lazy from shoal.course.loading.load import LABS, find, load
lazy from shoal.course.shell import find_docker
lazy from shoal.course.teacher.verify import SOLUTION, untested_checks, verify, wrong_answers
lazy from shoal.course.workplace import TEXT, StudentLabFolder
lazy from shoal.engines.search.pools.process_pool import play_seeds
lazy from shoal.judge.values import counted

TEMPLATES = {"commands": "template", "program": "template-program", "image": "template-image"}
"""The folder in labs/ for each kind of lab."""


@click.group(cls=CommandGroup)
def command() -> None:
    """Do the labs of a course, from bridges to Raft.

    \b
    shoal lab list
    shoal lab start 1 --as "Ada Lovelace"
    shoal lab check
    """


@command.command("list")
@json_option
def list_labs(as_json: bool) -> None:
    """Show the labs that come with Shoal, in the recommended order."""
    with convert_lab_errors():
        summaries = lab_summaries()
    if as_json:
        print_json([asdict(summary) for summary in summaries])
        return
    columns = [field.upper() for field in LabSummary.__struct_fields__]
    print_table(columns, [astuple(summary) for summary in summaries], gap=2)
    print_next_step(
        suggested_command('lab start 1 --as "YOUR NAME"', os.environ.get("SHOAL_CLUSTER") or "default")
    )


@command.command()
@click.argument("lab", required=False)
@click.option("--as", "student", help="Your name, as registered in your course.  [default: your user name]")
@click.option("--course", default="", help="Course code, if your teacher gave you one.")
@click.option(
    "--language",
    type=click.Choice(LANGUAGES),
    default="python",
    show_default=True,
    help="Language of your program.",
)
@click.option("--live", is_flag=True, help="Use a live cluster, with real programs and real time.")
@name_option
@json_option
def start(lab: str | None, student: str | None, course: str, name: str, **options: Any) -> None:
    """Create a folder with the text of a lab, and start its cluster.

    Names and addresses in the lab are derived from your name. Without LAB, the lab in this folder starts
    again. Your files stay, and so does each cluster in which you have built something: a stopped one is
    resumed, and another lab gets one beside it. In the folder, all commands use the lab's cluster.

    \b
    shoal lab start 1 --as "Ada Lovelace"
    shoal lab start 10 --language javascript
    shoal lab start ./lab-of-my-teacher
    """
    with convert_lab_errors("preparing the lab"):
        if lab is None:
            if student or course:
                raise click.UsageError("--as and --course need the number of a lab")
            place = current_lab_folder()
        else:
            source, beside = find(lab), Path()
            if Path(STUDENT).exists():  # inside a lab: create the next one beside it, for the same student
                student, course, beside = (
                    student or current_lab_folder().student,
                    course or current_lab_folder().course,
                    Path(".."),
                )
            place = StudentLabFolder(
                beside / f"lab-{source.name}", source, student or getpass.getuser(), course
            )
        has_cluster = place.parsed_lab.cluster is not None
        if options["live"] and not has_cluster:
            raise click.UsageError(
                "this lab is answered with a program, and has no cluster: leave out --live"
            )
        is_chosen = (
            click.get_current_context().get_parameter_source("language") is ParameterSource.COMMANDLINE
        )
        if has_cluster:
            name = _choose_cluster(place, name)
            _check_name_is_free_for_lab(name)
        if warning := place.write_starter_files(options["language"] if is_chosen else None, name):
            click.echo(f"Warning: {warning}.", err=True)
        if has_cluster:
            find_docker()
            _make_room_in_console(name)
            _start_or_resume_cluster(place, name, is_live=options["live"])
    if options["as_json"]:
        print_json(
            {"folder": str(place.folder.resolve()), "student": place.student, "seed": place.student_seed}
        )
        return
    click.echo(f'The lab "{place.parsed_lab.title}" is ready for {place.student}.', err=True)
    steps = [f"cd {shlex.quote(str(place.folder))}"] if lab else []
    if has_cluster and (os.environ.get(CLUSTER_VARIABLE) or name) != name:
        steps.append(f"unset {CLUSTER_VARIABLE}")
    if has_cluster:
        steps.append(docker_env_command("node-1", name))
    print_next_step(" && ".join([*steps, f"cat {TEXT}"]))


def _choose_cluster(place: StudentLabFolder, name: str) -> str:
    """Return the name of the lab's cluster. Unless the user has chosen it, avoid one that has other work."""
    names = [name]
    if click.get_current_context().get_parameter_source("name") is ParameterSource.DEFAULT:
        further = [place.recorded_cluster or "", f"lab-{place.source.name}", f"lab-{place.student_seed}"]
        names += filter(NAME.fullmatch, further)
    chosen = choose_cluster(names, place.student_seed)
    if chosen not in (name, place.recorded_cluster):
        click.echo(
            f'This lab gets the cluster "{chosen}", because "{name}" has your earlier work. When you no '
            f'longer need that, delete it with "{suggested_command(f"down --name {name}")}".',
            err=True,
        )
    return chosen


def _check_name_is_free_for_lab(name: str) -> None:
    """Raise ClusterError if the user's own cluster has this name."""
    if (cluster := load_cluster(name)) and not (is_lab_cluster(name) or compose_hosts.is_connected(name)):
        state = "stopped" if cluster.is_stopped else "already running"
        raise ClusterError(
            f'cluster "{name}" is {state}, and belongs to no lab: '
            'give labs another cluster with "export SHOAL_CLUSTER=lab", or delete this cluster and its '
            f'volumes with "{suggested_command("down", name)}"'
        )


def _start_or_resume_cluster(place: StudentLabFolder, name: str, *, is_live: bool) -> None:
    anew = f'For a new one, first delete it with "{suggested_command(f"down --name {name}")}".'
    if place.resume_cluster(name, is_live=is_live):
        click.echo(f"Resumed the lab's cluster with your work. {anew}", err=True)
    elif place.keeps_running_cluster(name, is_live=is_live):
        click.echo(f"The lab's cluster runs already, and keeps your work. {anew}", err=True)
    else:
        place.start_cluster(name, is_live=is_live, log=partial(click.echo, err=True))
    remember_advice_in(cluster_directory_path(name))


def _make_room_in_console(name: str) -> None:
    """Disconnect from the hosts of Docker Compose if they have this name: a lab needs new hosts."""
    if compose_hosts.is_connected(name):
        delete(name)
        back = f"{suggested_command('down')} && {suggested_command('up -d')}"
        click.echo(f'The lab has hosts of its own. "{back}" returns to those of Docker Compose.', err=True)


@command.command()
@click.option(
    "--seeds",
    metavar="COUNT|RANGES",
    help="Check your program or image with these seeds, beside your own. Give a count (starting at 0), or "
    "ranges such as 1-20 or 3,7,20-25.",
)
@name_option
@json_option
def check(seeds: str | None, name: str, as_json: bool) -> int:
    """Check your cluster, program or image, and explain each lost point.

    Exit code 0: you have all points. 1: a check fails. 3: no check fails, but a check is undecided.
    """
    with convert_lab_errors("checking"):
        place = lab_folder_to_run()
        has_cluster = place.parsed_lab.answer_kind == "commands"
        further = () if seeds is None else parse_seeds_option(seeds, 0, limit=GRADE_SEEDS_MAX)
        chosen = dict.fromkeys([place.student_seed, *further])
        if has_cluster and len(chosen) > 1:
            raise click.UsageError("answer.sh works only with your own seed: leave out --seeds")
        progress = set_status_line if as_json else print_progress
        result = (
            place.grade_student_cluster(name)
            if has_cluster
            else grade(place.create_grading_job(*chosen), progress=progress)
        )
    print_grade(result, as_json=as_json)
    if not result.passed:
        if result.verdict.findings and place.parsed_lab.hints:
            print_next_step(suggested_command("lab hint"))
    elif has_cluster:
        print_next_step(suggested_command("lab run", name), "it grades answer.sh, as your teacher does")
    else:
        click.echo("Hand in this folder.", err=True)
    return result.verdict.exit_code


@command.command()
@click.argument("level", type=click.IntRange(min=1), default=1)
@json_option
def hint(level: int, as_json: bool) -> None:
    """Show a hint. Level 1 says where to look, level 3 names the idea. Hints cost nothing."""
    with convert_lab_errors():
        hints = current_lab_folder().parsed_lab.hints
    if level > len(hints):
        raise click.UsageError(f"this lab has {len(hints)} hints")
    if as_json:
        print_json({"level": level, "levels": len(hints), "hint": hints[level - 1]})
        return
    click.echo(click.wrap_text(hints[level - 1]))
    if level < len(hints):
        print_next_step(suggested_command(f"lab hint {level + 1}"), "if you need more")


@command.command()
@click.argument("folder", type=click.Path(path_type=Path))
@click.option("--like", default="", help="Start from a copy of this lab instead of the template.")
@click.option(
    "--kind",
    type=click.Choice(tuple(TEMPLATES)),
    help="How students answer.  [default: ask if run in a terminal, otherwise commands]",
)
def new(folder: Path, like: str, kind: str | None) -> None:
    """Create a new lab in FOLDER (for teachers)."""
    if folder.exists():
        raise click.UsageError(f"{folder} exists already: choose another name")
    if like and kind:
        raise click.UsageError("a copy has the kind of its lab: leave out --kind or --like")
    if not (like or kind) and sys.stdin.isatty():
        question = "Do students answer with docker commands, a program, or the Dockerfile of an image?"
        kind = click.prompt(question, type=click.Choice(tuple(TEMPLATES)), default="commands", err=True)
    with convert_lab_errors():
        source = find(like) if like else LABS / TEMPLATES[kind or "commands"]
        shutil.copytree(source, folder, ignore=shutil.ignore_patterns("__pycache__"))
    verify = suggested_command(f"lab verify {shlex.quote(str(folder))}")
    if any(folder.glob(f"{SOLUTION}/*")):
        click.echo(f"{folder} has a lab that works. Change lab.yaml and text.md.", err=True)
        page = "guides/bring-your-assignment.md" if kind == "image" else "reference/course/lab-format.md"
        click.echo(f"The manual explains them: {manual_page(page)}", err=True)
        print_next_step(verify)
        return
    click.echo(
        f"{folder} has a copy of the lab, but no solution: Shoal's own solutions are only in its source "
        "archive and its repository. "
        f"Change lab.yaml and text.md, and put your solution into {folder / SOLUTION}.",
        err=True,
    )
    print_next_step(verify, "when the solution is there")


@command.command("verify")
@click.argument("labs", nargs=-1, required=True, metavar="LAB...")
@click.option(
    "--seeds",
    default="3",
    show_default=True,
    metavar="COUNT|RANGES",
    help="Number of seeds (starting at 0), or ranges such as 1-100 or 3,7,20-25.",
)
@click.option("--only-solution", is_flag=True, help="Skip the wrong answers in wrong.yaml.")
@json_option
def verify_labs(labs: tuple[str, ...], seeds: str, only_solution: bool, as_json: bool) -> int:
    """Test that a lab gives its solution all points, and fails each wrong answer for the expected reason."""
    chosen = parse_seeds_option(seeds, 0)
    problems: list[str] = []
    with convert_lab_errors("verifying"):
        for folder in [find(lab) for lab in labs]:
            good, wrong = 0, 0 if only_solution else len(wrong_answers(folder))
            # With real programs, each grade takes long enough that a log needs a sign of life, too.
            is_slow = load(folder).parse_with_seed(0).needs_real_programs
            show = print_progress if is_slow and not as_json else set_status_line
            show(f"{folder.name}: grading {counted(len(chosen) * (wrong + 1), 'answer')}")
            results = play_seeds(partial(verify, folder, only_solution=only_solution), chosen)
            for count, seed_problems in enumerate(results, start=1):
                show(f"{folder.name}: {count} of {len(chosen)} seeds")
                problems, good = problems + seed_problems, good + (not seed_problems)
            set_status_line("")
            graded = f"the solution and {counted(wrong, 'wrong answer')} get their grades"
            click.echo(f"{folder.name}: {graded} with {good} of {len(chosen)} seeds.", err=True)
            if not only_solution:
                for check in untested_checks(folder):
                    click.echo(
                        f'  No wrong answer loses "{check}". Add one, to see that it can fail.', err=True
                    )
    if as_json:
        print_json({"problems": problems})
    elif problems:
        click.echo("\n".join(problems))
    return 1 if problems else 0


command.add_command(run_answer)
command.add_command(replay)
