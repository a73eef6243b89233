"""Runs in the guest: tells whether a submission's syntax may be too new for a Python of the grader."""

from __future__ import annotations

import json
import subprocess
from collections.abc import Mapping

from shoal.node.model.gaps import Gap

NEWEST = (3, 15)
"""The newest Python that students have. What it cannot compile is a mistake."""
_FIND_UNKNOWN_SYNTAX = """
import json, sys
newest, sources = json.load(sys.stdin)
for name, source in sources.items() if sys.version_info < tuple(newest) else ():
    try:
        compile(source.encode("latin-1"), name, "exec", dont_inherit=True)
    except IndentationError:
        pass
    except SyntaxError:
        print("Python %d.%d cannot compile %s" % (*sys.version_info[:2], name))
        break
"""


def gaps_of_old_python(python: str, files: Mapping[str, bytes]) -> list[Gap]:
    """Return a gap if the interpreter ``python`` is not the newest, and refuses a submitted file."""
    sources = {name: content.decode("latin-1") for name, content in files.items() if name.endswith(".py")}
    done = subprocess.run(  # noqa: S603 - it only compiles
        [python, "-I", "-S", "-W", "ignore", "-c", _FIND_UNKNOWN_SYNTAX],
        input=json.dumps([NEWEST, sources]).encode(),
        capture_output=True,
        check=False,
    )
    if not (found := done.stdout.decode(errors="replace").strip()):
        return []
    remedy = f"the teacher can run Shoal with Python {NEWEST[0]}.{NEWEST[1]}"
    return [Gap("lacking", f"the grader's {found}, whose syntax may be newer", remedy)]
