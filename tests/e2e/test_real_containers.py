"""What real programs in containers can do, by the docker CLI. Each part has a section of its own."""

import json
import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from shoal.cluster.record import Cluster, require_running_cluster
from tests.e2e.conftest import Docker
from tests.support.session import need_command
from tests.support.waiting import wait_until

# -- rights and limits ------------------------------------------------------------------------------


def says(docker: Docker, script: str, *options: str) -> str:
    """What a shell script prints in a new container with these options."""
    done = docker("node-1", "run", "--rm", *options, "host", "sh", "-c", script)
    assert done.code == 0, done.err
    return done.out


def status(docker: Docker, *options: str) -> dict[str, str]:
    """What the kernel says of the rights of a program."""
    lines = says(docker, "cat /proc/self/status", *options).splitlines()
    return {name: value.strip() for name, _, value in (line.partition(":") for line in lines)}


def test_a_container_has_the_rights_of_the_engines_containers(real: Docker) -> None:
    own = status(real)
    assert (own["CapEff"], own["Seccomp"], own["NoNewPrivs"]) == ("00000000a80425fb", "2", "0")
    assert says(real, "unshare -U true 2>&1 || echo no").endswith("not permitted\nno\n")
    assert says(real, "wc -c </proc/keys; echo x >/proc/sys/kernel/hostname || echo no") == "0\nno\n"
    less = status(real, "--cap-drop", "ALL", "--cap-add", "net_raw", "--security-opt", "no-new-privileges")
    assert (less["CapEff"], less["NoNewPrivs"]) == ("0000000000002000", "1")
    unconfined = status(real, "--security-opt", "seccomp=unconfined")["Seccomp"]
    assert f"Seccomp:\t{unconfined}\n" in Path("/proc/self/status").read_text(), "only what we inherit"
    refused = real("node-1", "run", "--cap-add", "FOO", "host", "true")
    assert 'invalid CapAdd: unknown capability: "CAP_FOO"' in refused.err


def test_privileged_containers_mount_unless_they_are_those_of_root(real: Docker) -> None:
    done = real("node-1", "run", "--rm", "--privileged", "host", "mount", "-t", "tmpfs", "x", "/mnt")
    if os.geteuid() == 0:
        assert "does not get the capability SYS_ADMIN" in done.err
        assert "permission denied" in done.err
    else:
        assert done.code == 0, done.err


@pytest.mark.long
@pytest.mark.usefixtures("iputils_ping")
def test_limits_and_settings_reach_the_program(real: Docker, further_ids: None) -> None:
    options = ("--ulimit", "nofile=100:200", "--shm-size", "8m", "--sysctl", "net.core.somaxconn=77")
    script = "ulimit -n; ulimit -Hn; df --output=size /dev/shm | tail -1; cat /proc/sys/net/core/somaxconn"
    assert says(real, script, *options).split() == ["100", "200", "8192", "77"]
    assert says(real, "touch /x 2>&1 || id", "--read-only", "--user", "7:8", "--group-add", "9").endswith(
        "Read-only file system\nuid=7 gid=8 groups=8,9\n"
    )
    assert " 0% packet loss" in says(real, "ping -qc 1 127.0.0.1", "--user", "7:8"), "without a capability"
    names = says(real, "hostname; hostname -f", "--hostname", "db", "--domainname", "example.com")
    assert names == "db\ndb.example.com\n"


@pytest.mark.long
def test_init_is_process_1_and_passes_signals_on(real: Docker) -> None:
    need_command("catatonit", "catatonit")
    real("node-1", "run", "-d", "--init", "--name", "e2e-init", "host", "sleep", "1000")
    assert real("node-1", "exec", "e2e-init", "pgrep", "-x", "sleep").out != "1\n"
    assert real("node-1", "stop", "-t", "15", "e2e-init").code == 0
    code = real("node-1", "inspect", "-f", "{{.State.ExitCode}} {{.HostConfig.Init}}", "e2e-init").out
    assert code == "143 true\n", "without an init, sleep takes no notice of SIGTERM"
    real("node-1", "rm", "e2e-init")


@pytest.mark.long
def test_containers_can_share_their_processes(real: Docker) -> None:
    need_command("ps", "procps")
    real("node-1", "run", "-d", "--name", "e2e-shown", "host", "sleep", "1000")
    assert "sleep 1000" in says(real, "ps ax", "--pid", "container:e2e-shown")
    real("node-1", "rm", "-f", "e2e-shown")


def test_devices_are_refused_in_words(real: Docker) -> None:
    refused = real("node-1", "run", "--rm", "--gpus", "all", "host", "true")
    assert 'could not select device driver "" with capabilities: [[gpu]]' in refused.err
    refused = real("node-1", "run", "--rm", "--device", "/dev/mem", "host", "true")
    assert "cannot give /dev/mem to a container" in refused.err


@pytest.mark.long
def test_a_fork_bomb_leaves_the_others_working(real: Docker) -> None:
    real("node-1", "run", "-d", "--name", "e2e-calm", "host", "sleep", "1000")
    bomb = "for n in {1..1000}; do sleep 1000 & done; wait"  # it ends also if no limit holds
    real("node-1", "run", "-d", "--name", "e2e-bomb", "--pids-limit", "100", "host", "bash", "-c", bomb)
    wait_until(lambda: "fork" in real("node-1", "logs", "e2e-bomb").err)
    assert real("node-1", "exec", "e2e-calm", "sh", "-c", "echo $(echo works)").out == "works\n"
    assert says(real, "echo $(echo too)") == "too\n"
    assert real("node-1", "rm", "-f", "e2e-bomb", "e2e-calm").code == 0


@pytest.mark.long
def test_inspect_shows_what_is_left_of_the_options(real: Docker) -> None:
    done = real(
        "node-1", "create", "--name", "e2e-left", "-m", "100m", "--cap-add", "CAP_NET_ADMIN", "host", "true"
    )
    host = json.loads(real("node-1", "inspect", "e2e-left").out)[0]["HostConfig"]
    info = json.loads(real("node-1", "info", "-f", "{{json .}}").out)
    assert (host["Memory"] > 0) == info["MemoryLimit"] == ("Limitation discarded" not in done.err)
    assert host["CapAdd"] == ["CAP_NET_ADMIN"]
    changed = real("node-1", "update", "--memory", "50m", "--memory-swap", "100m", "e2e-left")
    assert ("Limitation discarded" in changed.out + changed.err) != info["MemoryLimit"]
    real("node-1", "rm", "e2e-left")


# -- users ------------------------------------------------------------------------------------------


def test_a_container_has_users_of_its_own(real: Docker, further_ids: None) -> None:
    script = "touch /x && chown 33:44 /x && stat -c %u:%g /x && su -s /bin/sh nobody -c 'id -u'"
    done = real("node-1", "run", "--rm", "host", "sh", "-c", script)
    assert done.out == "33:44\n65534\n"


# -- what runs, and how it ends ---------------------------------------------------------------------


@pytest.mark.long
def test_tcpdump_writes_what_it_sees(real: Docker, further_ids: None) -> None:
    need_command("tcpdump", "tcpdump")
    script = """tcpdump -ni lo -c 1 -w /root/x icmp & while kill -0 $!; do ping -c 1 127.0.0.1; done
        tcpdump -nr /root/x"""
    done = real("node-1", "run", "--rm", "nicolaka/netshoot", "sh", "-c", script)
    assert "ICMP echo request" in done.out, done.err


@pytest.mark.long
def test_stats_and_top_tell_what_programs_use(real: Docker) -> None:
    real("node-1", "run", "-d", "--name", "e2e-busy", "host", "sh", "-c", "while :; do :; done")
    shown = real("node-1", "stats", "--no-stream", "--format", "{{.CPUPerc}} {{.MemUsage}}", "e2e-busy").out
    assert float(shown.partition("%")[0]) > 0
    assert " 0B /" not in shown
    top = real("node-1", "top", "e2e-busy", "-o", "pid,comm").out.splitlines()
    assert [line.split()[1] for line in top] == ["COMMAND", "sh"]
    assert real("node-1", "top", "e2e-busy", "aux").out.startswith("USER")
    real("node-1", "kill", "e2e-busy")
    assert real("node-1", "inspect", "-f", "{{.State.Status}} {{.State.ExitCode}}", "e2e-busy").out == (
        "exited 137\n"
    )
    real("node-1", "rm", "e2e-busy")


@pytest.mark.long
def test_commands_that_cannot_run_say_why(real: Docker) -> None:
    real("node-1", "run", "-d", "--name", "e2e-main", "host", "sleep", "1000")
    for command, code, reason in (
        ("nowhere", 127, "executable file not found in $PATH"),
        ("/bin/nowhere", 127, "stat /bin/nowhere: no such file or directory"),
        ("/etc", 126, "is a directory"),
        ("/etc/passwd", 126, "permission denied"),
    ):
        done = real("node-1", "exec", "e2e-main", command)
        assert (done.code, reason in done.out + done.err) == (code, True), done
        done = real("node-1", "run", "--rm", "host", command)
        assert (done.code, reason in done.err) == (code, True), done
    for folder, reason in (("/nowhere", "no such file or directory"), ("/etc/passwd", "not a directory")):
        done = real("node-1", "exec", "-w", folder, "e2e-main", "true")
        assert (done.code, f'chdir to cwd ("{folder}") set in config.json failed: {reason}' in done.out) == (
            127,
            True,
        ), done
    refused = real("node-1", "run", "--rm", "-w", "/etc/passwd", "host", "true")
    assert "Cannot mkdir: /etc/passwd is not a directory" in refused.err
    real("node-1", "rm", "-f", "e2e-main")


@pytest.mark.long
def test_files_go_into_a_volume_before_the_first_start(real: Docker, tmp_path: Path) -> None:
    (tmp_path / "words").write_text("hello\n")
    real("node-1", "create", "--name", "e2e-early", "-v", "/data/new", "host", "cat", "/data/new/words")
    assert real("node-1", "cp", str(tmp_path / "words"), "e2e-early:/data/new/").code == 0
    assert real("node-1", "start", "-a", "e2e-early").out == "hello\n"
    real("node-1", "rm", "-v", "e2e-early")


@pytest.mark.long
@pytest.mark.parametrize("terminal", [(), ("-t",)])
def test_pids_are_those_of_the_machine(real: Docker, terminal: tuple[str, ...]) -> None:
    many = "for n in $(seq 70); do sleep 4321 & done; exec sleep 4322"  # more than one message has pidfds
    real("node-1", "run", "-d", *terminal, "--name", "e2e-pids", "host", "sh", "-c", many)

    def commands() -> dict[str, bytes]:
        pids = real("node-1", "top", "e2e-pids", "-o", "pid").out.split()[1:]
        return {pid: Path(f"/proc/{pid}/cmdline").read_bytes() for pid in pids}

    wait_until(lambda: "seq" not in real("node-1", "top", "e2e-pids").out)
    main = real("node-1", "inspect", "-f", "{{.State.Pid}}", "e2e-pids").out.strip()
    assert commands()[main] == b"sleep\x004322\x00"
    assert sum(b"4321" in command for command in commands().values()) == 70
    real("node-1", "rm", "-f", "e2e-pids")


@pytest.mark.long
def test_a_container_can_see_all_programs_of_its_host(real: Docker) -> None:
    real("node-1", "run", "-d", "--name", "e2e-seen", "host", "sleep", "1234")
    assert "sleep 1234" in says(real, "ps ax", "--pid", "host")
    says(real, "sleep 777 >/dev/null 2>&1 &", "--pid", "host")
    assert "sleep 777" not in says(real, "ps ax", "--pid", "host"), "what a container leaves behind ends"
    real("node-1", "rm", "-f", "e2e-seen")


def test_containers_of_root_see_no_file_of_the_machine(real: Docker, needs_root: None) -> None:
    """Process 1 of the simulated host sees them."""
    options = ("--name", "e2e-curious", "--pid", "host", "--privileged")
    real("node-1", "run", "-d", *options, "host", "sleep", "1000")
    for rights in ((), ("--privileged",)):
        seen = real("node-1", "exec", *rights, "e2e-curious", "ls", "/proc/1/root/")
        assert (seen.out, "Permission denied" in seen.err) == ("", True)
    real("node-1", "rm", "-f", "e2e-curious")


@pytest.mark.long
def test_whatever_a_container_does_with_its_files_others_go_on(real: Docker, tmp_path: Path) -> None:
    real("node-1", "run", "-d", "--name", "e2e-odd", "host", "sleep", "1000")
    deep = "for i in $(seq 1500); do mkdir d; cd -P d; done"
    assert inside(real, "e2e-odd", f"rm /etc/passwd; mkfifo /etc/passwd; ln -s /etc /link; {deep}") == ""
    assert real("node-1", "exec", "e2e-odd", "echo", "works").out == "works\n"
    assert real("node-1", "cp", "e2e-odd:/etc/hosts", str(tmp_path)).code == 0
    assert real("node-1", "cp", "e2e-odd:/link", str(tmp_path)).code == 0
    assert real("node-1", "cp", str(tmp_path / "hosts"), "e2e-odd:/etc/passwd").code == 0
    assert "localhost" in inside(real, "e2e-odd", "cat /etc/passwd")
    assert real("node-1", "ps", "--size").code == 0
    assert real("node-1", "exec", "e2e-odd", "echo", "works").out == "works\n"
    real("node-1", "rm", "-f", "e2e-odd")


def test_a_start_that_fails_leaves_no_files(real: Docker, cluster: Cluster) -> None:
    folder = require_running_cluster(cluster.name).node_by_name("node-1").config.directory / "containers"
    before = {*folder.iterdir()}
    assert "unable to find user" in real("node-1", "run", "--rm", "--user", "nobody-here", "host", "true").err
    wait_until(lambda: {*folder.iterdir()} <= before, why="the files of the container are left")


@pytest.mark.long
def test_a_health_check_may_say_much(real: Docker) -> None:
    check = ("--health-cmd", "seq 100000", "--health-interval", "100ms", "--health-timeout", "5s")
    real("node-1", "run", "-d", "--name", "e2e-wordy", *check, "host", "sleep", "1000")
    shown = ("inspect", "-f", "{{.State.Health.Status}}", "e2e-wordy")
    wait_until(lambda: real("node-1", *shown).out != "starting\n")
    assert real("node-1", *shown).out == "healthy\n"
    real("node-1", "rm", "-f", "e2e-wordy")


@pytest.mark.long
def test_many_changed_files_are_listed(real: Docker) -> None:
    script = "mkdir /many; cd /many; seq -f 'a-file-with-quite-a-long-name-%g' 5000 | xargs touch"
    assert real("node-1", "run", "--name", "e2e-many", "host", "sh", "-c", script).code == 0
    assert len(real("node-1", "diff", "e2e-many").out.splitlines()) == 5001
    real("node-1", "rm", "e2e-many")


@pytest.mark.long
def test_diff_lists_changes_of_content_and_mode_but_no_file_that_was_only_opened(real: Docker) -> None:
    script = ": >>/etc/group; echo >>/etc/passwd; chmod 700 /home"
    assert real("node-1", "run", "--name", "e2e-opened", "host", "sh", "-c", script).code == 0
    assert real("node-1", "diff", "e2e-opened").out == "C /etc\nC /etc/passwd\nC /home\n"
    real("node-1", "rm", "e2e-opened")


# -- containers that change their network -----------------------------------------------------------


@pytest.fixture
def router(real: Docker) -> Iterator[Docker]:
    """A container "e2e-r" in two networks, and one in each: "e2e-a" and "e2e-b"."""
    real("node-1", "network", "create", "--subnet", "10.71.0.0/24", "e2e-left")
    real("node-1", "network", "create", "--subnet", "10.72.0.0/24", "e2e-right")
    for name, network, address in (
        ("e2e-r", "e2e-left", "10.71.0.20"),
        ("e2e-a", "e2e-left", "10.71.0.10"),
        ("e2e-b", "e2e-right", "10.72.0.10"),
    ):
        place = ("--network", network, "--ip", address)
        real("node-1", "run", "-d", "--name", name, "--cap-add", "NET_ADMIN", *place, "host", "sleep", "1000")
    real("node-1", "network", "connect", "--ip", "10.72.0.20", "e2e-right", "e2e-r")
    yield real
    real("node-1", "rm", "-f", "e2e-r", "e2e-a", "e2e-b")
    real("node-1", "network", "rm", "e2e-left", "e2e-right")


def inside(docker: Docker, container: str, command: str) -> str:
    """Run a shell command in a container; returns its output, also of a failure."""
    done = docker("node-1", "exec", container, "sh", "-c", command)
    return done.out + done.err


@pytest.mark.long
@pytest.mark.usefixtures("iputils_ping")
def test_a_container_routes_and_filters_for_others(router: Docker) -> None:
    inside(router, "e2e-a", "ip route add 10.72.0.0/24 via 10.71.0.20")
    inside(router, "e2e-b", "ip route add 10.71.0.0/24 via 10.72.0.20")
    ping = "ping -c 1 -W 1 10.72.0.10"
    assert "ttl=63" in inside(router, "e2e-a", ping)
    chain = "add chain ip guard forward { type filter hook forward priority 0; }"
    rule = "add rule ip guard forward icmp type echo-request drop"
    assert inside(router, "e2e-r", f"nft 'add table ip guard; {chain}; {rule}'") == ""
    assert "100% packet loss" in inside(router, "e2e-a", ping)
    inside(router, "e2e-r", "nft delete table ip guard")
    assert "ttl=63" in inside(router, "e2e-a", ping)
    inside(router, "e2e-r", "echo 0 >/proc/sys/net/ipv4/ip_forward")
    assert "100% packet loss" in inside(router, "e2e-a", ping)


@pytest.mark.long
def test_a_container_starts_again_while_another_one_uses_its_network(real: Docker) -> None:
    run = ("node-1", "run", "-d", "--name")
    real(*run, "e2e-owner", "host", "sleep", "1000")
    real(*run, "e2e-guest", "--network", "container:e2e-owner", "host", "sleep", "1000")
    addresses = "hostname -I"
    old = inside(real, "e2e-guest", addresses)
    assert real("node-1", "stop", "-t", "0", "e2e-owner").code == 0
    assert inside(real, "e2e-guest", addresses).strip() == "", "the network has left the guest, too"
    again = real("node-1", "start", "e2e-owner")
    assert again.code == 0, again.err
    assert inside(real, "e2e-owner", addresses) == old
    assert inside(real, "e2e-guest", addresses).strip() == ""
    assert real("node-1", "restart", "-t", "0", "e2e-guest").code == 0
    assert inside(real, "e2e-guest", addresses) == old
    real("node-1", "rm", "-f", "e2e-guest", "e2e-owner")


@pytest.mark.long
def test_a_link_that_goes_leaves_the_hosts_file(real: Docker) -> None:
    run = ("node-1", "run", "-d", "--name")
    real(*run, "e2e-store", "host", "sleep", "1000")
    real(*run, "e2e-client", "--link", "e2e-store:store", "host", "sleep", "1000")
    assert "\tstore " in inside(real, "e2e-client", "cat /etc/hosts")
    assert real("node-1", "rm", "--link", "e2e-client/store").code == 0
    assert "\tstore " not in inside(real, "e2e-client", "cat /etc/hosts")
    real("node-1", "rm", "-f", "e2e-client", "e2e-store")


ANNOUNCE = """\
import socket, struct
eth0 = socket.socket(socket.AF_PACKET, socket.SOCK_RAW)
eth0.bind(("eth0", 0))
mac, address = eth0.getsockname()[4], socket.inet_aton("10.71.0.100")
packet = struct.pack("!HHBBH6s4s6s4s", 1, 0x800, 6, 4, 1, mac, address, bytes(6), address)
eth0.send(b"\\xff" * 6 + mac + b"\\x08\\x06" + packet)
"""
"""Tells all neighbours who has the address now (a gratuitous ARP, as keepalived sends it)."""


@pytest.mark.long
@pytest.mark.usefixtures("iputils_ping")
def test_an_address_moves_from_one_container_to_another(router: Docker) -> None:
    router("node-1", "run", "-d", "--name", "e2e-c", "--network", "e2e-left", "host", "sleep", "1000")
    for owner in ("e2e-a", "e2e-r"):
        inside(router, owner, "ip address add 10.71.0.100/32 dev eth0")
        assert router("node-1", "exec", "-i", owner, "python3", "-", stdin=ANNOUNCE.encode()).code == 0
        mac = inside(router, owner, "cat /sys/class/net/eth0/address").strip()
        seen = inside(router, "e2e-c", "ping -qc 1 -W 1 10.71.0.100; ip neigh show 10.71.0.100")
        assert " 0% packet loss" in seen
        assert mac in seen.splitlines()[-1]
        inside(router, owner, "ip address delete 10.71.0.100/32 dev eth0")
    router("node-1", "rm", "-f", "e2e-c")
