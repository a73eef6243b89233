"""A node measures how late it delivers delayed packets, and says so only if that matters."""

import pytest

from shoal.node.chaos.lateness import LatenessMeter


def deliver(meter: LatenessMeter, count: int, delay_s: float, late_s: float, now: float = 100.0) -> None:
    for _ in range(count):
        meter.record_delay(delay_s, now)
        meter.record_delivery(now + delay_s, now + delay_s + late_s)


@pytest.mark.parametrize(
    ("count", "delay_s", "late_s", "is_late"),
    [
        (1000, 0.002, 0.0004, False),
        (1000, 0.002, 0.0006, True),
        (1000, 0.05, 0.0006, False),
        (1000, 0.15, 0.0074, False),
        (1000, 0.15, 0.0076, True),
        (3, 0.002, 0.01, False),
    ],
)
def test_lateness_matters_above_half_a_millisecond_and_five_percent(count, delay_s, late_s, is_late) -> None:
    deliver(meter := LatenessMeter(), count, delay_s, late_s)
    assert bool(meter.totals.describe_lateness()) == is_late


def test_the_message_gives_the_amount_and_is_gone_after_a_minute() -> None:
    meter = LatenessMeter()
    deliver(meter, 5000, 0.002, 0.0001, now=10.0)
    deliver(meter, 2000, 0.002, 0.014, now=100.0)
    assert meter.recent_totals(130.0).describe_lateness() == (
        "Shoal could not keep up: 2,000 delayed packets arrived 14.0 ms late on average, "
        "on top of a mean delay of 2.0 ms"
    )
    assert not meter.recent_totals(161.0).describe_lateness()
    assert meter.totals.delivered == 7000
