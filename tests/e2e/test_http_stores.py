"""The ready client of HTTP tells a course's right stores from its wrong ones, and names the replicas."""

import json
import re
import shutil
import subprocess
from pathlib import Path

import pytest

import shoal
from tests.support.warm_command import warm_shoal

pytestmark = [pytest.mark.long, pytest.mark.timeout(900)]
FILES, REPLICAS = str(Path(__file__).with_name("http_store")), ["n1", "n2", "n3"]
REQUESTS = {
    "system": "http",
    "port": 8090,
    "write": {"put": "/kvs/{key}", "json": {"value": "{value}"}},
    "read": {"get": "/kvs/{key}", "value": "$.value", "absent": 404},
}


def shoal_command(folder, *words):
    return subprocess.run([warm_shoal(), *words], cwd=folder, capture_output=True, text=True)


@pytest.mark.parametrize(
    ("engine", "behaviour", "model", "finding"),
    [
        pytest.param("play", "redirects", "register", "", marks=pytest.mark.release),
        ("play", "reads-backups", "register", r"n\d answered .* had been (confirmed|read) .* n\d"),
        pytest.param(
            "play",
            "ignores-tokens",
            "causal",
            r"client \d+ wrote \d+ to key \d+ at n\d",
            marks=pytest.mark.release,
        ),
        pytest.param("sim", "right", "causal", "", marks=pytest.mark.release),
        pytest.param(
            "play",
            "forgets-reads",
            "causal",
            r"client \d+ read \d+ from key \d+ at n\d",
            marks=pytest.mark.release,
        ),
        pytest.param("play", "keeps-its-own", "causal", r"replicas differ: n\d", marks=pytest.mark.alone),
    ],
)
@pytest.mark.usefixtures("crun")
def test_a_store_gets_its_verdict_in_a_partition(engine, behaviour, model, finding, tmp_path, request):
    if engine == "sim":
        request.getfixturevalue("guest_kernel")
    # Only a rare order of operations shows a forgotten read, and six seconds on a busy machine can lack it.
    cut_s = 30 if behaviour == "forgets-reads" else 6
    program = {"network": "app", "image": "python", "files": "store"}
    shutil.copytree(FILES, tmp_path / "store")
    scenario = {
        "networks": {"app": {}},
        "containers": {
            name: {
                "on": f"node-{number}",
                "command": ["python", "store.py", behaviour, name, *REPLICAS],
                **program,
            }
            for number, name in enumerate(REPLICAS, 1)
        },
        "traffic": [
            {
                "model": model,
                "from": REPLICAS,
                "carry": "causal-metadata" if model == "causal" else None,
                **REQUESTS,
            }
        ],
        "timeline": [
            {"at": "2s", "do": "partition", "containers": ["n3"], "to": ["n1", "n2"], "for": f"{cut_s}s"}
        ],
        "lasts": f"{cut_s + 4}s",
        "settle": "10s",
    }
    (tmp_path / "s.yaml").write_text(json.dumps(scenario))
    played = shoal_command(tmp_path, engine, "s.yaml", "--json", "--keep", "kept")
    assert played.returncode == bool(finding), played.stdout[-2000:] + played.stderr
    exported = f"kept/jepsen-1-{model}.json", "--model", model
    outputs = [shoal_command(tmp_path, "judge", *given).stdout for given in (["kept"], exported)]
    outputs += [" ".join(failure["text"] for failure in json.loads(played.stdout)["failures"])]
    assert all(re.search(finding, output) for output in outputs), outputs


def test_workloads_of_a_script_follow_each_other_on_the_same_replica(crun):
    with shoal.live(nodes=1) as swarm:
        swarm.run("n1", image="python", files=FILES, command=["python", "store.py", "right", "n1", "n1"])
        for model in ("register", "causal", "causal"):
            load = swarm.workload(model, ["n1"], carry="causal-metadata", **REQUESTS)
            swarm.sleep(2)
            load.finish().verdict.require()
        load = swarm.workload("register", ["n1"], **REQUESTS | {"write": {"patch": "/{key}/{value}"}})
        swarm.sleep(1)
        with pytest.raises(shoal.Undecided, match=r"no write was confirmed.*HTTP 501"):
            load.finish()
