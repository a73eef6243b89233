"""The examples that measure etcd give its known results, and ready clients fail over between real servers."""

import csv
import statistics
import subprocess
from pathlib import Path

import pytest

import shoal
from shoal.scenario.results.workload_samples import samples_of_workload
from tests.e2e.test_http_stores import FILES, REPLICAS, REQUESTS
from tests.support.warm_command import warm_shoal

pytestmark = [pytest.mark.long, pytest.mark.timeout(1800), pytest.mark.usefixtures("crun")]
EXAMPLES = Path(__file__).parents[2] / "examples/measure"


def rows_of(example, folder, *options):
    file = EXAMPLES / example
    assert len(file.read_text().splitlines()) <= 30
    command = [warm_shoal(), "sim", file, "--guest", "--keep", folder / "results", *options]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
    return [*csv.DictReader((folder / "results/runs.csv").read_text().splitlines())]


@pytest.mark.release
def test_a_commit_takes_the_round_trip_to_the_nearest_majority(tmp_path, guest_kernel):
    rows = rows_of("etcd-round-trip.yaml", tmp_path)
    assert len(rows) == 5
    for row in rows:
        assert float(row["p50_s"]) == pytest.approx(min(float(row["round_trip_s"]), 0.240), rel=0.05)


@pytest.mark.release
def test_the_time_without_a_leader_follows_the_election_timeout(tmp_path, guest_kernel):
    rows = rows_of("etcd-election.yaml", tmp_path, "--repeat", "3")
    timeouts = [float(row["election_timeout_ms"]) / 1000 for row in rows]
    shares = [float(row["recovery_s"]) / timeout for row, timeout in zip(rows, timeouts, strict=True)]
    assert min(shares) > 0.9
    longest = [float(row["recovery_s"]) for row in rows if row["election_timeout_ms"] == "1600"]
    assert statistics.stdev(longest) > 0.02, "repetitions draw timeouts of their own"
    assert statistics.median(shares) == pytest.approx(4 / 3, abs=0.3)
    assert statistics.correlation(timeouts, [float(row["recovery_s"]) for row in rows]) > 0.7


def test_clients_of_their_own_follow_the_primary_of_redis():
    with shoal.live(nodes=1) as swarm:
        swarm.create_network("net", driver="bridge")
        first = swarm.run(
            "r1", "redis-server", "--repl-diskless-sync-delay", "0", image="redis", network="net"
        )
        second = swarm.run("r2", "redis-server", "--replicaof", "r1", "6379", image="redis", network="net")
        app = swarm.run("app", network="net")
        load = swarm.workload("set", [app], system="redis", to=[second, first], rate=20, timeout="20s")
        swarm.do("wait", until="write")
        swarm.sleep(1)
        swarm.do("exec", container="r1", command=["redis-cli", "failover"])
        second.wait_for_log("MASTER MODE enabled")
        swarm.sleep(1)
        result = load.finish()
    assert result.verdict, result.sentence
    writes = [call for call in result.operations if (call.kind, call.outcome) == ("write", "ok")]
    assert (writes[0].target, writes[-1].target) == ("r1", "r2")
    assert samples_of_workload(result)[0].ok, "the first client begins at the replica"
    first_attempts = [call for call in result.operations if call.phase == "run"][:16]
    assert {call.target for call in first_attempts} == {"r1"}, "all have found the primary before the load"
    assert {call.target for call in result.operations if call.phase == "final"} == {"r1", "r2"}


@pytest.mark.release
def test_clients_of_their_own_carry_their_tokens_between_the_replicas_of_an_http_store():
    with shoal.live(nodes=1) as swarm:
        swarm.create_network("net", driver="bridge")
        for name in REPLICAS:
            command = ["python", "store.py", "right", name, *REPLICAS]
            swarm.run(name, image="python", files=FILES, command=command, network="net")
        app = swarm.run("app", network="net")
        options = {"to": REPLICAS, "rate": 30, "clients": 3, **REQUESTS}
        loads = [
            swarm.workload("causal", [app], carry=carry, **options) for carry in ("causal-metadata", None)
        ]
        swarm.sleep(3)
        for load in loads:
            result = load.finish()
            assert result.verdict, result.sentence
            assert {call.target for call in result.operations if call.phase == "run"} == {*REPLICAS}
