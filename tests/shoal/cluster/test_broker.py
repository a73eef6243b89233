"""The broker that a cluster brings along, as somebody else's MQTT client finds it."""

import asyncio
from pathlib import Path

import pytest
from click.testing import CliRunner

from shoal.cli.commands.events import command
from shoal.node.model.telemetry import topic
from tests.support.real_broker import first, running_broker, subscribed


@pytest.mark.long
async def test_who_comes_later_hears_nothing_that_only_others_have_subscribed_to(tmp_path: Path) -> None:
    async with (
        running_broker("amqtt", tmp_path) as broker,
        subscribed(broker.address, "shoal/state") as subscriber,
    ):
        await subscriber.publish("shoal/state", "retained", qos=1, retain=True)
        await first(subscriber, "state")
        async with subscribed(broker.address, "shoal/event") as other:
            await subscriber.publish("shoal/event", "news", qos=1)
            assert await first(other, "") == b"news"


@pytest.mark.long
async def test_shoal_events_says_once_that_it_skips_the_messages_of_a_newer_shoal(tmp_path):
    async with running_broker("amqtt", tmp_path) as broker, subscribed(broker.address, "other") as client:
        for node in ("node-1", "node-2"):
            await client.publish(topic("lab", node, "recent"), '{"version": 2}', qos=1, retain=True)
        done = await asyncio.to_thread(CliRunner().invoke, command, ["--broker", broker.address])
    assert done.exit_code == 0
    assert done.stderr.count("Skipping messages that this Shoal cannot read") == 1
    assert "$.version" in done.stderr
