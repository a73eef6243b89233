"""What passes live does not fail because of the guest, and a failure replays for another user."""

import json
import re
import shutil
import sys
import time

import pytest

import shoal
from shoal.system.machine.cache import cache_folder
from tests.shoal.engines.guest.certificates import certificate
from tests.support.spread_project import write_spread_project

pytestmark = [pytest.mark.long, pytest.mark.timeout(900)]


def write_project(folder, service, *commands):
    service = {"image": "host", "command": ["sleep", "99"], **service}
    (folder / "compose.yaml").write_text(json.dumps({"services": {"store": service}}))
    steps = [
        {"at": "0s", "do": "exec", "container": "store", "command": ["sh", "-ec", text]} for text in commands
    ]
    scenario = {"title": "It", "nodes": 1, "compose": "./compose.yaml", "timeline": steps}
    (folder / "it.yaml").write_text(json.dumps(scenario))


@pytest.mark.release
def test_common_settings_a_new_certificate_and_a_large_process_pass(sh):
    (sh.folder / "app/cert.pem").write_bytes(certificate(time.time(), time.time() + 3600))
    sysctls = {"tcp_syncookies": 0, "tcp_congestion_control": "bbr", "igmp_max_memberships": 50}
    service = {
        "volumes": ["./app:/app"],
        "image": "python",
        "cap_add": ["NET_ADMIN"],
        "init": True,
        "devices": ["/dev/net/tun:/dev/net/tun"],
        "sysctls": {f"net.ipv4.{name}": value for name, value in sysctls.items()},
        "ulimits": {"memlock": -1, "nofile": 262144, "nproc": 65535},
    }
    write_project(
        sh.folder,
        service,
        "openssl verify -CAfile /app/cert.pem /app/cert.pem",
        "cat /proc/self/io /proc/diskstats /proc/swaps /proc/sys/kernel/core_pattern",
        "ps aux; vmstat; ionice -c 3 true; test $(stat -f -c %d /) -gt 1000",
        "python -c 'from shoal.node.edge.fast_path.rules import ForwardingRuleManager as R; "
        "exit(R().limit or 0)'",
        "test $(/app/scatter) = whole",
    )
    assert sh.sim("it.yaml")["guest"]["forced"] == 0


@pytest.mark.parametrize(
    ("service", "command", "lacking"),
    [
        ({"sysctls": {"net.mptcp.enabled": 1}}, "true", "/proc/sys/net/mptcp/enabled"),
        pytest.param(
            {},
            "touch /f; fallocate --zero-range --length 4096 /f",
            "fallocate with mode 0x10",
            marks=pytest.mark.release,
        ),
        pytest.param(
            {"cap_add": ["NET_ADMIN"]},
            "ip link add wg0 type wireguard",
            "a type of network device",
            marks=pytest.mark.release,
        ),
        ({"cap_add": ["NET_ADMIN"]}, "iptables -A INPUT -m recent --set", "the iptables extension recent"),
    ],
)
def test_what_the_guest_lacks_leaves_a_run_undecided(sh, service, command, lacking):
    write_project(sh.folder, service, command)
    assert f"the guest kernel lacks {lacking}" in sh.sim("it.yaml", 3)["undecided"][0]


@pytest.mark.release
def test_a_container_changes_its_host_with_iptables_and_macvlan(sh):
    write_project(
        sh.folder,
        {"network_mode": "host", "cap_add": ["NET_ADMIN"]},
        "ip link add shim up link eth0 type macvlan mode bridge",
        "iptables -I DOCKER-USER -p tcp -m multiport --dports 80,81 -m conntrack --ctstate NEW -j REJECT",
    )
    assert not sh.sim("it.yaml")["undecided"]


@pytest.mark.release
def test_the_missing_internet_excuses_a_failure_unless_it_was_switched_off(sh, monkeypatch):
    write_project(sh.folder, {}, "getent hosts example.com")
    assert shoal.play(sh.folder / "it.yaml").verdict.word == "failed"
    monkeypatch.setattr("shoal.engines.guest.missing.has_internet", lambda: True)
    result = shoal.play(sh.folder / "it.yaml")
    assert result.verdict.word == "undecided"
    assert "the guest has no internet, and a container has asked for example.com" in result.undecided[0]


@pytest.mark.release
def test_a_project_keeps_its_names_and_shares_its_volumes_on_three_hosts(sh):
    assert "is shared storage" in str(sh.sim(write_spread_project(sh.folder))["notes"])


@pytest.mark.parametrize(
    "service",
    [{"volumes": ["./peer:/peer"]}, pytest.param({"image": "own", "build": "."}, marks=pytest.mark.release)],
)
def test_a_name_from_the_folder_stays_if_only_a_file_has_it(sh, service):
    (folder := sh.folder / "shop").mkdir()
    (folder / "peer").write_text("shop-store-1")
    (folder / "Dockerfile").write_text("FROM host\nCOPY peer /peer")
    write_project(folder, service, "getent hosts $(cat /peer)")
    assert sh.sim("shop/it.yaml")["passed"]


def test_the_probes_of_runtimes_excuse_no_failure(sh):
    commands = ["java NoSuchClass", "node -e 'throw 1'", "python3 -c 1/0", "/app/store", "cat /proc/nonsense"]
    commands.insert(0, "touch /f; fallocate -z -l 4096 /f 2>/dev/null || true")
    commands.append("cat /proc/sys/net/ipv4/tcp_tw_recycle")  # no Linux has it any more
    write_project(sh.folder, {"volumes": ["./app:/app"]}, *commands)
    result = sh.sim("it.yaml", 1)
    assert (len(result["failures"]), result["undecided"]) == (len(commands) - 1, [])


@pytest.mark.release
def test_a_build_keeps_its_python_and_group_0_its_rights(sh):
    (sh.folder / "image").mkdir()
    script = """RUN python -c 'import sys; print("#!" + sys.executable)' >/hello && chmod +x /hello"""
    (sh.folder / "image/Dockerfile").write_text(f"FROM python\n{script}\nRUN mkdir -m 775 /data")
    sh("install -m 664 /dev/null log")
    service = {"image": "own", "build": "./image", "volumes": ["./log:/log"], "user": "1000:0"}
    write_project(sh.folder, service, "echo >>/log; touch /data/new; test -e $(cut -c3- /hello)")
    assert sh.sim("it.yaml")["passed"]


COMPOSE = """
services:
  store:
    build: ./image
    command: [sleep, "99"]
    env_file: ./variables
    volumes: [./code:/code, ./not-yet:/logs, data:/data]
    secrets: [word]
volumes: {data: }
secrets: {word: {file: ./word}}
"""
SCENARIO = """
title: A failure
nodes: 1
compose: ./compose.yaml
containers: {tool: {on: node-1, image: python, files: ./code, command: [sleep, "99"]}}
timeline:
  - {at: 0s, do: exec, container: store, command: [stat, /Dockerfile, /code/check.py, /run/secrets/word]}
  - {at: 0s, do: exec, container: tool, command: [python, check.py]}
"""
FILES = {
    "it.yaml": SCENARIO,
    "compose.yaml": COMPOSE,
    "image/Dockerfile": "FROM alpine\nCOPY Dockerfile /\nRUN mkdir /made",
    "code/check.py": "import time, mine, pip\nexit(f'it has run: {time.time()} {mine} {pip}')",
    "library/mine.py": "",
    "variables": "A=1",
    "word": "secret",
}


def clone(sh, name):
    """A project with its own environment, in which its library is installed as pip does with --editable."""
    folder = sh.folder / name
    for path, text in FILES.items():
        (folder / path).parent.mkdir(parents=True, exist_ok=True)
        (folder / path).write_text(text)
    sh(f"{sys.executable} -m venv .venv", folder)
    (packages,) = folder.glob(".venv/lib/*/site-packages")
    (packages / "mine.pth").write_text(f"{folder}/library")
    (packages / "mine-1.dist-info").mkdir()
    origin = {"dir_info": {"editable": True}, "url": (folder / "library").as_uri()}
    (packages / "mine-1.dist-info/direct_url.json").write_text(json.dumps(origin))
    return folder


@pytest.mark.release
def test_a_failure_replays_later_in_another_clone_with_another_cache(sh):
    said = sh("fails shoal sim it.yaml --seed 1 --python .venv/bin/python", clone(sh, "ci"))
    assert "it has run" in said
    again = re.search("Play it again: (.*)", said)[1]
    shutil.rmtree(sh.folder / "ci")

    cache = sh.folder / "cache"
    (cache / "shoal/guest").mkdir(parents=True)
    for shared in cache_folder().glob("*"):  # downloads and the kernel would take minutes
        if shared.name not in ("guest", "images", "layers"):
            (cache / "shoal" / shared.name).symlink_to(shared)
    for kernel in cache_folder().glob("guest/kernel-*"):
        (cache / "shoal/guest" / kernel.name).symlink_to(kernel)
    sh.environment |= {"XDG_CACHE_HOME": str(cache), "SHOAL_NODE_LAYER_STORE": str(cache / "layers")}
    hers = clone(sh, "her home/checkout")
    sh("chmod -R g+w .", hers)
    said = sh(f"umask 002; fails {again}", hers)
    assert "the replay was identical" in said
    assert "no replay" not in said

    shutil.rmtree(cache / "shoal/guest/inputs")
    (hers / "code/check.py").write_text("")
    assert "What has changed: the file code/check.py\n" in sh(f"fails {again}", hers) + "\n"
