"""Each case of examples/gallery fails in one form and passes in the other, for the reason that it names.

Each is played live, and some also in the guest kernel, where a failure costs minutes of CPU time.
SHOAL_GALLERY_RUNS=1 plays each form in both engines, and a higher number plays it with that many seeds.
"""

import json
import os
import re
import shutil
import tempfile
from pathlib import Path

import pytest

from shoal.cluster.deletion import delete_cluster_directory
from shoal.engines.guest.processor import can_hide_random_instructions
from tests.e2e.gallery_images import KEEPALIVED, PATRONI, images, keepalived, mongodb, saved
from tests.node.images.terminal import Terminal

pytestmark = [pytest.mark.release, pytest.mark.timeout(1200)]

GALLERY = Path(__file__).parents[2] / "examples/gallery"
LOST = re.compile(r"[1-9][\d,]* of [\d,]+ confirmed writes? (were|was) lost")
RUNS = int(os.environ.get("SHOAL_GALLERY_RUNS", "0"))
ALWAYS_IN_THE_GUEST = (
    "test_a_member_of_etcd_that_is_cut_off_gives_no_linearizable_read",
    "test_keepalived_has_two_masters_only_under_a_partition",
)


@pytest.fixture(scope="module")
def laptop(further_ids, docker_cli, crun):
    """Three hosts that have the images, and a copy of the gallery."""
    with tempfile.TemporaryDirectory(prefix="shoal-") as name:  # a short path, for sockets lie in it
        terminal = Terminal(folder := Path(name))
        shutil.copytree(GALLERY, folder / "gallery")
        (folder / "gallery/patroni/Dockerfile").write_text(f"FROM {PATRONI}\n")
        (folder / "images.tar").write_bytes(saved(images()))
        terminal("shoal up -d --no-broker")
        try:
            terminal("for n in 1 2 3; do on node-$n load -i images.tar; done")
            yield terminal
        finally:
            terminal("shoal down")
            delete_cluster_directory(terminal.layers)  # some files belong to subordinate ids


def pytest_generate_tests(metafunc):
    uses_guest = RUNS or metafunc.function.__name__ in ALWAYS_IN_THE_GUEST
    metafunc.parametrize("engine", ["play", "sim"] if uses_guest else ["play"])


@pytest.fixture
def disks(engine, request):
    """Only a live cluster needs this machine's FUSE device. The guest has its own."""
    if engine == "play":
        request.getfixturevalue("fuse")


@pytest.fixture(params=range(RUNS or 1))
def play(laptop, engine, request):
    """Plays a scenario, and returns its result. The system alone must decide the verdict."""
    if engine == "sim":
        request.getfixturevalue("guest_kernel")

    def run(file, variables="", *, fails, uses_rdrand=False, workloads=1):
        command = f"{variables} shoal {engine} gallery/{file} --name default --seed {request.param} --json"
        if engine == "sim":
            command += " --random-latencies"
        code = laptop(f"{command} >result.json 2>progress.txt && echo 0 || echo $?")
        progress = (laptop.folder / "progress.txt").read_text()
        text = (laptop.folder / "result.json").read_text()
        assert text, progress
        result = json.loads(text)
        print(result["headline"], *(failure["text"] for failure in result["failures"]), progress, sep="\n")
        assert code == ("1" if fails else "0")
        assert not [step for step in result["steps"] if step["problem"]]
        assert not result["undecided"]
        assert not result["broken"]
        if engine == "sim" and uses_rdrand and not can_hide_random_instructions():
            assert result["guest"]["has_repeated"] or "lacks cpuid_fault" in result["replay_differs"]
        elif engine == "sim":
            assert result["guest"]["has_repeated"] == fails, result["replay_differs"]
        assert [workload["passed"] for workload in result["workloads"]] == [not fails] * workloads
        return result

    return run


def step_of(result, kind):
    return next(step for step in result["steps"] if step["kind"] == kind)


def confirmed(result, kind="write"):
    operations = result["workloads"][0]["operations"]
    return [
        operation
        for operation in operations
        if (operation["kind"], operation["outcome"], operation["phase"]) == (kind, "ok", "run")
    ]


def lost(result):
    assert LOST.match(result["headline"])
    return [write for write in confirmed(result) if write["is_lost"]]


def leaders(result, role):
    """The containers that have had a role, in the order in which they got it."""
    return [*dict.fromkeys(answer["container"] for answer in result["answers"] if answer["said"] == role)]


@pytest.mark.parametrize("system", ["redis", "postgres"])
def test_a_power_failure_loses_the_last_unsynced_writes(disks, play, system):
    result = play(f"{system}/power-failure.yaml", fails=True)
    before = [write for write in confirmed(result) if write["began"] < step_of(result, "kill")["ended"]]
    gone = lost(result)
    assert gone
    assert all(write in before for write in gone)
    first_ended = min(write["ended"] for write in gone)
    assert all(write["is_lost"] for write in before if write["began"] > first_ended), (
        "only the log's end is lost"
    )


@pytest.mark.parametrize(
    ("system", "setting"),
    [
        ("redis", "APPENDFSYNC=always"),
        ("postgres", "SYNCHRONOUS_COMMIT=on"),
    ],
)
def test_a_power_failure_loses_no_synced_write(disks, play, system, setting):
    result = play(f"{system}/power-failure.yaml", setting, fails=False)
    assert (
        len([write for write in confirmed(result) if write["ended"] < step_of(result, "kill")["ended"]]) > 15
    )


def reads_while_cut_off(result):
    began, ended = step_of(result, "partition")["ended"], step_of(result, "heal")["began"]
    operations = result["workloads"][0]["operations"]
    return [
        operation
        for operation in operations
        if operation["kind"] == "read"
        and operation["client"].startswith("etcd3")
        and began < operation["began"] < operation["ended"] < ended
    ]


def test_a_member_of_etcd_that_is_cut_off_gives_stale_serializable_reads(play):
    result = play("etcd/serializable.yaml", fails=True)
    writes = confirmed(result)
    written_at = {write["argument"]: write["ended"] for write in writes}
    assert any(
        written_at.get(read["result"], 0) < write["began"] and write["ended"] < read["began"]
        for read in reads_while_cut_off(result)
        for write in writes
        if read["outcome"] == "ok"
    )


def test_a_member_of_etcd_that_is_cut_off_gives_no_linearizable_read(play):
    result = play("etcd/linearizable.yaml", fails=False)
    assert {read["outcome"] for read in reads_while_cut_off(result)} == {"unknown"}


def test_sentinel_loses_what_a_master_confirmed_while_it_was_cut_off(play):
    result = play("sentinel/master-cut-off.yaml", fails=True)
    old = step_of(result, "partition")["aimed"]["role=master"]
    assert {write["client"] for write in lost(result)} == {old}
    assert old in result["rivals"][0]["containers"]


def test_sentinel_loses_nothing_without_a_fault(play):
    assert leaders(play("sentinel/no-fault.yaml", fails=False), "master") == ["redis1"]


def test_asynchronous_patroni_loses_the_last_commits_of_its_old_leader(play):
    result = play("patroni/leader-cut-off.yaml", fails=True)
    assert leaders(result, "primary") == ["pg1", "pg2"]
    assert {write["client"] for write in lost(result)} == {"pg1"}


def test_synchronous_patroni_fails_over_and_loses_nothing(play):
    result = play("patroni/leader-cut-off.yaml", "SYNCHRONOUS_MODE=on", fails=False)
    assert leaders(result, "primary") == ["pg1", "pg2"]
    assert {write["client"] for write in confirmed(result)} == {"pg1", "pg2"}


@pytest.mark.parametrize(
    ("level", "shown", "never", "allows"),
    [
        ("read committed", {"G-single"}, {"G0", "G1a", "G1b", "G1c"}, "read-committed"),
        ("repeatable read", {"G2-item"}, {"G-single", "lost-update"}, "strong-snapshot-isolation"),
        ("serializable", set(), {"G2-item", "G-single"}, "serializable"),
    ],
)
def test_postgresql_has_the_anomalies_of_the_hermitage_table(play, level, shown, never, allows):
    result = play("postgres/isolation.yaml", f"ISOLATION='{level}'", fails=bool(shown))
    (workload,) = result["workloads"]
    found = {anomaly["name"] for anomaly in workload["anomalies"]}
    assert (found & shown, found & never) == (shown, set())
    assert any(allowance.endswith(allows) for allowance in workload["allows"])


def test_jetstream_loses_confirmed_messages_if_all_hosts_lose_power(disks, play):
    result = play("nats/power-failure.yaml", fails=True)
    assert lost(result)
    assert len({fault["at"] for fault in result["faults"]}) == 1


def test_jetstream_loses_nothing_if_it_syncs_each_write(disks, play):
    result = play("nats/power-failure.yaml", "SYNC_INTERVAL=always", fails=False)
    assert all(risk["before"] > 15 and risk["after"] for risk in result["workloads"][0]["risks"])


@pytest.fixture(scope="module")
def with_mongodb(laptop):
    (laptop.folder / "mongodb.tar").write_bytes(saved(mongodb()))
    laptop("for n in 1 2 3; do on node-$n load -i mongodb.tar; done")


def test_mongodb_rolls_back_what_only_its_primary_has_confirmed(with_mongodb, play):
    result = play("mongodb/primary-cut-off.yaml", fails=True, uses_rdrand=True)  # in std::random_device
    assert {write["client"] for write in lost(result)} == {
        step_of(result, "partition")["aimed"]["role=primary"]
    }


def test_mongodb_loses_nothing_that_a_majority_has_confirmed(with_mongodb, play):
    result = play("mongodb/primary-cut-off.yaml", "W=majority", fails=False)
    assert len({write["client"] for write in confirmed(result)}) == 2


@pytest.fixture(scope="module")
def with_keepalived(laptop):
    (laptop.folder / "gallery/keepalived/Dockerfile").write_text(f"FROM {KEEPALIVED}\n")
    (laptop.folder / "keepalived.tar").write_bytes(saved(keepalived()))
    laptop("for n in 1 2 3; do on node-$n load -i keepalived.tar; done")


def test_keepalived_has_one_master_and_fails_over(with_keepalived, play):
    result = play("keepalived/failover.yaml", fails=False, workloads=0)
    assert leaders(result, "master") == ["lb1", "lb2"]
    assert not result["rivals"]


def test_keepalived_has_two_masters_only_under_a_partition(with_keepalived, play):
    result = play("keepalived/master-cut-off.yaml", fails=False, workloads=0)
    (rivals,) = result["rivals"]
    assert sorted(rivals["containers"]) == ["lb1", "lb2"]
    assert step_of(result, "partition")["began"] < rivals["began"] < step_of(result, "heal")["ended"]
