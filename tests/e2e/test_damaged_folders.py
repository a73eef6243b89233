"""A finding names the power failure that lost writes, and `--keep` has the folder that it left."""

import json

import pytest

from tests.verdicts.ways import typed

pytestmark = [
    pytest.mark.long,
    pytest.mark.ignores_load,
    pytest.mark.usefixtures("fuse", "namespaces", "lab_home"),
]
KILL = {"do": "kill", "container": "db", "for": "100ms"}
WAIT = {"do": "wait", "until": "write"}
SCENARIO = {
    "title": "A store that never syncs",
    "nodes": 1,
    "containers": {"db": {"on": "node-1", "image": "host", "command": ["sleep", "999"], "data": "/data"}},
    "traffic": [
        {
            "from": "db",
            "model": "set",
            "client": ["sh", "-c", "cd /data; while read line; do eval $line; done"],
            "add": ": >{value}; echo OK",
            "read": "echo $(ls)",
            "clients": 1,
            "every": "50ms",
            "settle": "1s",
        }
    ],
    "timeline": [
        {"at": at, **step}
        for at, kill in (("1s", KILL), ("2s", KILL | {"power": True}), ("3s", KILL))
        for step in (WAIT, kill)
    ],
    "lasts": "4s",
}


@pytest.mark.parametrize("command", ["play", pytest.param("sim", marks=pytest.mark.release)])
def test_the_kept_folder_is_that_of_the_guilty_power_failure(command, tmp_path, guest_kernel):
    (file := tmp_path / "run.yaml").write_text(json.dumps(SCENARIO))
    result = json.loads(typed(command, file, "--json", "--keep", tmp_path / "kept")[1])
    failure, guilty = result["failures"][0], result["faults"][1]
    assert failure["harm"]["steps"] == [guilty["step"]], failure["text"]
    assert "the power failure of db undid the creation of" in failure["text"]
    kept = {int(path.name) for path in (tmp_path / "kept/data/db/data").iterdir()}
    for write in result["workloads"][0]["operations"]:
        if (write["kind"], write["outcome"]) == ("write", "ok"):
            assert (write["argument"] in kept) == (write["ended"] < guilty["ended"] and not write["is_lost"])
