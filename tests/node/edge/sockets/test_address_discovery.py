"""What a node finds out by itself about the container or machine that it runs in."""

import asyncio
import socket
import threading
import time
from collections.abc import Iterator

import dns.message
import dns.rcode
import dns.resolver
import dns.rrset
import pytest

from shoal.kvstore.memory import InMemoryEtcd
from shoal.node.config import ConfigError
from shoal.node.edge.sockets import address_discovery
from shoal.node.edge.sockets.address_discovery import (
    discover_node_address,
    lan_address,
    resolve_auto_settings,
    wait_for_address_change,
)
from tests.support.waiting import TIMEOUT_S

CONTAINER = "127.0.0.1"
"""As far as these tests go: the address that leads to a store on this machine."""
NOT_OURS = "192.0.2.7"


@pytest.fixture
def names(monkeypatch: pytest.MonkeyPatch) -> Iterator[dict[str, str]]:
    """What the name server of this place knows: addresses, as asked for, and their names."""
    known: dict[str, str] = {}
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as server:
        server.bind(("127.0.0.1", 0))
        resolver = dns.resolver.Resolver(configure=False)
        resolver.nameservers, resolver.port = ["127.0.0.1"], server.getsockname()[1]
        monkeypatch.setattr(dns.resolver, "default_resolver", resolver)
        serving = threading.Thread(target=serve, args=(server, known))
        serving.start()
        yield known
        server.sendto(b"", server.getsockname())
        serving.join()


def serve(server: socket.socket, known: dict[str, str]) -> None:
    """Answer until an empty datagram comes."""
    while (received := server.recvfrom(512))[0]:
        question = dns.message.from_wire(received[0])
        answer = dns.message.make_response(question)
        asked = question.question[0].name
        if name := known.get(str(asked)):
            answer.answer.append(dns.rrset.from_text(asked, 600, "IN", "PTR", name))
        else:
            answer.set_rcode(dns.rcode.NXDOMAIN)
        server.sendto(answer.to_wire(), received[1])


def test_a_container_knows_its_name_its_addresses_and_its_folder(names: dict[str, str]) -> None:
    names["1.0.0.127.in-addr.arpa."] = "zoo-node-2.zoo_underlay."
    settings = {
        "name": "auto",
        "cluster": "zoo",
        "directory": "/var/lib/shoal/{name}",
        "underlay_address": "auto",
        "store": ["127.0.0.9:2379"],
    }
    assert resolve_auto_settings(settings) == {
        **settings,
        "name": "node-2",
        "directory": "/var/lib/shoal/node-2",
        "underlay_address": CONTAINER,
    }


def test_a_machine_whose_address_has_no_name_is_called_by_its_host_name(names: dict[str, str]) -> None:
    found = resolve_auto_settings({"name": "auto", "underlay_address": NOT_OURS})
    assert found["name"] == socket.gethostname().partition(".")[0]


def test_a_node_does_not_take_another_name_because_the_name_server_is_silent(
    names: dict[str, str], monkeypatch: pytest.MonkeyPatch
) -> None:
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as silent:
        silent.bind(("127.0.0.1", 0))
        monkeypatch.setattr(dns.resolver.get_default_resolver(), "port", silent.getsockname()[1])
        monkeypatch.setattr(address_discovery, "ANSWER_S", 0.2)
        with pytest.raises(ConfigError, match=r"no name server knows the name of 192\.0\.2\.7"):
            resolve_auto_settings({"name": "auto", "underlay_address": NOT_OURS})


def test_what_was_given_stays_as_it_is() -> None:
    settings = {"name": "a", "underlay_address": "192.0.2.7", "lan_address": "192.168.65.2/24"}
    assert resolve_auto_settings(settings) == settings


def test_the_address_is_the_one_towards_the_first_store_that_has_a_name() -> None:
    assert discover_node_address(["nobody.invalid:2379", "127.0.0.9:2379"]) == CONTAINER
    with pytest.raises(ConfigError, match=r"no address from which nobody\.invalid:2379 can be reached"):
        discover_node_address(["nobody.invalid:2379"])


def test_a_node_without_a_store_has_the_address_towards_the_manager_that_it_joins() -> None:
    found = resolve_auto_settings({"underlay_address": "auto", "join": "127.0.0.9:2378"})
    assert found["underlay_address"] == CONTAINER


def test_nodes_differ_on_the_lan_as_their_machines_do() -> None:
    assert lan_address("172.18.0.7") == "192.168.65.7/24"
    assert resolve_auto_settings({"underlay_address": "10.1.2.254", "lan_address": "auto"})[
        "lan_address"
    ] == ("192.168.65.254/24")
    with pytest.raises(ConfigError, match=r"nothing there corresponds to 10\.0\.1\.0"):
        lan_address("10.0.1.0")


async def test_a_node_has_moved_when_its_address_is_gone_and_the_store_answers(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(address_discovery, "LOOK_S", 0.01)
    store = InMemoryEtcd(time.monotonic).new_client("node-1")
    await asyncio.wait_for(wait_for_address_change(NOT_OURS, store), TIMEOUT_S)
    store.cut_off_client()
    for address, reached in ((NOT_OURS, store), (NOT_OURS, None), (CONTAINER, store)):
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(wait_for_address_change(address, reached), 0.1)


@pytest.mark.parametrize(("container", "last_octet"), [("zoo-node-2", 3), ("node-2", 7)])
def test_only_a_host_of_compose_has_the_lan_address_of_its_number(
    names: dict[str, str], container: str, last_octet: int
) -> None:
    names["7.2.0.192.in-addr.arpa."] = f"{container}.zoo_underlay."
    settings = {"name": "auto", "cluster": "zoo", "underlay_address": NOT_OURS, "lan_address": "auto"}
    assert resolve_auto_settings(settings)["lan_address"] == f"192.168.65.{last_octet}/24"
