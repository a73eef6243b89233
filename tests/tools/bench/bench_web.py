"""The live page of 50 hosts with 1,000 containers, in Chromium without a graphics card.

The hosts are those of a simulated cluster, asked over gRPC. Their time stands still, so the packets are
those of a recorded run of the same size.
"""

from __future__ import annotations

import statistics
import tempfile
from pathlib import Path
from typing import Any

from tests.node.images.terminal import Terminal
from tests.shoal.web.browser import button, opened, served

HOSTS, CONTAINERS, PINGS, RUNS = 50, 1_000, 15, 3
PLACED = {
    f"c{n}": {"on": f"node-{n % HOSTS + 1}", "network": "app" if n < HOSTS else "bridge"}
    for n in range(CONTAINERS)
}
RUN = f"""
title: Large
nodes: {HOSTS}
networks: {{app: {{}}}}
containers: {PLACED}
traffic: [{", ".join(f"{{from: c{n}, to: c{(n + 5) % PINGS}, every: 100ms}}" for n in range(PINGS))}]
timeline: [{{at: 8s, do: heal}}]
"""
UPDATES = """async () => {
  const times = [];
  for (let n = 0; n < 21; n++) {
    await new Promise(requestAnimationFrame);
    const { begin, now } = shoal.journal, begun = performance.now();
    const records = [...shoal.journal.at("host", now)].map(([name, host]) => [now, "host", name,
      { ...host,
        containers: host.containers.map((one) => ({ ...one, status: n % 2 ? "running" : "exited" })) }]);
    shoal.take({ begin, now, records });
    shoal.change({});
    times.push(performance.now() - begun);
  }
  return times;
}"""
FRAMES = """async () => {
  const begun = await new Promise(requestAnimationFrame), from = shoal.moment;
  let frames = 0, now = begun;
  for (; now - begun < 5000; frames++) now = await new Promise(requestAnimationFrame);
  const seconds = (now - begun) / 1000;
  return [frames / seconds, shoal.journal.between("packet", from, shoal.moment).length / seconds];
}"""


def measure() -> dict[str, Any]:
    """See tests/tools/bench/__main__.py."""
    firsts = []
    with tempfile.TemporaryDirectory() as folder:
        sh = Terminal(Path(folder))
        sh(f"shoal up -d --simulated --hosts {HOSTS}")
        try:
            sh(f'eval "$(shoal env node-1)"; docker service create -d --replicas {CONTAINERS} nginx')
            sh("shoal wait 10s")
            for _ in range(RUNS):
                with served(sh, "") as address, opened(address) as page:
                    page.wait_for_function(
                        "() => document.querySelector('header')?.innerText.includes('1,000 containers')"
                    )
                    firsts.append(page.evaluate("performance.now()") / 1000)
                    update = statistics.median(page.evaluate(UPDATES))
        finally:
            sh("shoal down")
        Path(folder, "run.yaml").write_text(RUN)
        sh("shoal sim run.yaml --report run.html")
        with opened(Path(folder, "run.html").as_uri()) as page:
            page.get_by_label("Moment").fill("200")
            button(page, "Play").click()
            frames, packets = page.evaluate(FRAMES)
    first = statistics.median(firsts)
    rows = [
        ("first picture with all containers", first, "s", "at most 2", first <= 2),
        ("an update in which all containers change, with layout", update, "ms", "below 50", update < 50),
        (f"a run plays with {packets:.0f} packets a second", frames, "frames/s", "60", round(frames) >= 60),
    ]
    return {
        "title": f"The live page: {HOSTS} hosts, {CONTAINERS:,} containers",
        "rows": [dict(zip(("what", "value", "unit", "target", "ok"), row, strict=True)) for row in rows],
    }
