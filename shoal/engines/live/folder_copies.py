"""Collects the data folders that the containers of a live cluster find when they start, for `--keep`."""

from collections.abc import Iterator
from contextlib import contextmanager, suppress

from shoal.cluster.hosts.client import HostUnreachable
from shoal.engines.live.testbed import LiveTestbed
from shoal.report.data_folders import FolderCopy

WHOLE_RUN = (0.0, 86_400.0)


@contextmanager
def copy_data_folders(
    testbed: LiveTestbed, copies: list[FolderCopy], period: tuple[float, float] = WHOLE_RUN
) -> Iterator[None]:
    """Add the folders of all starts in ``period``, in seconds from now, to ``copies`` when the block ends."""
    try:
        for host in testbed.hosts.values():
            host.disks.copy_during(period)
        yield
    finally:
        for host in testbed.hosts.values():
            with suppress(HostUnreachable):  # that makes the run undecided (crash_logs.py)
                while (copy := host.disks.take_copy()) is not None:
                    age_s, archive = copy
                    copies.append(FolderCopy(testbed.now() - age_s, archive))
                host.disks.copy_during(None)
