"""An alarm ends the event loop's wait, although the loop has no timer for it."""

import re
import selectors
import time
from pathlib import Path
from types import SimpleNamespace

from shoal.node.edge.alarm import EventLoopAlarm


def test_it_rings_at_each_time_and_then_rests() -> None:
    with selectors.DefaultSelector() as selector:
        alarm = EventLoopAlarm(
            SimpleNamespace(add_reader=lambda fd, ring: selector.register(fd, selectors.EVENT_READ, ring))
        )
        first = time.monotonic() + 0.2
        alarm.wake_at_time(first + 0.02)
        alarm.wake_at_time(first)
        while time.monotonic() < first + 0.02 or selector.select(0):
            ((key, _),) = selector.select(30)
            assert time.monotonic() >= first - 1e-6
            key.data()
        assert selector.select(0.02) == []


def test_an_earlier_time_comes_first_although_it_was_added_later(monkeypatch) -> None:
    now, descriptors = time.monotonic(), []
    frozen = SimpleNamespace(monotonic=lambda: now, CLOCK_MONOTONIC=time.CLOCK_MONOTONIC)
    monkeypatch.setattr("shoal.node.edge.alarm.time", frozen)
    alarm = EventLoopAlarm(SimpleNamespace(add_reader=lambda fd, _: descriptors.append(fd)))
    alarm.wake_at_time(now + 0.9)
    alarm.wake_at_time(now + 0.1)
    state = Path(f"/proc/self/fdinfo/{descriptors[0]}").read_text()
    assert int(re.findall(r"it_value: \(0, (\d+)\)", state)[0]) <= 0.1e9
