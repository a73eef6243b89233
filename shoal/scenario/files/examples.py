"""Tells users where the installed examples are, when they name an example that is not in their folder."""

import shlex
from pathlib import Path

from shoal.system.advice.borrowed_packages import EXAMPLES


def example_hint(missing: Path) -> str:
    """Return a hint on how to copy Shoal's examples if the missing file is one of them, or else ""."""
    if missing.parts[:1] != ("examples",) or not (EXAMPLES.parent / missing).exists():
        return ""
    return f". It is one of Shoal's examples. Copy them here: cp -r {shlex.quote(str(EXAMPLES))} ."
