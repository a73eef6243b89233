"""Shoal warns that `alpine` is its imitation. Comparisons with Docker's output leave that line out."""

import re

_WARNING = re.compile(r"^(?:WARNING:|On each host) .* is Shoal's own small image, .*\n?", re.MULTILINE)


def without_imitation_warning(output: str) -> str:
    """Return what the docker command has printed, without that warning."""
    return _WARNING.sub("", output)
