"""Lets a release record simulated clusters whose later requests depend on earlier ids, addresses and timing.

    PYTHONPATH=CHECKOUT python tests/promises/histories.py tests/promises/data/histories-VERSION.json.xz

The result has each recording, and the state to which that release replays it.
Run that release's version of this file.
"""

import json
import lzma
import sys
import tempfile
from contextlib import closing
from pathlib import Path

from shoal.course.checks.cluster_checks import initial_cluster_state
from shoal.course.loading import load
from shoal.engines.simulator.cluster import recording
from shoal.engines.simulator.cluster.replay import replay
from shoal.node.api.http import Response
from shoal.node.rpc.v1.chaos_pb2 import InjectRequest


class User:
    """Gives a simulation inputs."""

    def __init__(self, simulation):
        self.simulation, self.wait, self.give = simulation, simulation.advance_time, simulation.apply_input

    def ask(self, node, method, path, body=None, **query):
        simulation, client = self.simulation, self.simulation.last_client + 1
        content, headers = json.dumps(body).encode() if body else b"", {"content-type": "application/json"}
        self.give(recording.Ask(client, f"node-{node}", method, path, query, headers, content))
        if client in simulation.exchanges:
            simulation.advance_time(30, lambda: client not in simulation.exchanges)
        (answer,) = (
            output for to, output in simulation.outputs if to == client and isinstance(output, Response)
        )
        return json.loads(answer.body or "null")

    def execute(self, node, container, *command):
        made = self.ask(node, "POST", f"/containers/{container}/exec", {"Cmd": command})
        self.ask(node, "POST", f"/exec/{made['Id']}/start", {"Detach": True})

    def network(self, name, node=1, **more):
        self.ask(
            node, "POST", "/networks/create", {"Name": name, "Driver": "overlay", "Attachable": True} | more
        )

    def service(self, name, replicas, node=1, port=0, **container):
        task = {"ContainerSpec": {"Image": "nginx", **container}, "Networks": [{"Target": "app"}]}
        ports = [{"TargetPort": 80, "PublishedPort": port}] if port else []
        spec = {"Name": name, "TaskTemplate": task, "Mode": {"Replicated": {"Replicas": replicas}}}
        self.ask(node, "POST", "/services/create", spec | {"EndpointSpec": {"Ports": ports}})

    def update(self, name):
        service = self.ask(1, "GET", f"/services/{name}")
        spec = service["Spec"] | {"UpdateConfig": {"Parallelism": 4}}
        spec["TaskTemplate"]["ContainerSpec"]["Env"] = ["A=1"]
        self.ask(1, "POST", f"/services/{name}/update", spec, version=str(service["Version"]["Index"]))

    def run(self, node, name, network, script="sleep 999", **more):
        spec = {"Image": "alpine", "Cmd": ["sh", "-c", script], "HostConfig": {"NetworkMode": network}}
        made = self.ask(node, "POST", "/containers/create", spec | more, name=name)
        if "Id" in made:
            self.ask(node, "POST", f"/containers/{made['Id']}/start")

    def change(self, node, verb):
        self.give(recording.Change(f"node-{node}", verb))

    def save(self, file, initial):
        self.give(recording.Mark())
        recording.create_recording_file(file, initial)
        recording.append(file, *self.simulation.entries)

    def state(self):
        """Return what `docker inspect` shows of everything."""
        found = {kind: self.ask(1, "GET", f"/{kind}") for kind in ("networks", "services", "tasks")}
        for node in range(1, len(self.simulation.world.hosts) + 1):
            if self.simulation.world.hosts[f"node-{node}"].agent:
                for container in self.ask(node, "GET", "/containers/json", all="1"):
                    found[f"{node}{container['Names'][0]}"] = self.ask(
                        node, "GET", f"/containers/{container['Id']}/json"
                    )
        return found


def crowd(user):
    """Many tasks race for addresses, are updated, and lose a host."""
    user.service("web", 16, port=8080)
    user.service("db", 4, node=2)
    user.update("db")
    user.wait(3)
    user.change(4, "kill")
    user.wait(12)
    user.change(4, "restart")
    user.wait(5)


def no_quorum(user):
    user.change(2, "kill")
    user.change(3, "kill")
    user.service("web", 2)
    user.change(2, "restart")


def localhost(user):
    user.service("web", 2, HealthCheck={"Test": ["CMD-SHELL", "wget -qO- localhost"], "Interval": 10**9})
    user.run(1, "pinger", "app", "ping -c 1 localhost | grep 127.0.0.1")


def full_network(user):
    user.ask(1, "DELETE", "/networks/app")
    user.network("app", IPAM={"Config": [{"Subnet": "10.7.0.0/29"}]})
    user.service("web", 6)
    user.wait(6)
    user.service("more", 1)


def other_answers(user):
    """Requests that 0.3.0 refused and later releases accept, or the reverse."""
    user.network("six", Driver="bridge", EnableIPv6=True)
    user.network("secret", Options={"encrypted": ""})
    user.network("shared", Driver="ipvlan")
    user.network("wide", Driver="bridge", Scope="swarm")
    user.network("app", node=4, Driver="bridge")
    user.run(2, "inside", "ingress")
    user.run(1, "both", "default", NetworkingConfig={"EndpointsConfig": {"app": {}}})


def _running(**host_config):
    return lambda user: user.run(1, "odd", "", HostConfig=host_config)


def _second_ingress(user):
    user.network("second", Ingress=True, Attachable=False)


def _attachable_ingress(user):
    user.ask(1, "DELETE", "/networks/ingress")
    user.network("open", Ingress=True)


def _swarm_again(user):
    user.ask(2, "POST", "/swarm/leave", force="1")
    user.ask(2, "POST", "/swarm/init", {"ListenAddr": ""})
    user.network("own", node=2)


def _authority(user):
    swarm = user.ask(1, "GET", "/swarm")
    spec = swarm["Spec"] | {"CAConfig": {"SigningCACert": "x"}}
    user.ask(1, "POST", "/swarm/update", spec, version=str(swarm["Version"]["Index"]))
    user.network("later")


def _tmpfs_volume(user):
    user.ask(1, "POST", "/volumes/create", {"DriverOpts": {"type": "tmpfs", "device": "tmpfs"}})


def _endpoint(**settings):
    return lambda user: user.run(1, "odd", "app", NetworkingConfig={"EndpointsConfig": {"app": settings}})


def _signal(user):
    user.run(1, "odd", "app", StopSignal="SIG42")
    user.run(1, "other", "app")
    user.ask(1, "POST", "/containers/other/kill", signal="SIG9")


def _connected_twice(user):
    user.run(1, "odd", "app")
    user.ask(1, "POST", "/networks/app/connect", {"Container": "odd"})
    user.ask(1, "POST", "/containers/odd/kill")
    user.ask(1, "POST", "/networks/app/connect", {"Container": "odd", "EndpointConfig": {"Aliases": ["b"]}})


def _gateway_removed(user):
    user.ask(1, "DELETE", "/networks/docker_gwbridge")


ODD_REQUESTS = {
    "ipc mode": _running(IpcMode="odd"),
    "pid mode": _running(PidMode="odd"),
    "uts mode": _running(UTSMode="odd"),
    "cgroup mode": _running(CgroupnsMode="odd"),
    "isolation": _running(Isolation="hyperv"),
    "annotation": _running(Annotations={"": "x"}),
    "cpu shares": _running(CpuShares=-1),
    "ipv6 port": _running(PortBindings={"80/tcp": [{"HostIp": "2001:db8::1", "HostPort": "80"}]}),
    "host socket": _running(Binds=["/var/run/docker.sock:/var/run/docker.sock"]),
    "host root": _running(Binds=["/:/host:ro"]),
    "ipv6 address": _endpoint(IPAMConfig={"IPv6Address": "fd00::2"}),
    "link-local address": _endpoint(IPAMConfig={"LinkLocalIPs": ["fe80::2"]}),
    "endpoint sysctl": _endpoint(DriverOpts={"com.docker.network.endpoint.sysctls": "odd"}),
    "signal": _signal,
    "connected twice": _connected_twice,
    "second ingress": _second_ingress,
    "attachable ingress": _attachable_ingress,
    "gateway removed": _gateway_removed,
    "empty listen address": _swarm_again,
    "authority": _authority,
    "tmpfs volume": _tmpfs_volume,
    "template": lambda user: user.service("web", 1, Hostname="{{if .Task.Slot}}a{{end}}"),
    "multicast subnet": lambda user: user.network(
        "odd", Driver="bridge", IPAM={"Config": [{"Subnet": "224.1.0.0/16"}]}
    ),
}
"""More requests that only one of 0.3.0 and a later release accepts. Each gets a recording of its own."""


def faults(user):
    user.run(1, "server", "app", "nc -l -p 80")
    user.run(2, "client", "app", "ping server | nc server 80")
    user.wait(2)
    for kind in ({"loss": {"rate": 0.3}}, {"partition": {"mode": "MODE_REJECT"}}):
        request = InjectRequest(duration_s=8, scope={"planes": ["PLANE_DATA"]}, **kind)
        user.give(recording.Inject("node-2", request.SerializeToString()))
        user.wait(3)
    user.run(2, "second", "app", "nc server 80")


def by_id(user):
    """Each request names an id, address, port or version that an earlier one was given."""
    own = user.ask(1, "POST", "/networks/create", {"Name": "own", "EnableIPv6": True})["Id"]
    options = {"NetworkMode": own, "PublishAllPorts": True}
    spec = {"Image": "nginx", "ExposedPorts": {"80/tcp": {}}, "Volumes": {"/v": {}}, "HostConfig": options}
    server = user.ask(1, "POST", "/containers/create", spec)["Id"]
    user.ask(1, "POST", f"/containers/{server}/start")
    user.ask(1, "POST", "/networks/app/connect", {"Container": server})
    user.ask(1, "POST", f"/containers/{server}/restart")
    seen = user.ask(1, "GET", f"/containers/{server}/json")["NetworkSettings"]
    user.run(2, "visitor", "app", f"wget -qO- {seen['Networks']['app']['IPAddress']}")
    user.run(2, "guest", "host", f"wget -qO- 192.168.65.2:{seen['Ports']['80/tcp'][0]['HostPort']}")
    user.run(2, "guest", "host")  # refused
    user.run(2, "lost", "nowhere")  # created, and its start is refused
    user.execute(1, server, "sh", "-c", "echo noted > /note")
    user.ask(1, "POST", "/secrets/create", {"Name": "word", "Data": "c2VzYW1l"})
    task = {"ContainerSpec": {"Image": "nginx"}, "Networks": [{"Target": "app"}]}
    spec = {"TaskTemplate": task, "Mode": {"Replicated": {"Replicas": 4}}}
    spec["EndpointSpec"] = {"Ports": [{"TargetPort": 80}]}
    service = user.ask(2, "POST", "/services/create", spec)["ID"]
    user.wait(3)
    user.update(service)
    user.wait(20)
    user.execute(2, user.ask(2, "GET", "/containers/json")[0]["Id"], "true")


def own_swarm(user):
    """Hosts form a swarm with a token that was rotated."""
    user.ask(1, "POST", "/swarm/init", {"ListenAddr": "0.0.0.0:2377"})
    swarm = user.ask(1, "GET", "/swarm")
    version = str(swarm["Version"]["Index"])
    user.ask(1, "POST", "/swarm/update", swarm["Spec"], version=version, rotateWorkerToken="true")
    token = user.ask(1, "GET", "/swarm")["JoinTokens"]["Worker"]
    joining = {"ListenAddr": "0.0.0.0:2377", "RemoteAddrs": ["192.168.65.2:2377"], "JoinToken": token}
    user.ask(2, "POST", "/swarm/join", joining)
    user.network("app")
    user.service("web", 2)


def record(initial, story=None, before=()):
    """Record a story, after the inputs ``before``."""
    with closing(replay(initial, before)) as simulation, tempfile.TemporaryDirectory() as folder:
        user, file = User(simulation), Path(folder, "recording")
        if story:
            user.network("app")
            story(user)
        user.wait(4)
        for node in range(1, initial.nodes + 1):
            if simulation.world.hosts[f"node-{node}"].agent:
                user.run(node, "last-again" if before else "last", "bridge")  # its id shows any earlier draw
        user.save(file, initial)
        with closing(replay(*recording.read(file))) as replayed:
            return {"recording": file.read_text(), "state": User(replayed).state()}


def stored(release):
    """Return the histories that a release has recorded."""
    file = Path(__file__).with_name("data") / f"histories-{release}.json.xz"
    return json.loads(lzma.decompress(file.read_bytes()))


def continued(history):
    with tempfile.NamedTemporaryFile("w") as file:
        print(history["recording"], end="", file=file, flush=True)
        initial, before = recording.read(Path(file.name))
    return record(initial, by_id, before)


if __name__ == "__main__":
    stories = crowd, no_quorum, localhost, full_network, other_answers, faults, by_id
    result = {story.__name__: record(recording.InitialState(seed=3, nodes=4), story) for story in stories}
    result["own_swarm"] = record(recording.InitialState(seed=3, nodes=2, swarm=False), own_swarm)
    result["continued"] = continued(stored("0.3.0")["faults"])
    result |= {
        name: record(recording.InitialState(seed=3, nodes=2), request)
        for name, request in ODD_REQUESTS.items()
    }
    for folder in load.built_in_labs():
        if (lab := load.load(folder).parse_with_seed(5)).cluster is not None:
            result[folder.name] = record(initial_cluster_state(lab, 5))
    Path(sys.argv[1]).write_bytes(lzma.compress(json.dumps(result).encode()))
