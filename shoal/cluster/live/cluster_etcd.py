"""Keeps all stores of a cluster on one etcd binary, which changes only when the cluster resumes."""

from __future__ import annotations

from pathlib import Path

from shoal.advice.suggestions import suggested_command
from shoal.cluster.layout import etcd_data_directories
from shoal.cluster.live import etcd_binary
from shoal.cluster.live.etcd_binary import EtcdFailed
from shoal.cluster.live.versions import ProgramVersionUnknown, format_version, read_program_version
from shoal.cluster.record import Cluster, ClusterError, EtcdProgram


def etcd_binary_of_cluster(cluster: Cluster) -> Path:
    """Return the binary for an etcd process that a supervisor starts. Raises EtcdFailed.

    For the cluster's first store, the binary is chosen, and noted in ``cluster``.
    """
    program = cluster.etcd_program
    if program is None:
        choice = etcd_binary.choose_etcd_binary(downloads=False)  # a supervisor must not wait for apt
        cluster.etcd_program = EtcdProgram(choice.path.resolve(), choice.version)
        return choice.path
    try:
        version = read_program_version(program.path)
        if version == program.version:
            return program.path
        problem = f"{program.path} has version {format_version(version)} now"
    except ProgramVersionUnknown as error:
        problem = str(error)
    stop, up = suggested_command("stop", cluster.name), suggested_command("up -d", cluster.name)
    raise EtcdFailed(
        f"the cluster runs etcd {format_version(program.version)}, but {problem}: "
        f'"{stop}" and "{up}" choose its etcd again'
    )


def choose_etcd_to_resume(cluster: Cluster) -> tuple[EtcdProgram | None, str]:
    """Choose the etcd for the data of a stopped cluster; None if it has no store. Raises ClusterError.

    Also return what the user must be told, which is "" if the version stays the same.
    """
    data, last = etcd_data_directories(cluster), cluster.etcd_program
    if not data:
        return None, ""
    try:
        choice = etcd_binary.choose_etcd_binary(*data, last=last, downloads=cluster.nodes[0].config.internet)
        written = max(etcd_binary.written_minor_versions(data), default=())
    except EtcdFailed as error:
        raise ClusterError(str(error)) from None
    chosen = EtcdProgram(choice.path.resolve(), choice.version)
    if last is not None and last.version == chosen.version:
        return chosen, ""
    before = "the Shoal that ran it last has not noted its version"
    if last is not None:
        before = f"it ran on etcd {format_version(last.version)} before"
    notice = f"Cluster {cluster.name} gets etcd {format_version(chosen.version)} ({choice.path}); {before}."
    if written and chosen.version[:2] > written:
        notice += f" Afterwards, etcd {format_version(written)} can no longer open its data."
    if not etcd_binary.is_free_of_data_loss_bugs(chosen.version):
        notice = (
            f"Warning: {notice} This etcd can lose acknowledged writes when it is killed: put the latest "
            f"etcd {format_version(chosen.version[:2])} on your PATH, for example from {etcd_binary.RELEASES}"
        )
    return chosen, notice
