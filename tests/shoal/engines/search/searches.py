"""Searches the small store in store/ through the command line."""

import json
import shutil
import subprocess
from pathlib import Path

import yaml

from tests.support.warm_command import warm_shoal

CLIENT = {"from": "db", "clients": 1, "client": ["python", "client.py"]}
SET = {**CLIENT, "model": "set", "add": "add {value}", "read": "read"}
REGISTER = {**CLIENT, "model": "register", "write": "add {value}", "read": "last"}


def server(*weaknesses):
    files, command = "./store", ["python", "server.py", *weaknesses]
    return {
        "on": "node-1",
        "image": "python",
        "files": files,
        "data": "/data",
        "restart": "always",
        "command": command,
    }


def scenario_file(folder, *weaknesses, **keys):
    scenario = {
        "title": "A store",
        "nodes": 1,
        "containers": {"db": server(*weaknesses)},
        "traffic": [SET],
        "chaos": [{"containers": ["db"]}],
    }
    shutil.copytree(Path(__file__).with_name("store"), folder / "store", dirs_exist_ok=True)
    (folder / "store.yaml").write_text(yaml.safe_dump(scenario | keys))
    return folder / "store.yaml"


def shoal(*words):
    return subprocess.run([warm_shoal(), *map(str, words)], capture_output=True, text=True, check=False)


def as_json(*words):
    return json.loads(shoal(*words, "--json").stdout)
