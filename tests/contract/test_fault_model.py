"""Generated network faults agree with their model on each data path. tests/tools/fault_model plays more."""

from collections.abc import Iterable
from itertools import count

import pytest

from shoal.node.chaos.connections import ConnectionTracker
from shoal.node.swarm.reachability import PeerReachability
from tests.support.session import need_command
from tests.tools.fault_model.cases import KINDS, drawn
from tests.tools.fault_model.paths import explore
from tests.tools.fault_model.play import DELAYED_IN_KERNEL
from tests.tools.fault_model.routes import WAYS

SAMPLE = range(1, 101)
ESTABLISHED, ONE_WAY_NEW, RESTART = 213, 339, 73
"""Seeds with such a partition on an overlay, and one that restarts a host with a published port."""
UNPLUGGED = 10
"""A seed with a long partition in which a host also loses the store."""
FOUND = (20, 96, 111, 174, 1074)
"""Seeds that have shown mistakes: a lost lease, flows on the cable, rejecting in a VLAN and at both ends."""
PLAIN = (108, 353, 229, 183)
"""Seeds with a delay or a bandwidth, of hosts or of a container, that the fast path applies itself."""


def disagreements(path: str, seeds: Iterable[int]) -> str:
    found = explore(path, map(drawn, seeds)).disagreements
    return "\n".join(f"{case}\n{difference}" for case, difference in found.items())


def test_the_sample_has_every_kind_way_and_option() -> None:
    cases = [drawn(seed) for seed in SAMPLE]
    faults = [fault for case in cases for fault in case.faults]
    assert {case.routes[0].way for case in cases} == {*WAYS, "host"}
    assert {fault.do for fault in faults} == set(KINDS)
    assert len({(fault.flows, fault.mode) for fault in faults}) == 8
    assert {case.restart.is_under_fault for case in cases if case.restart} == {False, True}
    assert (drawn(ESTABLISHED).faults[0].flows, drawn(ESTABLISHED).routes[0].way) == (
        "established",
        "overlay",
    )


@pytest.mark.slow
@pytest.mark.long
def test_in_the_simulator(jails) -> None:
    assert not disagreements("simulator", [*SAMPLE, *FOUND])


@pytest.mark.long
@pytest.mark.parametrize(
    ("path", "more_seeds"),
    [
        pytest.param("switchboard", (), id="switchboard"),  # the simulator runs the same code
        pytest.param("fast-path", FOUND, id="fast-path"),
        pytest.param("switchboard", (*range(1, 5), *FOUND), id="switchboard-more", marks=pytest.mark.release),
        pytest.param("fast-path", range(1, 5), id="fast-path-more", marks=pytest.mark.release),
    ],
)
def test_on_a_live_cluster(namespaces, tmp_path_factory, monkeypatch, path: str, more_seeds) -> None:
    need_command("crun", "crun")
    need_command("nft", "nftables")
    monkeypatch.setenv("SHOAL_HOME", str(tmp_path_factory.mktemp("model")))
    assert not disagreements(path, [*more_seeds, ESTABLISHED, ONE_WAY_NEW, RESTART, UNPLUGGED])


@pytest.mark.long
def test_under_the_delays_of_the_fast_path(namespaces, tmp_path_factory, monkeypatch) -> None:
    need_command("crun", "crun")
    need_command("nft", "nftables")
    monkeypatch.setenv("SHOAL_HOME", str(tmp_path_factory.mktemp("model")))
    report = explore("fast-path", map(drawn, PLAIN))
    assert not report.disagreements
    assert report.counts[DELAYED_IN_KERNEL] >= len(PLAIN)


@pytest.mark.long
@pytest.mark.slow
def test_it_finds_replies_that_count_as_new_connections(jails, monkeypatch: pytest.MonkeyPatch) -> None:
    def without_replies(*arguments, of_frame=ConnectionTracker.tracking_state_of_frame):
        tracked = of_frame(*arguments)
        return tracked and tracked._replace(is_reply=False)

    assert not disagreements("simulator", [ONE_WAY_NEW])
    monkeypatch.setattr(ConnectionTracker, "tracking_state_of_frame", without_replies)
    assert "new: lost, but must be answered" in disagreements("simulator", [ONE_WAY_NEW])


@pytest.mark.long
@pytest.mark.slow
def test_it_finds_a_host_that_restarts_with_another_mac(jails, monkeypatch: pytest.MonkeyPatch) -> None:
    starts = count()
    monkeypatch.setattr("shoal.node.drivers.machine.host_mac", lambda lan: bytes([2, next(starts)]) + lan)
    assert "after the restart" in disagreements("simulator", [RESTART])


@pytest.mark.slow
@pytest.mark.long
def test_it_finds_a_cut_off_host_that_keeps_its_peers(jails, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(PeerReachability, "suspect", lambda *_: None)
    assert "bee gets 3 addresses for tasks.all instead of 1" in disagreements("simulator", [UNPLUGGED])
