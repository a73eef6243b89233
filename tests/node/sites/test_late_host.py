"""A host that reads its containers' frames late, as when a capture begins, does not overflow a link."""

import random
import time
from types import SimpleNamespace

import pytest

from shoal.node.chaos.lateness import LatenessMeter
from shoal.node.datapath.counters import Counters
from shoal.node.datapath.drops import DropReason
from shoal.node.edge.veth.frame_time import FrameTimestamp
from shoal.node.sites.links import LinkDirection, NodeParts
from tests.node.sites.test_links import two_sites

NOW, STALL_S = 1000.0, 0.3
FRAME, FRAME_S = bytes(1250), 0.01
"""The link carries 1 Mbit/s, and its queue holds 19 such frames."""


@pytest.fixture
def count_drops(monkeypatch):
    def count(gap_s, frames, empty_at):
        counters, stamp = Counters(), FrameTimestamp()
        clock = SimpleNamespace(now=lambda: NOW)
        parts = NodeParts(clock, random.Random(1), counters, LatenessMeter(), [empty_at] * 2, stamp.sent_at)
        topology = two_sites({"bits_per_s": 1e6})
        link = LinkDirection(topology.links[0], topology, parts)
        with monkeypatch.context() as patch:
            for name in ("time", "monotonic"):
                patch.setattr(time, name, lambda: NOW)
            for number in range(frames):
                stamp.timestamp = NOW - STALL_S + number * gap_s
                link.carry(FRAME, 0, 0, stamp.sent_at(NOW))
        return counters.total_dropped(DropReason.LINK_QUEUE_FULL)

    return count


def test_frames_that_were_sent_within_the_bandwidth_all_pass(count_drops):
    assert count_drops(1.1 * FRAME_S, 27, empty_at=0.0) == 0


def test_a_late_frame_passes_a_queue_that_other_hosts_have_used_and_left_meanwhile(count_drops):
    assert count_drops(0, 1, empty_at=NOW) == 0


def test_the_link_carries_no_more_than_it_could_have_since(count_drops):
    assert count_drops(0, 100, empty_at=0.0) == 100 - 19 - 30
