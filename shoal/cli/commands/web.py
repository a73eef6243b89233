"""shoal web: serves the web page for a cluster or a simulated run."""

import contextlib
from pathlib import Path
from typing import Any
lazy import asyncio

import click
lazy from msgspec.structs import replace

from shoal.cli.exit_codes import report_error
from shoal.cli.output import (
    allow_local_option,
    json_option,
    name_option,
    print_json,
    python_interpreter_option,
    random_latencies_option,
)
lazy from shoal.engines.engine import latencies_option_for, sim_command_for
lazy from shoal.engines.python_warning import warn_in_command
lazy from shoal.engines.simulator.playback import SimulationPageSource
lazy from shoal.node.config import ConfigError
lazy from shoal.node.errors import NodeError
lazy from shoal.runs.faults.chaos import generate_scenario_for_seed
lazy from shoal.scenario.files.load import ScenarioError, load
lazy from shoal.scenario.schema.random_latencies import for_single_run
lazy from shoal.web.address import open_live_page_socket
lazy from shoal.web.server import LivePageServer
lazy from shoal.web.sources import ClusterPageSource, PageDataSource


@click.command()
@click.argument("file", required=False, type=click.Path(path_type=Path))
@click.option(
    "--read-only", is_flag=True, help="Disable fault injection and terminals, for example for a presentation."
)
@click.option(
    "--port", type=click.IntRange(0, 65535), default=0, help="Use this port.  [default: any free port]"
)
@click.option(
    "--in-container",
    is_flag=True,
    help="Listen on all addresses, so that Docker can publish the port at 127.0.0.1.",
)
@click.option("--seed", type=click.IntRange(min=0), help="With FILE: the seed of the run.  [default: 0]")
@random_latencies_option
@allow_local_option
@python_interpreter_option
@name_option
@json_option
def command(file: Path | None, seed: int | None, python: dict[str, str], name: str, **options: Any) -> int:
    """Show a cluster in the browser, or a simulated run of the scenario in FILE.

    \b
    shoal web                             serve the page, and print its URL
    shoal web --read-only --name other    view only
    shoal web examples/partition.yaml     a simulated run, which you can fork

    Anyone with the URL can run docker commands as you, unless the page is read-only.
    """
    if file is None:
        if seed is not None or python or options["allow_local"]:
            raise click.UsageError("--seed, --python and --allow-local are for a scenario: name its file")
        if options["random_latencies"] is not None:
            raise click.UsageError("only a scenario has random or fixed latencies: name its file")
        source: PageDataSource = ClusterPageSource(name)
    else:
        try:
            in_file = load(file, simulated=True, allow_local=options["allow_local"])
            scenario = for_single_run(in_file, options["random_latencies"])
            scenario = generate_scenario_for_seed(scenario, seed or 0)
            click.echo(f"{scenario.title}: playing it ...", err=True)
            scenario = replace(scenario, settings=scenario.settings | python)
            warn_in_command(scenario, file)
            again = sim_command_for(file, python, allow_local=options["allow_local"])
            again = f"{again} --seed {seed or 0} {latencies_option_for(in_file, scenario)}".rstrip()
            source = SimulationPageSource(scenario, seed or 0, again)
        except (ScenarioError, ConfigError, NodeError) as error:
            return report_error(error)
    address = "0.0.0.0" if options["in_container"] else "127.0.0.1"  # noqa: S104 - the user's choice
    listening, token, url = open_live_page_socket(options["port"], address)
    if options["as_json"]:
        print_json({"address": url})
    else:
        click.echo(url)
    click.echo("Open this address in your browser. Ctrl-C stops the server.", err=True)
    with contextlib.suppress(KeyboardInterrupt):
        asyncio.run(LivePageServer(source, token, is_read_only=options["read_only"]).serve(listening))
    return 0
