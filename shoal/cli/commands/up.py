"""shoal up: starts, resumes or grows a live or simulated cluster."""

import shlex
import sys
import time
from pathlib import Path
from typing import Any

import click
from click.core import ParameterSource
lazy from rich.live import Live

from shoal.cli.in_container import compose_hosts
from shoal.cli.output import name_option, print_next_step, python_interpreter_option
from shoal.cli.start_progress import ClusterStartProgress
from shoal.cli.stopping import stop_and_report, warn_about_folders
from shoal.cluster import stored_options
from shoal.cluster.layout import ClusterOptions
from shoal.cluster.lifecycle import add_nodes, resume, start
from shoal.cluster.processes import is_process_alive
from shoal.cluster.record import Cluster, ClusterError, cluster_names, load
from shoal.cluster.stored_data import find_resumable_cluster
from shoal.scenario.files.node_settings import announce_settings
from shoal.system.advice.seen import remember_advice_in
from shoal.system.advice.suggestions import docker_env_command, suggested_command
from shoal.web.address import serve_live_page_on_demand
lazy from shoal.cli.commands.status import gather_status, render_status
lazy from shoal.cli.rich_console import RichConsole
lazy from shoal.engines.simulator.cluster import lifecycle as simulated_lifecycle
lazy from shoal.engines.simulator.cluster import recording
lazy from shoal.scenario.files.load import ScenarioError
lazy from shoal.scenario.files.sites_file import load_topology
lazy from shoal.scenario.schema.topology import SETTING, settings_for
lazy from shoal.system.advice.borrowed_packages import (
    OPTION,
    describe_borrowed_packages,
    find_users_environment,
)


@click.command()
@click.option(
    "--hosts", "--nodes", "nodes", default=3, show_default=True, help="Number of hosts, at most 250."
)
@click.option(
    "--sites",
    type=click.Path(path_type=Path, dir_okay=False),
    metavar="FILE",
    help="Put the hosts into the sites of this YAML file, with links between them.",
)
@click.option(
    "--managers", default=3, show_default=True, help="Number of hosts that are managers of the swarm."
)
@click.option(
    "--no-swarm", is_flag=True, help="Start standalone hosts. You can form a swarm with `docker swarm init`."
)
@click.option(
    "--lease",
    "lease_s",
    default=3.0,
    show_default=True,
    help="Seconds after which a silent host counts as down.",
)
@click.option(
    "--simulated", is_flag=True, help="Run on virtual time, in one process, without etcd or open ports."
)
@click.option("--seed", type=int, help="Seed for reproducible IDs.")
@click.option("--lan-hairpin", is_flag=True, help="Let the LAN reflect frames to their sender (VEPA).")
@click.option(
    "--plugin-timeout",
    "plugin_timeout_s",
    default=30.0,
    show_default=True,
    help="Seconds to wait for a plugin that does not answer.",
)
@click.option(
    "--block",
    type=int,
    help="Use the addresses 127.0.BLOCK.0/24. A stopped cluster moves there.  [default: depends on its name]",
)
@click.option(
    "--etcd-members",
    default=1,
    show_default=True,
    help="Number of etcd members: 1, 3 or 5. With 3, etcd survives the loss of one member.",
)
@click.option("--tls", is_flag=True, help="Use TLS and passwords. This is the default.")
@click.option(
    "--insecure",
    is_flag=True,
    help="Disable TLS and passwords. Every user of this machine can then access the cluster.",
)
@click.option(
    "--set",
    "settings",
    multiple=True,
    metavar="SETTING=VALUE",
    callback=lambda _context, _option, texts: _parse_settings(texts),
    help="Change a setting of all hosts, such as log_level=debug. Can be repeated. "
    f"To list the settings: {shlex.quote(sys.executable)} -m shoal.node --help",
)
@click.option(
    "--no-internet",
    is_flag=True,
    help="Let containers reach only each other, and pull no images from the internet.",
)
@click.option(
    "--host-port",
    "host_ports",
    type=click.IntRange(1, 65535),
    multiple=True,
    metavar="PORT",
    help="Let containers reach this port of your machine as host.docker.internal. Can be repeated.",
)
@python_interpreter_option
@click.option("--broker", metavar="HOST:PORT", help="Publish telemetry to this MQTT broker.")
@click.option("--no-broker", is_flag=True, help="Do not publish telemetry.")
@click.option("-d", "--detach", is_flag=True, help="Run in the background. Return when all hosts are ready.")
@name_option
def command(
    name: str, detach: bool, no_swarm: bool, no_broker: bool, python: dict[str, str], **options: Any
) -> None:
    """Start a cluster of emulated Docker hosts on this machine, or resume a stopped cluster.

    A stopped cluster resumes with its data and its earlier options. A greater --hosts adds hosts, also to a
    running cluster.

    In the console of Docker Compose, "shoal up -d" without other options connects to the hosts' containers.

    \b
    shoal up -d                    start three hosts in the background
    shoal up --hosts 10            start ten, and show them until Ctrl-C
    shoal up -d --name other       start a second cluster
    shoal up -d --sites FILE       in regions, with round trips between them
    shoal up -d --no-swarm         form a swarm yourself: docker swarm init
    shoal up -d --simulated        on virtual time, which you can rewind
    shoal up --python .venv/bin/python    with your own Python packages
    shoal up --set log_level=debug --set default_addr_pool='["10.20.0.0/16"]'
    """
    if options.pop("tls") and options["insecure"]:
        raise click.UsageError("--tls and --insecure contradict each other: leave out one of them")
    if no_broker:
        options["broker"] = ""
    options["settings"] |= python
    if options.pop("no_internet"):
        options["settings"]["internet"] = "false"
    if host_ports := options.pop("host_ports"):
        options["settings"]["host_ports"] = str([*host_ports])
    if sites := options.pop("sites"):
        _add_sites(sites, options)
    is_simulated = options.pop("simulated")
    mirror = options["settings"].get("registry_mirror", "")
    requested = ClusterOptions(name, swarm=not no_swarm, own_mirror=mirror, **options)
    is_plain = not is_simulated and requested == ClusterOptions()
    if compose_hosts.can_connect(name) and is_plain and find_resumable_cluster(name) is None:
        _connect_to_compose_hosts()
        return
    if "internet" in requested.settings:
        announce_settings("--set", {"internet": requested.settings["internet"]})
    existing = load(name)
    if existing is not None and not existing.is_stopped and not is_simulated:
        grown = add_nodes(requested, _given_options())
        _report_changes(existing, grown)
        print_next_step(suggested_command("status", name))
        return
    stopped = find_resumable_cluster(name)
    cluster = _start_or_resume(requested, stopped, is_simulated=is_simulated)
    remember_advice_in(cluster.directory)
    if (topology := cluster.topology) is not None:
        sites = (f"{site} ({', '.join(hosts) or 'no hosts'})" for site, hosts in topology.sites.items())
        click.echo(f"Sites: {', '.join(sites)}.", err=True)
    warn_about_folders(cluster_names())
    if cluster.nodes[0].config.python is None:
        _warn_of_shoals_python()
    if cluster.is_simulated:
        click.echo(
            f'Its time stands still between commands: "{suggested_command("wait 5s", name)}" moves it.',
            err=True,
        )
        click.echo(f"To see it in your browser: {suggested_command('web', name)}", err=True)
    else:
        click.echo(f"See it in your browser: {serve_live_page_on_demand(cluster)}", err=True)
    first = "docker node ls" if cluster.swarm else "docker swarm init"
    if stopped is not None:
        first = "docker ps --all"
    print_next_step(f"{docker_env_command('node-1', name)} && {first}")
    if not detach:
        _run_in_foreground(cluster)


def _warn_of_shoals_python() -> None:
    if warning := describe_borrowed_packages((), (), OPTION, find_users_environment()):
        click.echo(f"Warning: in the image python, {warning}", err=True)


def _given_options() -> set[str]:
    """Return the names of the parameters that the user has set."""
    context = click.get_current_context()
    given = {
        key for key in context.params if context.get_parameter_source(key) is not ParameterSource.DEFAULT
    }
    return given | {"nodes"} if "sites" in given else given


def _add_sites(path: Path, options: dict[str, Any]) -> None:
    """Set the hosts and the topology in ``options`` from a file of sites. Raises ClusterError."""
    try:
        topology = load_topology(path)
    except ScenarioError as error:
        raise ClusterError(str(error)) from None
    count = sum(map(len, topology.sites.values()))
    has_hosts = click.get_current_context().get_parameter_source("nodes") is not ParameterSource.DEFAULT
    if has_hosts and options["nodes"] != count:
        raise click.UsageError(
            f"the sites of {path} have {count} hosts, not {options['nodes']}: leave out --hosts"
        )
    if SETTING in options["settings"]:
        raise click.UsageError(f"--sites sets the {SETTING}: leave out --set {SETTING}")
    options["nodes"] = count
    options["settings"] |= settings_for(topology)


def _start_or_resume(requested: ClusterOptions, stopped: Cluster | None, *, is_simulated: bool) -> Cluster:
    """Resume the cluster ``stopped``, or else create a cluster, and report that. Raises ClusterError."""
    name, progress, begun = requested.name, ClusterStartProgress(), time.monotonic()
    if is_simulated and stopped is not None and not stopped.is_simulated:
        raise stored_options.contradiction(name, "runs in real time", "--simulated")
    if is_simulated or (stopped is not None and stopped.is_simulated):
        _refuse_options_of_live_clusters(requested)
    try:
        if stopped is not None:
            cluster = resume(requested, _given_options(), progress.show_ready_count)
        elif is_simulated:
            cluster = _start_simulated_cluster(requested)
        else:
            cluster = start(requested, progress.show_ready_count)
    finally:
        progress.erase_line()
    if stopped is not None:
        click.echo(f"Resumed cluster {name} with its data.", err=True)
        _report_changes(stopped, cluster)
    ready = sum(entry.state == "ready" for entry in cluster.nodes)
    count = "1 host" if ready == 1 else f"{ready} hosts"
    click.echo(f"Cluster {name}: {count} ready in {time.monotonic() - begun:.1f} s.", err=True)
    return cluster


def _report_changes(before: Cluster, after: Cluster) -> None:
    if added := [entry.config.name for entry in after.nodes[len(before.nodes) :]]:
        click.echo(f"Added {', '.join(added)} to cluster {after.name}.", err=True)
    if changed := stored_options.changed_settings(before, after):
        click.echo(f"These settings have changed, also for later starts: {', '.join(changed)}.", err=True)


def _connect_to_compose_hosts() -> None:
    cluster, page = compose_hosts.connect()
    remember_advice_in(cluster.directory)
    click.echo(f"Cluster {cluster.name}: connected to the hosts that Docker Compose has started.", err=True)
    if stopped := [entry.config.name for entry in cluster.nodes if not entry.is_alive]:
        status = suggested_command("status")
        click.echo(f'Warning: these do not run: {", ".join(stopped)}. See "{status}".', err=True)
    click.echo(f"See it in your browser: {page}", err=True)
    print_next_step(f"{docker_env_command('node-1', cluster.name)} && docker node ls")


def _refuse_options_of_live_clusters(options: ClusterOptions) -> None:
    for option, is_given in (
        ("--block", options.block is not None),
        ("--etcd-members", options.etcd_members != 1),
        ("--insecure", options.insecure),
        ("--broker", options.broker),
        ("--host-port", "host_ports" in options.settings),
    ):
        if is_given:
            raise click.UsageError(f"a simulated cluster has no ports, etcd or broker: leave out {option}")


def _start_simulated_cluster(options: ClusterOptions) -> Cluster:
    """Create a simulated cluster. Raises ClusterError."""
    chosen = {
        key: str(getattr(options, key)).lower() for key in ("lease_s", "lan_hairpin", "plugin_timeout_s")
    }
    initial = recording.InitialState(
        seed=options.seed or 0,
        nodes=options.nodes,
        managers=options.managers,
        swarm=options.swarm,
        settings={**chosen, **options.settings},
    )
    return simulated_lifecycle.start(options.name, initial)


def _parse_settings(texts: tuple[str, ...]) -> dict[str, str]:
    """Parse the SETTING=VALUE arguments of --set into a dict."""
    for text in texts:
        if "=" not in text:
            raise click.BadParameter(f'"{text}" is not SETTING=VALUE, such as log_level=debug')
    return {key: value for key, _, value in (text.partition("=") for text in texts)}


def _run_in_foreground(cluster: Cluster) -> None:
    """Display the cluster's status until the user presses Ctrl-C, and then stop the cluster."""
    try:
        click.echo("Press Ctrl-C to stop the cluster. It keeps its data.", err=True)
        with Live(
            render_status(gather_status(cluster.name)),
            console=RichConsole(),
            refresh_per_second=2,
            transient=True,
        ) as live:
            while is_process_alive(cluster.supervisor):
                time.sleep(1.0)
                live.update(render_status(gather_status(cluster.name)))
    except KeyboardInterrupt, OSError:
        pass  # OSError: the terminal has been closed
    except ClusterError:
        if load(cluster.name) is not None:
            raise
    current = load(cluster.name)
    if current is not None and current.supervisor == cluster.supervisor:
        stop_and_report(current)
    else:
        click.echo(f"Another command has stopped cluster {cluster.name}.", err=True)
