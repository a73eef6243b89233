"""Loads the plugin for unittest, which has no entry points. Python runs this file as `sitecustomize`."""

import importlib
import importlib.machinery
import importlib.util
import os
import sys


class _ImportWatcher:
    """Finds no module. Importing unittest any earlier would slow down each program, and some look for it."""

    def find_spec(self, name: str, *_: object) -> None:
        if name == "unittest.main":  # unittest imports it after its cases and suites
            importlib.import_module("shoal_try.for_unittest").take_part()


def _run_hidden_module() -> None:
    """Run the `sitecustomize` that Python would have run without this file."""
    own_folder = os.path.dirname(os.path.abspath(__file__))
    folders = [folder for folder in sys.path if os.path.abspath(folder) != own_folder]
    spec = importlib.machinery.PathFinder.find_spec(__name__, folders)
    if spec is not None and spec.loader is not None:
        sys.modules[__name__] = module = importlib.util.module_from_spec(spec)
        spec.loader.exec_module(module)


if __name__ == "sitecustomize":
    if sys.version_info >= (3, 6):
        sys.meta_path.insert(0, _ImportWatcher())
    _run_hidden_module()
