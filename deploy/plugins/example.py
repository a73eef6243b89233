"""A small, complete Docker plugin: a network driver and an IPAM driver. It needs only Python.

    python3 deploy/plugins/example.py --directory ~/.local/state/shoal/default/plugins
    docker network create -d example --ipam-driver example shop
    docker run --rm --network shop alpine ip addr

Docker finds the plugin by its unix socket, `example.sock`. Each call is an HTTP request POST /KIND.METHOD
with a JSON object, and each answer is a JSON object. An error is {"Err": "..."}, or {"Error": "..."} from an
IPAM driver. Each method below says when Docker calls it. docs/reference/cluster/plugins.md describes the
protocol.

If you write your own plugin, follow three rules:

1. Save everything in a file. If your plugin crashes, Docker does not repeat its earlier calls.
2. Delete, Leave and Release must succeed even if there is nothing to do. Docker can call them twice.
3. Answer quickly. A user is waiting for `docker run`.
"""

from __future__ import annotations

import argparse
import json
import os
import signal
import socketserver
import sys
import threading
from collections.abc import Callable
from http.server import BaseHTTPRequestHandler
from ipaddress import IPv4Address, IPv4Network
from pathlib import Path
from typing import Any, cast

BODY_BYTES_MAX = 1 << 20
POOLS = IPv4Network("10.200.0.0/16")
"""If a user does not choose a subnet, the plugin takes a /24 from here."""
GATEWAY = "com.docker.network.gateway"

Body = dict[str, Any]


class Refused(Exception):
    """The plugin refuses a call. Docker shows the text to the user as "remote: <text>"."""


class ExamplePlugin:
    """Holds the state, and passes each call to the right driver. ``scope`` is "local" or "global"."""

    def __init__(self, scope: str = "local", save: Callable[[Body], None] = lambda state: None) -> None:
        self.state: Body = {"networks": {}, "endpoints": {}, "pools": {}}
        self._parts = {
            "Plugin": Activation(),
            "NetworkDriver": Networks(self, scope),
            "IpamDriver": Addresses(self),
        }
        self._save = save

    def handle(self, method: str, body: bytes) -> tuple[int, bytes]:
        """Handles a call such as "NetworkDriver.Join". Returns the HTTP status and body of the answer."""
        kind, _, name = method.partition(".")
        call = getattr(self._parts.get(kind), name, None) if name[:1].isupper() else None
        if call is None:
            return 404, b"no such method\n"  # which Docker takes as "not implemented"
        try:
            answer = call(json.loads(body or b"{}"))
        except Refused as error:
            answer = {"Error" if kind == "IpamDriver" else "Err": str(error)}
        self._save(self.state)
        return 200, json.dumps(answer or {}).encode()


class Activation:
    """The call that every plugin must answer."""

    def Activate(self, _body: Body) -> Body:
        """Docker calls this first. The answer says which kinds of plugin this is."""
        return {"Implements": ["NetworkDriver", "IpamDriver"]}


class Networks:
    """The network driver. It keeps networks, and the endpoints that connect containers to them."""

    def __init__(self, plugin: ExamplePlugin, scope: str) -> None:
        self._plugin = plugin
        self._scope = scope

    @property
    def networks(self) -> Body:
        """The networks by their id."""
        return cast(Body, self._plugin.state["networks"])

    @property
    def endpoints(self) -> Body:
        """The endpoints by their id."""
        return cast(Body, self._plugin.state["endpoints"])

    # -- networks ---------------------------------------------------------------------------------

    def GetCapabilities(self, _body: Body) -> Body:
        """Reports the scope. local: a network belongs to one host. global: it spans the swarm."""
        return {"Scope": self._scope, "ConnectivityScope": self._scope}

    def AllocateNetwork(self, _body: Body) -> Body:
        """Global scope: called once, at `docker network create`. CreateNetwork gets these options."""
        return {"Options": {}}

    def FreeNetwork(self, _body: Body) -> None:
        """Global scope: the network is removed."""

    def CreateNetwork(self, body: Body) -> None:
        """Local scope: called at `docker network create`. Global scope: before the first container on a host.

        If one process serves several hosts, it gets the same network several times.
        """
        network = self.networks.setdefault(body["NetworkID"], {"hosts": 0})
        network["hosts"] += 1
        network["gateway"] = body["IPv4Data"][0].get("Gateway", "") if body["IPv4Data"] else ""

    def DeleteNetwork(self, body: Body) -> None:
        """Undoes CreateNetwork."""
        network = self.networks.get(body["NetworkID"])
        if network is not None:
            network["hosts"] -= 1
            if network["hosts"] <= 0:
                del self.networks[body["NetworkID"]]

    # -- endpoints --------------------------------------------------------------------------------

    def CreateEndpoint(self, body: Body) -> Body:
        """A container connects to the network. The answer can add values that are missing in the call."""
        if body["NetworkID"] not in self.networks:
            raise Refused(f"no such network: {body['NetworkID']}")
        given = body.get("Interface") or {}
        self.endpoints[body["EndpointID"]] = {"network": body["NetworkID"], "joined": False}
        if given.get("MacAddress") or not given.get("Address"):
            return {"Interface": {}}
        address = IPv4Address(given["Address"].partition("/")[0])
        return {"Interface": {"MacAddress": f"02:70:{address.packed.hex(':')}"}}

    def DeleteEndpoint(self, body: Body) -> None:
        """Called when a container has left the network."""
        self.endpoints.pop(body["EndpointID"], None)

    def EndpointOperInfo(self, _body: Body) -> Body:
        """Returns operational data about an endpoint. This driver has none."""
        return {"Value": {}}

    def Join(self, body: Body) -> Body:
        """Describes the interface of the container: its name on the host, its prefix inside, and the gateway.

        On a real host, the plugin has created the interface SrcName, and Docker moves it into the container.
        In Shoal, SrcName stands for an emulated interface.
        """
        endpoint = self.endpoints.get(body["EndpointID"])
        if endpoint is None:
            raise Refused(f"no such endpoint: {body['EndpointID']}")
        endpoint["joined"] = True
        gateway = self.networks[endpoint["network"]]["gateway"].partition("/")[0]
        return {
            "InterfaceName": {"SrcName": f"ex{body['EndpointID'][:8]}", "DstPrefix": "ex"},
            # A network on one host uses the address of this host as gateway. A network that connects several
            # hosts has no gateway: its containers reach the outside through docker_gwbridge.
            "Gateway": gateway if self._scope == "local" else "",
        }

    def Leave(self, body: Body) -> None:
        """Docker takes the interface out of the container."""
        if (endpoint := self.endpoints.get(body["EndpointID"])) is not None:
            endpoint["joined"] = False

    def ProgramExternalConnectivity(self, _body: Body) -> None:
        """The published ports of the container use this endpoint. The call contains these ports."""

    def RevokeExternalConnectivity(self, _body: Body) -> None:
        """Undoes ProgramExternalConnectivity."""

    def DiscoverNew(self, _body: Body) -> None:
        """A host has joined. DiscoveryData contains its address."""

    def DiscoverDelete(self, _body: Body) -> None:
        """A host has left."""


class Addresses:
    """The IPAM driver. It keeps subnets (pools), and the addresses in use in each."""

    def __init__(self, plugin: ExamplePlugin) -> None:
        self._plugin = plugin

    @property
    def pools(self) -> Body:
        """The used addresses by id of the pool. The id is the subnet."""
        return cast(Body, self._plugin.state["pools"])

    def GetCapabilities(self, _body: Body) -> Body:
        """Reports that this driver needs no MAC addresses, and no replay of requests when Docker starts."""
        return {"RequiresMACAddress": False, "RequiresRequestReplay": False}

    def GetDefaultAddressSpaces(self, _body: Body) -> Body:
        """Names the address spaces for networks of one host and of the swarm. Here, both are the same."""
        return {"LocalDefaultAddressSpace": "example", "GlobalDefaultAddressSpace": "example"}

    def RequestPool(self, body: Body) -> Body:
        """Chooses the subnet of a new network. If Pool is set, the user wants this subnet."""
        pools = self.pools
        if body.get("V6"):
            raise Refused("there are no IPv6 pools here")
        wanted = body.get("Pool") or next(
            (str(block) for block in POOLS.subnets(new_prefix=24) if str(block) not in pools), ""
        )
        if not wanted or wanted in pools:
            raise Refused(f"pool {wanted or POOLS} is taken")
        pools[wanted] = []
        return {"PoolID": wanted, "Pool": wanted, "Data": {}}

    def ReleasePool(self, body: Body) -> None:
        """Frees the subnet of a network that is removed."""
        self.pools.pop(body["PoolID"], None)

    def RequestAddress(self, body: Body) -> Body:
        """Chooses an address for a container or a gateway. If Address is set, the user wants this address."""
        taken = self.pools.get(body["PoolID"])
        if taken is None:
            raise Refused(f"no such pool: {body['PoolID']}")
        pool = IPv4Network(body["PoolID"])
        free = (str(address) for address in pool.hosts() if str(address) not in taken)
        address = body.get("Address") or next(free, "")
        if not address or address in taken:
            raise Refused(f"address {address or pool} is taken")
        taken.append(address)
        return {"Address": f"{address}/{pool.prefixlen}", "Data": {}}

    def ReleaseAddress(self, body: Body) -> None:
        """Frees an address. An unknown one is ignored."""
        taken = self.pools.get(body["PoolID"], [])
        if body["Address"] in taken:
            taken.remove(body["Address"])


# -- a program -------------------------------------------------------------------------------------


class Server(socketserver.ThreadingMixIn, socketserver.UnixStreamServer):
    """HTTP over a unix socket."""

    daemon_threads = True


def make_http_handler_class(plugin: ExamplePlugin) -> type[BaseHTTPRequestHandler]:
    """Makes the class that http.server uses for each connection."""

    one_at_a_time = threading.Lock()

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            length = min(int(self.headers.get("Content-Length", 0)), BODY_BYTES_MAX)
            method, body = self.path.removeprefix("/"), self.rfile.read(length)
            with one_at_a_time:
                status, answer = plugin.handle(method, body)
                line = f"{method} {body.decode(errors='replace')} -> {status} {answer.decode().strip()}"
                print(line, flush=True)
            self.send_response(status)
            self.send_header("Content-Type", "application/vnd.docker.plugins.v1.2+json")
            self.send_header("Content-Length", str(len(answer)))
            self.end_headers()
            self.wfile.write(answer)

        def address_string(self) -> str:
            return "docker"  # a unix socket has no addresses

        def log_request(self, code: int | str = "-", size: int | str = "-") -> None:
            """Does nothing, because do_POST prints every call."""

    return Handler


def main() -> None:
    """Runs the plugin until SIGTERM or Ctrl-C."""
    parser = argparse.ArgumentParser(description="An example of a Docker network and IPAM plugin.")
    parser.add_argument("--directory", type=Path, required=True, help="where the nodes look for plugins")
    parser.add_argument("--name", default="example", help="what it is called in `docker network create -d`")
    parser.add_argument("--scope", choices=("local", "global"), default="local")
    arguments = parser.parse_args()
    os.umask(0o077)  # only this user can open the socket
    arguments.directory.mkdir(parents=True, exist_ok=True)
    kept = arguments.directory / f"{arguments.name}.state"
    socket = arguments.directory / f"{arguments.name}.sock"
    plugin = ExamplePlugin(arguments.scope, lambda state: save(kept, state))
    if kept.exists():
        plugin.state = json.loads(kept.read_text())
    socket.unlink(missing_ok=True)  # an earlier process that was killed could not remove it
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
    try:
        with Server(str(socket), make_http_handler_class(plugin)) as server:
            print(f"{arguments.name} listens at {socket}", flush=True)
            server.serve_forever()
    except KeyboardInterrupt:
        pass
    finally:
        socket.unlink(missing_ok=True)


def save(file: Path, state: Body) -> None:
    """Writes the state atomically, so that a crash never leaves half a file."""
    new = file.with_suffix(".new")
    new.write_text(json.dumps(state, indent=1))
    new.replace(file)


if __name__ == "__main__":
    main()
