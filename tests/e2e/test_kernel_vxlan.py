"""The Linux kernel's own VXLAN device as a peer of a simulated container.

kernel: vx0 10.0.1.200 -- vxlan id 4097 -- veth 10.231.0.2 ==== 10.231.0.1 -- a node's underlay -- container
"""

import array
import asyncio
import contextlib
import fcntl
import os
import random
import secrets
import socket
import struct
import subprocess
from collections.abc import AsyncIterator, Iterator
from pathlib import Path

import pytest

from shoal.engines.simulator.event_log import EventLog
from shoal.engines.simulator.transport import Transport
from shoal.kvstore.memory import InMemoryEtcd
from shoal.node.agent import Agent
from shoal.node.config import NodeConfig
from shoal.node.dependencies import NodeIoDependencies
from shoal.node.edge.clock import SystemClock
from shoal.node.edge.sockets.underlay import UdpUnderlay
from shoal.node.interfaces import Channel
from shoal.node.model.container import ContainerSpec
from shoal.node.model.network import EndpointSpec, NetworkSpec, Subnet
from shoal.node.stack.echo import EchoReply
from shoal.node.wire import ethernet, icmp, ipv4, vxlan
from tests.node.stack.kernel_peer import KernelPeer
from tests.support.super_frames import HEADERS, TWO, on_a_wire, whole
from tests.support.waiting import TIMEOUT_S

OUR_UNDERLAY, KERNEL_UNDERLAY = "10.231.0.1", "10.231.0.2"
CONTAINER, KERNEL = "10.0.1.2", "10.0.1.200"
VNI = 4097


@pytest.fixture
def kernel(needs_root: None) -> Iterator[KernelPeer]:
    """A namespace with a VXLAN device, joined to this one by a veth pair; gone afterwards."""
    unique = secrets.token_hex(3)
    namespace, outside, inside = f"shoal-vx-{unique}", f"vo{unique}", f"vi{unique}"
    ip("netns", "add", namespace)
    try:
        ip("link", "add", outside, "type", "veth", "peer", "name", inside, "netns", namespace)
        ip("address", "add", f"{OUR_UNDERLAY}/24", "dev", outside)
        ip("link", "set", outside, "up")
        peer = KernelPeer(namespace, -1)
        peer.run("ip", "link", "set", "lo", "up")
        peer.run("ip", "address", "add", f"{KERNEL_UNDERLAY}/24", "dev", inside)
        peer.run("ip", "link", "set", inside, "up")
        device = ("vx0", "type", "vxlan", "id", str(VNI), "dstport", "4789", "local", KERNEL_UNDERLAY)
        peer.run("ip", "link", "add", *device, "remote", OUR_UNDERLAY, "dev", inside)
        peer.run("ip", "address", "add", f"{KERNEL}/24", "dev", "vx0")
        peer.run("ip", "link", "set", "vx0", "mtu", "1450", "up")
        finish_checksums(peer, "vx0")
        yield peer
    finally:
        ip("netns", "delete", namespace)
        subprocess.run(["ip", "link", "delete", outside], capture_output=True, check=False)


def finish_checksums(peer: KernelPeer, device: str) -> None:
    """Let the kernel compute inner checksums itself (ethtool -K DEVICE tx off).

    It would leave them to a network card, and a veth pair has none.
    """
    set_transmit_checksum, siocethtool = 0x17, 0x8946
    value = array.array("I", [set_transmit_checksum, 0])
    request = struct.pack("16sP", device.encode(), value.buffer_info()[0])
    with peer.open(socket.SOCK_DGRAM) as handle:
        fcntl.ioctl(handle, siocethtool, request)


def ip(*arguments: str) -> None:
    subprocess.run(["ip", *arguments], check=True, capture_output=True)


@contextlib.asynccontextmanager
async def container(tmp_path: Path) -> AsyncIterator[Agent]:
    """A node whose underlay is the veth, with one container in the overlay that the kernel is in."""
    clock = SystemClock()
    underlay = UdpUnderlay(OUR_UNDERLAY, {Channel.DATA: 4789, Channel.CABLE: 8472})
    config = NodeConfig(
        name="node-1",
        directory=tmp_path,
        underlay_address=OUR_UNDERLAY,
        store=("memory",),
        static_peers={"app": (KERNEL_UNDERLAY,)},
    )
    deps = NodeIoDependencies(
        clock=clock,
        underlay=underlay,
        control=Transport(clock, random.Random(1)).control_interface_for(OUR_UNDERLAY),
        store=InMemoryEtcd(clock.now).new_client("node-1"),
        own=InMemoryEtcd(clock.now).new_client("node-1"),
        telemetry=EventLog(clock.now).telemetry_for_node("node-1"),
    )
    agent = Agent(config, deps, random.Random(2))
    try:
        await agent.start()
        subnet = Subnet(subnet="10.0.1.0/24", given=True)
        await agent.controller.create(
            NetworkSpec(name="app", driver="overlay", attachable=True, subnets=(subnet,))
        )
        spec = ContainerSpec(
            image="alpine",
            command=("nc", "-u", "-l", "-p", "7"),
            network_mode="app",
            endpoints={"app": EndpointSpec(address=CONTAINER)},
        )
        identity, _ = await agent.containers.create("web", spec)
        await agent.containers.start(identity)
        yield agent
    finally:
        await agent.stop()
        underlay.close()


async def test_the_kernel_pings_a_simulated_container(kernel: KernelPeer, tmp_path: Path) -> None:
    async with container(tmp_path):
        with kernel.open(socket.SOCK_RAW, socket.IPPROTO_ICMP) as raw:
            for sequence, size in enumerate((0, 56, 1422)):
                request = icmp.Echo(True, 7, sequence, os.urandom(size))
                assert await answered(raw, request), f"no answer to {size} bytes"


async def answered(raw: socket.socket, request: icmp.Echo) -> bool:
    """Whether the container gives exactly this request back as a reply."""
    loop = asyncio.get_running_loop()
    await loop.sock_sendto(raw, request.emit(), (CONTAINER, 0))
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(TIMEOUT_S):
            while True:
                heard = icmp.parse(ipv4.parse(await loop.sock_recv(raw, 65535)).payload)
                if heard == icmp.Echo(False, request.identifier, request.sequence, request.payload):
                    return True
    return False


async def test_a_simulated_container_pings_the_kernel(kernel: KernelPeer, tmp_path: Path) -> None:
    with kernel.on_answering_processor():
        await container_pings(tmp_path)


async def container_pings(tmp_path: Path) -> None:
    async with container(tmp_path) as agent:
        standing = agent.instances.find_record_and_instance("web")[1].running_sandbox
        assert standing is not None
        echo = standing.sandbox.open_ping_socket()
        for sequence in range(3):
            echo.send(KERNEL, sequence, bytes(56))
            async with asyncio.timeout(TIMEOUT_S):
                assert isinstance(await echo.receive(), EchoReply)


async def test_datagrams_go_both_ways(kernel: KernelPeer, tmp_path: Path) -> None:
    async with container(tmp_path) as agent:
        standing = agent.instances.find_record_and_instance("web")[1].running_sandbox
        assert standing is not None
        ours = standing.sandbox.udp_socket()
        ours.bind(CONTAINER, 9000)
        with kernel.open(socket.SOCK_DGRAM) as theirs:
            theirs.bind((KERNEL, 9001))
            loop = asyncio.get_running_loop()
            async with asyncio.timeout(TIMEOUT_S):
                await loop.sock_sendto(theirs, b"from the kernel", (CONTAINER, 9000))
                assert await ours.receive() == (b"from the kernel", (KERNEL, 9001))
                ours.send(b"from the container", (KERNEL, 9001))
                assert await loop.sock_recvfrom(theirs, 100) == (b"from the container", (CONTAINER, 9000))


async def test_the_kernel_gets_each_segment_of_a_super_frame(kernel: KernelPeer) -> None:
    underlay = UdpUnderlay(OUR_UNDERLAY, {Channel.DATA: 4789, Channel.CABLE: 8472})
    frame, segments = whole(64_500).slice_segments(1, 64), on_a_wire(64_500)[1:]
    kernel.run("ip", "link", "set", "vx0", "address", TWO)
    kernel.run("ip", "address", "add", CONTAINER, "dev", "vx0")
    with contextlib.closing(underlay), kernel.open(socket.SOCK_RAW, socket.IPPROTO_TCP) as raw:
        raw.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 1 << 20)
        assert underlay.send(Channel.DATA, KERNEL_UNDERLAY, 0, vxlan.header(VNI) + frame)
        expected, payload = b"".join(segment[HEADERS:] for segment in segments), b""
        async with asyncio.timeout(TIMEOUT_S):
            while len(payload) < len(expected):  # the device may join them again
                packet = await asyncio.get_running_loop().sock_recv(raw, 65_535)
                payload += packet[HEADERS - ethernet.HEADER_BYTES :]
        assert payload == expected
