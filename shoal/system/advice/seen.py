"""Remembers which advice the user of a cluster has seen, so that its commands and hosts give it once.

Each piece of advice is an empty file in a folder of the cluster. Only a cluster that she drives by hand has
that folder: an experiment's report must be whole, whatever was said before.
"""

import contextlib
import os
from pathlib import Path
lazy import hashlib

FOLDER = "seen-advice"
ADVICE_MAX = 256
"""How many pieces of advice a cluster remembers. Further ones are given each time."""


def remember_advice_in(cluster_directory: Path) -> None:
    """Let a cluster give each piece of advice only once from now on, if its directory can be written."""
    with contextlib.suppress(OSError):
        (cluster_directory / FOLDER).mkdir(mode=0o700, exist_ok=True)


def claim_advice(cluster_directory: Path, advice: str) -> bool:
    """Return whether the caller should give this advice, and note that it has been given."""
    mark = cluster_directory / FOLDER / hashlib.sha256(advice.encode(errors="replace")).hexdigest()
    try:
        if len(os.listdir(mark.parent)) >= ADVICE_MAX:
            return not mark.exists()
        mark.touch(exist_ok=False)  # atomic, so one of several hosts wins
    except FileExistsError:
        return False
    except OSError:
        return True  # without a memory, repeating is better than silence
    return True
