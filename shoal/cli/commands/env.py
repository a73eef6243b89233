"""shoal env: prints the shell variables that point docker at a node."""

import shlex

import click

from shoal.cli.output import name_option
from shoal.cli.parameter_types import NODE
from shoal.cluster.record import require_cluster, stopped_advice
from shoal.docker.environment import CLIENT_VARIABLES
from shoal.system.advice.suggestions import docker_env_command, suggested_command


@click.command()
@click.argument("node", metavar="[HOST]", required=False, type=NODE)
@click.option("--unset", is_flag=True, help="Send docker commands to your usual Docker engine again.")
@click.option(
    "--shell", type=click.Choice(["sh", "fish"]), default="sh", show_default=True, help="Your shell."
)
@name_option
def command(node: str | None, unset: bool, shell: str, name: str) -> None:
    """Print the variables that point the docker command at a host.

    \b
    eval "$(shoal env node-1)"
    eval "$(shoal env --unset)"
    shoal env node-1 --shell fish | source
    """
    if unset:
        click.echo(f"{'set -e' if shell == 'fish' else 'unset'} DOCKER_HOST {' '.join(CLIENT_VARIABLES)}")
        return
    if node is None:
        raise click.UsageError(f"name a host: {suggested_command('env node-1', name)}")
    cluster = require_cluster(name)
    path = cluster.node_by_name(node).config.socket_path
    if cluster.is_stopped:
        click.echo(f'Warning: cluster "{name}" is stopped: {stopped_advice(cluster)}.', err=True)
    host = shlex.quote(f"unix://{path}")
    for key, value in {"DOCKER_HOST": host, **CLIENT_VARIABLES}.items():
        click.echo(f"set -gx {key} {value}" if shell == "fish" else f"export {key}={value}")
    click.echo(f"# To use it in this terminal, type: {docker_env_command(node, name)}")
