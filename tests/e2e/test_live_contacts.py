"""Who has talked, or has tried to talk, to whom among real programs."""

import pytest

import shoal
from tests.support.contacts import contacts_of

pytestmark = pytest.mark.usefixtures("lab_home", "namespaces")


@pytest.mark.long
def test_a_call_after_the_pings_of_a_recovery_is_the_first_contact() -> None:
    with shoal.live(nodes=2) as swarm:
        swarm.create_network("app")
        web = swarm.run("web", "httpd", "-f", "-h", "/etc", image="busybox", network="app", on="node-2")
        client = swarm.run("client", network="app")
        swarm.pause("node-2", seconds=0.2)
        swarm.sleep(0.3)
        swarm.verdict()
        stats = swarm.request("node-2", "GET", "/containers/web/stats?stream=0&one-shot=1")
        assert stats["networks"]["eth0"]["rx_packets"]
        swarm.sleep(0.5)  # the fast path would be open by now
        assert contacts_of(swarm) == set()
        for _ in range(3):
            assert client.execute("wget", "-qO-", f"http://{web.addresses[0]}/hostname").code == 0
        assert contacts_of(swarm) == {"client > web"}
        assert web.ping("client")
        assert contacts_of(swarm) - {"client > web"} in ({"web ? client"}, {"web > client"})


@pytest.mark.long
def test_attempts_count_and_outlive_their_node() -> None:
    with shoal.live(nodes=2) as swarm:
        swarm.create_network("local", driver="bridge", subnet6="fd00:6::/64")
        client, down, cut = (swarm.run(name, network="local") for name in ("client", "down", "cut"))
        assert not client.ping("later")
        swarm.run("later", network="local", address6="fd00:6::9")
        assert cut.ping("fd00:6::9")
        address = down.addresses[0]
        down.kill()
        assert not client.ping(address)
        swarm.run("web", "httpd", "-f", "-h", "/etc", image="busybox", publish=["8080:80"], on="node-2")
        host = swarm.request("node-2", "GET", "/info")["Swarm"]["NodeAddr"]
        for caller in (swarm.run("native", network="host"), cut):
            assert caller.execute("wget", "-qO-", f"http://{host}:8080/hostname").code == 0
        client.partition(seconds=30)
        assert not client.ping(cut.addresses[0])
        swarm.heal()
        swarm.kill("node-1")
        attempts = {"client ? later", "client > down", "client > cut"}
        assert contacts_of(swarm) == attempts | {"cut > later", "cut > web", "native > web"}
