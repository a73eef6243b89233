"""The page has each fault once, with its true start and end, however late it looks."""

import os
import random
import time
from types import SimpleNamespace

import pytest

from shoal.cluster.live import node_processes
from shoal.engines.simulator.playback import record_simulation
from shoal.node.chaos.faults import FaultInjectionRequest, Scope
from shoal.node.chaos.impairments.selective import Loss
from shoal.node.chaos.table import FaultTable
from shoal.node.edge.grpc.messages import active_fault_to_protobuf, parse_active_fault
from shoal.node.model.overview import HostOverview, Overview
from shoal.scenario.files.load import parse
from shoal.web.fault_spans import FaultRecorder
from shoal.web.journal import ClusterEventJournal
from shoal.web.recorder import NodeStateRecorder
from tests.shoal.web.scripts import evaluate_on_journal

pytestmark = pytest.mark.slow

BARS = "return faultBars(journal).map((bar) => [bar.from, bar.until, bar.text]);"
EVENTS = "return lastEvents(eventsOf(journal)).map((event) => event.text);"
REGIONS = """
title: Regions
sites: {eu: 2, us: 2, asia: 2}
links:
  - {between: [eu, us], round_trip: 8ms}
  - {between: [eu, asia], round_trip: 20ms}
  - {between: [us, asia], round_trip: 14ms}
networks: {app: {}}
services: {web: {image: nginx, replicas: 6, network: app}}
timeline:
  - {at: 1s, do: partition, groups: [[asia], [eu, us]], for: 13s}
  - {at: 16s, do: loss, rate: 1%, for: 1s}
lasts: 18s
"""


@pytest.mark.parametrize("seed", range(3))
def test_faults_have_their_true_times_whenever_the_polls_come(node_js, seed):
    rng, journal = random.Random(seed), ClusterEventJournal()
    tables = {name: FaultTable(rng, name) for name in ("node-1", "node-2")}
    recorder, truth, polled = NodeStateRecorder(journal), [], 0

    def poll(now):
        recorder.advance_time(now)
        for name, table in tables.items():
            faults = table.list_ended_faults(polled, now) + table.list_active_faults(now)
            sent = [parse_active_fault(active_fault_to_protobuf(fault)) for fault in faults]
            recorder.record_polled_state(name, Overview(host=HostOverview()), sent)
        return now

    poll(0)
    for began in range(3, 300, 30):
        healed = began + rng.choice((5, 25))
        for table in tables.values():  # the same id each time
            table.inject_fault(
                FaultInjectionRequest(kind=Loss(0.1), scope=Scope(), duration_s=20, id="a"), began
            )
        if rng.random() < 0.5:
            polled = poll(began + 4.5)
        for table in tables.values():
            table.end_faults(["a"], healed)
        if rng.random() < 0.5:
            polled = poll(began + 27)
        truth.append([began, min(healed, began + 20), "node-1 and node-2: 10% of packets are lost"])
    poll(400)
    assert evaluate_on_journal(node_js, "events", BARS, journal) == truth


def test_a_kill_begins_when_it_was_done_and_not_when_it_was_seen(node_js, tmp_path):
    config = SimpleNamespace(directory=tmp_path)
    (file := tmp_path / node_processes.CHANGED).write_text("down")
    os.utime(file, (time.time() - 12,) * 2)
    assert node_processes.seconds_in_state(config, "up") == 0
    recorder = NodeStateRecorder(journal := ClusterEventJournal())
    recorder.advance_time(0)
    recorder.record_polled_state("node-1", Overview(host=HostOverview()), ())
    recorder.advance_time(100)
    recorder.record_unresponsive_node(
        "node-1", "dead", in_state_s=node_processes.seconds_in_state(config, "down")
    )
    ((began, _, text),) = evaluate_on_journal(node_js, "events", BARS, journal)
    assert (began, text) == (pytest.approx(88, abs=2), "node-1 is dead")


@pytest.fixture(scope="module")
def regions():
    return record_simulation(parse(REGIONS), 0)[0]


@pytest.mark.long
def test_a_fault_is_one_event_at_each_end_and_dropped_peers_share_a_line(node_js, regions):
    events = evaluate_on_journal(node_js, "events", EVENTS, regions.journal)
    ends, begins, *cut = (event for event in events if event.startswith("A fault"))
    assert begins.startswith("A fault begins: eu, us and asia: 1% of packets are lost")
    assert ends == begins.replace("begins", "ends")
    assert [event.partition(":")[0] for event in cut] == ["A fault ends", "A fault begins"]
    assert "node-1, node-2, node-3 and 3 more have dropped peers" in events


@pytest.mark.long
def test_the_tables_of_the_swarm_name_a_cut_site_and_all_that_it_affects(node_js, regions):
    def tables_at(seconds):
        at = regions.origin + seconds
        program = f"return swarmTables(swarmAt(journal, {at}), {at});"
        tables = evaluate_on_journal(node_js, "swarm swarm_text", program, regions.journal)
        return {heads[0]: {row[0]: row[1:] for row in rows} for heads, rows in tables}

    cut, lossy, calm = map(tables_at, (2, 16.5, 0.5))
    ((what, left),) = cut["Fault"].values()
    assert (what.startswith("asia: no traffic"), left) == (True, "12 seconds")
    assert cut["Host"]["node-5"][2].startswith("✂ no path to node-1, node-2, node-3, node-4")
    assert cut["Link"] == {"eu ↔ us": ["✓ works"], "eu ↔ asia": ["✂ cut"], "us ↔ asia": ["✂ cut"]}
    assert cut["Network"]["lan"][2] == "node-5 (partly), node-6 (partly)"
    assert cut["Service"] == {"web": ["6 of 6", "✂ 2 cut off"]}
    assert lossy["Service"] == {"web": ["6 of 6", "⚠ 6 under a fault"]}
    assert "Fault" not in calm
    assert not {*"✂⚠"} & {*str(calm)}


@pytest.mark.long
def test_the_table_names_the_faults_that_no_host_applies(node_js):
    journal = ClusterEventJournal()
    journal.advance_time(10)
    FaultRecorder(journal).record_lost_members({2: 15})
    disk = "{id: 'step-0', what: 'a full disk', from: 8, until: 13}"
    program = f"return swarmTables(swarmAt(journal, 10), 10, [{disk}])[0][1];"
    assert evaluate_on_journal(node_js, "swarm swarm_text", program, journal) == [
        ["member-2", "etcd: member 2 is down", "5 seconds"],
        ["step-0", "a full disk", "3 seconds"],
    ]
