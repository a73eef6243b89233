"""The live page's figures for a published port are those of curl on this machine."""

import math
import socket
from typing import NamedTuple

import pytest
from playwright.sync_api import expect

from tests.shoal.web.browser import address_in, button, opened, period_rows, plot
from tests.support.session import need_command
from tests.support.waiting import TIMEOUT_S, wait_until

pytestmark = [pytest.mark.slow, pytest.mark.long]

CALLS = 30
SERVERS = "--container shop --container box"
"""A loss on whole hosts can make them drop each other, and close the service's port."""


class Figures(NamedTuple):
    calls: int
    failed: int
    median_ms: float


def free_port():
    with socket.create_server(("127.0.0.1", 0)) as probe:
        return probe.getsockname()[1]


@pytest.fixture(scope="module")
def ports():
    return {"shop": free_port(), "box": free_port()}


@pytest.fixture(scope="module")
def page(sh, ports):
    """The service "shop" has its task behind the routing mesh, and "box" is a container."""
    need_command("curl", "curl")
    said = sh("shoal up -d --no-broker --hosts 2")
    try:
        shop, box = ports.values()
        sh(f"""docker run -d --name box -p {box}:80 nginx
            docker service create -q --name shop -p {shop}:80 --constraint node.hostname==node-2 nginx""")
        for port in ports.values():
            sh(f"curl -s --retry 30 --retry-all-errors --retry-delay 1 http://127.0.0.1:{port}/")
        with opened(address_in(said)) as page:
            page.set_default_timeout(3000 * TIMEOUT_S)
            button(page, "Measure calls").click()
            expect(page.get_by_role("region", name="Plots")).to_contain_text("No call has been seen here yet")
            yield page
        assert sh("cat home/default/web.log") == ""
    finally:
        sh("shoal down")


def figures_of_curl(sh, port, timeout_s):
    """Make each call on a connection of its own."""
    said = sh(f"""for n in $(seq {CALLS}); do
        curl -sf -o /dev/null -m {timeout_s} -w '%{{exitcode}} %{{time_total}}\\n' http://127.0.0.1:{port}/ &
        sleep 0.05
        done; wait""")
    rows = [line.split() for line in said.splitlines()]
    durations = sorted(float(took_s) for _, took_s in rows)
    return Figures(
        len(rows), sum(code != "0" for code, _ in rows), 1000 * durations[math.ceil(len(rows) / 2) - 1]
    )


def figures_of_page(page, title, amount):
    """Return those of the period with a fault of this amount, once it has all its calls."""

    def full_rows():
        return [
            row for row in period_rows(page) if amount in row["Faults"] and row.get("Calls") == str(CALLS)
        ]

    plot(page, title)
    wait_until(full_rows)
    (row,) = full_rows()
    median_ms = float(row["Median"].removesuffix(" ms").replace(",", ""))
    return Figures(int(row["Calls"]), int(row["Failed"]), median_ms)


# Each median is long, because the time that curl takes to wake up counts only for curl.
@pytest.mark.parametrize(
    ("faults", "amount", "timeout_s"),
    [
        (["delay 150ms", f"delay 250ms {SERVERS}"], "250", 30),
        ([f"delay 140ms {SERVERS}", f"loss 20% {SERVERS}"], "20%", 1.8),
        ([f"loss 100% {SERVERS}"], "100%", 1.5),
    ],
    ids=["delay", "some lost", "all lost"],
)
def test_the_page_agrees_with_curl(page, sh, ports, faults, amount, timeout_s):
    sh("; ".join(f"shoal chaos {fault} --for 5m" for fault in faults))
    try:
        of_curl = {name: figures_of_curl(sh, port, timeout_s) for name, port in ports.items()}
    finally:
        sh("shoal chaos heal")
    for name, port in ports.items():
        wanted, shown = of_curl[name], figures_of_page(page, f"port {port} of {name}", amount)
        print(f"{faults}, {name}: curl {wanted}, page {shown}")
        assert shown.failed == pytest.approx(wanted.failed, abs=0.05 * CALLS)
        assert shown.median_ms == pytest.approx(wanted.median_ms, rel=0.05)
