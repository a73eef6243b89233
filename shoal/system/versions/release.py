"""Names the release of Shoal that this process runs."""

import functools
lazy from importlib import metadata


@functools.cache
def current_release() -> str:
    """Return Shoal's version, such as "0.9.0". Only processes of one release work together."""
    return metadata.version("shoal")
