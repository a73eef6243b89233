"""The cache follows XDG_CACHE_HOME."""

import os
from pathlib import Path

import pytest

from shoal.system.machine import xdg
from shoal.system.machine.cache import cache_folder


@pytest.mark.parametrize("value", ["", "relative", "~/folder"])
def test_only_an_absolute_path_counts(value, monkeypatch):
    for variable in ("XDG_CACHE_HOME", "XDG_STATE_HOME", "XDG_RUNTIME_DIR"):
        monkeypatch.setenv(variable, value)
    assert cache_folder() == Path.home() / ".cache/shoal"
    assert xdg.state_home() == Path.home() / ".local/state"
    assert xdg.runtime_directory() == Path(f"/run/user/{os.geteuid()}")
