"""Checks whether the machine of a host has what a scenario needs."""

from pathlib import Path

lazy from shoal.node.keeper.disk.requests import check_fuse_device


class HostMachine:
    """The files and devices of the machine that runs a host."""

    def has_path(self, path: str) -> bool:
        """Return whether a file or folder exists."""
        return Path(path).exists()

    def check_fuse_device(self) -> None:
        """Raise OSError, with advice, if the machine cannot have data folders."""
        check_fuse_device()
