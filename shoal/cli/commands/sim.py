"""shoal sim: plays a scenario on virtual time, with one seed or many."""

import shlex
from contextlib import closing
from pathlib import Path
from typing import Any

import click
lazy from msgspec.structs import replace

from shoal.cli.exit_codes import report_error
from shoal.cli.output import (
    allow_local_option,
    dask_options,
    local_images_option,
    python_interpreter_option,
    random_latencies_option,
    seed_option,
)
from shoal.cli.parameter_types import CLUSTER, TIME
from shoal.cli.results import FILE, ResultWriter, add_result_options, require_parent_folder
from shoal.cli.search_options import (
    accept_option,
    add_seed_search_options,
    search_request_from_options,
    with_accepted_ids,
)
from shoal.cli.sweep_options import add_sweep_options, grid_from_options, is_sweep
from shoal.cli.terminal import StatusLine, print_stderr_line
from shoal.system.advice.suggestions import suggested_command
from shoal.system.machine.architecture import why_no_guest_kernel
lazy from shoal.cli.compose_search import ProjectSurvey, with_default_seeds
lazy from shoal.cli.debug import run_to_debug_prompt
lazy from shoal.cli.scenario_results import GapsOfRun, no_gaps
lazy from shoal.cli.sim_runs import ReconvergenceRunner, VirtualTimePlayer, print_engine_choice
lazy from shoal.cli.sweep_runs import play_sweep
lazy from shoal.engines.choice import choose_engine, load_scenario_and_choose_engine, require_engine
lazy from shoal.engines.creation import create_engine
lazy from shoal.engines.engine import Engine, EngineOptions, latencies_option_for
lazy from shoal.engines.guest.engine import GuestKernelEngine
lazy from shoal.engines.live.command import vary_options
lazy from shoal.engines.progress import Progress
lazy from shoal.engines.python_warning import warn_in_command
lazy from shoal.node.config import ConfigError
lazy from shoal.node.errors import NodeError
lazy from shoal.scenario.files.compose_files import is_compose_project
lazy from shoal.scenario.files.load import ScenarioError
lazy from shoal.scenario.results import guest_run
lazy from shoal.scenario.results.result import Result
lazy from shoal.scenario.schema.model import Scenario
lazy from shoal.scenario.schema.random_latencies import for_search, for_single_run
lazy from shoal.testbed.interface import Unsupported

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


@click.command()
@click.argument("file", type=click.Path(path_type=Path))
@seed_option("Seed for all random choices.")
@random_latencies_option
@add_seed_search_options
@add_sweep_options
@accept_option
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
@allow_local_option
@python_interpreter_option
@local_images_option
@dask_options
@add_result_options
def command(file: Path, writer: ResultWriter, **options: Any) -> int:
    """Play a scenario on virtual time, from a seed.

    \b
    shoal sim examples/partition.yaml
    shoal sim examples/partition.yaml --seed 7 --trace trace.txt
    shoal sim examples/partition.yaml --seeds 1000 --shrink
    shoal sim examples/partition.yaml --seeds 3,7,20-25
    shoal sim mine.yaml --budget 10m --keep-going      list all failures
    shoal sim eval.yaml --repeat 5 --keep results      sweep over `vary`
    shoal sim examples/node-crash.yaml --seeds 100 --reconvergence --report t.html
    shoal sim examples/gallery/redis/power-failure.yaml      real programs
    shoal sim compose.yaml                       search a database cluster
    shoal sim mine.yaml --seed 412 --random-latencies --debug   stop at a failure
    shoal sim mine.yaml --python .venv/bin/python      with packages of your own

    FILE is a scenario, or a Compose project. For a project, Shoal finds the stores that run in it, saves a
    scenario for them beside it, and plays the seeds 1 to 10.

    The same file and seed give the same run. Real programs run in a guest kernel (user-mode Linux), which
    Shoal builds when it is first needed.

    Exit code 0: passed; 1: failed; 2: invalid file; 3: undecided.
    """
    try:
        grid = grid_from_options(file, options)
        if is_sweep(grid, options):
            return play_sweep(file, grid, writer, options, is_live=False)
    except (ScenarioError, Unsupported, ConfigError, NodeError) as error:
        return report_error(error)
    return _play_point(file, writer, options | {"point": next(grid.points())})


def _play_point(file: Path, writer: ResultWriter, options: dict[str, Any]) -> int:
    """Play one scenario, with one seed or in a search, and return the exit code."""
    writer.make_empty_folder()
    options |= {"json": writer.as_json, "keep": writer.folder}
    is_project = is_compose_project(file)
    if is_project:
        options = with_default_seeds(options)
    _check_options(options | {"report": writer.html, "junit": writer.junit})
    seed, request = options["seed"], search_request_from_options(options)
    gaps_of: GapsOfRun = no_gaps
    try:
        if is_project:
            survey = _survey_of(file, options)
            if isinstance(derived := survey.scenario_file_or_exit_code(writer), int):
                return derived
            file, gaps_of = derived, survey.gaps_of
        scenario, engine = _load_scenario_and_engine(file, options)
        with closing(engine):
            if options["debug"] or options["stop_at"] is not None:
                verdict = run_to_debug_prompt(engine, scenario, seed, options["stop_at"])
                print_engine_choice(engine, scenario)
                for reason in verdict.undecided:
                    click.echo(f"not decided: {reason}", err=True)
                return verdict.exit_code
            if options["reconvergence"]:
                player = VirtualTimePlayer(engine, scenario, request, writer, no_gaps)
                return writer.run_and_write(ReconvergenceRunner(player, options["seeds"]))
            return writer.run_and_write(VirtualTimePlayer(engine, scenario, request, writer, gaps_of))
    except (ScenarioError, Unsupported, ConfigError, NodeError) as error:
        return report_error(error)


def _survey_of(project: Path, options: dict[str, Any]) -> ProjectSurvey:
    """Return the survey that finds a project's stores in the guest kernel. Raises UsageError."""
    if options["trace"]:
        raise click.UsageError(
            "--trace shows the simulator's events, and a project has real programs: use --keep"
        )
    engine_options = EngineOptions(
        cluster=options["name"] or "",
        local_images=not options["no_local_images"],
        keep=options["keep"],
        progress=Progress(print_stderr_line, StatusLine()),
    )

    def survey(scenario: Scenario) -> Result:
        scenario = replace(with_accepted_ids(scenario, options["accept"]), settings=options["python"])
        choice, live = choose_engine(scenario), suggested_command(f"play {shlex.quote(str(project))}")
        require_engine(scenario, choice, f'"{live}"')
        with closing(GuestKernelEngine(project, engine_options, choice)) as engine:
            return engine.survey_stores(scenario)

    return ProjectSurvey(project, "sim", survey)


def _load_scenario_and_engine(file: Path, options: dict[str, Any]) -> tuple[Scenario, Engine]:
    """Read a scenario, and choose its engine. Raises ScenarioError, Unsupported, NodeError, UsageError."""
    scenario, choice = load_scenario_and_choose_engine(
        file,
        guest=options["guest"],
        traces=bool(options["trace"]),
        has_cluster=bool(options["name"]),
        local_images=not options["no_local_images"],
        allow_local=options["allow_local"],
        point=options["point"],
    )
    words = [
        str(file),
        *vary_options(options["point"]),
        *(["--allow-local"] if options["allow_local"] else []),
    ]
    live = suggested_command(f"play {shlex.join(words)}", options["name"] or None)
    require_engine(scenario, choice, f'"{live}"')
    scenario = replace(scenario, settings={**scenario.settings, **options["python"]})
    scenario = with_accepted_ids(scenario, options["accept"])
    if choice.is_guest and options["trace"]:
        raise click.UsageError(f"--trace shows the simulator's events: use --keep. This plays {choice}")
    for name in ("replay", "name"):
        if options[name] and not choice.is_guest:
            advice = f"leave it out, because {why}" if (why := why_no_guest_kernel()) else "add --guest"
            raise click.UsageError(f"--{name} is for the guest kernel: {advice}")
    if options["replay"] and not guest_run.ID.fullmatch(options["replay"]):
        raise click.BadParameter("copy it from the command that the run has printed", param_hint="--replay")
    warn_in_command(scenario, file)
    decide = for_single_run if options["seeds"] is None and options["budget"] is None else for_search
    in_file, scenario = scenario, decide(scenario, options["random_latencies"])
    engine_options = EngineOptions(
        guest=options["guest"],
        python=options["python"],
        allow_local=options["allow_local"],
        without=options["without"],
        accept=options["accept"],
        point=options["point"],
        latencies_option=latencies_option_for(in_file, scenario),
        replay=options["replay"] or "",
        cluster=options["name"] or "",
        local_images=not options["no_local_images"],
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


def _check_options(options: dict[str, Any]) -> None:
    """Raise UsageError if options conflict, lack a required option, or name a missing folder."""
    given = {name.replace("_", "-") for name, value in options.items() if value}
    given |= {name.replace("_", "-") for name in ("seeds", "stop_at") if options[name] is not None}
    for name, (purpose, others) in EXCLUDES.items():
        for other in others:
            if {name, other} <= given:
                raise click.UsageError(f"--{name} {purpose}: use it without --{other}")
    if "reconvergence" in given and "seeds" not in given:
        raise click.UsageError("--reconvergence measures many seeds: add --seeds")
    require_parent_folder(options["trace"], "--trace")
