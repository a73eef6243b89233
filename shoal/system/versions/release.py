"""Names the release of Shoal that this process runs."""

import functools
import os
import sys
lazy from importlib import metadata


@functools.cache
def current_release() -> str:
    """Return Shoal's version, such as "0.9.0". Only processes of one release work together."""
    # Most commands ask. metadata.version() would load the parsers of zip files and of e-mail for them.
    folders = [folder for folder in sys.path if os.path.isdir(folder or os.curdir)]
    for distribution in metadata.distributions(name="shoal", path=folders):
        text = distribution.read_text("METADATA") or distribution.read_text("PKG-INFO") or ""
        for line in text.splitlines():
            if line.startswith("Version:"):
                return line.removeprefix("Version:").strip()
    raise metadata.PackageNotFoundError("shoal")
