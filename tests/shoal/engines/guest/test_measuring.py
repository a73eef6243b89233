"""A measurement in the guest kernel keeps the network, and does not pass a limit by leaving out computing."""

import pytest

pytestmark = [pytest.mark.release, pytest.mark.timeout(900)]

SLOW_SERVER = """
title: A slow script behind a slow link
sites: {a: 1, b: 1}
links: [{round_trip: 10ms, bandwidth: 10mbit}]
networks: {app: {driver: overlay}}
containers:
  web:
    on: node-1
    network: app
    command:
      - sh
      - -c
      - |
        mkdir -p /tmp/w/cgi-bin; cd /tmp/w; head -c 300000 /dev/zero >a; head -c 1300000 /dev/zero >b
        printf '#!/bin/sh\\ni=0; while [ $i -lt 200000 ]; do i=$((i+1)); done; echo; echo ok\\n' >cgi-bin/s
        chmod +x cgi-bin/s; exec httpd -f -p 8000
  probe: {on: node-2, network: app}
traffic:
  - {from: probe, to: web, every: 100ms}
  - {from: probe, kind: fetch, to: "web:8000/cgi-bin/s", every: 1s, timeout: 10s, latency: {p50: 80ms}}
timeline:
  - {at: 3.3s, do: exec, container: probe, command: [wget, -qO/dev/null, "web:8000/a"], blocks: true}
  - {at: 3.8s, do: exec, container: probe, command: [wget, -qO/dev/null, "web:8000/b"]}
lasts: 5s
"""


def test_a_seed_keeps_the_link_and_the_computing_leaves_the_limit_undecided(sh):
    (sh.folder / "it.yaml").write_text(SLOW_SERVER)
    first, again = (sh.sim("it.yaml --guest --seed 1", 3) for _ in range(2))
    assert first["guest"]["id"] == again["guest"]["id"]
    (reason,) = first["undecided"]
    assert "with which p50 could be" in reason
    assert first["traffic"][0]["total"]["p50_s"] == pytest.approx(0.0102, rel=0.05)  # with the bytes' time
    small_s, large_s = (step["ended"] - step["began"] for step in first["steps"])
    assert 8e6 / (large_s - small_s) == pytest.approx(10e6 * 1398 / 1500, rel=0.01)  # without the headers
