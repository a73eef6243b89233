"""Raises this process's soft limit of file descriptors. Its children inherit it."""

import resource

FILES_MAX = 65_536
"""File descriptors that a process of Shoal may have open, if the hard limit allows it."""


def raise_open_file_limit() -> None:
    """Raise the soft RLIMIT_NOFILE to FILES_MAX, capped by the hard limit. Never lower it.

    The usual 1,024 is too few: each program, jail and published connection takes file descriptors.
    """
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    wanted = min(hard, FILES_MAX)  # Linux allows no unlimited value here
    if soft < wanted:
        resource.setrlimit(resource.RLIMIT_NOFILE, (wanted, hard))
