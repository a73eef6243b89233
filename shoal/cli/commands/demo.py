"""shoal demo: a guided tour of Shoal's features, which also verifies that each of them works."""

import shutil
import sys
import time

import click

from shoal.cli.start_progress import ClusterStartProgress
from shoal.cli.tour.guide import Tour, TourEnded
from shoal.cli.tour.scenes import SCENES
from shoal.cluster.layout import ClusterOptions
from shoal.cluster.lifecycle import delete, start
from shoal.cluster.live import etcd_binary
from shoal.cluster.record import Cluster, ClusterError, cluster_directory_path
from shoal.cluster.stored_data import has_data
from shoal.docker.api.errors import EngineApiError
from shoal.system.advice.suggestions import (
    DEFAULT_CLUSTER,
    docker_env_command,
    export_path_command,
    is_shoal_on_path,
    suggested_command,
)
from shoal.system.machine.installation import manual_page

CLUSTER = "demo"
OF_TOUR = "tour"
"""An empty file in the directory of a cluster that the tour has started."""
LASTS_S = 20
OFFLINE = {"internet": "false", "registry_mirror": ""}
"""The tour uses unknown names and addresses on purpose. That traffic must not leave the machine."""


@click.command()
@click.option(
    "--step",
    is_flag=True,
    help="Show the whole output, and wait for a key before each part and after each screen.",
)
@click.option("--keep", is_flag=True, help="Leave the cluster running after the tour.")
def command(step: bool, keep: bool) -> None:
    """Take the guided tour: start three hosts, connect containers, break the network, and lose a host.

    The tour takes about 20 seconds and uses its own cluster, which has no internet. The exit code is 1 if a
    check fails.
    """
    if step and not (sys.stdin.isatty() and sys.stdout.isatty()):
        raise click.UsageError("--step waits for keys, but this is not a terminal")
    _delete_earlier_tour()
    begun = time.monotonic()
    tour = Tour(len(SCENES), step=step)
    tour.print_message("Shoal starts three emulated Docker hosts. They use real etcd, gRPC and VXLAN.")
    tour.print_message(
        f"The tour has {len(SCENES)} parts and takes about {LASTS_S} seconds. Each part shows commands that "
        'you can type, and checks the results. "node-1 $" means: docker commands go to the host node-1.'
    )
    if not step:
        tour.print_message("You see the key lines of each output. With --step, you see all, at your pace.")
    try:
        _play_tour(tour)
    except TourEnded:
        tour.print_message("The tour ends here.")
    except (EngineApiError, ClusterError) as error:
        tour.report_check_result("the tour can continue", False, str(error))
    finally:
        if not keep:
            tour.print_title("The end", f"$ {suggested_command('down', CLUSTER)}")
            delete(CLUSTER)
    if not keep:
        tour.report_check_result("no process and no file is left", tour.is_cleaned_up(CLUSTER))
    failed = [text for text, held in tour.checks if not held]
    held = len(tour.checks) - len(failed)
    tour.print_title(f"{held} of {len(tour.checks)} checks passed in {time.monotonic() - begun:.0f} s.")
    for text in failed:
        tour.print_message(f"FAILED: {text}")
    if failed:
        raise SystemExit(1)
    _print_next_steps(tour, kept=keep)


def _delete_earlier_tour() -> None:
    """Delete the cluster of an earlier tour. Raises ClusterError if the user's own cluster has its name."""
    directory = cluster_directory_path(CLUSTER)
    if has_data(directory) and not (directory / OF_TOUR).exists():
        raise ClusterError(
            f'the tour needs the name of your cluster "{CLUSTER}": set SHOAL_HOME to another folder for the '
            f'tour, or delete that cluster and its volumes with "{suggested_command("down", CLUSTER)}"'
        )
    delete(CLUSTER)


def _play_tour(tour: Tour) -> None:
    """Start the demo cluster, and run every part of the tour.

    Raises TourEnded, EngineApiError, ClusterError.
    """
    try:  # the cluster has no internet, so it cannot download them
        etcd_binary.find_binary("etcd")
        etcd_binary.find_binary("etcdctl")
    except etcd_binary.EtcdFailed as error:
        raise ClusterError(str(error)) from None
    progress, begun = ClusterStartProgress(), time.monotonic()

    def on_progress(cluster: Cluster) -> None:
        (cluster.directory / OF_TOUR).touch()
        progress.show_ready_count(cluster)

    try:
        tour.cluster = start(ClusterOptions(name=CLUSTER, settings=OFFLINE), on_progress)
    finally:
        progress.erase_line()
    tour.report_check_result("etcd and three hosts are running", True, f"{time.monotonic() - begun:.1f} s")
    for scene in SCENES:
        tour.play_scene(scene)


def _print_next_steps(tour: Tour, *, kept: bool) -> None:
    """Suggest commands to try after the tour. ``kept`` is true if the demo cluster was left running."""
    if not is_shoal_on_path():
        tour.print_title('To put "shoal" on the PATH of this terminal', export_path_command())
    if shutil.which("docker") is None:
        tour.print_title(
            "The docker command is not installed. This page explains how to install it",
            manual_page("reference/install.md"),
        )
    if kept:
        tour.print_title(
            "The hosts are still running, without the internet. Try them",
            f"$ {docker_env_command('node-1', CLUSTER)}",
            "$ docker ps",
        )
        tour.print_title("Delete them", f"$ {suggested_command('down', CLUSTER)}")
    else:
        tour.print_title(
            "Now start your own hosts, and use any docker command",
            f"$ {suggested_command('up -d', DEFAULT_CLUSTER)}",
        )
    tour.print_title("The manual has a guide for each use of Shoal", manual_page())
