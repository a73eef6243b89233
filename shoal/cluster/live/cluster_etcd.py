"""Keeps all stores of a cluster on one etcd binary, which changes only when the cluster resumes.

A binary that Shoal has downloaded is linked into the cluster's directory, because the cache may be emptied.
"""

import shutil
from pathlib import Path

from shoal.cluster.layout import etcd_data_directories
from shoal.cluster.live import etcd_binary
from shoal.cluster.live.etcd_binary import EtcdFailed
from shoal.cluster.record import Cluster, ClusterError, EtcdProgram
from shoal.system.advice.suggestions import suggested_command
from shoal.system.machine import durable_files
from shoal.system.machine.program_versions import ProgramVersionUnknown, format_version, read_program_version

KEPT = "programs/etcd"


def keep_downloaded_etcd(cluster: Cluster) -> None:
    """Keep the cache's etcd for a later `docker swarm init`, if there is one. Raises EtcdFailed."""
    downloaded = etcd_binary.DOWNLOAD.unpack_folder / etcd_binary.DOWNLOAD.file
    if downloaded.is_file() and not (cluster.directory / KEPT).exists():
        _lasting_path(cluster, downloaded)


def _lasting_path(cluster: Cluster, binary: Path) -> Path:
    """Return a path of this binary that is not in the cache. Raises EtcdFailed."""
    binary, kept = binary.resolve(), cluster.directory.resolve() / KEPT
    if cluster.is_temporary or not binary.is_relative_to(etcd_binary.DOWNLOAD.unpack_folder.parent.resolve()):
        return binary
    draft = kept.with_suffix(".new")
    try:
        if kept.exists() and kept.samefile(binary):
            return kept
        kept.parent.mkdir(mode=0o700, exist_ok=True)
        draft.unlink(missing_ok=True)
        try:
            draft.hardlink_to(binary)
        except OSError:  # the cache lies on another file system
            shutil.copy(binary, draft)
            durable_files.sync(draft)
        draft.replace(kept)
        durable_files.sync(kept.parent)
    except OSError as error:
        raise EtcdFailed(f"{binary} cannot be copied to {kept}: {error.strerror}") from None
    return kept


def etcd_binary_of_cluster(cluster: Cluster) -> Path:
    """Return the binary for an etcd process that a supervisor starts. Raises EtcdFailed.

    For the cluster's first store, the binary is chosen, and noted in ``cluster``.
    """
    program = cluster.etcd_program
    if program is None:
        kept = EtcdProgram(cluster.directory / KEPT, ())
        choice = etcd_binary.choose_etcd_binary(last=kept, downloads=False)  # it must not wait for apt
        cluster.etcd_program = EtcdProgram(_lasting_path(cluster, choice.path), choice.version)
        return cluster.etcd_program.path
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
        chosen = EtcdProgram(_lasting_path(cluster, choice.path), choice.version)
    except EtcdFailed as error:
        raise ClusterError(str(error)) from None
    if last is not None and last.version == chosen.version:
        return chosen, ""
    before = "the Shoal that ran it last has not noted its version"
    if last is not None:
        before = f"it ran on etcd {format_version(last.version)} before"
    notice = f"Cluster {cluster.name} gets etcd {format_version(chosen.version)} ({choice.path}); {before}."
    if written and chosen.version[:2] > written:
        notice += f" Afterwards, etcd {format_version(written)} can no longer open its data."
    return chosen, notice
