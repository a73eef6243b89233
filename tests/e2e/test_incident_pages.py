"""The commands of an incident's page, typed as they stand on a real cluster: each page on one of its own."""

import os
import subprocess

import pytest

from shoal.scenario.incidents.incident import IncidentExplanation, WalkthroughCommand, incident, names
from tests.e2e.in_order import check_order
from tests.support.choice import by_suite
from tests.support.waiting import TIMEOUT_S
from tests.support.warm_command import with_warm_shoal

FIRST_BLOCK = 200
"""Of addresses; the pages have one each from here on. Clusters with a name have smaller ones."""
PAGES = {name: incident(name).page for name in names()}
IN_TEST_ALL = ("manager-not-demoted", "stale-forwarding", "stale-udp-flow")
"""tests/shoal/scenario/incidents makes and fixes every incident on virtual time."""

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("lab_home", "docker_cli")]

SEEN = {
    "address-exhaustion": ("no available IPv4 addresses", '"10.0.9.6/29"', "/10.0.9.6", "1 packets received"),
    "blocked-data-port": (
        "Address: 10.0.1.3",
        "0 packets received",
        "02:42:0a:00:01:03   node-2",
        "underlay_fault",
        "no traffic to and from node-2, only udp port 4789 (data)",
        "1 packets received",
    ),
    "blocked-esp": (
        "1 packets received",
        "0 packets received",
        "encrypted:",
        "underlay_fault",
        "only esp",
        "1 packets received",
    ),
    "dead-backend": (
        "no answer",
        "Server name",
        "Server name",
        "Server name",
        "tasks.web",
        "BALANCED",
        "tasks that have stopped",
        "Healed 1 fault",
        "Server name",
        "Server name",
        "Server name",
    ),
    "duplicate-addresses": ("inet 192.168.70.2/24", "inet 192.168.70.2/24", "local", "1 packets received"),
    "frozen-host": (
        "NXDOMAIN",
        "paused",
        "web2",
        "member.lapsed node=node-2",
        "member.joined",
        "Address: 10.0.1.3",
    ),
    "ghost-endpoints": ("is in use by task", '"Containers": null', "dead", "/endpoints/", "ready", "web"),
    "ingress-overlap": ("1 packets received", "192.168.65.0/24", "192.168.65.4", "Server name"),
    "keys-out-of-step": (
        "0 packets received",
        "esp_unknown_key",
        "no watch events from the store",
        "1 packets received",
    ),
    "label-without-effect": (
        "0/1",
        "no suitable node (scheduling constraints not satisfied on 3 nodes)",
        "[node.labels.disk==ssd]",
        "map[node.labels.disk:ssd]",
        "Running",
    ),
    "manager-not-demoted": (
        "must be demoted to worker before removal",
        "Unreachable",
        "3 managers",
        "demoted in the swarm",
        "node-3",
        "node-2",
    ),
    "mtu-black-hole": (
        "1 packets received",
        "0 packets received",
        "1 packets received",
        "mtu 1450",
        "underlay_fault",
        "1 packets received",
    ),
    "stale-dns": (
        "Name:\tapi",
        "Name:\tapi",
        "answer:\nName:\tapi\nAddress: 10.0.1.3\n\n",
        "no watch events from the store",
        "Healed 1 fault",
        "answer:\nName:\tapi\nAddress: 10.0.1.3\n\n",
    ),
    "stale-forwarding": (
        "0 packets received",
        "1 packets received",
        "lladdr 02:42:0a:00:09:09",
        "02:42:0a:00:09:09   node-1",
        "unknown_vni",
        "no watch events from the store",
        "1 packets received",
    ),
    "stale-udp-flow": (
        "hello",
        "dport=5140",
        "src=172.30.0.10 ",
        "beat",
    ),
    "update-without-health-check": ("Connection refused", "Running", "null", "converged", "no more errors"),
}
"""What the commands from the diagnosis on say, in this order, among other things."""


class Shell:
    """Types commands; each in a shell of its own, as `shoal env` points it.

    Its answer for a node is always the same, so it is asked once for each.
    """

    def __init__(self, name: str) -> None:
        self._block = FIRST_BLOCK + list(PAGES).index(name)
        self._environment = with_warm_shoal(os.environ) | {"SHOAL_CLUSTER": name}
        self._pointing: dict[str, str] = {}
        """By node: what `shoal env` prints."""

    def type(self, command: WalkthroughCommand) -> str:
        """What it said."""
        if command.on and command.on not in self._pointing:
            self._pointing[command.on] = self._run(f"shoal env {command.on}", fails=False)
        return self._run(self._pointing.get(command.on, "") + command.run, fails=command.fails)

    def _run(self, line: str, *, fails: bool) -> str:
        done = subprocess.run(
            ["bash", "-c", line],
            capture_output=True,
            text=True,
            timeout=TIMEOUT_S,
            env=self._environment,
            check=False,
        )
        said = done.stdout + done.stderr
        assert (done.returncode != 0) == fails, f"{line}: exit code {done.returncode}: {said}"
        return said

    def walk(self, page: IncidentExplanation) -> str:
        """The whole page; what was said from the diagnosis on."""
        try:
            self.type(WalkthroughCommand(run=f"shoal up -d --block {self._block}"))
            for command in page.reproduce:
                self.type(command)
            return "".join(self.type(command) for command in (*page.diagnosis, *page.fix))
        finally:
            self.type(WalkthroughCommand(run="shoal down"))


@pytest.mark.parametrize("name", by_suite(PAGES, long=IN_TEST_ALL))
def test_an_incident_can_be_made_diagnosed_and_fixed(name: str) -> None:
    check_order(Shell(name).walk(PAGES[name]), SEEN[name])
