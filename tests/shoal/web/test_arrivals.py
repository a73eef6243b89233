"""The plotted throughput is what the receiver has got, however packets come, and wherever they are lost."""

import asyncio
from collections import Counter
from contextlib import closing, nullcontext

from shoal.engines.simulator import loop
from shoal.engines.simulator.world import World
from shoal.node.topology import Link, Topology
from shoal.scenario.schema.fault_steps import LossStep, PartitionStep
from shoal.web.journal import ClusterEventJournal
from shoal.web.load_samples import Sampling
from shoal.web.recorder import NodeStateRecorder
from tests.node.chaos.test_paths import box, container, fault, lan, service
from tests.node.real_machine.test_station import Listeners
from tests.shoal.engines.simulator.play import address_of, overlay, settle

COUNT, PAYLOAD = 20, 1000
PACKET, TUNNELLED = PAYLOAD + 28, PAYLOAD + 78
SITES = Topology(
    sites={"eu": ("node-1",), "asia": ("node-2",), "home": ()},
    links=tuple(
        Link(source=source, destination=destination, delay_s=0.01)
        for source in ("eu", "asia", "home")
        for destination in ("eu", "asia", "home")
        if source != destination
    ),
    machine_site="home",
    store_site="eu",
)


class Page:
    """Polls the nodes as the page's server does."""

    def __init__(self, world):
        self._world, self._journal = world, ClusterEventJournal()
        self._recorder = NodeStateRecorder(self._journal, Sampling(0.25))

    async def poll(self):
        for _ in range(4):
            self._recorder.advance_time(self._world.clock.now())
            for node in self._world.hosts:
                overview = self._world.running_agent(node).overview.read(self._recorder.counting_request(60))
                self._recorder.record_polled_state(node, overview, ())
            await settle(self._world, 0.25)

    async def plotted(self, work):
        """Return the result of some work, and its bytes by subject and direction."""
        before = self._totals()
        result = await work
        await self.poll()
        return result, self._totals() - before

    def _totals(self):
        totals = Counter()
        for record in self._journal.records_for_initial_page_load:
            for key, there, back, _ in record.value["flows"] if record.kind == "load" else ():
                totals.update({(key, "there"): there, (key, "back"): back})
        return totals


async def exchange(world, send, receive, server):
    """Send datagrams to an echo server. Return how many it has got, and how many have come back."""
    got = Counter()

    async def echo(bound):
        while True:
            data, sender = await bound.receive()
            got["there"] += 1
            bound.send(data, sender)

    async def count_replies():
        while True:
            await receive()
            got["back"] += 1

    with closing(box(world, server).udp_socket()) as bound:
        bound.bind("0.0.0.0", 80)
        tasks = asyncio.ensure_future(echo(bound)), asyncio.ensure_future(count_replies())
        for _ in range(COUNT):
            await send(bytes(PAYLOAD))
            await settle(world, 0.01)
        await settle(world, 0.2)
        for task in tasks:
            task.cancel()
    return got["there"], got["back"]


async def from_container(world, client, address, server):
    with closing(box(world, client).udp_socket()) as socket:

        async def send(data):
            socket.send(data, address)

        return await exchange(world, send, socket.receive, server)


async def from_machine(world, port, server):
    with closing(await world.hosts["node-1"].outside.connect["0.0.0.0", port]()) as stream:
        return await exchange(world, stream.write, stream.read, server)


def play(scenario):
    """Play with ann, bob and near in eu, and with box, far and the service db in asia."""

    async def main():
        world = World(1, 2, settings={"topology": SITES})
        world.hosts["node-1"].outside = Listeners()
        async with world:
            await settle(world, 2)
            for network in ("app", "second"):
                await overlay(world, network)
            for node, name in (("node-1", "ann"), ("node-1", "bob"), ("node-2", "box")):
                await container(world, node, name, "app")
            await container(world, "node-1", "near", "bridge", publish=9091)
            await container(world, "node-2", "far", "bridge", publish=9090)
            vip, _ = await service(world, "db", "node-2", publish=8080)
            await scenario(world, Page(world), (vip, 80))

    loop.run(main())


def packets(totals, key, size=PACKET):
    return tuple(round(totals[key, way] / size) for way in ("there", "back"))


def test_ports_pairs_and_links_count_what_has_arrived():
    async def scenario(world, page, vip):
        direct = address_of(world, "node-2", "box"), 80
        mesh, far, near = (
            (lan(world, "node-1"), 8080),
            (lan(world, "node-2"), 9090),
            (lan(world, "node-1"), 9091),
        )
        ways = {
            "address": ("pair ann box", lambda: from_container(world, "ann", direct, "box")),
            "service": ("pair ann db", lambda: from_container(world, "ann", vip, "db")),
            "mesh": ("port  8080", lambda: from_container(world, "ann", mesh, "db")),
            "other host's port": ("port  9090", lambda: from_container(world, "ann", far, "far")),
            "docker-proxy": ("port  9091", lambda: from_container(world, "ann", near, "near")),
            "machine, mesh": ("port  8080", lambda: from_machine(world, 8080, "db")),
            "machine, container": ("port  9091", lambda: from_machine(world, 9091, "near")),
        }
        for _, work in ways.values():  # for ARP
            await work()
        await page.poll()
        for step, fields in (
            (None, {}),
            (LossStep, {"rate": 0.5, "on": ("node-1",)}),
            (LossStep, {"rate": 0.5, "on": ("node-2",)}),
            (LossStep, {"rate": 0.5, "containers": ("db", "box", "near", "far")}),
            (LossStep, {"rate": 1.0, "on": ("node-2",)}),
        ):
            for name, (key, work) in ways.items():
                with fault(world, step, **fields) if step else nullcontext():
                    truth, totals = await page.plotted(work())
                assert step or truth == (COUNT, COUNT)
                assert packets(totals, key) == truth, (name, fields)
                if "containers" in fields:
                    continue  # those packets have crossed the link before they are lost
                if name in ("address", "service"):
                    assert packets(totals, "link asia eu", TUNNELLED) == truth[::-1], (name, fields)
                if name == "machine, container":
                    assert packets(totals, "link eu home") == truth[::-1], (name, fields)

    play(scenario)


def test_a_client_that_is_cut_off_from_a_service_gets_no_share_of_another_s_traffic():
    async def scenario(world, page, vip):
        async def both():
            with closing(box(world, "bob").udp_socket()) as socket:
                for _ in range(COUNT):
                    socket.send(bytes(PAYLOAD), vip)
            return await from_container(world, "ann", vip, "db")

        await page.poll()
        with fault(world, PartitionStep, containers=("bob",), to=("db",)):
            truth, totals = await page.plotted(both())
        assert truth == packets(totals, "pair ann db") == (COUNT, COUNT)
        assert packets(totals, "pair bob db") == (0, 0)

    play(scenario)
