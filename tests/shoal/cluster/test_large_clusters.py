"""The addresses of 250 hosts, and the refusal of hosts for which the machine has no room."""

import re
import subprocess
import sys
from pathlib import Path

import pytest

from shoal.cluster import capacity, layout
from shoal.cluster.layout import ClusterOptions
from shoal.cluster.live.swarm_stores import SWARMS_MAX
from shoal.cluster.record import NODES_MAX, Cluster, ClusterError
from shoal.system.machine import room


@pytest.fixture(autouse=True)
def home(tmp_path_factory, monkeypatch) -> Path:
    monkeypatch.setenv("SHOAL_HOME", str(folder := tmp_path_factory.mktemp("home")))
    return folder


def test_no_host_has_the_address_of_a_store_or_of_another_cluster() -> None:
    nodes = layout.build_node_entries(ClusterOptions(nodes=NODES_MAX), 7)
    cluster = Cluster(name="default", directory=Path(), block=7, swarm=True, nodes=nodes)
    addresses = [entry.config.underlay_address for entry in nodes]
    moved = [entry.config.underlay_address for entry in layout.move_to_block(cluster, 8).nodes]
    stores = [layout.etcd_address(7, member) for member in range(1, 6)]
    stores += [f"127.0.7.{layout.FIRST_SWARM_STORE + number}" for number in range(SWARMS_MAX)]
    assert len({*addresses, *moved, *stores}) == 2 * NODES_MAX + len(stores)
    assert [addresses[number - 1] for number in (1, 199, 200, 250)] == [
        *("127.0.7.2", "127.0.7.200", "127.1.7.201", "127.1.7.251")
    ]
    assert len(cluster.neighbors_of("node-1")) == NODES_MAX - 1
    assert cluster.neighbors_of("node-1")["node-250"].lan_address == "192.168.65.251"


@pytest.fixture
def group(tmp_path: Path, monkeypatch) -> Path:
    monkeypatch.setattr(room, "control_groups", lambda _: [tmp_path])
    return tmp_path


@pytest.mark.parametrize(
    ("files", "words"),
    [
        (
            {"memory.max": 900 << 20, "memory.stat": f"anon {100 << 20}"},
            "memory.max leaves 800 MiB",
        ),
        ({"memory.limit_in_bytes": 700 << 20}, "memory.limit_in_bytes leaves 700 MiB"),
        ({"pids.max": 512, "pids.current": 12}, "pids.max leaves 500: raise"),
    ],
)
def test_the_advised_number_of_hosts_is_the_greatest_that_fits(group: Path, files: dict, words: str) -> None:
    for name, content in files.items():
        (group / name).write_text(str(content))
    with pytest.raises(ClusterError, match=words) as refusal:
        capacity.check_machine_has_room(100)
    fitting = int(re.search(r"at most (\d+) hosts", str(refusal.value))[1])
    capacity.check_machine_has_room(fitting)
    capacity.check_machine_has_room(fitting + 10, running=10)
    with pytest.raises(ClusterError) as resuming:
        capacity.check_machine_has_room(fitting + 1, least=fitting + 1)
    assert "at most" not in str(resuming.value), "a stored cluster cannot shrink"


@pytest.mark.slow
def test_a_refused_cluster_leaves_nothing(home: Path) -> None:
    command = "ulimit -n 300; exec $0 -m shoal up -d --hosts 250 --name refused"
    done = subprocess.run(["sh", "-c", command, sys.executable], capture_output=True, text=True, check=False)
    assert done.returncode == 1
    assert '"ulimit -Hn" leaves 300: raise' in done.stderr
    assert not list(home.glob("refused/*.json"))
