"""Real hosts lose power at one instant, real files are damaged, and an interrupted run keeps its history."""

import json
import signal
import subprocess

import pytest

from tests.support.waiting import TIMEOUT_S
from tests.support.warm_command import warm_shoal

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("lab_home", "crun", "namespaces")]

SHOAL = (warm_shoal(),)
BEAT = "import time\\nopen('/data/f', 'w').write('x')\\nwhile 1: print('at', time.time()); time.sleep(0.005)"


def played(folder, text):
    (folder / "s.yaml").write_text(f"title: t\n{text}")
    command = [*SHOAL, "play", "s.yaml", "--json", "--keep", "kept"]
    done = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)
    assert done.stdout, done.stderr
    return json.loads(done.stdout)


def test_all_hosts_are_down_before_the_first_returns(fuse, tmp_path):
    """The benchmark power-failure measures how close together they end."""
    containers = (
        f'c{n}: {{on: node-{n}, image: python, data: /data, command: [python, -uc, "{BEAT}"]}}' for n in "123"
    )
    result = played(
        tmp_path,
        f"""containers: {{{", ".join(containers)}}}
setup: [{{containers: [c1, c2, c3], command: [test, -s, /data/f]}}]
timeline: [{{at: 1s, do: kill, nodes: all, for: 1ms}}]""",
    )
    assert len({entry["at"] for entry in result["faults"]}) == 1
    assert min(entry["ended"] for entry in result["faults"]) > max(
        entry["ended"] for entry in result["steps"]
    )


def test_a_file_of_a_running_or_killed_container_is_damaged(fuse, tmp_path):
    count = "print(len(data := open('/data/log', 'rb').read()), int.from_bytes(data, 'big').bit_count())"
    check = f'do: exec, container: db, command: [python, -c, "{count}"], prints_exactly'
    result = played(
        tmp_path,
        f"""nodes: 1
containers: {{db: {{on: node-1, image: python, data: /data}}}}
setup: [{{containers: [db], command: [sh, -c, "head -c 1000 /dev/zero >/data/log"]}}]
timeline:
  - {{at: 0s, do: kill, container: db}}
  - {{at: 0s, do: damage, container: db, file: /data/l*, truncate: 100}}
  - {{at: 0s, do: start, container: db}}
  - {{at: 0s, {check}: 900 0}}
  - {{at: 0s, do: damage, container: db, file: /data/log, flip: 3}}
  - {{at: 0s, {check}: 900 3}}
  - {{at: 0s, do: damage, container: db, file: /data/none, flip: 3}}""",
    )
    assert [step["problem"] for step in result["steps"]] == [""] * 7
    assert [fault["matched"] for fault in result["faults"]] == [1, 1, 1, 0]
    assert (result["verdict"], "no file that matches" in result["undecided"][0]) == ("undecided", True)


def test_ctrl_c_keeps_a_history_that_can_be_judged(tmp_path):
    (tmp_path / "s.yaml").write_text("""title: t
nodes: 1
containers: {app: {on: node-1, image: alpine}}
traffic:
  - {from: app, model: set, clients: 1, reads: 0.2, client: {command: [sh], echo: "echo {mark}"},
     add: "echo {value} >>/tmp/set", read: "touch /tmp/set; cat /tmp/set"}
timeline: [{at: 1s, do: exec, container: app, command: [sh, -c, "until grep -qx 9 /tmp/set; do :; done"]},
           {at: 1s, do: heal}]
lasts: 10m""")
    command = [*SHOAL, "play", "s.yaml", "--keep", "kept"]
    with subprocess.Popen(command, cwd=tmp_path, stdout=subprocess.PIPE, text=True) as playing:
        assert any("heal everything" in line for line in playing.stdout)
        playing.send_signal(signal.SIGINT)
        assert playing.wait(TIMEOUT_S) == 130
    reads = [
        json.loads(line)["values"] for line in (tmp_path / "kept/history.jsonl").read_text().splitlines()
    ]
    assert any(values and values[:3] == [1, 2, 3] for values in reads)
    again = subprocess.run(
        [*SHOAL, "judge", "kept"], cwd=tmp_path, capture_output=True, text=True, check=False
    )
    assert (again.returncode, "the run ended before the final read" in again.stdout) == (3, True)
