"""A store of three members that loses one, by command and in a scenario."""

import os
import signal
import time
from collections.abc import Iterator
from pathlib import Path

import pytest
from click.testing import CliRunner

from shoal.cli.main import shoal
from shoal.cluster.layout import ClusterOptions
from shoal.cluster.lifecycle import delete, send_supervisor_command, start
from shoal.cluster.processes import is_process_alive
from shoal.cluster.record import Cluster, ClusterError, require_running_cluster
from shoal.docker.api.errors import EngineApiError
from shoal.engines.live import play
from shoal.scenario.files.load import parse
from tests.support.raw_engine import RawEngineClient
from tests.support.waiting import TIMEOUT_S, wait_until

pytestmark = pytest.mark.long


@pytest.fixture
def three(lab_home: Path) -> Iterator[Cluster]:
    yield start(ClusterOptions(name="members", nodes=1, etcd_members=3), lambda _: None)
    delete("members")


def test_one_member_of_three_is_lost_and_comes_back_and_changes_go_on(three: Cluster) -> None:
    engine = RawEngineClient(three.nodes[0].config.socket_path, TIMEOUT_S)
    leader_or_not = three.etcd[0]
    done = CliRunner().invoke(shoal, ["chaos", "store", "lose", "1", "--for", "30s", "--name", "members"])
    assert done.exit_code == 0, done.exception
    assert "Store member 1 is down for 30 s." in done.stderr
    assert not is_process_alive(leader_or_not)

    def can_change() -> bool:
        try:
            name = f"n{time.monotonic_ns()}"
            engine.request_json("POST", "/networks/create", {"Name": name, "Driver": "overlay"})
        except EngineApiError:
            return False
        return True

    wait_until(can_change)
    assert (
        "Store member 1 is down for"
        in CliRunner().invoke(shoal, ["chaos", "list", "--name", "members"]).stderr
    )
    healed = CliRunner().invoke(shoal, ["chaos", "heal", "--name", "members"])
    assert "Store members 1 are running again." in healed.stderr
    wait_until(lambda: all(is_process_alive(member) for member in require_running_cluster("members").etcd))
    assert require_running_cluster("members").lost_members == {}
    send_supervisor_command(three, command="lose-store-member", member="2", duration_s="0.2")
    wait_until(lambda: require_running_cluster("members").lost_members == {})
    wait_until(can_change)


def test_a_scenario_loses_a_member_of_a_cluster_of_its_own(lab_home: Path) -> None:
    scenario = parse(
        """
        title: One member of three
        nodes: 1
        timeline:
          - {at: 0s, do: store-member-lost, member: 2, for: 1s}
          - {at: 1500ms, do: create-network, on: node-1, name: play-late}
          - {at: 2s, do: expect, converged: true, within: 15s}
        """
    )
    assert [failure.text for failure in play.play(scenario).failures] == []


def test_the_only_member_is_not_lost_and_strange_numbers_are_refused(cluster: Cluster) -> None:
    with pytest.raises(ClusterError, match="has only one member"):
        send_supervisor_command(cluster, command="lose-store-member", member="1", duration_s="5")
    done = CliRunner().invoke(shoal, ["chaos", "store", "lose", "1", "--name", cluster.name])
    assert f'use "shoal chaos store away --name {cluster.name}"' in str(done.exception)
    done = CliRunner().invoke(shoal, ["up", "-d", "--etcd-members", "2", "--name", "two"])
    assert "the store cannot have 2 members: use 1, 3 or 5" in str(done.exception)


def test_down_ends_every_member(three: Cluster) -> None:
    assert three.supervisor is not None
    os.kill(three.supervisor.pid, signal.SIGKILL)
    delete("members")
    assert not any(is_process_alive(member) for member in three.etcd)
