"""The broker that a cluster brings along, as somebody else's MQTT client finds it."""

from __future__ import annotations

from pathlib import Path

from tests.support.real_broker import first, running_broker, subscribed


async def test_who_comes_later_hears_nothing_that_only_others_have_subscribed_to(tmp_path: Path) -> None:
    async with running_broker("amqtt", tmp_path) as broker, subscribed(broker.address, "shoal/state") as one:
        await one.publish("shoal/state", "retained", qos=1, retain=True)
        await first(one, "state")
        async with subscribed(broker.address, "shoal/event") as other:
            await one.publish("shoal/event", "news", qos=1)
            assert await first(other, "") == b"news"
