"""Pastes every block of the pages in SEEN, one after the other, and takes the guided tour, key by key.

For root, each has a terminal in a network namespace of its own, where all addresses are free. An ordinary
user tries only the first steps. Scenarios are played with fewer seeds than it says: each takes a second.
"""

import fcntl
import os
import pty
import re
import select
import struct
import subprocess
import termios
from pathlib import Path

import pytest

from shoal.cli.tour.guide import QUESTION
from shoal.cluster.processes import port_bind_error
from shoal.node.builtin_images.root_trees import IMAGES_CACHE, prepare_builtin_images
from tests.checks.markdown import text_at
from tests.e2e.in_order import check_order
from tests.support.readme import KV_PAGE
from tests.support.session import NEEDS_ROOT, need_command
from tests.tools.samples.declarations import samples

ROOT = Path(__file__).parents[2]
BLOCK = re.compile(r"^```sh\n(.*?)^```$", re.DOTALL | re.MULTILINE)
SEEDS = re.compile(r"--seeds \d[\d,-]*")
SEEDS_PLAYED = 2
PAGE_S = 600.0
TOUR = "shoal demo --step"
COLUMNS, ROWS = 80, 24
TEACHING = "docs/reference/course/teaching.md"
LECTURE = "docs/guides/follow-a-lecture.md"
SERVICES = "docs/reference/cluster/services.md"
README = f"README.md {KV_PAGE} {SERVICES}#update-without-losing-a-request {TEACHING}#grade-a-class"
FIRST_STEPS = (TOUR, README)
"""They must work for an ordinary user, with only the README's packages."""
SHELL = ("bash", "-ec") if os.geteuid() else ("unshare", "--net", "bash", "-ec")
LOOPBACK_UP = ":" if os.geteuid() else "ip link set lo up"
COLOUR = re.compile(r"\x1b\[[0-9;]*m")
ERASED = re.compile(r"[^\n]*\x1b\[G\x1b\[K")

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("lab_home", "docker_cli", "curl", "crun")]

SEEN = {
    TOUR: (
        "1/15  What a host offers",
        "tasks on three hosts have answered",
        "15/15  ",
        "checks passed",
        "$ shoal up -d",
    ),
    README: (
        "HTTP/1.1 200 OK",
        "Resumed cluster default",
        "stored\nred\n",
        "Cut node-1 | node-2",
        "stored\nblue\nred\n",
        "underlay_fault",
        "Healed 1 fault.\nred\n",
        "PASSED: A key-value store forgets to ask",
        "PASSED: A partition and its end",
        "Resumed cluster default",
        "stored\ngreen\n",
        "5/5",
        "\n0 requests lost",
        "0 of 1 submissions have all 5 points",
    ),
    "docs/reference/experiments/simulation.md": (
        "2 packets received",
        "10.0 ",
        "No fault is active",
        "old again",
        "node-1  web",
    ),
    "docs/reference/cluster/sites.md": (
        "Sites: eu (node-1, node-2)",
        "converged",
        "Cut between asia and eu,us",
    ),
    "docs/reference/course/labs.md": ("# Lab 1: Pieces", "Pieces: 0 of 4 points", "The facts are in"),
    f"{TEACHING}#submissions {TEACHING}#gradescope {TEACHING}#write-a-lab": (
        "0 of 1 submissions have all 4 points",
        "Upload autograder.zip",
        "get their grades with 2 of 2 seeds",
        '"The largest number" is ready',
    ),
    "docs/guides/run-a-cluster.md": (
        "answered after 0.",
        "Address: 10.0.1.2",
        "02:42:0a:00:01:02   node-1",
        "hello from node-2",
        "GET / HTTP",
        "hello from node-2",
        "node-3 is cut off, as expected",
        "underlay_fault",
        "1 packets received",
        "web is down, as expected",
        "NXDOMAIN",
        "the name is gone",
        "1 packets received",
        "200 ms",
        "3 packets received",
        "PASSED: What a write to etcd costs",
    ),
    LECTURE: (
        "macvlan null overlay",
        "/var/run/docker/netns/",
        "no name shop on this network",
        "1 packets received",
        "192.168.65.2/24",
        "from 192.168.65.128",
        "into the tunnel",
        "80/tcp -> 0.0.0.0:8080",
        "DNAT rule of port 8080",
        "lives on node-3",
        "watch event",
        "is behind the VXLAN tunnel to node-3",
        "the lease of node-3 ends",
        "replaces the tasks of node-3",
        "Down",
        "web is gone",
        "does not have a leader",
        "Healed 1 fault",
        "1 packets received",
        "Deleted cluster default",
    ),
    "docs/guides/take-or-teach-a-course.md": (
        "# Lab 9: Unique ids",
        "What does a node know",
        "0 of 1 submissions have all 5 points",
        "# Lab 1: Pieces",
    ),
    f"{SERVICES}#form-a-swarm-by-hand": (
        "&& docker swarm init\n",
        "Swarm initialized: current node",
        "This node joined a swarm as a worker.",
        "Node node-2 promoted to a manager in the swarm.",
        "web.",
        "does not have a leader",
        "as expected",
        "Leader",
    ),
    f"{SERVICES}#run-a-service": (
        "web.3",
        "web scaled to 5",
        "rollback: manually requested rollback",
        "Starting up on port 80",
        "tasks.web",
        "Hostname",
        "CONNECTIONS",
        '"NanoCPUs":4000000000',
    ),
    f"{SERVICES}#stacks": (
        "Creating service visits_web",
        "visit 1, ",
        "rollback: ",  # "update rolled back" or, if the task failed at once, only "rollback completed"
        "visit 2, ",
        "no store",
        "is dead",
        "no store",
        "visit 1, ",
    ),
    "docs/reference/cluster/networks.md#bridge-and-macvlan": (
        "1 packets transmitted, 1 packets received",
        "receiver",
        "traceroute to 192.168.80.32",
    ),
}
"""Output that each page, or section of a page, must print in this order."""
FOR_RELEASES = (
    "docs/reference/cluster/sites.md",
    f"{TEACHING}#submissions {TEACHING}#gradescope {TEACHING}#write-a-lab",
    "docs/guides/take-or-teach-a-course.md",
    "docs/guides/run-a-cluster.md",
    LECTURE,
    f"{SERVICES}#run-a-service",
    f"{SERVICES}#stacks",
)
"""test_sites.py, test_service_checklist.py and tests/shoal/course test what these pages use."""
MARKS = dict.fromkeys(FIRST_STEPS, pytest.mark.alone) | dict.fromkeys(FOR_RELEASES, pytest.mark.release)


def typed(page: str) -> str:
    """What a terminal says; no command may fail."""
    if os.geteuid() and page not in FIRST_STEPS:
        pytest.skip(f"pages that use the same ports need network namespaces: {NEEDS_ROOT}")
    if os.geteuid() and page == README and port_bind_error("127.0.0.1", 8080):
        pytest.skip("the first steps publish port 8080, which another program of this machine uses")
    home = Path(os.environ["SHOAL_HOME"]) / f"page-{list(SEEN).index(page)}"
    home.mkdir()
    (home / ".cache").symlink_to(Path.home() / ".cache")  # it has the images
    own = {**os.environ, "SHOAL_HOME": str(home), "HOME": str(home), "TERM": "xterm"}
    try:
        return toured(own) if page == TOUR else pasted(page, home, own)
    finally:
        subprocess.run(["shoal", "down", "--all"], env=own, capture_output=True, check=False)


def toured(environment: dict[str, str]) -> str:
    """The whole tour on a small terminal, with a key for each question."""
    ours, theirs = pty.openpty()
    fcntl.ioctl(theirs, termios.TIOCSWINSZ, struct.pack("4H", ROWS, COLUMNS, 0, 0))
    command = [*SHELL, f"{LOOPBACK_UP}; {TOUR}"]
    tour = subprocess.Popen(command, env=environment, stdin=theirs, stdout=theirs, stderr=theirs)
    os.close(theirs)
    said = b""
    try:
        while True:
            if select.select([ours], [], [], 0.1)[0]:
                said += os.read(ours, 65536)
            elif QUESTION.encode() in said[-len(QUESTION) - 10 :]:
                os.write(ours, b" ")
    except OSError:  # nobody has the terminal any more
        assert tour.wait(PAGE_S) == 0, said.decode()
    finally:
        tour.kill()
        tour.wait()
        os.close(ours)
    text = COLOUR.sub("", said.decode().replace("\r\n", "\n"))
    screens = [ERASED.sub("", screen).splitlines() for screen in text.split(QUESTION)]
    assert max(len(line) for screen in screens for line in screen) <= COLUMNS, text
    assert max(len(screen) for screen in screens) <= ROWS, text
    return text


def pasted(page: str, home: Path, environment: dict[str, str]) -> str:
    """Run the blocks of these pages or sections, separated by spaces, in one shell; return the output.

    Of a page whose samples form a session, it runs their commands.
    """
    text = SEEDS.sub(f"--seeds {SEEDS_PLAYED}", "".join(text_at(ROOT, link) for link in page.split()))
    session = [line for one in samples(text) if one.session for line in one.script.commands[one.own]]
    to_paste = session or BLOCK.findall(text)
    blocks = [f"echo '== block {number}'\n{block}" for number, block in enumerate(to_paste, 1)]
    here = home / "here"
    here.mkdir()
    for name in (".venv", "examples"):
        (here / name).symlink_to(ROOT / name)
    command = [*SHELL, "\n".join([LOOPBACK_UP, *blocks])]
    log = home / "said.log"
    with log.open("wb") as output:
        terminal = subprocess.Popen(
            command, cwd=here, env=environment, stdin=subprocess.DEVNULL, stdout=output, stderr=output
        )
    try:
        code = terminal.wait(PAGE_S)
    except subprocess.TimeoutExpired:
        code = f"none after {PAGE_S:g} s"
        terminal.kill()
        terminal.wait()
    said = log.read_text()
    assert code == 0, f"{page}: exit code {code}:\n{said}"
    return said


@pytest.mark.timeout(PAGE_S + 100)
@pytest.mark.parametrize("page", [pytest.param(page, marks=MARKS.get(page, ())) for page in SEEN])
def test_it_works_as_it_says(page: str, request: pytest.FixtureRequest) -> None:
    # Pages have no network to get programs from.
    if page != TOUR and (missing := prepare_builtin_images(IMAGES_CACHE)):
        pytest.skip("; ".join(missing))
    if os.geteuid() == 0:
        request.getfixturevalue("needs_root")
    need_command("busybox", "busybox-static")
    need_command("nginx", "nginx")
    check_order(typed(page), SEEN[page])
