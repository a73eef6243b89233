"""`shoal logs` merges the logs of several hosts by time."""

import itertools
import json
import time
from types import SimpleNamespace

from shoal.cli.commands.logs import _print_logs
from shoal.cluster.hosts import clock


def host_with_line(name, second):
    line = {"timestamp": f"2026-01-01T00:00:{second:06.3f}Z", "level": "info", "event": "ready", "node": name}
    logs = SimpleNamespace(read_new_lines=lambda: [json.dumps(line)])
    return SimpleNamespace(logs=logs, clock=clock.HostClock(), close=lambda: None)


def printed_order(hosts, capsys):
    _print_logs(hosts, follow=False, tail=None, level="debug", as_json=True)
    return [json.loads(line)["node"] for line in capsys.readouterr().out.splitlines()]


def test_a_busy_machine_does_not_reorder_the_lines_of_local_hosts(monkeypatch, capsys):
    ever_later = itertools.count(step=0.01).__next__
    monkeypatch.setattr(clock, "time", SimpleNamespace(monotonic=lambda: 0, time=ever_later))
    hosts = [host_with_line("a", 1), host_with_line("b", 1), host_with_line("c", 1.001)]
    assert printed_order(hosts, capsys) == ["a", "b", "c"]


def test_the_lines_of_a_host_whose_clock_is_ahead_are_moved_back(capsys):
    ahead, now = host_with_line("ahead", 50), time.monotonic()
    ahead.clock.add_reading(clock.ClockReading(0, now, now), time.time() + 30)
    hosts = [host_with_line("first", 10), host_with_line("last", 30), ahead]
    assert printed_order(hosts, capsys) == ["first", "ahead", "last"]
