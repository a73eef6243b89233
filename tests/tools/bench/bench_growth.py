"""What a feature adds to the cost of a run whose input is large."""

import os
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path

from tests.tools.bench.cpu import spent_s
from tests.tools.bench.figures import Benchmark, Row, Ways

MEBIBYTES, LINES, REQUESTS, VALUES = 30, 10_000, 2_000, 200
PROGRAMS = {
    "write.py": f"open('/out/a.csv', 'w').write('4711,paid,north\\n' * {MEBIBYTES << 16})",
    "talk.py": f"import time\nfor n in range({LINES}): print(n, flush=True); time.sleep(0.002)\nprint('up')",
}
WRITING = "nodes: 1\ncontainers: {job: {on: node-1, image: python, files: app, command: [python, write.py]}}"
TALKING = """import shoal
with shoal.simulated(nodes=1) as swarm:
    job = swarm.run("job", "python", "talk.py", files="app")
    job.WAIT
"""
FETCHING = f"""
networks: {{app: {{}}}}
containers: {{web: {{on: node-1, network: app, image: nginx}}, client: {{on: node-2, network: app}}}}
traffic: [{{from: client, to: web, kind: fetch, rate: {REQUESTS // 2}, keep_alive: KEEP}}]
lasts: 2s
"""


def _varied(count: int) -> str:
    values = ", ".join(f"{number + 1}ms" for number in range(count))
    return f'vary: {{d: [{values}]}}\ntimeline: [{{at: 1s, do: delay, delay: "${{d}}", for: 1s}}]'


def _cpu_s(file: str, text: str, *arguments: str, **variables: str) -> float:
    """Return the CPU time of Python with these arguments, in a new folder that has ``text`` as ``file``."""
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "app").mkdir()
        for name, program in PROGRAMS.items():
            Path(folder, "app", name).write_text(program)
        Path(folder, file).write_text(text)
        environment = {name: os.environ[name] for name in ("PATH", "HOME")} | variables
        command = [sys.executable, *arguments, file]
        return spent_s(
            lambda: subprocess.run(command, cwd=folder, env=environment, check=True, capture_output=True)
        )


@contextmanager
def _ways() -> Iterator[Ways]:
    def shoal(text: str, *words: str) -> partial[float]:
        return partial(_cpu_s, "a.yaml", text, "-m", "shoal", *words)

    keeping = shoal(f"{WRITING}\nlasts: 1s", "sim", "--keep", "kept")
    yield {
        "secret": partial(keeping, API_TOKEN="h3Vn8QsTz5LcW2yRk7Bd"),
        "public": keeping,
        "line": partial(_cpu_s, "a.py", TALKING.replace("WAIT", "wait_for_log('up')")),
        "exit": partial(_cpu_s, "a.py", TALKING.replace("WAIT", "wait()")),
        "kept": shoal(FETCHING.replace("KEEP", "true"), "sim"),
        "new": shoal(FETCHING.replace("KEEP", "false"), "sim"),
        "many": shoal(_varied(VALUES), "scenario", "check"),
        "few": shoal(_varied(VALUES // 10), "scenario", "check"),
    }


BENCHMARK = Benchmark(
    "large-inputs",
    _ways,
    tuple(
        Row(what, "CPU s", value, baseline, most=most, is_on_page=False)
        for what, value, baseline, most in (
            (f"`--keep` of {MEBIBYTES} MiB with a secret to mask, against none", "secret", "public", 1.3),
            (f"`wait_for_log` behind {LINES:,} lines, against `wait`", "line", "exit", 1.2),
            (f"{REQUESTS:,} simulated requests on kept connections, against new ones", "kept", "new", 0.5),
            (f"`scenario check` of {VALUES} points, against a tenth of them", "many", "few", 2),
        )
    ),
)
