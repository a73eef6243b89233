"""The cache follows XDG_CACHE_HOME, and loses no stored layer by that."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

import pytest

from shoal.machine import xdg
from shoal.machine.cache import cache_folder

LAYERS = """
from pathlib import Path
from shoal.node.config import NodeConfig
from shoal.node.edge.images import content
content.LayerStore = lambda folder, _: print(folder, end="")
content._layer_store_for_node(NodeConfig(name="node-1", directory=Path("node-1")))
"""


@pytest.mark.parametrize("value", ["", "relative", "~/folder"])
def test_only_an_absolute_path_counts(value, monkeypatch):
    for variable in ("XDG_CACHE_HOME", "XDG_STATE_HOME", "XDG_RUNTIME_DIR"):
        monkeypatch.setenv(variable, value)
    assert cache_folder() == Path.home() / ".cache/shoal"
    assert xdg.state_home() == Path.home() / ".local/state"
    assert xdg.runtime_directory() == Path(f"/run/user/{os.geteuid()}")


@pytest.mark.long
@pytest.mark.slow
def test_layers_stay_where_an_earlier_release_has_put_them(tmp_path, monkeypatch):
    def layers():
        return Path(subprocess.check_output([sys.executable, "-c", LAYERS], text=True))

    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path / "other"))
    new = layers()
    assert new.parent == tmp_path / "other/shoal/layers"
    (earlier := tmp_path / ".cache/shoal/layers" / new.name).mkdir(parents=True)
    assert layers() == earlier
