"""What only the cluster of the root's compose.yaml has: its start, its guards, and Docker's faults.

Each scene says what it has shown, or raises Failed.
"""

import json
import shlex
import time

from tests.tools.compose import story
from tests.tools.compose.terminal import Console

UP, ENTER = "docker compose up --wait", "docker compose exec shoal bash"
"""The README has these two commands."""
CONTAINERS = 9
HOST, UNDERLAY = "shoal-cluster-node", "shoal-cluster_underlay"
KEYS = "/var/lib/shoal/cluster-keys"
GATEWAY_BRIDGE = "172.18.0.0/16"
"""A subnet inside each host. A container's packets to these addresses never leave the host."""
IDENTITIES = "on 1 node inspect -f '{{.ID}} {{.Description.Hostname}} {{.Status.Addr}}' node-1 node-2 node-3"
READ = "on 3 run --rm --network kept redis timeout 3 redis-cli -h store get color"


def address_of(console: Console, container: str) -> str:
    form = f'{{{{(index .NetworkSettings.Networks "{UNDERLAY}").IPAddress}}}}'
    return console.project.docker("inspect", "--format", form, container).strip()


def _start_again_outside(console: Console, subnet: str, settings: str = "") -> None:
    """`down` and `up`, while another network has this subnet."""
    console.outside.run(f"docker compose down; docker network create --subnet {subnet} other")
    console.outside.run(f"trap 'docker network rm other' EXIT; {settings} {UP}")


def comes_up(console: Console) -> str:
    """The clone belongs to root at first."""
    console.outside.run("chown -R 0:0 .")
    begun = time.monotonic()
    console.outside.run(UP)
    seconds = time.monotonic() - begun
    console.outside.shows("docker compose ps --format '{{.Health}}'", rf"\A(healthy\n){{{CONTAINERS}}}\Z")
    console.shows("docker node ls", "(?s)(Ready.*){3}")
    console.outside.shows(f"{ENTER} -i", r'"chown -R 1000 \."')
    console.outside.run("chown -R 1000 .")
    console.outside.shows(f"{ENTER} -i", r"(?s)\A(?!.*chown).*node-1")
    return f"docker compose up: all healthy after {seconds:.1f} s; the shell says how to make /files writable"


def has_few_rights(console: Console) -> str:
    for shown in json.loads(console.outside.run("docker inspect $(docker compose ps -q)")):
        config = shown["HostConfig"]
        console.expect(not config["Privileged"] and not config["PidMode"], "it is on its own", shown)
        binds = {mount["Destination"] for mount in shown["Mounts"] if mount["Type"] == "bind"}
        console.expect(binds <= {"/files"}, "only the user's folder is mounted", binds)
    secrets = console.run(f"sed -sn 3p {KEYS}/authority/ca-key.pem {KEYS}/bench/key.pem").strip()
    search = f"grep -rlsF -e {shlex.quote(secrets)} /var/lib/shoal /run /tmp /files"
    console.shows(f"{search} || true", "ca-key.pem", "bench/key.pem")
    for service in ("node", "fast-path", "etcd-1", "mqtt"):
        console.outside.shows(f"docker compose exec {service} {search} || true", r"\A\Z")
    return "nothing is privileged; only the console has the keys of the CA and of the operator"


def refuses_strangers(console: Console) -> str:
    """Hosts get their gateway for this, so that a container reaches the ports, and TLS must refuse it."""
    _start_again_outside(console, GATEWAY_BRIDGE, "SHOAL_NODE_INTERNET=true")
    host, etcd = address_of(console, f"{HOST}-2"), address_of(console, "shoal-cluster-etcd-1-1")
    curl = "curl -sk -m 10 -o /dev/null -w 'connections %{num_connects} status %{http_code}'"
    grpc = "--http2 -d '' -H 'TE: trailers' -H 'Content-Type: application/grpc'"
    container = "on 1 run --rm host"
    for call in (
        f"{grpc} https://{etcd}:2379/a/b",
        f"{grpc} https://{host}:2377/a/b",
        f"https://{host}:2382/",
    ):
        console.shows(f"{curl} {call} --cert {KEYS}/bench/cert.pem --key {KEYS}/bench/key.pem", "status [24]")
        for stranger in ("", container):
            console.shows(f"! {stranger} {curl} {call}", "connections 1 status 000")
    console.shows(f"{container} {curl} http://{host}:9323/metrics", "status 401")
    console.shows(f"! {container} ls /run/shoal /var/lib/shoal", "(?s)(No such file.*){2}")
    console.outside.shows(f"! {curl} https://127.0.0.1:23761/_ping", "connections 1 status 000")
    console.outside.shows(f"{curl} http://127.0.0.1:8801/", "status 403")
    console.outside.run(UP)
    return "etcd, gRPC, the Engine API and metrics refuse a client without a certificate, and a container"


def is_watched(console: Console) -> str:
    look = "import sys; from tests.shoal.web.browser import cut_and_heal; cut_and_heal(sys.argv[1])"
    console.project.python(look, console.run("shoal up -d"))
    console.soon("timeout 3 shoal events || true", "node-3")
    console.shows("shoal metrics node-2", "shoal_")
    return "the live page cuts node-3 off, and heals it; events and metrics arrive"


def builds_and_publishes(console: Console) -> str:
    console.run(r"printf 'FROM nginx\nRUN echo built >/mark\n' | on 2 build -t mine -")
    console.shows("on 2 run --rm --user 999 mine cat /mark", "built")
    console.run("on 2 run -d --name site -p 8081:80 mine")
    console.outside.soon("curl -fsS localhost:8081", "Server address")
    console.run("on 2 rm -f site")
    console.soon("ss -Htln src 127.0.0.1:8081", r"\A\Z")
    return "node-2 builds an image; its port answers on the user's machine, and is free afterwards"


def bears_the_faults_of_docker(console: Console) -> str:
    console.run("on 2 network create -d overlay --attachable kept")
    options = "--name store --network kept --restart always -v data:/data"
    console.run(f"on 2 run -d {options} redis redis-server --appendonly yes --appendfsync always")
    console.soon("on 2 exec store redis-cli set color red", "OK")
    for fault, repair in (
        ("kill", "start"),
        ("pause", "unpause"),
        (f"network disconnect {UNDERLAY}", f"network connect {UNDERLAY}"),
    ):
        console.outside.run(f"docker {fault} {HOST}-2")
        console.soon("on 1 node ls", "node-2 +Down")
        console.run(f"! {READ}")
        console.outside.run(f"docker {repair} {HOST}-2")
        console.soon(READ, "(?m)^red$")
    console.run("on 2 run -d --name site -p 8081:80 mine")
    console.outside.soon("curl -fsS localhost:8081", "Server address")
    console.outside.run("docker compose kill etcd-1")
    console.soon("on 2 network create -d overlay two")
    console.outside.soon(UP)  # after a pause, Docker says "unhealthy" until its next check
    return "docker kill, pause and network disconnect: node-2 is down, and returns; etcd-1 can be lost"


def keeps_hosts_that_change_addresses(console: Console) -> str:
    identities = console.run(IDENTITIES)
    before = {name: address_of(console, name) for name in (f"{HOST}-2", f"{HOST}-3")}
    order = " ".join(sorted(before, key=lambda name: -int(before[name].rpartition(".")[2])))
    console.outside.run(f"docker compose kill shoal; docker kill {order}; docker start {order}")
    after = {name: address_of(console, name) for name in before}
    console.expect(after != before, "Docker has changed their addresses", after)
    console.outside.soon(READ.replace("on 3", f"docker exec {HOST}-3 docker"), "(?m)^red$")
    console.outside.run(UP)
    console.expect(console.run(IDENTITIES) == identities, "the hosts are the same", identities)

    subnet = console.outside.run(
        f"docker network inspect -f '{{{{(index .IPAM.Config 0).Subnet}}}}' {UNDERLAY}"
    )
    _start_again_outside(console, subnet.strip())
    console.expect(console.run(IDENTITIES) == identities, "the hosts are the same", identities)
    console.soon(READ, "(?m)^red$")
    console.shows("on 2 run --rm mine cat /mark", "built")
    return "names, LAN addresses and data stay: in another order without the console, and in another subnet"


def grows_and_shrinks(console: Console) -> str:
    console.outside.run(f"{UP} --scale node=4")
    console.soon("on 4 run --rm --network kept redis redis-cli -h store get color", "(?m)^red$")
    console.outside.run(f"{UP}; docker kill {HOST}-3")
    console.soon("on 1 node ls", "node-3 +Down", "node-4 +Down")
    console.soon("on 1 network create -d overlay three")
    return "a fourth host joins; without it and node-3, the swarm still has its quorum"


def goes_away(console: Console) -> str:
    ours = "--quiet --filter label=com.docker.compose.project=shoal-cluster"
    console.outside.run("docker compose down --volumes")
    console.outside.shows(f"docker ps -a {ours}; docker volume ls {ours}; docker network ls {ours}", r"\A\Z")
    return "docker compose down --volumes: nothing is left"


SCENES = (
    comes_up,
    has_few_rights,
    is_watched,
    *story.ON_ONE_MACHINE,
    builds_and_publishes,
    refuses_strangers,
    bears_the_faults_of_docker,
    keeps_hosts_that_change_addresses,
    grows_and_shrinks,
    goes_away,
)
