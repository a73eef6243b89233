"""A part of the tour: a plugin creates a network, which keeps working after the plugin stops."""

import os
import shlex
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from shoal.cli.tour.guide import Tour
from shoal.cluster.processes import MARKER
from shoal.docker import api
from shoal.system.machine.installation import installed_path

EXAMPLE = installed_path("deploy/plugins/example.py")


def show_network_plugin(tour: Tour) -> None:
    """Demonstrate a Docker network plugin, which chooses the addresses, interface names and routes."""
    assert tour.cluster is not None
    directory = tour.cluster.directory / "plugins"
    tour.print_title(
        "A Docker plugin builds a network and chooses its addresses",
        f"$ python3 {shlex.quote(EXAMPLE)} --scope global --directory {directory} &",
        "node-1 $ docker network create -d example --ipam-driver example --attachable shop",
        "node-1 $ docker run -d --name shopkeeper --network shop nginx",
        "node-2 $ docker run -d --name visitor --network shop alpine sleep 100000",
        "node-2 $ docker exec visitor wget -qO- http://shopkeeper",
    )
    log = tour.cluster.directory / "plugin.log"
    engine, other = tour.engine_client("node-1"), tour.engine_client("node-2")
    with _run_example_plugin(directory, log, tour.cluster.directory):
        tour.wait_until((directory / "example.sock").exists)
        network = {"Name": "shop", "Driver": "example", "IPAM": {"Driver": "example"}, "Attachable": True}
        engine.send(api.networks.create(network))
        server = engine.create_container("nginx", [], network="shop", name="shopkeeper")
        engine.send(api.containers.start(server))
        visitor = other.create_container("alpine", ["sleep", "100000"], network="shop", name="visitor")
        other.send(api.containers.start(visitor))
        fetch = ["wget", "-qO-", "http://shopkeeper"]
        _, page = tour.retry_until_success(
            lambda: other.exec_in_container(visitor, fetch)
        )  # the server has just started
        tour.print_output(page.partition("\n\n")[0], "^Server address")
        tour.report_check_result(
            "a container on another host reads a page over this network", "10.200." in page
        )
        tour.print_command("node-1 $ docker exec shopkeeper ip addr show ex0")
        _, shown = engine.exec_in_container(server, ["ip", "addr", "show", "ex0"])
        tour.print_output(shown, "link/ether|inet ")
        tour.report_check_result(
            "its interface has the name and MAC address that the plugin chose", "02:70:" in shown
        )
        calls = [line.split()[0].partition(".")[2] for line in log.read_text().splitlines() if "->" in line]
        tour.print_detail("The plugin got these calls: " + ", ".join(dict.fromkeys(calls)))
    tour.print_title("The plugin stops, but its network keeps working", "$ kill %1")
    code, _ = tour.retry_until_success(lambda: other.exec_in_container(visitor, fetch))
    tour.report_check_result("the containers still reach each other", code == 0)
    engine.send(api.containers.remove(server, force=True))
    other.send(api.containers.remove(visitor, force=True))
    engine.send(api.networks.remove("shop"))
    left = directory / "example.state"
    with _run_example_plugin(directory, log, tour.cluster.directory):
        took = tour.wait_until(lambda: '"pools": {}' in left.read_text())
        tour.report_check_result(
            "the plugin starts again, and learns which addresses are free now", took is not None
        )


@contextmanager
def _run_example_plugin(directory: Path, log: Path, cluster: Path) -> Iterator[None]:
    """Run the example plugin until the end of the block."""
    environment = {**os.environ, MARKER: str(cluster)}
    command = [sys.executable, EXAMPLE, "--scope", "global", "--directory", str(directory)]
    with log.open("ab") as output:
        process = subprocess.Popen(command, stdout=output, stderr=output, env=environment)  # noqa: S603 - our own example
    try:
        yield
    finally:
        process.send_signal(signal.SIGTERM)
        process.wait()
