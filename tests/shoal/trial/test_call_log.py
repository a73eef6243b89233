"""The log of calls shows what a caller has seen, and admits what it has lost."""

import pytest

from shoal.cluster.calls import call_log
from shoal.cluster.calls.call_log import CallLog
from shoal.node.calls import events
from shoal.node.chaos.calls import reports
from shoal.node.model.call_protocols import CallProtocol


def opened(at=1, number=1, callers=("web-1",), callees=("db-1",), address=b"db"):
    return reports.Opened(number, at, callers, callees, (b"web", 40000), (address, 6379))


def request(at, number=0):
    return reports.Read.of_event(1, at, events.RequestBegan(number, "SET"))


def reply(at, number=0):
    parts = events.ReplyBegan(number), events.ReplyEnded(number, "ok", "OK", 5, 0)
    return [reports.Read.of_event(1, at, part) for part in parts]


def log_of(*seen):
    log = CallLog({"web-1": "web", "db-1": "db"}, outside="tests")
    for report in seen:
        log.record("node", report, report.at)
    return log


def outcomes(log):
    return [(call.outcome, call.ended) for call in log.calls_between(-100)]


@pytest.mark.parametrize(
    ("later", "expected"),
    [
        ([reports.Closed(1, 2.01, True), *reply(3)], ("ok", 3)),
        ([reports.Closed(1, 2.5, True), *reply(3)], ("abandoned", 2.5)),
        ([reports.Read.of_event(1, 3, events.Cancelled(0, is_by_caller=True))], ("abandoned", 3)),
        ([reports.Read.of_event(1, 3, events.Cancelled(0, is_by_caller=False))], ("broken", 3)),
        ([reports.Hit(1, 3, 7, "a fault on another call"), *reply(4, number=7)], ("pending", None)),
    ],
    ids=["half closed", "given up", "cancelled", "reset", "unknown call"],
)
def test_how_a_call_ends(later, expected):
    assert outcomes(log_of(opened(), request(2), *later)) == [expected]


def test_a_request_can_end_after_its_reply():
    log = log_of(opened(), request(2), *reply(3), reports.Read.of_event(1, 4, events.RequestEnded(0, 99, 7)))
    assert [(call.outcome, call.request_size) for call in log.calls_between(0)] == [("ok", 99)]


def test_a_pushed_message_is_a_call_that_has_succeeded():
    (call,) = log_of(opened(), reports.Read.of_event(1, 2, events.Pushed(9, 7))).calls_between(0)
    assert (call.is_push, call.outcome, call.reply_size, call.reply_digest) == (True, "ok", 9, 7)


@pytest.mark.parametrize("stranger", [{"callers": ("other",)}, {"callees": ("other",)}])
def test_the_calls_of_other_containers_are_left_out(stranger):
    log = log_of(opened(**stranger), request(2), reports.Missed(1, 3))
    assert (log.connections(), outcomes(log), log.is_complete_since(0)) == ([], [], True)


def test_a_connection_keeps_its_callee_if_nobody_answers():
    log = log_of(opened(), reports.Identified(1, 2, (), CallProtocol.UNKNOWN, False))
    assert [connection.callee for connection in log.connections()] == ["db"]


@pytest.mark.parametrize("connection", [0, 1])
def test_the_log_is_incomplete_up_to_a_missed_report(connection):
    log = log_of(opened(), request(2), reports.Missed(connection, 3))
    assert (log.is_complete_since(3), log.is_complete_since(3.1)) == (False, True)


@pytest.mark.parametrize(("callers", "outcome"), [(("web-1",), "abandoned"), ((), "broken")])
@pytest.mark.parametrize("is_loss", [False, True])
def test_the_calls_of_a_node_end_with_it(callers, outcome, is_loss):
    log = log_of(opened(callers=callers), request(2))
    log.record_end_of_node("other node", 2.5)
    log.record_end_of_node("node", 3, is_loss=is_loss)
    assert (outcomes(log), log.is_complete_since(99)) == ([(outcome, 3)], not is_loss)


@pytest.mark.parametrize(("limit", "kept"), [("CALLS_MAX", 10), ("UNFINISHED_MAX", 11)])
def test_the_log_is_incomplete_up_to_a_call_that_it_has_dropped(monkeypatch, limit, kept):
    monkeypatch.setattr(call_log, limit, 10)
    requests = [request(2 + number, number) for number in range(11)]
    assert log_of(opened(), *requests[:10]).is_complete_since(0)
    log = log_of(opened(), *requests)
    assert (len(outcomes(log)), log.is_complete_since(2), log.is_complete_since(3)) == (kept, False, True)


def test_a_closed_connection_is_evicted_before_an_older_open_one(monkeypatch):
    monkeypatch.setattr(call_log, "CONNECTIONS_MAX", 10)
    first = [opened(number, number) for number in range(1, 11)]
    log = log_of(*first, reports.Closed(5, 10.5, True), opened(11, 11), request(12))
    assert {*range(1, 12)} - {connection.opened for connection in log.connections()} == {5}
    assert (log.is_complete_since(10.5), log.is_complete_since(11), len(outcomes(log))) == (False, True, 1)


def test_a_new_origin_moves_all_times():
    log = log_of(opened(), request(2), *reply(3), request(4, 1), reports.Missed(0, 5))
    log.reset_time_origin(10)
    assert outcomes(log) == [("ok", -7), ("pending", None)]
    assert [(one.opened, one.used, one.closed) for one in log.connections()] == [(-9, -6, None)]
    assert (log.is_complete_since(-5), log.is_complete_since(-4)) == (False, True)
