"""One story for every way to launch a cluster: `shoal up`, Docker Compose, and several machines.

It knows only a terminal in a clone, where the cluster "default" has node-1, node-2 and node-3. Each scene
says what it has shown, or raises Failed.
"""

import shlex

from shoal.course.loading.load import find
from shoal.course.students import derive_student_seed
from shoal.course.teacher.verify import solution_files
from tests.support.readme import KV_PAGE
from tests.tools.compose.terminal import Terminal, block_of

STUDENT = "Ada Lovelace"
PING = "alpine ping -c 1 -W 2"


def uses_the_local_drivers(terminal: Terminal) -> str:
    terminal.shows("on 1 info", "Network: bridge host ipvlan macvlan null overlay")
    terminal.shows("on 1 run --rm --network none alpine ls /sys/class/net", r"(?s)\A(?!.*eth).*lo")
    terminal.shows("on 2 run --rm --network host alpine ip address", r"192\.168\.65\.3/24")
    terminal.run("on 1 network create near; on 1 run -d --name site --network near -p 8080:80 nginx")
    terminal.soon("on 1 run --rm --network near alpine wget -qO- site", "Server address")
    terminal.soon("curl -fsS localhost:8080", "Server address")
    terminal.shows("on 3 run --rm alpine wget -qO- 192.168.65.2:8080", "Server address")
    return "none, host and bridge; a published port answers at localhost and on the LAN"


def uses_the_drivers_between_hosts(terminal: Terminal) -> str:
    for driver in ("macvlan", "ipvlan"):
        create = f"network create -d {driver} --subnet 192.168.65.0/24 -o parent=eth0 lan"
        terminal.run(f"on 1 {create}; on 2 {create}")
        terminal.run("on 1 run -d --name far --network lan --ip 192.168.65.101 alpine sleep 999")
        terminal.run(f"on 2 run --rm --network lan --ip 192.168.65.102 {PING} 192.168.65.101")
        terminal.run("on 1 rm -f far; on 1 network rm lan; on 2 network rm lan")
    terminal.run("on 1 network create -d overlay --attachable wide; on 1 network connect wide site")
    terminal.soon(f"on 2 run --rm --network wide {PING} site")
    terminal.shows("on 3 network ls; on 1 network inspect wide", r"wide +overlay +swarm", '"Name": "site"')
    terminal.run("on 1 network disconnect wide site")
    terminal.soon(f"! on 2 run --rm --network wide {PING} site", "bad address")
    terminal.run("on 1 rm -f site; on 1 network rm near wide")
    return "macvlan, ipvlan and overlay; network create, ls, inspect, connect, disconnect and rm"


def finds_the_bug_of_the_readme(terminal: Terminal) -> str:
    start = block_of(KV_PAGE, "kv.py serve")
    launched = start[start.index("eval") :]  # the lines before it launch a cluster
    terminal.shows(
        launched + block_of(KV_PAGE, "shoal chaos partition"),
        *("stored\nred\n", "stored\nblue\nred\n", "underlay_fault", "Healed 1 fault.\nred\n"),
    )
    terminal.shows("shoal ps", "kv-1", "kv-2", "kv-3")
    return "the example's kv.py disagrees after a partition"


def kills_a_host(terminal: Terminal) -> str:
    terminal.run("on 2 update --restart always kv-2; shoal kill node-2; ! on 2 ps")
    terminal.soon("on 1 node ls", "node-2 +Down")
    terminal.run("! on 3 exec kv-3 python /srv/kv.py get kv-2 color")
    terminal.shows("shoal logs node-2", "node=node-2|member")
    terminal.run("shoal restart node-2")
    terminal.soon("on 3 exec kv-3 python /srv/kv.py set kv-2 color green", "stored")
    terminal.run("for n in 1 2 3; do on $n rm -f kv-$n; done")
    terminal.soon("on 1 network rm app")
    return "node-2 killed: it is down, and its log can be read; restarted: its container answers"


def loses_writes_of_sentinel(terminal: Terminal) -> str:
    play = "shoal play examples/gallery/sentinel/master-cut-off.yaml --name default"
    terminal.shows(f"{play} || echo code $?", r"\d+ of \d+ .*lost", "code 1\n")
    return "the Sentinel scenario finds lost writes on these hosts"


def tries_the_shop(terminal: Terminal) -> str:
    options = "--service worker --outage 3s --settle 5s"
    terminal.shows(
        f"cd examples/buggy-shop; shoal try compose.yaml {options} -- pytest tests/ || echo code $?",
        *("ERROR +worker does not call redis again", "code 1\n"),
    )
    return "shoal try, with pytest, finds the worker that does not reconnect"


def solves_a_lab(terminal: Terminal) -> str:
    lab = "05-overlay"
    terminal.run(f"shoal down; shoal lab start 5 --as '{STUDENT}'")
    terminal.shows(f"cd lab-{lab}; ! shoal lab check", r": 0 of \d points")
    for name, content in solution_files(find(lab), derive_student_seed(STUDENT, lab)).items():
        terminal.run(f"printf %s {shlex.quote(content.decode())} >lab-{lab}/{name}")
    solve = 'eval "$(shoal env node-1)"; bash answer.sh'
    terminal.shows(f"cd lab-{lab}; {solve}; shoal lab check", r": (\d) of \1 points")
    terminal.run(f"rm -r lab-{lab}; shoal down; shoal up -d")
    return "lab 5: no point at first, and all with the solution"


EVERYWHERE = (
    uses_the_local_drivers,
    uses_the_drivers_between_hosts,
    finds_the_bug_of_the_readme,
    kills_a_host,
    loses_writes_of_sentinel,
)
ON_ONE_MACHINE = (*EVERYWHERE, tries_the_shop, solves_a_lab)
