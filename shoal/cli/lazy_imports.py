"""Lets a brief command import only the modules that it uses, by making all its imports lazy (PEP 810).

The imports of a command such as `shoal ps` would otherwise take several times as long as its work. A command
that runs nodes or programs stays with ordinary imports: its forks share only the modules that were loaded
before, its jails hide the modules' files, and a late import would delay what it measures.
"""

import os
import sys

BRIEF_COMMANDS = (
    *("ps", "status", "env", "chaos", "tables", "drops", "logs", "events", "metrics"),
    *("kill", "pause", "resume", "restart", "stop", "down", "wait", "save", "rewind"),
    *("scenario", "lab list", "lab hint", "completion", "--version"),
)
"""The commands that only read files, and ask or instruct other processes."""
HELP_OPTIONS = ("--help", "-h")
COMPLETION_VARIABLE = "_SHOAL_COMPLETE"
"""The shell sets it when it asks for tab completions."""

LAZY_PACKAGES = frozenset(("shoal", "click", "msgspec", *sys.stdlib_module_names))
"""The packages whose imports become lazy. Any other library may rely on the side effects of its imports."""
LAZY_MODULES = ("google.protobuf.descriptor_pool", "google.protobuf.internal.builder")
"""These import all of protobuf's implementation in Python, even where the compiled one is used."""
GENERATED = "shoal.node.rpc."
"""A module of protobuf messages imports others only so that they register their messages."""


def is_brief(words: list[str]) -> bool:
    """Return whether the arguments of `shoal` ask for a brief command, for help or for completions."""
    if COMPLETION_VARIABLE in os.environ:
        return True
    names = words[:2] if words[:1] == ["lab"] else words[:1]
    if " ".join(names) in BRIEF_COMMANDS:
        return True
    # Further back, the option can belong to a program of the user: shoal try pytest --help
    return any(word in HELP_OPTIONS for word in words[: len(names) + 1])


def make_imports_lazy() -> None:
    """From now on, let an import at the top of a module take effect when its name is first used."""
    sys.set_lazy_imports_filter(_may_be_lazy)
    sys.set_lazy_imports("all")


def _may_be_lazy(importer: str | None, imported: str, names: tuple[str, ...] | None) -> bool:
    if importer is None or importer.startswith(GENERATED):
        return False
    return importer.partition(".")[0] in LAZY_PACKAGES or importer in LAZY_MODULES
