"""Stops or deletes a cluster, and tells the user what became of its data."""

import os
import shlex
from collections.abc import Iterable
from contextlib import suppress

import click

from shoal.cli.in_container import compose_hosts
from shoal.cli.output import print_next_step
from shoal.cluster import lifecycle
from shoal.cluster.directories import existing_cluster_directories, home, is_cleaned_by_age, is_volatile
from shoal.cluster.record import RECORDING, Cluster, ClusterError, cluster_directory_path, stopped_advice
from shoal.cluster.stored_data import volume_names
from shoal.engines.simulator.cluster.recording import RECORDING_BYTES_MAX
from shoal.system.advice.suggestions import suggested_command

VOLUMES_SHOWN_MAX = 10


def stop_and_report(cluster: Cluster) -> None:
    """Stop a cluster and keep it. Raises ClusterError."""
    name = cluster.name
    if compose_hosts.is_connected(name):
        raise ClusterError('Docker Compose runs these hosts: leave the console and run "docker compose stop"')
    if cluster.is_remote:
        raise ClusterError(
            f'cluster "{name}" runs on other machines: stop its hosts there, or disconnect from it with '
            f'"{suggested_command("down", name)}"'
        )
    if cluster.is_temporary:
        raise ClusterError(
            f'cluster "{name}" serves a single run, and cannot be kept: end that run, or delete the cluster '
            f'with "{suggested_command("down", name)}"'
        )
    if cluster.is_simulated and (cluster.directory / RECORDING).stat().st_size >= RECORDING_BYTES_MAX:
        rewind = suggested_command("rewind", name)
        click.echo(f'Warning: its recording is full, so only "{rewind}" can resume cluster {name}.', err=True)
    if not cluster.is_stopped:
        with suppress(OSError):  # the cluster must stop also if its terminal has been closed
            click.echo(f"Stopping cluster {name} and its containers ...", err=True)
    lifecycle.halt(name)
    until = " for now" if is_volatile(cluster.directory) else ""
    click.echo(f"Cluster {name} is stopped, and keeps its data{until}: {stopped_advice(cluster)}.", err=True)
    warn_about_folders([name])
    suggest_unsetting_docker_host(name)


def warn_about_folders(names: Iterable[str]) -> None:
    """Warn about each of these clusters that a logout or a reboot deletes, or whose name is used twice."""
    for name in names:
        for number, directory in enumerate(existing_cluster_directories(name)):
            if number:
                click.echo(
                    f"Warning: there is another cluster {name}, in {directory}. "
                    f"Commands reach it with SHOAL_HOME={shlex.quote(str(directory.parent))}.",
                    err=True,
                )
            if is_cleaned_by_age(directory):
                click.echo(
                    f"Warning: your system may delete the old files of cluster {name}, because it lies in "
                    f'{directory.parent}. Copy what you need with "docker cp", and set SHOAL_HOME.',
                    err=True,
                )
            if is_volatile(directory):
                remedy = (
                    f'Copy what you need with "docker cp": a new cluster goes to {home(name)}, which lasts'
                )
                if is_volatile(home(name)):
                    remedy = "Choose another SHOAL_HOME for clusters that must last"
                click.echo(
                    f"Warning: a logout or a reboot deletes cluster {name} with its volumes, "
                    f"because it lies in {directory.parent}. {remedy}.",
                    err=True,
                )


def describe_deletion(name: str) -> str:
    """Return the message that reports a cluster's deletion. Call it while the cluster still exists."""
    volumes = sorted(volume_names(cluster_directory_path(name)), key=len)  # anonymous volumes come last
    text = f"Deleted cluster {name}, with its containers, networks, services, secrets and volumes."
    if volumes:
        text += f"\nThe volumes were: {', '.join(volumes[:VOLUMES_SHOWN_MAX])}"
    if len(volumes) > VOLUMES_SHOWN_MAX:
        text += f", and {len(volumes) - VOLUMES_SHOWN_MAX} more"
    return f"{text}\nIts images are gone too, but their layers stay for later clusters."


def suggest_unsetting_docker_host(name: str) -> None:
    """Say how to return to the user's own engine, if the docker command points at this cluster."""
    if os.environ.get("DOCKER_HOST", "").startswith(f"unix://{cluster_directory_path(name)}/"):
        print_next_step(
            f'eval "$({suggested_command("env --unset")})"', "docker commands in this terminal still go to it"
        )
