"""`shoal up --sites`, and runs that say when Shoal was late, on live and on simulated clusters."""

import os
import re
import signal
import time

import pytest

import shoal
from shoal.cluster.record import require_running_cluster
from tests.e2e.test_resume import User
from tests.support.terminal import terminal

pytestmark = [pytest.mark.slow, pytest.mark.timeout(300), pytest.mark.usefixtures("docker_cli")]
CONTAINERS = """
    docker network create -d overlay --attachable app
    docker run -d --name probe --restart always --network app alpine sleep 9999
    on 2 run -d --name web --restart always --network app -p 80 nginx"""


@pytest.fixture
def user(tmp_path):
    with terminal(tmp_path) as type_in:
        yield User(type_in)


def write_sites(folder, name, sites="{eu: 1, us: 1}", link="round_trip: 80ms"):
    (folder / name).write_text(f"sites: {sites}\nlinks: [{{{link}}}]\n")
    return folder / name


def round_trip_ms(user):
    ping = "docker exec probe sh -c 'until ping -c 1 web; do sleep 0.2; done; ping -c 3 -i 0.2 web' 2>&1"
    return min(map(float, re.findall(r"time=([\d.]+)", user(ping))))


@pytest.mark.long
def test_a_simulated_cluster_keeps_its_sites(user, tmp_path):
    sites, other = write_sites(tmp_path, "a.yaml"), write_sites(tmp_path, "b.yaml", link="delay: 1ms")
    assert "have 2 hosts, not 3" in user(f"! shoal up -d --sites {sites} --hosts 3 2>&1")
    assert "Sites: eu (node-1), us (node-2)." in user(f"shoal up -d --simulated --sites {sites} 2>&1")
    user(f"{CONTAINERS}; shoal wait 1s")
    assert "link from eu to us, 40ms" in user("shoal trace node-1/probe web")
    cut = user("shoal chaos partition eu us 2>&1")
    assert "Cut eu | us for 30s" in cut
    assert "Your machine is on the side of eu." in cut
    assert "no traffic to and from eu, your machine" in user("shoal chaos list")
    user("shoal chaos heal; shoal kill us; shoal restart us; shoal stop")
    assert "cannot change its sites or links" in user(f"! shoal up -d --sites {other} 2>&1")
    sites.unlink()
    user("shoal up -d")
    assert round_trip_ms(user) == pytest.approx(80, abs=2)


def traced_ms(told):
    return float(re.search(r": (?:answered|refused), ([\d.]+) ms", told)[1])


@pytest.mark.long
def test_a_traced_connection_is_answered_after_one_round_trip(user, tmp_path):
    user(f"shoal up -d --simulated --sites {write_sites(tmp_path, 'a.yaml')}; {CONTAINERS}; shoal wait 1s")
    round_trip_ms(user)
    for destination in ("web", "web:80", "web:81 || true"):
        assert traced_ms(user(f"shoal trace node-1/probe {destination}")) == pytest.approx(80, abs=2)


@pytest.mark.release
def test_a_trace_from_the_machine_includes_its_link(user, tmp_path):
    sites = write_sites(tmp_path, "a.yaml", "{home: 0, eu: 1, us: 1}", "round_trip: 200ms")
    user(f"shoal up -d --sites {sites}")
    user("docker service create -q --name web -p 24180:80 --constraint node.labels.site==us nginx 2>&1")
    user("curl -s --retry 20 --retry-all-errors --retry-delay 1 localhost:24180")
    told = user("shoal trace localhost:24180")
    # Either host can be the first to get localhost. From node-1, the request must go on to the task.
    site, expected_ms = ("eu", 400) if "your machine > node-1" in told else ("us", 200)
    assert f"link from home to {site}, 100ms" in told
    assert expected_ms - 5 <= traced_ms(told) < expected_ms + 90


@pytest.mark.release
def test_a_live_cluster_changes_its_sites_only_while_it_is_stopped(user, tmp_path):
    more = write_sites(tmp_path, "more.yaml", "{eu: 1, us: 2}", "round_trip: 200ms")
    user(f"shoal up -d --sites {write_sites(tmp_path, 'a.yaml')}; {CONTAINERS}")
    assert "first stop it" in user(f"! shoal up -d --sites {more} 2>&1")
    assert "does not say where new hosts lie" in user("! shoal up -d --hosts 3 2>&1")
    user("shoal chaos heal; shoal restart us; shoal stop")
    record, fewer = user.record(), write_sites(tmp_path, "fewer.yaml", "{eu: 1}")
    assert "has node-2, which lies in none of these sites" in user(f"! shoal up -d --sites {fewer} 2>&1")
    assert user.record() == record
    user("shoal up -d")
    assert 80 <= round_trip_ms(user) < 200
    user(f"shoal stop; shoal up -d --sites {more}")
    assert round_trip_ms(user) >= 200
    assert user("docker node inspect -f '{{.Spec.Labels.site}}' node-3") == "us"


def expect_throughput_after_a_stall():
    with shoal.live(nodes=2) as swarm:
        swarm.create_network("app")
        swarm.run("web", on="node-2", network="app")
        swarm.run("near", network="app")
        probe = swarm.run("probe", network="app")
        swarm.wait_until(lambda: probe.ping("web"))
        swarm.do("delay", delay="50ms", jitter="1ms", seconds=60)  # so that the hosts hold the packets
        probe.execute("sh", "-c", "ping -i 0.02 -c 200 web >/dev/null 2>&1 &")
        for entry in require_running_cluster(swarm._session.testbed._cluster).nodes:  # as a busy machine does
            swarm.sleep(0.2)
            os.kill(entry.process.pid, signal.SIGSTOP)
            time.sleep(0.15)
            os.kill(entry.process.pid, signal.SIGCONT)
        swarm.do("restart", node="node-2")
        swarm.do("expect", **{"from": "probe"}, to="near", throughput=1e14)


@pytest.mark.long
@pytest.mark.usefixtures("lab_home")
def test_a_late_run_does_not_blame_the_user_for_its_speed():
    with pytest.raises(shoal.Undecided) as raised:
        expect_throughput_after_a_stall()
    assert re.search(r"could not keep up: .* ms late", raised.value.__notes__[0])
