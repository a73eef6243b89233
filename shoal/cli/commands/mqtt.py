"""shoal mqtt: a small client for a cluster's MQTT broker."""

import asyncio
from contextlib import suppress

import click

from shoal.cli.output import CommandGroup, manual_epilog, name_option
from shoal.cluster.record import ClusterError, require_live_cluster
lazy from shoal.cluster.event_stream import connect_to_broker


@click.group(cls=CommandGroup, epilog=manual_epilog("reference/cluster/observing.md"))
def command() -> None:
    """Subscribe to the telemetry of hosts, or publish messages yourself.

    \b
    shoal mqtt sub 'shoal/#'
    shoal mqtt sub 'shoal/+/+/events/container'
    mosquitto_sub --unix "$(shoal mqtt broker)" -t 'shoal/#'
    """


@command.command()
@click.argument("topics", nargs=-1, required=True, metavar="TOPIC...")
@click.option("-C", "--count", type=click.IntRange(min=1), help="Stop after this many messages.")
@name_option
def sub(topics: tuple[str, ...], count: int | None, name: str) -> None:
    """Subscribe to topics. Print each message on a line: first its topic, then its payload."""
    with suppress(KeyboardInterrupt):
        asyncio.run(_subscribe(_broker_address(name), topics, count))


@command.command()
@click.argument("topic")
@click.argument("message")
@click.option("-r", "--retain", is_flag=True, help="Make the broker keep the message for later subscribers.")
@name_option
def pub(topic: str, message: str, retain: bool, name: str) -> None:
    """Publish a message."""
    asyncio.run(_publish(_broker_address(name), topic, message, retain=retain))


@command.command()
@name_option
def broker(name: str) -> None:
    """Print the address of the broker: the path of its socket, or HOST:PORT."""
    click.echo(_broker_address(name))


def _broker_address(name: str) -> str:
    if place := require_live_cluster(name, "MQTT broker").mqtt_broker_address:
        return place
    raise ClusterError(f'cluster "{name}" has no MQTT broker: it was started without one')


async def _subscribe(place: str, topics: tuple[str, ...], count: int | None) -> None:
    async with connect_to_broker(place) as client:
        for topic in topics:
            await client.subscribe(topic, 1)
        received = 0
        async for message in client.messages:
            assert isinstance(message.payload, bytes)
            click.echo(f"{message.topic} {message.payload.decode(errors='replace')}")
            received += 1
            if received == count:
                return


async def _publish(place: str, topic: str, message: str, *, retain: bool) -> None:
    async with connect_to_broker(place) as client:
        await client.publish(topic, message, 1, retain)
