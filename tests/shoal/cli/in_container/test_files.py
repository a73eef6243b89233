"""What the files of deploy/ promise, as far as it shows without an engine. tests/tools/compose runs them."""

import json
import os
import re
import subprocess
import sys
from pathlib import Path

import pytest
import yaml

from shoal.cluster.live.etcd import HISTORY_REVISIONS
from shoal.node.edge.oci.seccomp import REFUSED
from tests.support.choice import one_in

DEPLOY = Path(__file__).parents[4] / "deploy"
FOR_CONTAINERS = {
    *("unshare", "setns", "sethostname", "setdomainname", "keyctl", "chroot", "pivot_root"),
    *("mount", "umount", "umount2", "fsconfig", "fsmount", "fsopen", "fspick"),
    *("mount_setattr", "move_mount", "open_tree"),
}
"""The system calls with which Shoal and crun make containers and jails."""


@pytest.mark.parametrize("name", ["compose.yaml", "stack.yaml"])
def test_every_etcd_compacts_and_has_no_known_data_loss(name):
    services = yaml.safe_load((DEPLOY / name).read_text())["services"]
    for member in (services[f"etcd-{number}"] for number in (1, 2, 3)):
        assert member["environment"]["ETCD_AUTO_COMPACTION_MODE"] == "revision"
        assert member["environment"]["ETCD_AUTO_COMPACTION_RETENTION"] == str(HISTORY_REVISIONS)
        assert tuple(map(int, re.findall(r":v(\d+)\.(\d+)\.(\d+)", member["image"])[0])) >= (3, 5, 6)


def test_the_seccomp_profile_refuses_all_that_shoal_does_not_need():
    profile = json.loads((DEPLOY / "whole/seccomp.json").read_text())
    refused = {name for rule in profile["syscalls"] if "args" not in rule for name in rule["names"]}
    assert refused == {name for names in REFUSED.values() for name in names} - FOR_CONTAINERS


@pytest.mark.slow
@pytest.mark.parametrize(
    ("settings", "message"),
    one_in(
        2,
        [
            (
                {"PORTS": "8089-8080"},
                'PORTS: expected a port, or a range of at most 1000 such as 8080-8089, got "8089',
            ),
            ({"PORTS": "8080-8089", "ENGINE_PORTS": "8089"}, "port 8089 is in two of ENGINE_PORTS"),
        ],
    ),
)
def test_the_container_refuses_wrong_ports_before_it_starts_anything(settings, message, tmp_path):
    done = subprocess.run(
        [sys.executable, "-m", "shoal.cli.in_container"],
        cwd=tmp_path,
        env={**os.environ, "HOME": str(tmp_path), "SHOAL_HOME": str(tmp_path), **settings},
        capture_output=True,
        text=True,
    )
    assert done.returncode == 1
    assert message in done.stderr
    assert list(tmp_path.iterdir()) == []
