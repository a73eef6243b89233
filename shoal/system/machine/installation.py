"""Finds the files that come with Shoal beside its code: the manual, the examples and deploy/.

A clone has them next to the package. setup.py puts them inside an installed package, in the same layout, so
the links between the pages work in both. `shoal --help` imports this module, so it avoids the slow pathlib.
"""

import os

_PACKAGE = os.path.abspath(f"{__file__}/../../..")
COMPANIONS = ("deploy", "docs", "examples")
"""The folders that only an installed package contains. None has code that Shoal imports."""
IS_CLONE = not os.path.isdir(os.path.join(_PACKAGE, "docs"))
"""Whether Shoal runs from its repository or its source archive, where `make` works."""


def installed_path(path_in_repository: str) -> str:
    """Return the absolute path of a file or folder of COMPANIONS, such as "examples/partition.yaml"."""
    return os.path.join(os.path.dirname(_PACKAGE) if IS_CLONE else _PACKAGE, path_in_repository)


def manual_page(page: str = "README.md") -> str:
    """Return the absolute path of a page of the manual, such as "reference/install.md", for a message.

    Do not use it in a trace or a grade, which must be the same on every machine.
    """
    return installed_path(f"docs/{page}")
