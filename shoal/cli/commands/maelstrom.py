"""shoal maelstrom: tests programs that speak Maelstrom's protocol, with Maelstrom's options."""

import re
import sys
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

import click
from click.core import ParameterSource

from shoal.cli.exit_codes import OWN_TIMEOUTS, report_error
from shoal.cli.output import (
    CommandGroup,
    combine_click_options,
    dask_options,
    name_option,
    seed_option,
)
from shoal.cli.results import ResultWriter, add_result_options
from shoal.cli.search_options import add_seed_search_options, search_request_from_options
from shoal.course.maelstrom.adversary import LASTING_KINDS
from shoal.course.maelstrom.faults import KINDS
from shoal.course.maelstrom.programs.invocation import ProgramInvocation
from shoal.course.maelstrom.settings import CLIENTS_MAX, NODES_MAX, TIME_LIMIT_S_MAX, Limits, Settings
from shoal.system.advice.suggestions import suggested_command
lazy from shoal.cli.maelstrom_runs import MaelstromTest
lazy from shoal.cluster.record import ClusterError, load
lazy from shoal.course.maelstrom.network import Latency
lazy from shoal.course.maelstrom.play import must_run_in_real_time
lazy from shoal.course.maelstrom.programs.choose import choose
lazy from shoal.course.maelstrom.programs.launcher import StartError
lazy from shoal.course.maelstrom.real_time_gaps import why_not_in_containers
lazy from shoal.course.maelstrom.workloads.workload import Options
lazy from shoal.node.errors import Failed, InvalidParameter
lazy from shoal.system.advice import borrowed_packages
lazy from shoal.testbed.interface import Unsupported

WORKLOADS = (
    "broadcast", "echo", "g-counter", "g-set", "kafka", "lin-kv", "pn-counter", "txn-list-append",
    "txn-rw-register", "unique-ids",
)  # fmt: skip
TOPOLOGIES = ("grid", "line", "total", "tree", "tree2", "tree3", "tree4")
MODELS = (
    "consistent-view", "cursor-stability", "monotonic-atomic-view", "monotonic-view", "read-atomic",
    "read-committed", "read-uncommitted", "repeatable-read", "serializable", "snapshot-isolation",
    "strict-serializable", "strong-serializable", "strong-session-serializable",
    "strong-session-snapshot-isolation", "strong-snapshot-isolation",
)  # fmt: skip
DISTRIBUTIONS = ("constant", "uniform", "exponential")
WORDS = "shoal.words"
INTERVAL_IN_CONTAINERS_S_MAX = 1_800
"""A fault lasts up to twice the interval, and faults of a live cluster expire after an hour."""
LONG_DASHES = ("\N{EN DASH}", "\N{EM DASH}")


@click.group(cls=CommandGroup)
def command() -> None:
    """Test programs that speak Maelstrom's protocol."""


class RawArgumentsCommand(click.Command):
    """A command that keeps its raw arguments, to print the command line that reproduces a run."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        ctx.meta[WORDS] = tuple(args)
        return super().parse_args(ctx, args)


class ConcurrencyParam(click.ParamType[Any]):
    """The click type of --concurrency: "10" means ten clients in total, and "2n" means two per node."""

    name = "number"

    def convert(
        self, value: Any, param: click.Parameter | None, ctx: click.Context | None
    ) -> tuple[int, bool]:
        """Parse "10" or "2n". Return the number of clients, and whether it is per node (the suffix "n")."""
        found = re.fullmatch(r"(\d{1,20})(n?)", str(value))
        if not found or int(found[1]) == 0:
            self.fail(
                f"{value!r} is neither a number such as 10 nor one for each node such as 2n", param, ctx
            )
        if int(found[1]) > CLIENTS_MAX:
            self.fail(f"{value!r} is too many: write at most {CLIENTS_MAX}", param, ctx)
        return int(found[1]), bool(found[2])


class CommaSeparatedList(click.ParamType[Any]):
    """A comma-separated list, optionally limited to ``choices``."""

    name = "list"

    def __init__(self, choices: Sequence[str] = ()) -> None:
        self._choices = choices

    def convert(
        self, value: Any, param: click.Parameter | None, ctx: click.Context | None
    ) -> tuple[str, ...]:
        if isinstance(value, tuple):
            return value
        words = tuple(word.strip().lstrip(":") for word in str(value).split(",") if word.strip())
        for word in words:
            if self._choices and word not in self._choices:
                self.fail(f"{word!r} is not one of {', '.join(self._choices)}", param, ctx)
        return words


class AvailabilityParam(click.ParamType[Any]):
    """The click type of --availability: the fraction of requests that must succeed. "total" means 1."""

    name = "fraction"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> float:
        try:
            part = 1.0 if value == "total" else float(value)
        except ValueError:
            part = -1.0
        if not 0 <= part <= 1:
            self.fail(f"{value!r} is neither total nor a number from 0 to 1", param, ctx)
        return part


COUNT = click.IntRange(min=1)
MAELSTROM_OPTIONS = (
    click.option("-w", "--workload", type=click.Choice(WORKLOADS), metavar="NAME", default="lin-kv",
                 show_default=True,
                 help=f"Workload to test the program with: {', '.join(WORKLOADS)}."),
    click.option("--bin", "program", required=True, metavar="FILE", help="Program that each node runs."),
    click.option("--node-count", type=click.IntRange(1, NODES_MAX),
                 help="Number of nodes, which are named n0, n1 and so on.  [default: 5]"),
    click.option("--nodes", type=CommaSeparatedList(),
                 help="Comma-separated node names. Overrides --node-count."),
    click.option("--time-limit", type=click.FloatRange(0, TIME_LIMIT_S_MAX), default=60, show_default=True,
                 help="How long clients send requests, in seconds."),
    click.option("--rate", type=click.FloatRange(0, 100_000), default=5, show_default=True,
                 help="Requests per second, over all clients."),
    click.option("--concurrency", type=ConcurrencyParam(), default="1n", show_default=True,
                 help="Number of clients. 2n means two clients per node."),
    click.option("--latency", type=click.FloatRange(0, 60_000), default=0, show_default=True,
                 help="Mean latency between nodes, in milliseconds."),
    click.option("--latency-dist", type=click.Choice(DISTRIBUTIONS), default="constant", show_default=True,
                 help="Probability distribution of the latency."),
    click.option("--nemesis", type=CommaSeparatedList((*KINDS, "kill")), default="",
                 help=f"Comma-separated kinds of fault to inject: {', '.join(KINDS)}."),
    click.option("--nemesis-interval", type=click.FloatRange(0.01, TIME_LIMIT_S_MAX), default=10,
                 show_default=True, help="Mean time until a fault starts or ends, in seconds."),
    click.option("--topology", type=click.Choice(TOPOLOGIES), default="grid", show_default=True,
                 help="Topology that the broadcast workload sends to the nodes."),
    click.option("--availability", type=AvailabilityParam(),
                 help="Fraction of the requests that must succeed, from 0 to 1. `total` means 1."),
    click.option("--consistency-models", type=CommaSeparatedList(MODELS), default="strict-serializable",
                 show_default=True,
                 help="Comma-separated consistency models that transactions must satisfy."),
    click.option("--key-count", type=COUNT, help="Number of keys that are in use at the same time."),
    click.option("--max-txn-length", type=COUNT, default=4, show_default=True,
                 help="Largest number of operations in a transaction."),
    click.option("--max-writes-per-key", type=COUNT, default=16, show_default=True,
                 help="Number of writes after which a key is replaced."),
    click.option("--log-stderr", is_flag=True, help="Show what the nodes write to standard error."),
    click.option("--log-net-send", is_flag=True, help="Show each message when it is sent."),
    click.option("--log-net-recv", is_flag=True, help="Show each message when it arrives."),
    click.option("--test-count", metavar="COUNT|RANGES", help="The same as --seeds."),
)  # fmt: skip
"""Maelstrom's options."""
SHOAL_OPTIONS = (
    seed_option("Seed for all random choices."),
    add_seed_search_options,
    click.option("--clock", type=click.Choice(("virtual", "real")),
                 help="Run on virtual or real time.  [default: virtual, if the program supports it]"),
    click.option("--in-containers", is_flag=True,
                 help="Run each node in a container of a live cluster (shoal up -d)."),
    click.option("--jail", is_flag=True,
                 help="Isolate an untrusted program: each node sees only its own files, and has no network."),
    click.option("--logs", type=click.Path(file_okay=False, path_type=Path),
                 help="Write the standard error of each node to a file in this directory."),
    click.option("--shrink", is_flag=True,
                 help="After a failure, look for a shorter run with fewer faults and the same failure."),
)  # fmt: skip


@command.command("test", cls=RawArgumentsCommand)
@combine_click_options(*reversed((*MAELSTROM_OPTIONS, *SHOAL_OPTIONS)))
@name_option
@dask_options
@add_result_options
@click.argument("arguments", nargs=-1, type=click.UNPROCESSED)
@click.pass_context
def test(ctx: click.Context, /, writer: ResultWriter, **options: Any) -> int:
    """Run a program on several nodes, send it requests, and check its responses.

    \b
    shoal maelstrom test -w echo --bin ./echo.py --node-count 1 --time-limit 10
    shoal maelstrom test -w broadcast --bin ./gossip.js --nemesis partition
    shoal maelstrom test -w unique-ids --bin ./ids.py --nemesis crash --seeds 100
    shoal maelstrom test -w lin-kv --bin ./kv.py --shrink --report run.html
    shoal maelstrom test -w lin-kv --bin ./raft -- --fast
    shoal maelstrom test -w broadcast --bin ./gossip.py --in-containers

    ARGUMENTS are passed to the program. Exit code 0: passed; 1: failed; 2: the program cannot start; 3:
    undecided.
    """
    writer.make_empty_folder()
    _reject_unicode_dashes(options["arguments"])
    request = search_request_from_options(options, "--test-count" if options["seeds"] is None else "--seeds")
    if options["in_containers"]:
        _check_in_containers_options(options)
    elif ctx.get_parameter_source("name") is ParameterSource.COMMANDLINE:
        raise click.UsageError("--name chooses a cluster: it needs --in-containers")
    try:
        if options["program"].endswith(".go"):
            click.echo("Building the program. The first time, this takes a minute.", err=True)
        choice = choose(options["program"], options["arguments"], trusts=not options["jail"])
        _warn_of_shoals_python(choice, options)
        if options["clock"] == "virtual" and not choice.language:
            raise StartError(
                f"{options['program']} cannot run on virtual time. "
                + (choice.why_real or "Only Python, JavaScript, Go, Java and Rust files can.")
            )
        settings = _settings_from_options(options)
        if "clock-skew" in settings.faults and (
            settings.is_real_time or settings.cluster or not choice.language
        ):
            raise click.UsageError("Shoal cannot skew clocks in a run in real time: leave out clock-skew")
        if settings.cluster and (reason := why_not_in_containers(settings)):
            raise click.UsageError(f"{reason}: leave out --in-containers")
        if request.scheduler and must_run_in_real_time(settings, choice):
            raise click.UsageError("--on plays on virtual time, and this test needs real time: leave it out")
        unused = tuple(_ignored_option_notes(ctx, options))
        return writer.run_and_write(
            MaelstromTest(settings, choice, options, ctx.meta[WORDS], request, writer, unused)
        )
    except (StartError, Failed, InvalidParameter, Unsupported, ClusterError, *OWN_TIMEOUTS) as error:
        return report_error(error)


def _reject_unicode_dashes(arguments: tuple[str, ...]) -> None:
    """Reject options pasted with an en or em dash, which would be passed to the program as arguments."""
    for word in arguments:
        if word.startswith(LONG_DASHES):
            meant = f"--{word.lstrip('-' + ''.join(LONG_DASHES))}"
            raise click.UsageError(f'"{word}" begins with a long dash, as on some web pages: type "{meant}"')


def _ignored_option_notes(ctx: click.Context, options: dict[str, Any]) -> Iterator[str]:
    """Yield a note for each option that the user gave, but that has no effect on this test.

    An example is --topology with a workload other than broadcast. As in Maelstrom, this is not an error.
    """
    workload = options["workload"]
    has_transactions, here = workload.startswith("txn"), f"with the workload {workload}"
    for name, is_used, when in (
        ("topology", workload == "broadcast", here),
        ("consistency_models", has_transactions, here),
        ("max_txn_length", has_transactions, here),
        ("max_writes_per_key", has_transactions or workload == "kafka", here),
        ("key_count", has_transactions or workload in ("kafka", "lin-kv"), here),
        ("latency_dist", options["latency"], "without --latency"),
        (
            "nemesis_interval",
            {*options["nemesis"]} - {*LASTING_KINDS},
            "without a --nemesis that comes and goes",
        ),
        ("node_count", not options["nodes"], "with --nodes"),
        ("test_count", options["seeds"] is None, "with --seeds"),
    ):
        if not is_used and ctx.get_parameter_source(name) is ParameterSource.COMMANDLINE:
            yield f"--{name.replace('_', '-')} has no effect {when}"


def _check_in_containers_options(options: dict[str, Any]) -> None:
    """Raise UsageError for options that cannot be combined with --in-containers."""
    if options["clock"] == "virtual":
        raise click.UsageError("containers of a live cluster run in real time: leave out --clock virtual")
    if options["jail"]:
        raise click.UsageError("a node runs in a container or in a jail: leave out --jail")
    if options["latency"]:
        delay = suggested_command("chaos delay 50ms", options["name"])
        raise click.UsageError(f'--latency is not for real packets: type "{delay}" during the run')
    if options["nemesis_interval"] > INTERVAL_IN_CONTAINERS_S_MAX:
        raise click.UsageError(
            f"with --in-containers, --nemesis-interval is at most {INTERVAL_IN_CONTAINERS_S_MAX}"
        )


def _settings_from_options(options: dict[str, Any]) -> Settings:
    count = options["node_count"]
    # As in Maelstrom: names start at n0 if --node-count is given, else at n1.
    numbers = range(count) if count else range(1, 6)
    nodes = options["nodes"] or tuple(f"n{number}" for number in numbers)
    if len(set(nodes)) != len(nodes) or any(name.startswith("c") for name in nodes):
        raise click.BadParameter("node names must be unique, and must not begin with c", param_hint="--nodes")
    number, is_for_each = options["concurrency"]
    return Settings(
        workload=options["workload"],
        options=Options(
            nodes=nodes,
            concurrency=number * len(nodes) if is_for_each else number,
            topology=options["topology"],
            latency_s=options["latency"] / 1000,
            key_count=options["key_count"],
            max_txn_length=options["max_txn_length"],
            max_writes_per_key=options["max_writes_per_key"],
            consistency_models=options["consistency_models"],
        ),
        time_limit_s=options["time_limit"],
        rate=options["rate"],
        latency=Latency(options["latency"] / 1000, options["latency_dist"]),
        faults=tuple("crash" if kind == "kill" else kind for kind in options["nemesis"]),
        fault_interval_s=options["nemesis_interval"],
        availability=options["availability"],
        is_real_time=options["clock"] == "real",
        cluster=options["name"] if options["in_containers"] else "",
        jail=Limits() if options["jail"] else None,
    )


def _warn_of_shoals_python(choice: ProgramInvocation, options: dict[str, Any]) -> None:
    remedy = "to use your own, write --bin {python} before the file, and leave out --jail"
    if choice.language != "python":
        return
    if options["in_containers"]:
        if (cluster := load(options["name"])) and cluster.nodes[0].config.python:
            return
        remedy = borrowed_packages.remedy_for_cluster(options["name"])
    elif Path(choice.interpreter).parent != Path(sys.executable).parent:
        return
    elif Path(options["program"]).absolute() == Path(choice.interpreter):
        return  # the user has named this interpreter
    program = Path(choice.command[0])
    if warning := borrowed_packages.describe_imports_of_program(program, remedy):
        click.echo(f"Warning: {warning}", err=True)
