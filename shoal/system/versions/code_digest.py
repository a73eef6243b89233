"""Hashes Shoal's source code, to distinguish copies that have the same version number."""

import functools
import hashlib
import os
from pathlib import Path

from shoal.system.machine.installation import COMPANIONS

ROOT = Path(__file__).parents[2]
SUFFIXES = (".py", ".sh", ".js", ".go")
LEFT_OUT = ("__pycache__", "labs", *COMPANIONS)
"""Folders that are not hashed. Each job includes its lab's text, and a clone has the others elsewhere."""


@functools.cache
def code_digest() -> str:
    """Return a SHA-256 hash of Shoal's source files, in hex.

    All of the code is hashed, because a change in any part of it could change the result of a lab's checks.
    """
    digest = hashlib.sha256()
    for folder, folders, names in os.walk(ROOT, followlinks=True):
        folders[:] = sorted(name for name in folders if name not in LEFT_OUT)
        for file in sorted(Path(folder, name) for name in names if name.endswith(SUFFIXES)):
            digest.update(bytes(file.relative_to(ROOT)) + b"\0" + hashlib.sha256(file.read_bytes()).digest())
    return digest.hexdigest()
