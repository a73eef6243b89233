"""Finds Shoal's cache."""

from pathlib import Path

from shoal.system.machine import xdg


def cache_folder() -> Path:
    """Return Shoal's cache folder for downloads and builds, usually ~/.cache/shoal. It may not exist yet."""
    return xdg.cache_home() / "shoal"
