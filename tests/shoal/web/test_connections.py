"""The page lists connections by name and fate, and steps through each as one story."""

import pytest
from playwright.sync_api import expect

from shoal.engines.simulator.playback import record_simulation
from shoal.scenario.files.load import parse
from tests.shoal.web.browser import assert_accessible, button, opened
from tests.shoal.web.test_drawing import report
from tests.shoal.web.test_projector import FLAWS

SHOP = parse("""
title: Shop
nodes: 3
networks: {app: {}}
containers:
  visitor: {on: node-1}
  log: {on: node-1, command: [nc, -u, -l, -k, "514"], publish: ["5140:514/udp"]}
  probe: {on: node-1, network: app}
  db: {on: node-3, network: app, image: nginx}
services:
  shop: {image: nginx, network: app, publish: ["8080:80"], constraints: [node.hostname==node-3]}
timeline:
  - {at: 1s, do: expect, from: visitor, fetches: "192.168.65.3:8080"}
  - {at: 1s, do: exec, container: probe, command: [nc, -z, db, "81"], code: 1}
  - {at: 1s, do: exec, container: visitor, command: [sh, -c, "echo a | nc -u -w 1 192.168.65.2 5140"]}
  - {at: 3500ms, do: partition, groups: [[node-1, node-2], [node-3]], majority: false, for: 25s}
  - {at: 4s, do: exec, container: probe, command: [ping, -c, "1", -W, "1", db], code: 1}
  - {at: 25s, do: exec, container: probe, command: [ping, -c, "1", db], code: 1}
  - {at: 35s, do: expect, from: probe, to: db, reachable: true, within: 10s}
""")


@pytest.fixture(scope="module")
def played():
    return record_simulation(SHOP, 0)


def values(played, kind):
    return [record.value for record in played[0].journal.records_for_initial_page_load if record.kind == kind]


@pytest.mark.long
def test_connections_have_names_and_fates(played):
    connections = values(played, "connection")
    assert {(one["caller"], one["callee"][:6], one["what"], one["fate"]) for one in connections} >= {
        ("visitor", "shop.1", "TCP 8080", "answered"),
        ("visitor", "log", "UDP 5140", "no answer seen"),
        ("probe", "db", "TCP 81", "refused"),
        ("probe", "db", "ping", "answered"),
        ("probe", "db", "ping", "dropped"),
    }
    assert not [one for one in connections if one["gaps"] or one["caller"].startswith(("node", "ingress"))]
    assert "127.0." not in str([connections, [packet["outer"] for packet in values(played, "packet")]])


def test_a_failed_lookup_and_a_dropped_peer_are_events(played):
    events = values(played, "event")
    assert events.count('probe on node-1 cannot look up "db": no such name') == 1
    for is_back in (False, True):
        assert {"node": "node-1", "peers": ["node-3"], "is_back": is_back} in values(played, "peers")


@pytest.mark.slow
@pytest.mark.long
def test_a_request_through_the_mesh_is_one_story(played, tmp_path):
    with opened(report(tmp_path, *played)) as page:
        page.set_viewport_size({"width": 1280, "height": 720})
        page.get_by_label("Filter").press_sequentially("shop 8080")
        page.get_by_role("region", name="Connections").get_by_role("button").click()
        path, steps = page.get_by_role("region", name="Path"), []
        while True:
            steps.append((path.inner_text(), " ".join(path.locator("mark").all_inner_texts())))
            assert page.evaluate(FLAWS, ".top") == []
            if button(page, "Next step").is_disabled():
                break
            page.keyboard.press("ArrowRight")
        remaining = iter(steps)
        for words, marked in (
            ("Request, on node-1: sent by visitor", ""),
            ("MASQUERADE rule", "192.168.65.2:"),
            ("DNAT rule of port 8080", "192.168.65.3:8080"),
            ("is the only task of shop", ":80 "),
            ("is on node-3", "192.168.65.3 > 192.168.65.4, UDP 4789"),
            ("delivered to shop.1", ""),
            ("Answer, on node-3", ""),
            ("conntrack row", "192.168.65.3:8080"),
            ("delivered to visitor", ""),
        ):
            assert any(words in text and marked in marks for text, marks in remaining), words
        expect(page.locator("[data-network=docker_gwbridge]")).to_be_visible()
        assert_accessible(page)
        page.keyboard.press("Escape")
        expect(path).to_have_count(0)
