"""Loads what Shoal's tests share, and keeps it away from a user's tests.

A bare `pytest` in the root of the clone loads this file, too, but not pytest.ini beside it. That folder is
the working directory of the console, so such a run is for the user's own tests.
"""

import sys
from pathlib import Path

import pytest

HERE = Path(__file__).parent
FOLDERS_OF_SHOAL = ("build", "deploy", "docs", "examples", "kvstore", "labs", "node", "shoal", "tests")


def _has_our_settings(config: pytest.Config) -> bool:
    return config.inipath == HERE / "pytest.ini"


def pytest_addoption(pluginmanager: pytest.PytestPluginManager) -> None:
    """Load our plugins. This is the first hook, so they come before the conftest.py of any subfolder."""
    if _has_our_settings(pluginmanager.get_plugin("pytestconfig")):
        sys.path.insert(0, str(HERE.parent))  # the setting pythonpath would leave a ".." in every __file__
        # To name a test in tests/node/agent, pytest tries to import node.agent: a second copy of our code.
        sys.modules["node"] = sys.modules["kvstore"] = None
        pytest.register_assert_rewrite("tests.contract")  # its contracts assert outside test files
        pluginmanager.import_plugin("tests.support.fixtures")
        pluginmanager.import_plugin("tests.support.collection")
        pluginmanager.import_plugin("tests.support.session")
        pluginmanager.import_plugin("tests.support.patched_command")


def pytest_configure(config: pytest.Config) -> None:
    if not _has_our_settings(config):
        ours = [str(HERE.parent / name) for name in FOLDERS_OF_SHOAL]
        config.option.ignore = [*(config.option.ignore or ()), *ours]
        sys.path[:] = [entry for entry in sys.path if entry != str(HERE)]  # added to import this file


def pytest_report_header(config: pytest.Config) -> list[str]:
    return [] if _has_our_settings(config) else ["Shoal's own tests and examples are left out."]
