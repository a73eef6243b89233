"""The stubs of deploy/compose.yaml: bring them up, use them, break them as Docker can, take them down.

Each scene says what it has shown, or raises Failed.
"""

import json
import time

from tests.tools.compose.project import Project

NODES = 3
UP = ("up", "--detach", "--wait", "--scale", f"node={NODES}")
PS = ("ps", "node", "--format", "{{.Name}} {{.Health}}")
DOWN = ("down", "--volumes")
UP_S_MAX = 15.0
"""From `docker compose up` to all healthy, on a machine with nothing else to do."""
PING = ("run", "--rm", "--network", "app", "alpine", "ping", "-c", "1", "-W", "1")


def comes_up(project: Project) -> str:
    """Everything starts at once and says truthfully when it is ready."""
    begun = time.monotonic()
    project.compose(*UP)
    seconds = time.monotonic() - begun
    rows = [json.loads(line) for line in project.compose("ps", "--format", "json").splitlines()]
    project.expect(len(rows) == 5 + NODES, "three etcd members, a broker, the page and all nodes run", rows)
    project.expect(all(row["Health"] == "healthy" for row in rows), "all of them are healthy", rows)
    shown = project.compose(*PS).splitlines()
    healthy = [f"shoal-node-{number} healthy" for number in range(1, NODES + 1)]
    project.expect(shown == healthy, "ps lists the hosts", shown)
    said = project.compose("logs", "node")
    project.expect(all(f"node.ready node=node-{n + 1}" in said for n in range(NODES)), "nodes log", said)
    late = f", more than the {UP_S_MAX:.0f} s that it may take" if seconds > UP_S_MAX else ""
    return f"docker compose up: all healthy after {seconds:.1f} s{late}"


def is_locked_up(project: Project) -> str:
    """A node is an ordinary user without any right, who can write to its own folders only."""
    look = "import os; print(os.getuid(), open('/proc/self/status').read()); open('/opt/shoal/x', 'w')"
    said = project.compose("exec", "node", "python3", "-c", f"try:\n {look}\nexcept OSError as e: print(e)")
    for words in ("1000 Name", "CapBnd:\t0000000000000000", "NoNewPrivs:\t1", "Read-only file system"):
        project.expect(words in said, f"a node's container shows {words!r}", said)
    return "a node has no capabilities, no way to new ones, and a read-only root folder"


def compacts_its_store(project: Project) -> str:
    """etcd warns of each variable that it does not know, and does not start with a wrong value."""
    for member in ("etcd-1", "etcd-2", "etcd-3"):
        settings = project.docker("inspect", "--format", "{{.Config.Env}}", f"shoal-{member}-1")
        project.expect(
            "ETCD_AUTO_COMPACTION_RETENTION=" in settings, f"{member} is told to compact", settings
        )
        said = project.compose("logs", member)
        project.expect("unrecognized environment" not in said, "it knows all its settings", said)
    return "etcd takes its settings for compaction"


def talks(project: Project) -> str:
    """One overlay over all nodes: addresses, names, and a port for the machine outside."""
    project.on(1, "network", "create", "--driver", "overlay", "--attachable", "app")
    project.on(1, "run", "--detach", "--restart", "always", "--name", "web", "--network", "app", "nginx")
    project.on(1, "run", "--detach", "--name", "site", "--publish", "8080:80", "nginx")
    for index in (2, 3):  # which hear of it a moment after node-1
        project.until(f"node-{index} reaches web", lambda index=index: project.succeeds(index, *PING, "web"))
    project.on(3, "run", "--rm", "--network", "app", "alpine", "nslookup", "web")
    page = project.from_outside(1, 8080)
    project.expect("Server address" in page, "the published port answers", page)
    return "an overlay over three nodes: ping, names, and a published port from outside"


def names_the_real_cluster(project: Project) -> str:
    """The port without a certificate reaches no real program, and each refusal says where those run."""
    docker = 'docker -H "tcp://$(docker compose port node 2375)"'
    for command in ("run --rm python python -V", "pull postgres", "build - <<<'FROM alpine'"):
        said = project.shell(f"! DOCKER_BUILDKIT=0 {docker} {command}")
        project.expect("root of" in said and "simulated" not in said, f"{command} names the cluster", said)
    said = project.compose("exec", "web", "sh", "-c", "shoal ps; shoal lab list")
    project.expect("site" in said and "Raft" in said, "the service web has the shoal command", said)
    return "run, pull and build of real programs are refused, and name the real cluster; shoal ps works"


def is_watched(project: Project) -> str:
    """The broker knows how each node stands, and gives it to whoever subscribes."""
    hear = ("exec", "mqtt", "mosquitto_sub", "-C", str(NODES), "-W", "10", "-t", "shoal/+/+/state")
    states = [json.loads(line) for line in project.compose(*hear).splitlines()]
    names = sorted(state["node"] for state in states if state["status"] == "online")
    project.expect(names == [f"node-{n + 1}" for n in range(NODES)], "all nodes are online", states)
    return "the broker knows how each node stands"


def has_a_page(project: Project) -> str:
    """The service web shows all hosts to a browser on the machine around it, and can cut one off."""
    look = "import sys; from tests.shoal.web.browser import cut_and_heal; cut_and_heal(sys.argv[1])"
    project.python(look, project.compose("logs", "--tail", "2", "web"))
    return "the live page cuts node-3 off, and heals it"


def bears_the_loss_of_an_etcd_member(project: Project) -> str:
    """Two of three members are a majority."""
    project.compose("kill", "etcd-1")
    project.until(
        "a network can be made", lambda: project.succeeds(2, "network", "create", "-d", "overlay", "two")
    )
    project.compose("up", "--detach", "--wait")
    return "etcd-1 killed: networks can still be made; up: it is back"


def forgets_a_killed_node_until_it_returns(project: Project) -> str:
    """The node knows who it was, whatever address it gets."""
    before = project.on(1, "node", "inspect", "self", "--format", "{{.ID}}")
    project.docker("kill", "shoal-node-1")
    project.until("node-1 is down", lambda: project.states(2)["node-1"] == "Down")
    project.expect(not project.succeeds(2, *PING, "web"), "its container is gone from the network", "")
    project.compose("up", "--detach", "--wait")
    after = project.on(1, "node", "inspect", "self", "--format", "{{.ID}}")
    project.expect(after == before, "the node is the one that it was", f"{before}{after}")
    project.until("web runs again", lambda: project.succeeds(2, *PING, "web"))
    return "node-1 killed: forgotten; up: it is the same node, and its containers run again"


def misses_a_paused_node(project: Project) -> str:
    """A frozen process renews no lease."""
    project.docker("pause", "shoal-node-2")
    project.until("node-2 is down", lambda: project.states(1)["node-2"] == "Down")
    project.docker("unpause", "shoal-node-2")
    project.until("node-2 is back", lambda: project.states(1)["node-2"] == "Ready")
    project.until("it reaches web", lambda: project.succeeds(2, *PING, "web"))
    return "node-2 paused: missed; unpaused: met again"


def heals_a_cut(project: Project) -> str:
    """The network between nodes is not the one that the docker command comes by."""
    project.on(3, "run", "--detach", "--name", "probe", "--network", "app", "alpine", "sleep", "100000")
    ping = ("exec", "probe", "ping", "-c", "1", "-W", "1", "web")
    project.until("it reaches web", lambda: project.succeeds(3, *ping))
    project.docker("network", "disconnect", "shoal_underlay", "shoal-node-3")
    project.until("node-3 is down", lambda: project.states(1)["node-3"] == "Down")
    project.expect(not project.succeeds(3, *ping), "its containers reach nobody", "")
    project.docker("network", "connect", "shoal_underlay", "shoal-node-3")
    project.until("it reaches web again", lambda: project.succeeds(3, *ping))
    return "node-3 cut off: alone, but it still answers; connected: healed"


def begins_anew_at_another_address(project: Project) -> str:
    """Who comes back to a network gets the first address that is free, which may have been another node's."""
    before = {index: project.address(index) for index in (2, 3)}
    for index in before:
        project.docker("network", "disconnect", "shoal_underlay", f"shoal-node-{index}")
    for index in sorted(before, key=lambda index: int(before[index].rpartition(".")[2]), reverse=True):
        project.docker("network", "connect", "shoal_underlay", f"shoal-node-{index}")
    after = {index: project.address(index) for index in before}
    project.expect(before[2] == after[3] and before[3] == after[2], "they have changed places", after)
    for index in before:
        project.until(f"node-{index} reaches web", lambda index=index: project.succeeds(index, *PING, "web"))
    return "node-2 and node-3 come back at each other's address: they begin anew there"


def goes_away(project: Project) -> str:
    """Nothing stays but images."""
    project.compose(*DOWN)
    ours = ("--quiet", "--filter", "label=com.docker.compose.project=shoal")
    left = "".join(
        project.docker(*kind, *ours) for kind in (("ps", "--all"), ("volume", "ls"), ("network", "ls"))
    )
    project.expect(not left, "docker compose down leaves nothing", left)
    return "docker compose down: no container, network or volume is left"


SCENES = (
    comes_up,
    is_locked_up,
    compacts_its_store,
    talks,
    names_the_real_cluster,
    is_watched,
    has_a_page,
    bears_the_loss_of_an_etcd_member,
    forgets_a_killed_node_until_it_returns,
    misses_a_paused_node,
    heals_a_cut,
    begins_anew_at_another_address,
    goes_away,
)
