"""Manages the folders in which crun keeps the state of containers (`crun --root`)."""

import json
import os
import shutil
from pathlib import Path

from .files import PLACE

STATE = f"{PLACE}/state"


def copy_state_for_terminal(container: str, name: str, uid: int) -> None:
    """Make the terminal of the `docker exec` command ``name`` belong to ``uid``, as Docker does.

    crun gives each terminal to the user of the container's main program, and a chown afterwards would race
    with the command. So this command gets a copy of the container's state, which names its own user.
    """
    config = json.loads(Path(STATE, container, "config.json").read_bytes())
    if config["process"]["user"]["uid"] != uid:
        config["process"]["user"]["uid"] = uid
        copy = shutil.copytree(Path(STATE, container), Path(_copy_path(name), container))
        (copy / "config.json").write_text(json.dumps(config))


def root_for(name: str) -> str:
    """Return the state folder for a container or a `docker exec` command."""
    return copy if os.path.exists(copy := _copy_path(name)) else STATE


def remove_copy(name: str) -> None:
    """Delete a command's copy of the state, if it has one."""
    shutil.rmtree(_copy_path(name), ignore_errors=True)


def _copy_path(name: str) -> str:
    return f"{PLACE}/{name}.state"
