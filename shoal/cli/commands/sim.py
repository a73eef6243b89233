"""shoal sim: plays a scenario on virtual time, with one seed or many."""

from __future__ import annotations

import shlex
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from shoal.cli.output import dask_options, json_option, print_error, python_interpreter_option, seed_option
from shoal.cli.parameter_types import CLUSTER, TIME
from shoal.cli.scenario_results import FILE, ReportWriter, add_report_options, print_result_with_verdict_last
from shoal.cli.seed_ranges import is_seed_count
from shoal.cli.seeds import (
    SeedSearchRequest,
    add_seed_search_options,
    iter_runs_showing_progress,
    seed_search_from_options,
)
from shoal.cli.terminal import StatusLine, print_stderr_line, set_status_line

if TYPE_CHECKING:
    from shoal.engines.engine import Engine
    from shoal.scenario.results.result import Result
    from shoal.scenario.schema.model import Scenario

_PROMPT = (
    "opens a prompt in a single run",
    ("seeds", "budget", "reconvergence", "shrink", "trace", "report", "junit", "json"),
)
EXCLUDES = {
    "keep": ("keeps one whole run", ("reconvergence", "debug", "stop-at")),
    "debug": _PROMPT,
    "stop-at": _PROMPT,
    "reconvergence": ("measures all seeds", ("shrink", "budget", "keep-going")),
    "trace": ("shows a single run", ("seeds", "budget")),
    "without": ("forks a single run", ("seeds", "budget")),
    "replay": ("checks a single run", ("seeds", "budget")),
}
"""What an option does, and the options that it cannot be used with."""
REQUIRES = {
    "reconvergence": ("measures many seeds", "seeds"),
    "on": ("distributes many seeds over machines", "seeds"),
    "insecure": ("allows a scheduler without TLS", "on"),
}


@click.command()
@click.argument("file", type=click.Path(path_type=Path))
@seed_option("Seed for all random choices. Seed 0 adds no random delays.")
@add_seed_search_options
@click.option(
    "--shrink",
    is_flag=True,
    help="After a failure, write the smallest scenario that fails to FILE.smaller.yaml.",
)
@click.option("--trace", type=FILE, help="Write a log of all events to this file.")
@click.option(
    "--reconvergence",
    is_flag=True,
    help="With --seeds: measure how long the swarm needs to recover from each fault.",
)
@click.option(
    "--debug",
    is_flag=True,
    help="Open a prompt at the first failure. breakpoint() in your programs opens a debugger.",
)
@click.option(
    "--without",
    multiple=True,
    metavar="STEP@SECONDS",
    help="Fork the run at SECONDS, and continue without the fault of step number STEP. The first step is 1.",
)
@click.option(
    "--stop-at",
    type=TIME,
    metavar="TIME",
    help="Pause at this time, such as 4.5s, and open the --debug prompt.",
)
@click.option("--guest", is_flag=True, help="Always use the guest kernel.")
@click.option(
    "--replay", metavar="ID", help="Verify that this run reproduces the earlier run ID (guest kernel only)."
)
@click.option(
    "--name", type=CLUSTER, help="Take the container images from this running cluster (guest kernel only)."
)
@python_interpreter_option
@dask_options
@add_report_options
@json_option
def command(file: Path, as_json: bool, reports: ReportWriter, **options: Any) -> int:
    """Play a scenario on virtual time, from a seed.

    \b
    shoal sim examples/partition.yaml
    shoal sim examples/partition.yaml --seed 7 --trace trace.txt
    shoal sim examples/partition.yaml --seeds 1000 --shrink
    shoal sim examples/partition.yaml --seeds 3,7,20-25
    shoal sim mine.yaml --budget 10m --keep-going      list all failures
    shoal sim examples/node-crash.yaml --seeds 100 --reconvergence --report t.html
    shoal sim examples/gallery/redis/power-failure.yaml      real programs
    shoal sim mine.yaml --seed 412 --debug       stop at the failure
    shoal sim mine.yaml --python .venv/bin/python      with packages of your own

    The same file and seed give the same run. Real programs run in a guest kernel (user-mode Linux), which
    Shoal builds when it is first needed.

    Exit code 0: passed; 1: failed; 2: invalid file; 3: undecided.
    """
    from contextlib import closing

    from shoal.cli.debug import run_to_debug_prompt
    from shoal.node.config import ConfigError
    from shoal.node.errors import NodeError
    from shoal.scenario.files.load import ScenarioError
    from shoal.scenario.worlds.testbed import Unsupported

    options |= {"json": as_json, "keep": reports.folder}
    _check_options(options | {"report": reports.html, "junit": reports.junit})
    seed, request = options["seed"], seed_search_from_options(options)
    try:
        scenario, engine = _load_scenario_and_engine(file, options)
        with closing(engine):
            if options["debug"] or options["stop_at"] is not None:
                verdict = run_to_debug_prompt(engine, scenario, seed, options["stop_at"])
                _print_engine_choice(engine, scenario)
                for reason in verdict.undecided:
                    click.echo(f"not decided: {reason}", err=True)
                return verdict.exit_code
            if request is None:
                result = engine.play_scenario(scenario, seed, None if as_json else _print_event)
                return _recheck_and_report_result(engine, scenario, result, reports, options)
            return _play_many_seeds(engine, scenario, request, reports, options)
    except (ScenarioError, Unsupported, ConfigError, NodeError) as error:
        print_error(str(error))
        return 2


def _load_scenario_and_engine(file: Path, options: dict[str, Any]) -> tuple[Scenario, Engine]:
    """Read a scenario, and choose its engine. Raises ScenarioError, Unsupported, NodeError, UsageError."""
    from msgspec.structs import replace

    from shoal.engines.choice import create_engine
    from shoal.engines.engine import EngineOptions
    from shoal.guest.choice import load_scenario_and_choose_engine
    from shoal.guest.progress import Progress
    from shoal.scenario.results import guest_run

    scenario, choice = load_scenario_and_choose_engine(
        file, guest=options["guest"], traces=bool(options["trace"]), has_cluster=bool(options["name"])
    )
    scenario = replace(scenario, settings={**scenario.settings, **options["python"]})
    if choice.is_guest and options["trace"]:
        raise click.UsageError(f"--trace shows the simulator's events: use --keep. This plays {choice}")
    for name in ("replay", "name"):
        if options[name] and not choice.is_guest:
            raise click.UsageError(f"--{name} is for the guest kernel: add --guest")
    if options["replay"] and not guest_run.ID.fullmatch(options["replay"]):
        raise click.BadParameter("copy it from the command that the run has printed", param_hint="--replay")
    engine_options = EngineOptions(
        guest=options["guest"],
        python=options["python"],
        without=options["without"],
        replay=options["replay"] or "",
        cluster=options["name"] or "",
        trace=options["trace"],
        keep=options["keep"],
        progress=Progress(print_stderr_line, StatusLine()),
    )
    engine = create_engine(file, engine_options, choice)
    if options["without"]:
        engine.scenario_for_seed(scenario, options["seed"])  # to refuse a wrong fork at once
    if choice.is_guest and not options["json"]:  # before the images and the kernel, which can take minutes
        print_stderr_line(f"{scenario.title}: {choice}")
    return scenario, engine


def _print_event(at: float, what: str) -> None:
    from shoal.report.summary import format_timed_event

    click.echo(format_timed_event(at, what))


def _print_engine_choice(engine: Engine, scenario: Scenario) -> None:
    """Print why the simulator was chosen for a scenario, and which images were replaced by stub programs.

    Call this only if the run's summary, which has the same information, will not be printed. For the guest
    kernel this function does nothing, because that choice is announced before the run.
    """
    from shoal.report.summary import engine_choice_lines
    from shoal.scenario.validation.needs import stubbed_images

    if not engine.choice.is_guest:
        for line in engine_choice_lines(str(engine.choice), stubbed_images(scenario)):
            click.echo(line, err=True)


def _play_many_seeds(
    engine: Engine,
    scenario: Scenario,
    request: SeedSearchRequest,
    reports: ReportWriter,
    options: dict[str, Any],
) -> int:
    from shoal.pools.dask_pool import dask_executor

    as_json, again = options["json"], partial(engine.replay_command, engine.file)
    with dask_executor(options["on"], insecure=options["insecure"]) as machines:
        results = engine.play_seeds(scenario, request.seeds, machines)
        if options["reconvergence"]:
            every = list(iter_runs_showing_progress(results, len(request.seeds)))
            if not as_json:
                _print_engine_choice(engine, scenario)
            return _report_reconvergence(
                scenario,
                engine.shell_command_for(engine.file),
                options["seeds"],
                every,
                reports,
                as_json=as_json,
            )
        search = request.search_for_failures(results, again, err=as_json)
    result, reports.other_failures = search.runs.worst_run, search.other_failures
    if reports.html_report_paths and result.passed:
        result = engine.play_scenario(scenario, result.seed, None)  # passed runs of --seeds keep no events
    return _recheck_and_report_result(engine, scenario, result, reports, options, search.as_json(again))


def _recheck_and_report_result(
    engine: Engine,
    scenario: Scenario,
    result: Result,
    reports: ReportWriter,
    options: dict[str, Any],
    search: dict[str, Any] | None = None,
) -> int:
    """Print a run's result, write the requested reports, and return the exit code.

    A failed run is first replayed to check that it fails again. With --shrink, its scenario is then reduced
    to the smallest one that still fails.
    """
    from msgspec.structs import replace

    result = engine.replay_to_confirm_failure(scenario, result, has_pages=bool(reports.html_report_paths))
    result = replace(result, engine_reason=str(engine.choice))
    again = engine.replay_command(engine.file, result)
    as_json = options["json"]
    if search is None or as_json or not result.passed:  # if all seeds have passed, their summary is enough
        with print_result_with_verdict_last(
            engine.scenario_for_seed(scenario, result.seed), result, again, as_json=as_json, search=search
        ):
            _shrink_failure_and_write_reports(engine, scenario, result, reports, options)
    else:
        _print_engine_choice(engine, scenario)
        _shrink_failure_and_write_reports(engine, scenario, result, reports, options)
    return result.verdict.exit_code


def _shrink_failure_and_write_reports(
    engine: Engine, scenario: Scenario, result: Result, reports: ReportWriter, options: dict[str, Any]
) -> None:
    again = engine.replay_command(engine.file, result)
    if options["shrink"] and result.replay_differs:
        click.echo("\nNothing is shrunk, because the run does not repeat.", err=True)
    elif options["shrink"] and result.verdict.findings:
        scenario, result, again = _shrink_scenario(engine, scenario, result, is_quiet=options["json"])
    elif options["shrink"] and result.undecided:
        click.echo("\nNothing is shrunk, because nothing has failed.", err=True)
    reports.recording = engine.recording_of_run(scenario, result) if reports.html_report_paths else None
    reports.write(engine.scenario_for_seed(scenario, result.seed), result, again)


def _check_options(options: dict[str, Any]) -> None:
    """Raise UsageError if options conflict, lack a required option, or name a missing folder."""
    given = {name.replace("_", "-") for name, value in options.items() if value}
    given |= {name.replace("_", "-") for name in ("seeds", "stop_at") if options[name] is not None}
    for name, (purpose, others) in EXCLUDES.items():
        for other in others:
            if {name, other} <= given:
                raise click.UsageError(f"--{name} {purpose}: use it without --{other}")
    if "budget" in given:
        given.add("seeds")
    for name, (purpose, other) in REQUIRES.items():
        if name in given and other not in given:
            raise click.UsageError(f"--{name} {purpose}: add --{other}")
    for name in ("trace", "report", "junit"):
        if name in given and not options[name].parent.is_dir():
            raise click.BadParameter(f"there is no folder {options[name].parent}", param_hint=f"--{name}")


def _report_reconvergence(
    scenario: Scenario,
    again: str,
    seeds: str,
    results: list[Result],
    reports: ReportWriter,
    *,
    as_json: bool,
) -> int:
    """Report how long the swarm took to recover from each fault, over many seeds; return the exit code."""
    from shoal.cli.output import print_json, print_next_step, print_table
    from shoal.report import reconvergence
    from shoal.report.seeds import VerdictTally

    recovery_times = reconvergence.collect_recovery_times(results)
    runs = VerdictTally(results)
    worst = runs.worst_run
    first = f" --seed {results[0].seed}" if is_seed_count(seeds) else ""
    all_again = f"{again}{first} --seeds {shlex.quote(seeds)} --reconvergence"
    if as_json:
        print_json(reconvergence.times_as_json(recovery_times))
    else:
        if recovery_times:
            print_table(
                [head.upper() for head in reconvergence.HEADS],
                reconvergence.recovery_time_table_rows(recovery_times),
            )
        elif worst.passed:
            click.echo("There is nothing to recover from: the scenario has no fault, pause or restart.")
        click.echo(f"{runs}.")
        if not worst.passed:
            print_next_step(f"{again} --seed {worst.seed}")
        elif recovery_times and reports.html is None:
            print_next_step(f"{all_again} --report times.html", "to see the distribution")
    reports.write_multi_seed_reports(scenario, results, all_again)
    return worst.verdict.exit_code


def _shrink_scenario(
    engine: Engine, scenario: Scenario, result: Result, *, is_quiet: bool
) -> tuple[Scenario, Result, str]:
    """Reduce a failing scenario to the smallest one that still fails, and save it as FILE.smaller.yaml.

    Return (scenario, result, replay command) for the reduced scenario, or for the original scenario if it
    cannot be reduced.
    """
    from msgspec.structs import replace

    from shoal.report.messages import diagram_lines
    from shoal.scenario.files.load import with_relative_folders
    from shoal.scenario.files.write import scenario_to_yaml
    from shoal.scenario.schema.planned import planned_duration_of

    file, drawn = engine.file, engine.scenario_for_seed(scenario, result.seed)
    found = engine.shrink_scenario(drawn, result)
    set_status_line("")
    if found is None:
        click.echo("\nNo smaller scenario has failed in the same way.", err=is_quiet)
        return scenario, result, engine.replay_command(file, result)
    shrunk, smaller = found
    into = file.with_name(f"{file.stem}.smaller.yaml")
    settings = {name: value for name, value in scenario.settings.items() if name not in engine.options.python}
    into.write_text(scenario_to_yaml(with_relative_folders(replace(shrunk, settings=settings), file.parent)))
    steps = f"{len(shrunk.timeline)} of {len(drawn.timeline)} steps"
    steps += (
        f", and lasts {planned_duration_of(shrunk):g} of {planned_duration_of(drawn):g} s"
        if smaller.guest
        else ""
    )
    click.echo(f"\nThe smallest scenario that fails has {steps}. It is in {into}.", err=is_quiet)
    if result.messages:
        for line in diagram_lines(smaller):
            click.echo(line, err=is_quiet)
    again = engine.replay_command(into, smaller)
    click.echo(f"Play it: {again}", err=is_quiet)
    return shrunk, replace(smaller, engine_reason=result.engine_reason), again
