"""Creates, stops, resumes and deletes clusters, and operates their nodes.

A cluster lasts until its owner deletes it. Only a temporary cluster, and a new cluster whose first start has
failed, are deleted without being asked for.
"""

import os
import sys
from collections.abc import Collection, Iterator
from contextlib import closing, contextmanager, suppress
from typing import Literal

from shoal.cluster import stored_data, stored_options
from shoal.cluster.address_blocks import reserve_address_block, reserve_block_to_resume
from shoal.cluster.capacity import check_machine_has_room
from shoal.cluster.deletion import delete_cluster_directory
from shoal.cluster.directories import check_new_cluster_lasts
from shoal.cluster.layout import (
    ClusterOptions,
    build_cluster_record,
    check_node_ports_free,
    check_ports_free,
    move_to_block,
)
from shoal.cluster.locks import try_command_lock
from shoal.cluster.ownership import claim_cluster_name
from shoal.cluster.processes import (
    ignore_interrupts,
)
from shoal.cluster.record import (
    Cluster,
    ClusterError,
    cluster_directory_path,
    cluster_names,
    home,
    load,
    require_running_cluster,
    stopped_advice,
)
from shoal.cluster.supervisor_client import check_restartable as check_restartable
from shoal.cluster.supervisor_client import check_started
from shoal.cluster.supervisor_client import send_supervisor_command as send_supervisor_command
from shoal.cluster.supervisor_process import Progress as Progress
from shoal.cluster.supervisor_process import end_processes, start_supervisor
from shoal.cluster.trace_notes import noting_power_change
from shoal.system.advice.suggestions import suggested_command
from shoal.system.machine import durable_files, timeouts
lazy from shoal.cluster.hosts.host import open_host
lazy from shoal.cluster.live import etcd_binary
lazy from shoal.cluster.live.address_move import check_can_move
lazy from shoal.cluster.live.cluster_etcd import choose_etcd_to_resume

START_S = 2.0
"""What each added host adds to the timeout: they start in turn."""
LIVE_SUPERVISOR = "shoal.cluster.live.supervisor"
SIMULATED_SUPERVISOR = "shoal.engines.simulator.cluster.supervisor"


def start(options: ClusterOptions, progress: Progress) -> Cluster:
    """Create a live cluster, and wait until all nodes are ready. Raises ClusterError."""
    _delete_abandoned_temporary_clusters()
    with claim_new_cluster(options.name, is_temporary=options.temporary):
        claimed = reserve_address_block(options.block, name=options.name, last=options.temporary)
        with claimed.held:
            cluster = build_cluster_record(options, claimed.block)
            check_machine_has_room(options.nodes)
            _download_etcd(cluster)
            owner = os.getpid() if options.temporary else None
            return start_supervisor(cluster, LIVE_SUPERVISOR, progress, claimed.held.fileno(), owner=owner)


@contextmanager
def claim_new_cluster(name: str, *, is_temporary: bool = False) -> Iterator[None]:
    """Provide the directory in which the `with` block starts a new cluster, and clean up if the block fails.

    Raises ClusterError if the name belongs to a running or stopped cluster, or if its files would not last.
    """
    record = home(name) / name / "cluster.json"
    while True:
        with claim_cluster_name(name):
            check_name_is_free(name)
            if not is_temporary:
                check_new_cluster_lasts(name)
            # These are the files of a first start that was killed, or of a temporary cluster.
            if record.exists() or cluster_directory_path(name) != record.parent:
                _delete_claimed(name)
                continue
            try:
                yield
            except BaseException:
                if any(record.parent.glob("cluster.*")):  # the record or its draft: the start has begun
                    _delete_claimed(name)
                raise
            return


def check_name_is_free(name: str) -> None:
    """Raise ClusterError if a new cluster of this name would replace a running cluster, or stored data."""
    cluster, directory = load(name), cluster_directory_path(name)
    if cluster is not None and not cluster.is_stopped:
        raise _already_running(cluster)
    if cluster is not None and stored_data.find_resumable_cluster(name) is not None:
        raise ClusterError(
            f'cluster "{name}" exists, and is stopped: {stopped_advice(cluster)}. --name starts another'
        )
    if cluster is None and stored_data.has_data(directory):
        raise ClusterError(
            f'cluster "{name}" has files, but {directory}/cluster.json is missing: restore that file, or '
            f'delete the rest with "{suggested_command("down", name)}"'
        )


def _already_running(cluster: Cluster) -> ClusterError:
    name = cluster.name
    action, command = ("disconnect", "down") if cluster.is_remote else ("stop it", "stop")
    return ClusterError(
        f'cluster "{name}" is already running: see "{suggested_command("status", name)}", '
        f'{action} with "{suggested_command(command, name)}", or start another one with --name'
    )


def _delete_abandoned_temporary_clusters() -> None:
    """Delete the clusters of single runs that a crash or a power failure has ended."""
    for name in cluster_names():
        # Such a cluster must not prevent a start. `shoal down --all` reports what is wrong with it.
        with suppress(ClusterError), try_command_lock(cluster_directory_path(name)) as is_locked:
            if is_locked and (cluster := load(name)) and cluster.is_temporary and cluster.is_stopped:
                _delete_claimed(name)


def _download_etcd(cluster: Cluster) -> None:
    """Download etcd if it is needed and not cached yet.

    The calling command does this instead of the background supervisor, so that the user sees the messages.
    """
    if not cluster.nodes[0].config.internet:
        return
    if not etcd_binary.DOWNLOAD.unpack_folder.is_dir():
        with suppress(etcd_binary.EtcdFailed):  # the supervisor reports it, if the cluster needs a store
            etcd_binary.choose_etcd_binary()


def resume(options: ClusterOptions, given: Collection[str], progress: Progress) -> Cluster:
    """Start a stopped cluster on its data, and wait until all nodes are ready.

    ``given`` names the options that the user has set. A change of its addresses or of its etcd is announced
    on stderr. On failure, keep the cluster and raise ClusterError.
    """
    name = options.name
    with claim_cluster_name(name):
        stored = stored_data.find_resumable_cluster(name)
        if stored is None:
            check_name_is_free(name)
            raise ClusterError(f'another command has just deleted cluster "{name}": try again')
        planned = stored_options.apply_options(stored, options, given)
        try:
            stored_data.check_data_opens(stored, cluster_directory_path(name))
            end_processes(name, is_graceful=False)  # such as an etcd that has outlived a crash
            planned.forget_processes()
            planned.code = None
            if planned.is_simulated:
                return _start_stored(stored, planned, SIMULATED_SUPERVISOR, progress)
            return _resume_live(stored, planned, options.block, progress)
        except ClusterError as error:
            raise stored_data.cannot_resume(name, error) from None


def _resume_live(stored: Cluster, planned: Cluster, wanted_block: int | None, progress: Progress) -> Cluster:
    """Give a stopped live cluster its addresses and its etcd, say what has changed, and start it."""
    reservation = reserve_block_to_resume(stored, wanted_block)
    with reservation.held:
        planned = move_to_block(planned, reservation.block)
        check_ports_free(planned)
        check_machine_has_room(len(planned.nodes), least=len(stored.nodes))
        planned.etcd_program, etcd_notice = choose_etcd_to_resume(planned)
        if planned.etcd_program is None:
            _download_etcd(planned)  # for a later `docker swarm init`
        if reservation.block != stored.block:
            stored = _begin_move(stored, reservation.block, is_asked=wanted_block is not None)
        if etcd_notice:
            print(etcd_notice, file=sys.stderr)
        return _start_stored(stored, planned, LIVE_SUPERVISOR, progress, reservation.held.fileno())


def _begin_move(stored: Cluster, block: int, *, is_asked: bool) -> Cluster:
    """Save and return a stopped cluster's record with other addresses. Raises ClusterError.

    A start that fails may have changed some files, so it must not bring the former addresses back.
    """
    check_can_move(stored)
    moved = move_to_block(stored, block)
    moved.forget_processes()
    moved.save_record()
    reason = "" if is_asked else ", which another cluster uses now,"
    print(
        f"Cluster {stored.name} moves from 127.0.{stored.block}.0/24{reason} to 127.0.{block}.0/24. "
        f'"{suggested_command("status", stored.name)}" shows the new addresses of its hosts.',
        file=sys.stderr,
    )
    return moved


def _start_stored(stored: Cluster, planned: Cluster, module: str, progress: Progress, *held: int) -> Cluster:
    """Start a stopped cluster with the record ``planned``. If that fails, it gets its former record back."""
    record = stored.record_path.read_bytes()
    try:
        return start_supervisor(planned, module, progress, *held)
    except BaseException:
        # An added node that has started may be in the swarm already, so it must stay in the record.
        if not any(entry.config.directory.exists() for entry in planned.nodes[len(stored.nodes) :]):
            durable_files.replace_file(stored.record_path, record)
        raise


def add_nodes(options: ClusterOptions, given: Collection[str]) -> Cluster:
    """Grow a running cluster to ``options.nodes`` nodes, and wait until they are ready.

    ``given`` names the options that the user has set. Raises ClusterError, also if no node is to be added.
    """
    name = options.name
    with claim_cluster_name(name):
        running = require_running_cluster(name)
        count = len(running.nodes)
        if "nodes" not in given or running.is_remote or (options.nodes == count and "sites" not in given):
            raise _already_running(running)
        planned = stored_options.apply_options(running, options, given)
        if options.nodes == count:
            raise _already_running(running)
        if changed := stored_options.changed_settings(running, planned):
            raise ClusterError(
                f'cluster "{name}" is already running, so {", ".join(changed)} cannot change: '
                f'first stop it with "{suggested_command("stop", name)}"'
            )
        check_restartable(running)
        check_machine_has_room(options.nodes, running=count)
        for entry in planned.nodes[count:]:
            check_node_ports_free(entry.config)
        send_supervisor_command(
            running,
            timeout_s=timeouts.HANG_S + START_S * (options.nodes - count),
            what="the new hosts",
            command="add-nodes",
            nodes=str(options.nodes),
            managers=str(planned.manager_count),
        )
        grown = require_running_cluster(name)
    for entry in grown.nodes[count:]:
        check_started(entry)
    return grown


def halt(name: str) -> None:
    """Stop a cluster, whatever state it is in, and keep its data. Raises ClusterError."""
    with claim_cluster_name(name):
        end_processes(name, is_graceful=True)
        durable_files.sync_file_system(cluster_directory_path(name))


@ignore_interrupts()
def delete(name: str) -> bool:
    """Stop a cluster, whatever state it is in, and delete its files. Raises ClusterError.

    Return False if there is no cluster of this name. Ctrl-C is ignored until the cleanup has finished.
    """
    if not cluster_directory_path(name).exists():
        return end_processes(name, is_graceful=False)
    with claim_cluster_name(name):
        _delete_claimed(name)
    return True


@ignore_interrupts()
def _delete_claimed(name: str) -> None:
    directory = cluster_directory_path(name)
    end_processes(name, is_graceful=False)
    delete_cluster_directory(directory)


def restart(name: str, node: str) -> None:
    """Restart a node, and wait until it is ready. Raises ClusterError."""
    cluster = require_running_cluster(name)
    with closing(open_host(cluster, node)) as host, noting_power_change(cluster, node, "restart"):
        host.power.restart()


def kill_pause_or_resume_node(cluster_name: str, node: str, verb: Literal["kill", "pause", "resume"]) -> None:
    """Kill, freeze or resume a node. Raises ClusterError if it is not running."""
    cluster = require_running_cluster(cluster_name)
    with closing(open_host(cluster, node)) as host, noting_power_change(cluster, node, verb):
        if cluster.is_simulated:
            if was_running := cluster.node_by_name(node).is_alive:
                send_supervisor_command(cluster, command=verb, node=node)
        elif verb == "kill":
            if (result := host.power.kill()) == "killed during a sync":
                raise ClusterError(
                    f"{node} is killed, but had not finished all syncs: it may have lost synced data"
                )
            was_running = result == "killed"
        else:
            was_running = host.power.freeze() if verb == "pause" else host.power.resume()
        if not was_running:
            again = suggested_command(f"restart {node}", cluster_name)
            raise ClusterError(f'{node} is not running: start it with "{again}"')
