"""Two containers that measure what a fault does to their datagrams, in either world."""

import json
from collections import Counter
from collections.abc import Callable
from itertools import count
from pathlib import Path
from typing import NamedTuple

import shoal

PROBE = ("python", "-c", Path(__file__).with_name("fault_probe.py").read_text())
COUNT = 400
SIZE = 100


class Arrival(NamedTuple):
    stream: int
    number: int
    sent: float
    arrived: float
    size: int
    is_intact: bool


class Bench:
    """The container source on node-1 sends to sink on node-2.

    The way "hosts" leads through an overlay, with faults of node-1. The way "containers" leads through a
    published port, with faults between the two containers.
    """

    def __init__(self, swarm: shoal.Swarm) -> None:
        self.swarm = swarm
        self._numbers = count(1)
        self._fault = ""
        self.last_stream = 0
        swarm.create_network("app")
        self.sink = self.receiver("sink", network="app", publish=["9000:9/udp", "9000:9/tcp"])
        self.source = swarm.run("source", *PROBE, "receive", "[]", image="python", network="app")
        self.source.wait_for_log("ready")
        self.host = swarm.request("node-2", "GET", "/info")["Swarm"]["NodeAddr"]
        self.ways = {"hosts": (self.sink.addresses[0], 9), "containers": (self.host, 9000)}
        for way in self.ways:  # ARP, and on a live cluster the kernel's fast path
            swarm.wait_until(lambda way=way: bool(self.arrivals(self.send(way, 5), 0)))

    def receiver(self, name: str, **options) -> shoal.Container:
        container = self.swarm.run(name, *PROBE, "receive", "[]", image="python", on="node-2", **options)
        container.wait_for_log("ready")
        return container

    def inject(self, step: str, way: str = "", **fields) -> str:
        scopes = {
            "hosts": {"on": ["node-1"], "planes": ["data"], "direction": "outgoing"},
            "containers": {"containers": ["source"], "to": ["sink"]},
        }
        self._fault = f"f{next(self._numbers)}"
        return self.swarm.do(step, seconds=120, id=self._fault, **scopes.get(way, {}), **fields)

    def counts(self) -> Counter[str]:
        """The counts of the last fault, on all nodes."""
        testbed, total = self.swarm._session.testbed, Counter[str]()
        for node in self.swarm.hosts:
            for counts in self.swarm.wait_for(testbed.fault_counts(node)):
                if counts.id == self._fault:
                    total.update(hits=counts.hits, matched=counts.matched, own_hits=counts.own_hits)
        return total

    def counted(self, field: str = "hits") -> int:
        return self.counts()[field]

    def send(self, way, count=COUNT, gap_s=0.001, sizes=(SIZE,), source_port=0) -> int:
        stream = next(self._numbers)
        arguments = json.dumps((self.ways.get(way, way), stream, count, gap_s, sizes, source_port))
        sent = self.source.execute(*PROBE, "send", arguments)
        assert sent.code == 0, sent.text
        return stream

    def arrivals(self, stream: int, expected: int, at: shoal.Container | None = None) -> list[Arrival]:
        """All of a stream that has arrived, as soon as that is at least ``expected``."""
        found: list[Arrival] = []

        def are_there() -> bool:
            lines = (at or self.sink).execute(*PROBE, "read", f"[{stream}]").text.splitlines()
            found[:] = [Arrival(*json.loads(line)) for line in lines]
            if len(found) < expected:
                self.swarm.sleep(0.2)  # each look starts a program
            return len(found) >= expected

        self.swarm.wait_until(are_there)
        return found

    def stream(
        self, way: str, arriving: Callable[[int], int], count=COUNT, **how
    ) -> tuple[list[Arrival], int]:
        """Send through the last fault. ``arriving`` says how many must arrive if it has so many hits."""
        for _ in range(3):  # now and then, an ARP probe of the same containers meets the fault, too
            before = self.counts()
            self.last_stream = self.send(way, count, **how)
            self.swarm.wait_until(lambda before=before: (self.counts() - before)["matched"] >= count)
            counted = self.counts() - before
            if counted["matched"] == count:
                return self.arrivals(self.last_stream, arriving(counted["hits"])), counted["hits"]
        raise AssertionError(f"{count} packets have met the fault {counted['matched']} times")

    def python(self, program: str) -> str:
        return self.source.execute("python", "-c", f"import os, socket, time\n{program}").text.strip()

    def seconds_to_create(self, network: str) -> float:
        begun = self.swarm.now
        self.swarm.request("node-1", "POST", "/networks/create", {"Name": network, "Driver": "overlay"})
        return self.swarm.now - begun

    def networks(self, node: str) -> list[str]:
        return [network["Name"] for network in self.swarm.request(node, "GET", "/networks")]
