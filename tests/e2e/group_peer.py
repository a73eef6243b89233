"""Announces its name by multicast and broadcast, and notes each way on which it has heard all other peers.

Like most programs, it names no interface for IPv4. An announcement that comes twice is noted too.
"""

import select
import socket
import struct
import sys
import time
from pathlib import Path

name, *peers = sys.argv[1:]
subnet_broadcast = socket.gethostbyname(socket.gethostname()).rpartition(".")[0] + ".255"
TARGETS = {"mdns": "224.0.0.251", "all": "255.255.255.255", "subnet": subnet_broadcast, "mdns6": "ff02::fb"}
index, sockets = socket.if_nametoindex("eth0"), {}
for port, (way, address) in enumerate(TARGETS.items(), start=5353):
    opened = socket.socket(socket.AF_INET6 if way == "mdns6" else socket.AF_INET, socket.SOCK_DGRAM)
    opened.bind(("", port))
    if way == "mdns6":
        group = socket.inet_pton(socket.AF_INET6, address) + struct.pack("I", index)
        opened.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_JOIN_GROUP, group)
        opened.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_MULTICAST_IF, index)
    elif way == "mdns":
        opened.setsockopt(socket.IPPROTO_IP, socket.IP_ADD_MEMBERSHIP, socket.inet_aton(address) + bytes(4))
    else:
        opened.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
    sockets[opened] = way, (address, port)

seen, heard, due = set(), set(), 0.0
while True:
    if time.monotonic() >= due:
        due = time.monotonic() + 0.5
        for opened, (_, target) in sockets.items():
            try:
                opened.sendto(f"{name} {time.time()}".encode(), target)
            except OSError as error:  # the link-local address is still tentative
                print(target, error, flush=True)
    for opened in select.select(list(sockets), [], [], 0.1)[0]:
        way, text = sockets[opened][0], opened.recv(100).decode()
        if (way, text) in seen:
            Path("/tmp/twice").touch()
        seen.add((way, text))
        heard.add((way, text.split()[0]))
    if heard >= {(way, peer) for way in TARGETS for peer in peers}:
        Path("/tmp/met").touch()
