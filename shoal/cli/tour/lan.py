"""A part of the tour: macvlan containers in a VLAN of the hosts' LAN."""

from functools import partial

from shoal.cli.node_calls import call_node
from shoal.cli.tour.guide import PING_SUMMARY, Tour
from shoal.docker import api

VLAN = 10
PLACES = (("node-1", "192.168.80.64"), ("node-2", "192.168.80.96"))


def show_macvlan(tour: Tour) -> None:
    """Show that macvlan containers have their own MAC addresses on the LAN."""
    assert tour.cluster is not None
    tour.print_title(
        "macvlan connects containers directly to the LAN of the hosts",
        *(
            f"{node} $ docker network create -d macvlan -o parent=eth0.{VLAN} --subnet 192.168.80.0/24 "
            f"--gateway 192.168.80.1 --ip-range {first}/27 floor"
            for node, first in PLACES
        ),
        "node-N $ docker run -d --name shelf-N --network floor alpine sleep 600",
        f"node-1 $ docker exec shelf-1 ping -c 1 {PLACES[1][1]}",
    )
    macs = []
    for number, (node, first) in enumerate(PLACES, 1):
        engine = tour.engine_client(node)
        pool = {"Subnet": "192.168.80.0/24", "IPRange": f"{first}/27", "Gateway": "192.168.80.1"}
        options = {"parent": f"eth0.{VLAN}"}
        settings = {"Name": "floor", "Driver": "macvlan", "Options": options, "IPAM": {"Config": [pool]}}
        engine.send(api.networks.create(settings))
        identity = engine.create_container(
            "alpine", ["sleep", "600"], network="floor", name=f"shelf-{number}"
        )
        engine.send(api.containers.start(identity))
        shown = engine.send(api.containers.inspect(identity)).network_settings.networks["floor"]
        macs.append(shown.mac_address)
        tour.print_detail(f"{node}: shelf-{number} has {shown.address} and {shown.mac_address}")
    code, text = tour.retry_until_success(
        lambda: tour.engine_client("node-1").exec_in_container("shelf-1", ["ping", "-c", "1", PLACES[1][1]])
    )
    tour.print_output(text, PING_SUMMARY)
    tour.report_check_result("containers on two hosts reach each other in VLAN 10", code == 0)
    tour.print_command(tour.format_shoal_command(f"tables node-2 lan.{VLAN}"))
    (segment,) = call_node(
        tour.cluster.node_by_name("node-2"), lambda client: client.forwarding_tables(f"lan.{VLAN}")
    )
    rows = {row.mac: row.vtep for row in segment.forwarding}
    tour.print_output(
        f"node-2 has learned that {macs[0]} is behind the host at {rows.get(macs[0], 'no address')}"
    )
    tour.report_check_result("the LAN sees the container's own MAC address", bool(rows.get(macs[0])))
    _show_isolation_from_host(tour)


def _show_isolation_from_host(tour: Tour) -> None:
    tour.print_title(
        "Without a VLAN: a macvlan container reaches other hosts, but not its own",
        "node-1 $ docker network create -d macvlan -o parent=eth0 --subnet 192.168.65.0/24 "
        "--ip-range 192.168.65.64/27 desk",
    )
    engine = tour.engine_client("node-1")
    pool = {"Subnet": "192.168.65.0/24", "IPRange": "192.168.65.64/27"}
    settings = {
        "Name": "desk",
        "Driver": "macvlan",
        "Options": {"parent": "eth0"},
        "IPAM": {"Config": [pool]},
    }
    engine.send(api.networks.create(settings))

    def show_ping(node: str, *, retries: bool) -> int:
        assert tour.cluster is not None
        address = tour.cluster.node_by_name(node).config.lan_address.partition("/")[0]
        command = ["ping", "-c", "1", "-W", "1", address]
        tour.print_command(f"node-1 $ docker run --rm --network desk alpine {' '.join(command)}")
        ping = partial(engine.run_container, "alpine", command, network="desk")
        code, text = tour.retry_until_success(ping) if retries else ping()
        tour.print_output(text, PING_SUMMARY)
        return code

    tour.report_check_result(
        "its own host does not answer, as expected", show_ping("node-1", retries=False) != 0
    )
    tour.report_check_result("another host answers", show_ping("node-2", retries=True) == 0)
