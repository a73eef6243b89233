"""A person uses the page of a real cluster."""

import re
import time
from collections.abc import Iterator
from pathlib import Path

import pytest
from playwright.sync_api import Page, expect

from tests.node.images.terminal import Terminal
from tests.shoal.web.browser import (
    EVIL,
    answer,
    assert_accessible,
    button,
    details,
    headline,
    host,
    opened,
    run,
    served,
    tab_to,
)
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.slow, pytest.mark.long]

ECHO_REQUEST = """() => shoal.sparksAt === shoal.moment
  && shoal.sparks.drawn.find(({ packet: { value } }) => value.text.includes("echo request") && !value.lost)"""
HIDE = """hidden => {
  Object.defineProperty(document, "hidden", { value: hidden, configurable: true }); // headless, nothing hides
  document.dispatchEvent(new Event("visibilitychange"));
}"""


@pytest.fixture
def page(address: str, sh: Terminal) -> Iterator[Page]:
    with opened(address, permissions=["clipboard-read", "clipboard-write"]) as page:
        expect(host(page, "node-3")).to_contain_text("probe")
        expect(headline(page)).not_to_contain_text("Nothing was recorded")  # else it shows the last test
        yield page
    sh("shoal chaos heal")


def test_a_new_container_appears_and_is_gone_in_the_past(page: Page, sh: Terminal) -> None:
    """The benchmark live-page measures how soon it appears."""
    for number in range(3):
        sh(f"on node-2 run -d --name new-{number} alpine sleep 1000")
        expect(
            host(page, "node-2").get_by_role("button", name=f"real container new-{number} 172")
        ).to_be_visible()
    slider = page.get_by_label("Moment")
    slider.drag_to(slider, source_position={"x": 600, "y": 10}, target_position={"x": 20, "y": 10})
    expect(page.get_by_role("banner")).to_contain_text("the past")
    expect(page.get_by_role("main")).not_to_contain_text("new-2")
    button(page, "Live").click()
    expect(host(page, "node-2")).to_contain_text("new-2")
    sh("on node-2 rm -f new-0 new-1 new-2")


def test_a_cut_is_drawn_from_host_to_host(page: Page, sh: Terminal) -> None:
    host(page, "node-3").drag_to(host(page, "node-1"))
    command = "shoal chaos partition node-3 node-1 --for 20s"
    button(page, f"Copy {command}").click()
    expect(answer(page)).to_have_text("Copied.")
    assert page.evaluate("navigator.clipboard.readText()") == command
    page.get_by_label("Duration").select_option("300 s")
    run(page, "Cut")
    expect(headline(page)).to_contain_text("Nothing gets from node-1 to node-3, or back")
    assert "no traffic" in sh("shoal chaos list")
    expect(page.get_by_role("list", name="Lost")).to_contain_text("fault between hosts, an injected fault")
    assert_accessible(page)
    for name, words in (("Delay", "200"), ("Lose", "30")):
        run(page, name)
        expect(page.get_by_role("list", name="Faults")).to_contain_text(re.compile(f"{words} ?(ms|%)"))


@pytest.mark.release
def test_the_keyboard_is_enough(page: Page, sh: Terminal) -> None:
    tab_to(host(page, "node-2").get_by_role("button").first, "ArrowRight")
    page.keyboard.press("Enter")
    tab_to(page.get_by_label("Duration"), "End")
    tab_to(button(page, "Cut"))
    expect(answer(page)).not_to_have_text("One moment ...")
    expect(headline(page)).to_contain_text("node-3 is cut off from all other hosts")
    assert "no traffic" in sh("shoal chaos list")
    tab_to(page.get_by_text("The swarm as a table"))
    expect(page.get_by_role("row", name="node-3 ✂ cut off")).to_be_visible()
    assert_accessible(page)
    tab_to(page.get_by_label("Moment"), "Home")
    expect(headline(page)).not_to_contain_text("cut off")
    tab_to(button(page, "Live"))
    tab_to(button(page, "Heal"))
    events = page.get_by_role("list", name="Events").get_by_role("listitem")
    expect(events.filter(has_text="A fault").first).to_contain_text("fault ends")
    tab_to(page.get_by_role("button", name=re.compile("^app ")))
    tab_to(page.get_by_role("list", name="The last packets").get_by_role("button").first)
    expect(details(page)).to_contain_text("Inner headers")


@pytest.mark.release
def test_a_spark_shows_its_headers_and_packets_are_saved(page: Page, sh: Terminal, tshark: Path) -> None:
    page.get_by_role("button", name=re.compile("^app .* packets")).click()
    expect(page.get_by_text("leave the kernel's fast path")).to_be_visible()
    page.get_by_role("list", name="The last packets").wait_for()
    button(page, "Span from here").click()
    expect(details(page)).to_contain_text(re.compile(r"\d\d packets"))
    button(page, "Span to here").click()
    with page.expect_download() as download:
        button(page, "Save as pcapng").click()
    assert "ip:udp:vxlan:eth:ethertype:ip:icmp" in sh(
        f"tshark -r {download.value.path()} -T fields -e frame.protocols"
    )
    button(page, "Clear the span").click()
    expect(page.get_by_role("region", name="Time")).not_to_contain_text("selected")
    details(page).get_by_role("button", name="echo request").first.click()
    button(page, "Back to app").click()
    spark = page.wait_for_function(ECHO_REQUEST).json_value()
    page.locator(".board").click(position={"x": spark["x"], "y": spark["y"]})
    for words in ("VXLAN VNI", "4789", "ICMP echo", "sent by", "delivered to"):
        expect(details(page)).to_contain_text(words)
    assert_accessible(page)


def test_a_call_from_this_machine_is_followed_through_the_hosts_nat(page: Page, sh: Terminal) -> None:
    sh("docker run -d --name shop -p 80 nginx")
    page.get_by_role("button", name=re.compile("^app ")).click()
    expect(page.get_by_role("button", name="probe → db, ping ✓ answered").first).to_be_visible()
    sh(
        "curl -s --noproxy '*' --retry 5 --retry-all-errors 127.0.0.1:$(docker port shop | sed -n '1s/.*://p')"
    )
    page.get_by_role("button", name=re.compile(r"your machine → shop, TCP \d+ ✓ answered")).click()
    expect(page.get_by_role("region", name="Path")).to_contain_text("sent by gateway")
    for _ in range(2):  # to the host, and then out of its bridge
        button(page, "Next step").click()
    expect(page.get_by_role("region", name="Path")).to_contain_text("DNAT rule")
    button(page, "Close").click()
    expect(page.get_by_role("banner")).to_contain_text("live")
    sh("docker rm -f shop")


def test_terminals_lead_to_docker_and_into_a_container(page: Page, sh: Terminal) -> None:
    page.set_viewport_size({"width": 1280, "height": 720})
    for opener, prompt, keys, output in (
        ("node-1", "node-1$", "id\ndocker ps --format {{.Image}}", "Only docker commands.*nginx"),
        ("db", "#", "echo $((6 * 7))x; sleep 777", "42x"),
    ):
        host(page, "node-1").get_by_role("button", name=opener).click()
        button(page, "Terminal").click()
        expect(screen := page.locator(".xterm-rows")).to_contain_text(prompt)
        page.keyboard.type(f"{keys}\n")
        expect(screen).to_contain_text(re.compile(output))
        for part in (headline(page), host(page, "node-3"), screen):
            expect(part).to_be_in_viewport(ratio=0.9)
    assert_accessible(page)
    page.keyboard.press("Shift+Tab")
    expect(button(page, "Close the terminal")).to_be_focused()
    wait_until(lambda: "sleep 777" in sh("docker top db"))
    page.keyboard.press("Enter")
    wait_until(lambda: not re.search(r"sleep 777| sh$", sh("docker top db"), re.MULTILINE))


def test_the_address_bar_has_no_secret_and_a_small_screen_keeps_the_headline(page: Page) -> None:
    assert re.fullmatch(r"http://127.0.0.1:\d+/", page.url)
    with page.expect_popup() as second:
        page.evaluate("open(location.href, '_blank', 'noopener')")
    expect(second.value.locator("body")).to_contain_text("`shoal web` prints a new one")
    second.value.close()
    page.set_viewport_size({"width": 1280, "height": 720})
    page.reload()
    host(page, "node-2").get_by_role("button").first.click()
    for part in (headline(page), host(page, "node-3"), button(page, "Kill"), page.get_by_label("Moment")):
        expect(part).to_be_in_viewport(ratio=0.9)


@pytest.mark.release
def test_tasks_are_told_from_containers_and_names_stay_text(page: Page, sh: Terminal) -> None:
    sh(f"docker service create -d --name site --replicas 2 nginx; docker network create '{EVIL}'")
    expect(page.get_by_role("img", name="real task of site")).to_have_count(2)
    expect(page.get_by_text("site 2 of 2")).to_be_visible()
    expect(page.get_by_role("list", name="Events")).to_contain_text("site.2 runs on")
    page.get_by_role("button", name=EVIL).click()
    expect(details(page)).to_contain_text(f"Network {EVIL}")
    expect(page.locator("img")).to_have_count(0)
    sh(f"docker service rm site; docker network rm '{EVIL}'")


@pytest.mark.release
def test_a_page_in_the_background_has_no_connection_to_a_node(page: Page, address: str, sh: Terminal) -> None:
    port = address.split(":")[2].partition("/")[0]
    (server,) = set(re.findall(r"pid=\d+,", sh(f"ss -Hltnp sport = :{port}")))
    connections = f"ss -Htnp state established 'sport != :{port}'"
    page.get_by_role("button", name=re.compile("^app ")).click()
    assert server in sh(connections)
    page.evaluate(HIDE, True)
    wait_until(lambda: server not in sh(connections))
    sh("shoal chaos loss 100% --on node-3; fails on node-3 exec probe ping -c 1 -W 1 db; shoal chaos heal")
    sh("docker create --name meanwhile alpine")
    page.evaluate(HIDE, False)
    expect(host(page, "node-1")).to_contain_text("meanwhile")
    since = "shoal.journal.between('drops', shoal.journal.spans('unseen').at(-1).from, Infinity)"
    assert "underlay_fault" not in str(page.evaluate(since)), "old drops are not reported"


@pytest.mark.release
def test_faults_keep_their_true_times_while_the_tab_is_hidden(page: Page, sh: Terminal) -> None:
    def timed(command: str) -> tuple[float, float]:
        began = time.time()
        sh(command)
        return began - 0.05, time.time() + 0.05

    page.evaluate(HIDE, True)
    delayed, healed = timed("shoal chaos delay 5ms --for 300s"), timed("shoal chaos heal")
    frozen = timed("shoal pause node-2")
    try:
        time.sleep(1)
        page.evaluate(HIDE, False)
        expect(headline(page)).to_contain_text("node-2 is frozen")
    finally:
        sh("shoal resume node-2")
    faults, absent = (
        page.evaluate("kind => shoal.journal.spans(kind)", kind) for kind in ("fault", "absent")
    )
    delay = next(
        span for span in faults if "5ms" in span["value"]["text"] and span["value"]["node"] == "node-1"
    )
    for (least, most), at in (
        (delayed, delay["from"]),
        (healed, delay["until"]),
        (frozen, absent[-1]["from"]),
    ):
        assert least <= at <= most
    expect(page.get_by_role("list", name="Events")).to_contain_text(
        "A fault begins: node-1, node-2 and node-3"
    )


def test_a_read_only_page_changes_nothing(address: str, sh: Terminal) -> None:
    with served(sh, "--read-only") as other, opened(other) as page:
        host(page, "node-2").get_by_role("button").first.click()
        expect(details(page)).to_contain_text("Host node-2")
        expect(button(page, "Kill")).to_have_count(0)
        page.evaluate("shoal.send('chaos partition node-2 --for 20s'); shoal.openTerminal('node-1', '')")
        expect(answer(page)).to_have_text("this page is read-only")
        expect(page.locator(".xterm-rows")).to_contain_text("this page is read-only")


@pytest.mark.parametrize(("action", "state"), [("Freeze", "frozen"), ("Kill", "dead")])
@pytest.mark.release
def test_a_host_comes_back_by_itself(page: Page, action: str, state: str) -> None:
    host(page, "node-2").get_by_role("button").first.click()
    page.get_by_label("Duration").select_option("5 s")
    button(page, action).click()
    expect(headline(page)).to_contain_text(f"node-2 is {state}")
    expect(host(page, "node-2")).to_contain_text("alive")


@pytest.mark.release
def test_a_fault_from_before_is_no_event_and_a_restart_ends_it(address: str, sh: Terminal) -> None:
    sh("shoal chaos delay 1ms --on node-2 --for 300s")
    with served(sh, "") as other, opened(other) as page:
        expect(headline(page)).to_contain_text("Injected fault on node-2")
        expect(page.get_by_role("main")).not_to_contain_text("A fault begins")
        host(page, "node-2").get_by_role("button").first.click()
        run(page, "Restart")
        expect(page.get_by_role("list", name="Events")).to_contain_text("A fault ends: node-2")
        expect(host(page, "node-2")).to_contain_text("alive")
