"""The call graph is that of the connections that a seed has drawn, and its experiments are valid steps."""

import random
from pathlib import Path

import pytest
from msgspec.structs import replace

from shoal.judge.verdict import Line
from shoal.node.wire import ethernet, ipv4, tcp
from shoal.scenario.compose.project import DeployableComposeProject
from shoal.scenario.files.load import parse
from shoal.scenario.files.write import scenario_to_yaml
from shoal.scenario.observers.calls import FRAME_BYTES, ServiceCallTracker
from shoal.scenario.planner.layout import scenario_for_compose_project
from shoal.scenario.planner.new_lines import unusual_log_lines
from shoal.scenario.planner.plan import plan_experiments
from shoal.scenario.results.experiments import TESTS, CallGraph, CallGraphEdge
from shoal.scenario.results.failed_tests import failed_tests
from shoal.scenario.results.output_excerpt import mask_numbers_and_ids
from shoal.scenario.schema.values import Seconds

REQUESTS = {
    b"POST /pay HTTP/1.1": ("POST",),
    b"GET /update HTTP/1.1": (),
    b"Q\0\0\0Kinsert into t": ("INSERT",),
    b"Q\0\0\0\x20SELECT 1 FOR UPDATE": (),
    b"*2\r\n$6\r\nINCRBY\r\n": ("INCRBY",),
    b"user\0postgres\0": (),
}


def frame(source_port, port, flags, data=b"", sequence=1):
    address = bytes((10, 0, 0, 1))
    segment = tcp.Segment(source_port, port, sequence, 0, flags, 0, data).emit(address, address)
    return bytes(12) + ethernet.IPV4 + ipv4.Packet(address, address, ipv4.PROTOCOL_TCP, segment).emit()


@pytest.mark.parametrize("seed", range(10))
def test_links_and_requests_without_a_reply(seed):
    rng, calls, links, hung = random.Random(seed), ServiceCallTracker(), set(), []
    pairs = [(caller, callee) for caller in (TESTS, "web", "api") for callee in ("api", "db")]
    for number, (caller, callee) in enumerate(rng.sample(pairs, 4), start=40_000):
        request, at = rng.choice(list(REQUESTS)), rng.choice((0, 6))
        is_answered, is_closed = rng.random() < 0.5, rng.random() < 0.5
        calls.observe_frame(0, callee, frame(number, 80, tcp.SYN, sequence=number), is_outgoing=False)
        calls.observe_frame(at, callee, frame(number, 80, tcp.ACK, request), is_outgoing=False)
        calls.observe_frame(
            at, callee, frame(80, number, tcp.ACK, b"ok" if is_answered else b""), is_outgoing=True
        )
        if is_closed:
            calls.observe_frame(at + 2, callee, frame(number, 80, tcp.FIN), is_outgoing=False)
        if caller != TESTS:  # the caller's host reports late, and NAT has changed the ports
            calls.observe_frame(0, caller, frame(999, 8080, tcp.SYN, sequence=number), is_outgoing=True)
        elif at and not is_answered:
            hung.append((callee, 2 if is_closed else 3, is_closed))
        links.add(
            (caller, callee, (80,), bool(at), bool(at) and not is_closed, REQUESTS[request] if at else ())
        )
    found = calls.call_graph_edges(since=5, last_run=6)
    assert {
        (link.caller, link.callee, link.ports, link.is_used, link.is_kept_open, link.writes) for link in found
    } == links
    assert list(calls.unanswered_requests([TESTS], 5, 9)) == hung


def test_the_size_of_a_reply_is_known_from_a_cut_frame():
    calls = ServiceCallTracker()
    for at, size in enumerate((5, 5, 900, 0, 7)):
        calls.observe_frame(
            at, "worker", frame(80, 40_000, tcp.ACK, bytes(size))[:FRAME_BYTES], is_outgoing=False
        )
    assert (calls.received_message_sizes("worker", 2), calls.received_message_sizes("db", 0)) == (
        {900, 7},
        set(),
    )


def planned(chosen=(), tester=""):
    plain = {"image": "alpine", "networks": {"default": None}}
    services = {"web": plain | {"scale": 2}, "db": plain, "migrate": plain, "config": plain}
    services["agent"] = {"image": "alpine", "network_mode": "service:config"}
    model = {"name": "app", "services": services, "networks": {"default": {"name": "app_default"}}}
    scenario = scenario_for_compose_project(model, [Path("compose.yaml")])
    project = DeployableComposeProject.from_compose_model(model, scenario)
    links = (
        CallGraphEdge(caller=TESTS, callee="web", ports=(80,)),
        CallGraphEdge(caller="web", callee="db", ports=(5432,), writes=("COMMIT",), is_kept_open=True),
        CallGraphEdge(caller="migrate", callee="db", ports=(5432,), is_used=False),
        CallGraphEdge(caller="web", callee="config", ports=(80,), is_used=False),
    )
    graph = CallGraph(services=dict.fromkeys(services, ()), links=links)
    experiments, notes = plan_experiments(project, graph, jobs=["migrate"], chosen=chosen, tester=tester)
    faults = {}
    for experiment in experiments:
        whole = replace(scenario, timeline=(replace(experiment.step, lasts=Seconds(5), id="step-0"),))
        assert parse(scenario_to_yaml(whole, is_compact=True)) == whole
        assert list(project.find_scenario_errors(whole)) == []
        faults.setdefault(experiment.blank_result_row.target_label, []).append(experiment.fault)
    return faults, notes


def test_each_service_and_link_gets_its_faults_or_a_note():
    faults, notes = planned()
    assert faults == {
        "db": ["freeze", "kill", "new address", "lose host"],
        "web -> db": ["slow", "drop everything", "reset connections", "lose replies", "lose reply to COMMIT"],
        "web": ["freeze", "kill", "kill one replica", "new address", "lose host"],
        "config": ["freeze", "kill", "new address", "lose host (with agent)"],
        "agent": ["freeze", "kill"],
    }
    assert [note.split()[0] for note in notes] == ["web", "migrate", "agent"]


def test_a_choice_of_services_and_the_service_of_the_tests():
    assert list(planned(chosen=["db"])[0]) == ["db", "web -> db"]
    assert planned(["config", "agent"], tester="agent")[0] == {"config": ["freeze", "kill", "new address"]}


@pytest.mark.parametrize(
    "output",
    [
        "FAILED tests/test_a.py::pays - assert 1 == 2\n1 failed",
        "FAIL: pays (test_a.Shop.pays)\nFAILED (failures=1)",
        "--- FAIL: pays (0.01s)\nFAIL\nFAIL\tshop\t0.1s",
        "ok 1 - greets\nnot ok 2 - pays",
        "\x1b[31m\u2716 pays (3.2ms)\x1b[0m\n\u2716 failing tests:",
        "test pays ... FAILED",
    ],
)
def test_the_failed_test_is_named(output):
    assert list(failed_tests(output)) == ["pays"]


def test_only_new_errors_of_this_fault_are_shown():
    texts = [
        "error of an earlier row",
        "error 7 as always",
        "  in call_with_retry",
        "job 1 \x1b[31mfailed\x1b[0m",
        "job 2 failed",
    ]
    lines = [Line(at=at, who="web", what=text) for at, text in enumerate(texts)]
    shown = unusual_log_lines(lines, {mask_numbers_and_ids("error 1 as always")}, since=1)
    assert shown == (Line(at=2, who="web", what="job 1 failed (2 times)"),)
