"""Finds the user's folders for caches, state and sockets (XDG Base Directory Specification)."""

import os
from pathlib import Path


def cache_home() -> Path:
    """Return $XDG_CACHE_HOME, by default ~/.cache."""
    return _folder_from_variable("XDG_CACHE_HOME") or Path.home() / ".cache"


def state_home() -> Path:
    """Return $XDG_STATE_HOME, by default ~/.local/state."""
    return _folder_from_variable("XDG_STATE_HOME") or Path.home() / ".local/state"


def runtime_directory() -> Path:
    """Return $XDG_RUNTIME_DIR, which a logout empties. The default is that of pam_systemd(8)."""
    return _folder_from_variable("XDG_RUNTIME_DIR") or Path(f"/run/user/{os.geteuid()}")


def _folder_from_variable(name: str) -> Path | None:
    """Return the path in a variable, or None. The specification says to ignore a relative path."""
    path = Path(os.environ.get(name, ""))
    return path if path.is_absolute() else None
