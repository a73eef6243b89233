"""Words all advice that needs root, because Shoal's own image is read-only and has no sudo."""

from __future__ import annotations

import os

IN_IMAGE = "SHOAL_IN_IMAGE"
"""The variable that deploy/Dockerfile sets."""


def is_in_image() -> bool:
    """Return whether this is the console, or one of its hosts."""
    return bool(os.environ.get(IN_IMAGE))


def as_root(command: str, *, in_image: str) -> str:
    """Advise running a command as root. In Shoal's image, give the advice ``in_image`` instead."""
    return in_image if is_in_image() else f"sudo {command}"


def change_kernel(command: str) -> str:
    """Advise a command that changes the kernel or its devices, which no container can do."""
    return as_root(command, in_image=f'on the machine of your Docker engine, run "{command}" as root')
