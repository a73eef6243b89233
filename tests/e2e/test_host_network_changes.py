"""A real container with `--network host` and NET_ADMIN changes its host, as on Docker."""

import json
import tempfile
from pathlib import Path

import pytest

from tests.node.images.terminal import Terminal
from tests.support.session import need_command
from tests.support.waiting import TIMEOUT_S

pytestmark = [pytest.mark.long, pytest.mark.timeout(300)]

ONE, TWO, THREE = "192.168.65.2", "192.168.65.3", "192.168.65.4"
ADMIN = "--network host --cap-add NET_ADMIN"
WORDS = f"""
admin() {{ docker exec admin "$@"; }}
page() {{ on node-2 exec client sh -c "timeout ${{2:-1}} wget -qO- http://$1/hostname; exit \\$?"; }}
pings() {{ docker exec "$1" ping -c 1 -W 1 "$2"; }}
soon() {{
  local end=$((SECONDS + {TIMEOUT_S:.0f}))
  until "$@"; do ((SECONDS < end)) || return 1; sleep 0.2; done
}}
"""
SET_UP = f"""
docker network create -d overlay --attachable --subnet 10.77.0.0/24 over
docker run -d --name near --network over alpine sleep 999
on node-2 run -d --name far --network over --ip 10.77.0.20 alpine sleep 999
docker run -d --name web -p 18432:80 alpine httpd -f -h /etc
on node-2 run -d --name client alpine sleep 999
soon pings near 10.77.0.20
docker run -d --name admin {ADMIN} host sleep 999
"""


@pytest.fixture(scope="module")
def cluster(docker_cli, crun):
    need_command("nft", "nftables")
    with tempfile.TemporaryDirectory(prefix="shoal-") as name:  # a short path, for sockets lie in it
        terminal = Terminal(Path(name))
        terminal("shoal up -d --nodes 3 --no-broker")
        try:
            if refusal := terminal('said=$(docker run --rm host true 2>&1) || echo "$said"'):
                pytest.skip(refusal)
            terminal(WORDS + SET_UP)
            yield terminal
        finally:
            terminal("shoal down")


@pytest.fixture
def shell(cluster):
    yield lambda script: cluster(WORDS + script)
    cluster("docker exec admin nft 'add table ip t; delete table ip t'")


def rule(hook, text, priority=0):
    chain = f"add chain ip t {hook} {{ type filter hook {hook} priority {priority}; }}"
    return f"admin nft 'add table ip t; {chain}; add rule ip t {hook} {text}'"


def nodes(shell):
    return json.loads(shell("shoal status --json"))["nodes"]


def test_an_address_outlives_its_container_and_serves_published_ports(shell):
    shell(f"docker run --rm {ADMIN} alpine ip address add 192.168.65.200/24 dev eth0")
    shell("soon page 192.168.65.200:18432")
    assert "192.168.65.200" in shell("docker run --rm --network host --runtime simulated alpine ip address")
    shell("admin ip address del 192.168.65.200/24 dev eth0; fails page 192.168.65.200:18432")


PAGE, OVERLAY = f"page {ONE}:18432", "pings near 10.77.0.20"
CUTS = [
    (rule("input", "udp dport 4789 drop"), OVERLAY, PAGE),
    (rule("forward", "tcp dport 80 drop"), PAGE, OVERLAY),
    (rule("output", f"ip daddr {TWO} udp dport 4789 reject"), OVERLAY, PAGE),
    (rule("prerouting", "tcp dport 18432 drop", -300), PAGE, OVERLAY),
    (rule("forward", f"ip saddr 172.17.0.2 ip daddr {THREE} drop"), f"pings web {THREE}", f"pings web {TWO}"),
    (
        rule("input", "tcp dport 18432 drop"),
        f"docker exec web sh -c 'timeout 1 wget -O- {ONE}:18432/hosts; exit $?'",
        PAGE,
    ),
]


@pytest.mark.parametrize(
    ("command", "cut", "spared"),
    CUTS,
)
def test_a_rule_cuts_what_it_cuts_on_docker(shell, command, cut, spared):
    shell(f"soon {cut}; {command}; fails {cut}; soon {spared}; admin nft delete table ip t; soon {cut}")


def test_docker_user_sees_the_published_port_and_can_reject(shell):
    need_command("iptables", "iptables")
    shell("admin iptables -I DOCKER-USER -p tcp -m conntrack --ctorigdstport 18432 -j REJECT")
    assert "refused" in shell(f"fails {PAGE} 20; admin iptables -F DOCKER-USER")
    shell(f"admin iptables -A FORWARD -j DROP; soon {PAGE}; admin iptables -D FORWARD -j DROP")


def test_the_rules_of_docker_still_hold(shell):
    shell(
        "docker network create --internal inner; docker run -d --name inner --network inner alpine sleep 999"
    )
    shell(f"docker exec web ping -c 1 -W 20 -s 4000 {TWO}; fails pings near 172.17.0.2")
    shell(
        "soon pings admin $(docker exec inner hostname -i); fails pings web $(docker exec inner hostname -i)"
    )
    shell("docker rm -f inner; docker network rm inner")


def test_a_floating_address_serves_the_routing_mesh(shell):
    shell(
        "docker service create -d --name mesh -p 18433:80 --constraint node.hostname==node-3 "
        "alpine httpd -f -h /etc"
    )
    shell("admin ip address add 192.168.65.201/32 dev eth0; soon page 192.168.65.201:18433")
    shell(
        "docker exec near wget -O- 192.168.65.201:18433/hosts; admin curl -sfm 20 192.168.65.201:18433/hosts"
    )
    shell("docker service rm mesh")


def test_a_macvlan_device_reaches_the_containers_of_its_host(shell):
    shell("""
        docker network create -d macvlan -o parent=eth0 --subnet 192.168.65.0/24 mac
        docker run -d --name mac --network mac --ip 192.168.65.130 alpine sleep 999
        fails pings admin 192.168.65.130
        admin ip link add shim up link eth0 type macvlan mode bridge
        admin ip address add 192.168.65.129/32 dev shim
        admin ip route add 192.168.65.130 dev shim
        soon pings mac 192.168.65.129; soon pings admin 192.168.65.130
        admin ip link delete shim; docker rm -f mac; docker network rm mac
    """)


OSPF = "from socket import *; s = socket(AF_INET, SOCK_RAW, 89); "
SPEAK = OSPF + "import time\nwhile True: s.sendto(b'hello', ('224.0.0.5', 0)); time.sleep(0.1)"
LISTEN = OSPF + (
    "s.setsockopt(0, IP_ADD_MEMBERSHIP, inet_aton('224.0.0.5') + bytes(4)); s.settimeout(1); s.recv(99)"
)


def test_any_protocol_passes_by_multicast_unless_a_fault_cuts_it(shell):
    listen = f'admin python3 -c "{LISTEN}"'
    shell(f'on node-2 run -d --name speaker --network host host python3 -c "{SPEAK}"; soon {listen}')
    shell(f'soon on node-3 run --rm --network host host python3 -c "{LISTEN}"')
    for fault in ("partition node-2", "loss 100% --container admin"):
        shell(f"shoal chaos {fault}; fails {listen}; shoal chaos heal; soon {listen}")
    shell("on node-2 rm -f speaker")


def test_a_worker_whose_managers_block_it_is_down_until_the_rule_goes(shell):
    state = "is() { docker node inspect -f '{{.Status.State}}' $1 | grep -x $2; }; "
    shell("docker node demote node-2 node-3")
    shell(state + rule("input", f"ip saddr {THREE} drop") + "; soon is node-3 down; is node-2 ready")
    shell(state + "admin nft delete table ip t; soon is node-3 ready")


def test_closing_the_gossip_port_ends_far_names_and_keeps_the_store(shell):
    shell(rule("input", "meta l4proto { tcp, udp } th dport 7946 drop"))
    shell("soon fails docker exec near nslookup -type=a far.")
    assert {node["store"] for node in nodes(shell)} == {"connected"}
    shell("admin nft delete table ip t; soon pings near far")


def test_a_change_without_effect_is_named_and_all_ends_with_a_reboot(cluster, shell):
    assert [node["ineffective_changes"] for node in nodes(shell)] == [[], [], []]
    change = "ip address add 192.168.65.202/24 dev eth0; ip link set docker_gwbridge mtu 1400"
    named = "the new MAC address or MTU of docker_gwbridge does not work as on Docker"
    assert f"shoal: {named}" in shell(f"on node-3 run --rm {ADMIN} alpine sh -c '{change}'")
    assert f"on node-3, {named}" in shell("shoal status")
    steps = [{"at": "0s", "do": "expect", "converged": True, "within": "1m"}]
    (cluster.folder / "run.yaml").write_text(json.dumps({"title": "nothing", "timeline": steps}))
    result = json.loads(shell("fails shoal play run.yaml --name default --json 2>/dev/null"))
    assert any(named in reason for reason in result["undecided"])
    show = "on node-3 run --rm --network host alpine ip address"
    assert "192.168.65.202" in shell(show)
    assert "192.168.65.202" not in shell(f"shoal restart node-3; {show}")
    assert named not in shell("shoal status")


def test_a_run_remembers_a_change_without_effect_if_its_host_is_killed_at_once(cluster, shell):
    admin = {"image": "alpine", "command": "sleep 999", "network_mode": "host", "cap_add": ["NET_ADMIN"]}
    admin["restart"] = "always"
    (cluster.folder / "compose.yaml").write_text(json.dumps({"services": {"changer": admin}}))
    change = ["ip", "link", "set", "eth0", "mtu", "1400"]
    steps = [
        {"at": "0s", "do": "exec", "container": "changer", "command": change, "blocks": True},
        {"at": "0s", "do": "kill", "node": "node-3", "for": "1s"},
    ]
    run = {"title": "killed", "compose": "./compose.yaml", "place": {"changer": "node-3"}, "timeline": steps}
    (cluster.folder / "run.yaml").write_text(json.dumps(run))
    result = json.loads(shell("fails shoal play run.yaml --name default --json 2>/dev/null"))
    assert len(result["undecided"]) == 1, "\n".join(result["undecided"])
    assert "on node-3, the new MAC address or MTU" in result["undecided"][0]


def test_a_rule_that_spares_the_real_machine_is_named(cluster):
    fetch = f"curl -fsS --noproxy '*' {nodes(cluster)[2]['underlay_address']}:18433/hostname"
    words = f'{WORDS}admin() {{ on node-3 run --rm {ADMIN} host "$@"; }}\n'
    cluster("on node-3 run -d --network host alpine httpd -f -p 18433 -h /etc")
    cluster(f"{words}{rule('input', 'udp dport 4789 drop')}; soon {fetch}")
    assert "your own machine" not in str(nodes(cluster)[2])
    cluster(f"{words}{rule('input', 'iifname eth0 tcp dport 18433 drop')}; {fetch}")
    assert "your own machine reaches programs of the host network without passing it" in str(
        nodes(cluster)[2]
    )
