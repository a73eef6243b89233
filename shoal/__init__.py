"""Shoal: a swarm of emulated Docker hosts, for scripts and tests in Python.

    import shoal

    with shoal.simulated(nodes=3, seed=7) as swarm:      # virtual time: seconds pass in milliseconds
        swarm.create_network("app")
        swarm.run("web", image="nginx", on="node-1", network="app")
        probe = swarm.run("probe", on="node-2", network="app")
        assert probe.ping("web")

The names in ``__all__`` are stable. docs/reference/experiments/python.md says what else is, and what is
internal.
"""

import os
import sys
lazy from importlib.machinery import PathFinder
lazy from importlib.util import module_from_spec

# Nodes and pytest import this package too, and do not need these.
lazy from shoal.scripting import (
    Container,
    LogLine,
    Outcome,
    Refused,
    Swarm,
    Undecided,
    live,
    play,
    simulated,
    sweep,
    tables,
)

__all__ = [
    "Container",
    "LogLine",
    "Outcome",
    "Refused",
    "Swarm",
    "Undecided",
    "live",
    "play",
    "simulated",
    "sweep",
    "tables",
]


def _can_run_from(folder: str) -> bool:
    """Return whether a folder `shoal` is fit to be imported here.

    In a clone, shoal/node is a link, or with Git for Windows a useless text file. The console runs the Shoal
    of its image, as its hosts do, because the clone can have another version.
    """
    node = os.path.join(folder, "node")
    return os.path.isdir(node) and not (os.environ.get("SHOAL_IN_IMAGE") and os.path.islink(node))


def _give_way_to_installed_package() -> None:
    """Let `import shoal` return the first package on the path that can run, if there is one."""
    spec = PathFinder.find_spec(
        __name__, [top for top in sys.path if _can_run_from(os.path.join(top, __name__))]
    )
    if spec is not None and spec.loader is not None:
        sys.modules[__name__] = module = module_from_spec(spec)
        spec.loader.exec_module(module)


# For a script in the root of a clone, Python finds this folder before the installed package.
if not _can_run_from(os.path.dirname(__file__)):
    _give_way_to_installed_package()
