"""The fast path of the Compose cluster: Docker's faults, the loss of its service, and FAST_PATH=0.

A container on node-1 pings a container on node-2 a hundred times a second, and logs the time of each reply.
The kernel answers pings for a paused container too. Each scene says what it has shown, or raises Failed.
"""

import re
import time

from tests.tools.compose import story
from tests.tools.compose.cluster import HOST, UNDERLAY, UP
from tests.tools.compose.terminal import Console

EXACT_S = 0.5
WATCH_S = 2.0
SERVICE = "shoal-cluster-fast-path-1"
PINGS_MIN = 50
FAULTS = {
    "pause": "unpause",
    f"network disconnect {UNDERLAY}": f"network connect {UNDERLAY}",
    "kill": "start",
}


def _frames(console: Console, stage: str) -> float:
    pattern = rf'shoal_frames_total{{stage="{stage}"}} (\S+)'
    return float(re.findall(pattern, console.soon("shoal metrics node-1", pattern))[0])


def _last_reply_at(console: Console) -> float:
    log = console.run("docker logs --tail 2000 pings")
    return max(map(float, re.findall(r"\[([\d.]+)\] 64 bytes", log)), default=0.0)


def _expect_pings(console: Console, stage: str) -> None:
    """Wait until pings are answered, and are counted as "direct" or as "encapsulated"."""
    begun = time.time()
    console.until("pings are answered", lambda: _last_reply_at(console) > begun)
    before = _frames(console, stage)
    console.until(f"the pings are {stage}", lambda: _frames(console, stage) > before + PINGS_MIN)


def _expect_states(console: Console, *states: str) -> None:
    console.soon("shoal status --json", "(?s)" + ".*".join(f'"state": "{state}"' for state in states))


def _seconds_until_silence(console: Console, command: str) -> float:
    done_at = float(console.outside.run(f"{command} >/dev/null; date +%s.%N"))
    time.sleep(WATCH_S)
    seconds = _last_reply_at(console) - done_at
    console.expect(seconds < EXACT_S, f"no reply comes later than {EXACT_S} s after {command}", seconds)
    return max(0.0, seconds)


def carries_pings_in_the_kernel(console: Console) -> str:
    console.outside.run(f"chown -R 1000 .; {UP}")
    run = "run -d --restart always --stop-signal KILL --network fast --name"
    console.run("on 2 network create -d overlay --attachable --subnet 10.7.0.0/24 fast")
    console.run(f"on 2 {run} target --ip 10.7.0.100 alpine sleep 9999")
    console.run(f"on 1 {run} pings host ping -D -n -i 0.01 10.7.0.100")
    _expect_pings(console, "direct")
    _expect_states(console, "on", "on", "unused")
    return "pings between two hosts take the fast path"


def obeys_the_faults_of_docker(console: Console) -> str:
    results = []
    for fault, repair in FAULTS.items():
        seconds = _seconds_until_silence(console, f"docker {fault} {HOST}-2")
        results.append(f"{seconds:.2f} s after docker {fault.removesuffix(f' {UNDERLAY}')}")
        console.outside.run(f"docker {repair} {HOST}-2")
        _expect_pings(console, "direct")
    return f"the last reply comes {', '.join(results)}; each time, the fast path returns"


def bears_a_paused_service(console: Console) -> str:
    seconds = _seconds_until_silence(console, f"docker pause {SERVICE} {HOST}-2")
    console.outside.run(f"docker unpause {HOST}-2")
    _expect_pings(console, "encapsulated")
    console.soon("shoal status", "no fast path on node-1.*paused")
    console.run("shoal chaos partition node-1 node-2 --plane data --for 10m")
    cut_at = time.time()
    console.outside.run(f"docker unpause {SERVICE}")
    _expect_states(console, "on", "on", "unused")
    console.expect(_last_reply_at(console) < cut_at, "old entries let nothing past the partition", cut_at)
    console.run("shoal chaos heal")
    _expect_pings(console, "direct")
    return f"with the service paused too, the last reply comes after {seconds:.2f} s"


def bears_a_dead_service(console: Console) -> str:
    console.outside.run(f"docker kill {SERVICE}")
    _expect_pings(console, "encapsulated")
    console.run("on 3 run --rm --network fast alpine ping -c 1 -W 10 target")
    _expect_states(console, "lost", "lost", "lost")
    (remedy,) = re.findall('run "(.*?)"', console.shows("shoal status", "through the switchboards"))
    console.outside.run(remedy)
    console.soon("docker exec pings true")
    _expect_pings(console, "direct")
    return "without the service, pings go on; shoal status says so, and its advice brings the fast path back"


def is_turned_off(console: Console) -> str:
    console.outside.soon(f"FAST_PATH=0 {UP}")
    console.soon("docker exec pings true")
    _expect_pings(console, "encapsulated")
    _expect_states(console, "off", "off", "off")
    console.shows("shoal status", r"(?s)\A(?!.*Warning)")
    console.run("on 1 rm -f pings; on 2 rm -f target")
    console.soon("on 1 network rm fast")
    return "FAST_PATH=0: the pings go through the hosts' own interfaces"


SCENES = (
    carries_pings_in_the_kernel,
    obeys_the_faults_of_docker,
    bears_a_paused_service,
    bears_a_dead_service,
    is_turned_off,
    *story.ON_ONE_MACHINE,
)
