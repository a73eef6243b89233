"""The plots of a live cluster show what programs measure, and leave their traffic on the fast path."""

import re
import time
from collections.abc import Iterator

import pytest
from playwright.sync_api import Page, expect

from tests.node.images.terminal import Terminal
from tests.shoal.web.browser import address_in, assert_accessible, button, opened, period_rows, plot
from tests.support.session import need_command
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.slow, pytest.mark.long]

MEGABYTES = """([key, way]) => shoal.journal.between("load", 0, Infinity).flatMap(({ value }) => value.flows)
  .filter((flow) => flow[0] === key).reduce((sum, flow) => sum + flow[way], 0) / 2 ** 20"""
IS_MEASURED = """since => shoal.journal.between("load", 0, Infinity)
  .some(({ value }) => value.from > since && !value.is_partial)"""


@pytest.fixture(scope="module")
def address(sh: Terminal) -> Iterator[str]:
    said = sh("shoal up -d --no-broker --hosts 2")
    try:
        sh("""docker network create -d overlay --attachable app
            docker run -d --name client --network app --entrypoint sleep networkstatic/iperf3 1000
            on node-2 run -d --name server --network app networkstatic/iperf3 -s
            docker service create -q --name sink --network app -p 5201 networkstatic/iperf3 -s
            docker service create -q --name web --network app --constraint node.hostname==node-2 nginx""")
        yield address_in(said)
        assert sh("cat home/default/web.log") == ""
    finally:
        sh("shoal down")


@pytest.fixture
def page(address: str) -> Iterator[Page]:
    with opened(address) as page:
        expect(page.get_by_role("region", name="Plots")).to_be_visible()
        since = time.time()
        wait_until(lambda: page.evaluate(IS_MEASURED, since))
        yield page


def bytes_through_python(sh: Terminal) -> float:
    """What the switchboards have got from each other, which the fast path's frames are not part of."""
    metrics = sh("shoal metrics node-1; shoal metrics node-2")
    counts = re.findall(r'^shoal_frame_bytes_total\{stage="received"\} (\S+)', metrics, re.MULTILINE)
    assert len(counts) == 2
    return sum(map(float, counts))


def direct_frames(sh: Terminal) -> float:
    metrics = sh("shoal metrics node-1; shoal metrics node-2")
    return sum(map(float, re.findall(r'^shoal_frames_total\{stage="direct"\} (\S+)', metrics, re.MULTILINE)))


@pytest.mark.parametrize(
    ("command", "key", "way"),
    [
        ("docker exec client iperf3 -c server", "pair client server", 1),
        ("docker exec client iperf3 -c sink -R", "pair client sink", 2),
        ("iperf3 -c 127.0.0.1 -p 30000", "port  30000", 1),
    ],
    ids=["containers", "service", "published port"],
)
@pytest.mark.release
def test_throughput_is_plotted_and_stays_on_the_fast_path(
    page: Page, sh: Terminal, command: str, key: str, way: int
) -> None:
    need_command("iperf3", "iperf3")
    direct, slow = direct_frames(sh), bytes_through_python(sh)
    said = sh(f"{command} -t 3 -b 100M -f M")
    megabytes = float(re.findall(r"([\d.]+) MBytes .* receiver", said)[0])
    wait_until(lambda: page.evaluate(MEGABYTES, [key, way]) > 0.98 * megabytes)
    page.wait_for_timeout(2000)  # for what might be counted twice
    assert page.evaluate(MEGABYTES, [key, way]) == pytest.approx(megabytes, rel=0.06)
    assert direct_frames(sh) > direct + 200
    assert bytes_through_python(sh) - slow < 0.2 * megabytes * 2**20


def test_the_loss_of_the_kernel_is_plotted(page: Page, sh: Terminal) -> None:
    sh("shoal chaos loss 30% --on node-1 --peer node-2 --for 60s")
    try:
        said = sh("docker exec client ping -q -c 200 -i 0.01 server || true")
    finally:
        sh("shoal chaos heal")
    lost = 200 - int(re.findall(r"(\d+) packets received", said)[0])
    plot(page, "client ↔ server")
    wait_until(lambda: sum(int(row["Drops"].replace("–", "0")) for row in period_rows(page)) >= lost - 5)


def test_calls_are_measured_only_on_request(page: Page, sh: Terminal) -> None:
    fetch = "docker exec client sh -c 'for n in 1 2 3 4 5; do wget -qO /dev/null http://web/; done'"
    plots = page.get_by_role("region", name="Plots")
    sh(fetch)
    plot(page, "client ↔ web")
    expect(plots).to_contain_text("Measuring calls takes all packets off the kernel's fast path")
    button(page, "Measure calls").click()
    expect(plots).to_contain_text("No call has been seen here yet")
    sh(f"shoal chaos delay 50ms --on node-1 --for 60s; sleep 1; {fetch}; shoal chaos heal")
    expect(plots).to_contain_text("5 succeeded")
    (row,) = (row for row in period_rows(page) if row["Calls"] == "5")
    assert "50" in row["Faults"]
    assert float(row["Median"].removesuffix(" ms")) >= 100  # the connect and the request
    assert_accessible(page)
    button(page, "Stop measuring").click()
    expect(plots).to_contain_text("Measuring calls takes")
    direct = direct_frames(sh)
    sh("docker exec client iperf3 -c server -t 2 -b 100M")
    wait_until(lambda: direct_frames(sh) > direct + 100)
