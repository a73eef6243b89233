"""`shoal up --simulated`, with the real docker command."""

import json
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.terminal import Type, terminal

BUILD = """
docker network create -d overlay --attachable app
docker run -d --name web --network app nginx
eval "$(shoal env node-2)"
docker run -d --name probe --network app alpine sleep infinity
"""


@pytest.fixture
def type_in(tmp_path: Path, docker_cli: str) -> Iterator[Type]:
    with terminal(tmp_path) as plain:
        plain("shoal up -d --simulated --seed 7")
        yield lambda commands: plain(f'eval "$(shoal env node-1)"\n{commands}')


@pytest.mark.long
def test_the_same_seed_gives_the_same_ids_and_times(type_in: Type) -> None:
    story = f"{BUILD} docker exec probe ping -c 2 web; docker inspect probe; shoal wait 1s"
    first = type_in(story)
    assert "2 packets received" in first
    type_in("shoal down; shoal up -d --simulated --seed 7")
    assert type_in(story) == first
    type_in("shoal down; shoal up -d --simulated --seed 8")
    assert type_in(story).split()[0] != first.split()[0]


@pytest.mark.long
def test_time_passes_only_while_somebody_waits(type_in: Type) -> None:
    type_in("docker run -d --name clock alpine sh -c 'while true; do echo tick; sleep 1; done'")
    now = "docker info -f {{.SystemTime}}"
    assert type_in(now) == type_in(f"shoal status >/dev/null 2>&1; {now}")
    assert type_in("shoal wait 90s; docker logs clock").count("tick") == 91
    type_in("docker stop -t 100 clock")
    assert type_in(now).startswith("2026-01-01T00:03:1")


@pytest.mark.long
def test_streams_work_for_several_clients_at_a_time(type_in: Type) -> None:
    said = type_in("""
        docker run -d --name box alpine sh -c 'sleep 1; echo one; nc -l -p 7; echo three' >/dev/null
        docker logs -f box >followed &
        head -c 1000000 /dev/zero | docker exec -i box cat | wc -c
        docker run --rm alpine sh -c 'sleep 1; echo two | nc 172.17.0.2 7; exit 3' || echo "code $?"
        wait; cat followed
    """)
    assert said == "1000000\ncode 3\none\ntwo\nthree\n"


@pytest.mark.long
def test_the_docker_command_can_wait_for_a_service(type_in: Type) -> None:
    slow = "--health-cmd true --health-interval 3s --update-monitor 1s"
    assert "converged" in type_in(f"docker service create --name web --replicas 2 {slow} nginx")


@pytest.mark.long
def test_a_rewind_brings_back_files_faults_hosts_and_time(type_in: Type) -> None:
    type_in(f"{BUILD} shoal chaos loss 50% --for 1m; shoal kill node-3; shoal pause node-2")
    type_in("docker exec web touch /kept; shoal wait 2s; shoal save")
    look = "shoal status; shoal chaos list; docker inspect web; docker diff web; shoal logs"
    before = type_in(look)
    assert all(word in before for word in ("paused", "dead", "50% of packets are lost", "/kept"))
    type_in("docker rm -f web; shoal resume node-2; shoal restart node-3; shoal chaos heal; shoal save later")
    type_in("shoal rewind saved")
    assert type_in(look).splitlines() == [
        line for line in before.splitlines() if "fault.injected" not in line
    ]
    assert type_in("shoal rewind; shoal status").count("ready") == 3
    assert "choose from start, saved, later" in type_in("! shoal rewind nothing")


@pytest.mark.long
def test_trace_and_capture_see_its_packets(type_in: Type, tshark: str) -> None:
    said = type_in(f"""{BUILD}
        shoal trace node-2/probe web
        shoal capture node-2 --count 6 -w ping.pcapng 2>/dev/null &
        while kill -0 $! 2>/dev/null; do docker exec probe ping -c 1 web >/dev/null; done
        tshark -r ping.pcapng -Y vxlan
    """)
    assert "VNI 4097" in said
    assert "Echo (ping) request" in said


@pytest.mark.long
def test_what_needs_the_real_machine_names_a_way(type_in: Type) -> None:
    warning = type_in("docker run -d -p 8080:80 nginx").splitlines()[0]
    assert "your browser does not reach port 8080" in warning
    assert "Server name" in type_in(warning.partition("Ask from a host: ")[2])
    type_in("docker network create --ipv6 -o com.docker.network.enable_ipv4=false six")
    for options in ("--network six -p 8083:80", "-p '[::]:8084:80'", "-p '[::1]:8085:80'"):
        warning = type_in(f"docker run -d {options} nginx").splitlines()[0]
        assert "Server name" in type_in(warning.partition("Ask from a host: ")[2])
    assert "does not reach port 8081" in type_in("docker service create -d --name web -p 8081:80 nginx")
    added = type_in("docker service update -d --publish-add 8082:80 web")
    assert ("port 8081" in added, "port 8082" in added) == (False, True)
    assert "is simulated, and has no etcd" in type_in("! shoal etcdctl get x")
    assert "leave out --insecure" in type_in("! shoal up -d --simulated --insecure --name other")


@pytest.mark.long
def test_a_loop_over_the_list_of_services_sees_them_converge(type_in: Type) -> None:
    for service, last in (
        ("--health-cmd true --health-interval 2s nginx", "1/1"),
        ("--mode replicated-job alpine sleep 2", "0/1 (1/1 completed)"),
        ("--mode global-job alpine sleep 2", "0/0 (3/3 completed)"),
    ):
        first, *_, fifth, before, after = type_in(f"""
            id=$(docker service create -d {service})
            for look in 1 2 3 4 5; do docker service ls -f id=$id --format {{{{.Replicas}}}}; done
            now() {{ docker info -f {{{{.SystemTime}}}}; }}
            now; docker service ls >/dev/null; now
        """).splitlines()
        assert first != fifth == last
        assert before == after, "time stands still again"


@pytest.mark.long
def test_a_partition_shows_in_the_status_and_outlasts_a_restart_and_a_resume(type_in: Type) -> None:
    made = json.loads(type_in("shoal chaos partition node-3 --for 1h --json"))
    assert (made["nodes"], made["without_majority"]) == (["node-3"], ["node-3"])
    type_in("shoal kill node-3")
    assert f"Fault {made['id']} on node-3: cut off" in type_in("shoal chaos list")
    assert "still cuts node-3 off from a majority" in type_in("shoal restart node-3")
    type_in("shoal wait 5s; shoal stop; shoal up -d")
    assert "node-3 Down" in type_in("docker node ls --format '{{.Hostname}} {{.Status}}'")
    status = " ".join(type_in("shoal status").split())
    assert "node-3 cut off manager" in status
    assert f"{made['id']} node-3 no traffic to and from node-1,node-2" in status
    type_in("shoal chaos heal; shoal wait 3s")
    assert "Down" not in type_in("docker node ls")
    assert json.loads(type_in("shoal status --json"))["faults"] == []


@pytest.mark.long
def test_kill_and_restart_say_which_faults_they_end(type_in: Type) -> None:
    fault = json.loads(type_in("shoal chaos loss 10% --for 1h --json"))["id"]
    assert f"Fault {fault} has ended on node-2." in type_in("shoal kill node-2")
    assert f"Fault {fault} is active only on node-1, node-3:" in type_in("shoal restart node-2")
    said = type_in("shoal restart node-3")
    assert f"Fault {fault} has ended on node-3.\nFault {fault} is active only on node-1:" in said
