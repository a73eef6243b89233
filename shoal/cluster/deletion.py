"""Deletes the directory of a cluster, including files that are owned by users inside its containers."""

import contextlib
import shutil
import threading
from pathlib import Path
lazy import asyncio

from shoal.cluster.directories import mountable_directory_of
from shoal.cluster.record import ClusterError
from shoal.system.linux.root_advice import as_root
lazy from shoal.node.edge.keeper_client.connection import KeeperClient
lazy from shoal.node.errors import NodeError
lazy from shoal.node.keeper.requests import FileRequestHandlers


def delete_cluster_directory(directory: Path) -> None:
    """Delete the directory of a cluster. Raises ClusterError if files are left.

    Files that a container user such as www-data wrote are owned by a subordinate UID (/etc/subuid). Without
    root, only a keeper can delete them, because its user namespace maps those UIDs.
    """
    # The record goes first, so that a half-deleted cluster never resumes.
    (directory / "cluster.json").unlink(missing_ok=True)
    _delete_directory(mountable_directory_of(directory))
    _delete_directory(directory)


def _delete_directory(directory: Path) -> None:
    with contextlib.suppress(RecursionError):  # rmtree recurses only 1,000 levels deep
        shutil.rmtree(directory, ignore_errors=True)
    if not directory.exists():
        return
    reasons: list[str] = []

    def delete_or_record_error() -> None:
        try:
            asyncio.run(_delete_directory_via_keeper(directory))
        except (NodeError, OSError) as error:
            reasons.append(str(error))

    work = threading.Thread(target=delete_or_record_error)
    work.start()  # in a thread, because the caller may be running an event loop
    work.join()
    if directory.exists():
        why = f" ({reasons[0]})" if reasons and reasons[0] else ""
        remedy = as_root(
            f"rm -r {directory}",
            in_image='"docker compose down --volumes" on your machine deletes them, with all clusters',
        )
        raise ClusterError(f"files of containers are left{why}: {remedy}")


async def _delete_directory_via_keeper(directory: Path) -> None:
    """Delete a directory from a keeper's user namespace. Raises NodeError, OSError."""
    keeper = await KeeperClient.start(directory)
    try:
        await keeper.run_request(FileRequestHandlers.delete, str(directory))
    finally:
        keeper.close()
