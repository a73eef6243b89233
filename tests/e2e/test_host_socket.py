"""What a container can and cannot get of the machine through its host's socket."""

import json
import os
import socket
import subprocess
from pathlib import Path

import pytest

from tests.support.waiting import wait_until

pytestmark = pytest.mark.long

RULE = "gives no more of the real machine"
SOCKET = "/var/run/docker.sock:/var/run/docker.sock"
CLIENT = """
import http.client, io, json, socket, sys, tarfile
for line in sys.stdin:
    method, path, body = json.loads(line)
    data = json.dumps(body).encode() if body is not None else None
    if path.startswith("/build"):
        with tarfile.open(fileobj=(context := io.BytesIO()), mode="w") as tar:
            (entry := tarfile.TarInfo("Dockerfile")).size = len(body["Dockerfile"])
            tar.addfile(entry, io.BytesIO(body["Dockerfile"].encode()))
            (entry := tarfile.TarInfo("link")).type, entry.linkname = tarfile.SYMTYPE, body["link"]
            tar.addfile(entry)
        data = context.getvalue()
    connection = http.client.HTTPConnection("engine")
    connection.sock = socket.socket(socket.AF_UNIX)
    connection.sock.connect("/var/run/docker.sock")
    connection.request(method, path, data, {"Content-Type": "application/json"})
    answer = connection.getresponse()
    print(json.dumps([answer.status, answer.read().decode(errors="replace")]), flush=True)
"""


class Caller:
    """A container on node-1 that sends requests to its socket. It has ``mine`` and, read-only, ``shown``."""

    def __init__(self, client, folder: Path) -> None:
        self._client = client
        self.mine, self.shown, self.private = folder / "mine", folder / "shown", folder / "private"

    def ask(self, method, path, body=None):
        print(json.dumps([method, path, body]), file=self._client.stdin, flush=True)
        return tuple(json.loads(self._client.stdout.readline()))

    def get(self, path):
        status, text = self.ask("GET", path)
        assert status == 200, text
        return json.loads(text)

    def is_refused(self, method, path, body=None):
        status, text = self.ask(method, path, body)
        return status == 403 and RULE in text

    def create(self, script, image="alpine", **host):
        body = {"Image": image, "Cmd": ["sh", "-c", script], "Tty": True, "HostConfig": host}
        status, text = self.ask("POST", "/containers/create", {**body, "Labels": {"e2e-socket": ""}})
        assert status == 201, text
        return json.loads(text)["Id"]

    def run(self, script, **options):
        identity = self.create(script, **options)
        assert self.ask("POST", f"/containers/{identity}/start") == (204, "")
        self.ask("POST", f"/containers/{identity}/wait")
        return self.ask("GET", f"/containers/{identity}/logs?stdout=1")[1].split()

    def build(self, *lines):
        return self.ask("POST", "/build", {"Dockerfile": "\n".join(lines), "link": str(self.private)})[1]


@pytest.fixture(scope="module")
def caller(cluster, docker_on, docker_cli, tmp_path_factory):
    if (tried := docker_on("node-1", "run", "--rm", "host", "true")).code:
        pytest.skip(tried.err)
    folder = tmp_path_factory.mktemp("socket").resolve()
    for name in ("mine", "mine/inner", "shown", "private"):
        (folder / name).mkdir()
        (folder / name / "file").write_text(f"{name}-text\n")
    label = ("--label", "e2e-socket")
    strong = ("-v", f"{folder}/private:/private", "-v", "e2e-socket-code:/code", "busybox", "sleep", "1000")
    docker_on("node-1", "run", "-d", *label, "--name", "e2e-strong", *strong)
    mounts = ("-v", SOCKET, "-v", f"{folder}/mine:/mine", "-v", f"{folder}/shown:/shown:ro")
    command = [
        docker_cli,
        "run",
        "-i",
        *label,
        "--name",
        "e2e-caller",
        *mounts,
        "python",
        "python",
        "-c",
        CLIENT,
    ]
    host = {"DOCKER_HOST": f"unix://{cluster.node_by_name('node-1').config.socket_path}", "HOME": str(folder)}
    pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
    with subprocess.Popen(command, env=host, **pipes) as client:
        yield Caller(client, folder)
    docker_on("node-1", "rm", "-fv", *docker_on("node-1", "ps", "-aqf", "label=e2e-socket").out.split())
    docker_on("node-1", "volume", "rm", "e2e-socket-code")


@pytest.fixture
def server():
    """A port of the machine. Its ``accept`` raises BlockingIOError if nobody has connected."""
    with socket.create_server(("127.0.0.1", 0)) as listening:
        listening.setblocking(False)
        yield listening


def service(name, *, node="node-2", image="alpine", ports=(), **container):
    return {
        "Name": name,
        "TaskTemplate": {
            "ContainerSpec": {"Image": image, "Args": ["sleep", "1000"], "StopGracePeriod": 1, **container},
            "Placement": {"Constraints": [f"node.hostname=={node}"]},
        },
        "EndpointSpec": {"Ports": [{"TargetPort": 80, "PublishedPort": port} for port in ports]},
    }


def bind(source, target="/x"):
    return [{"Type": "bind", "Source": str(source), "Target": target}]


def test_it_passes_on_what_it_has(caller):
    binds = [f"{caller.mine}/inner:/a", f"{caller.shown}:/b:ro", f"{caller.mine}/new/deep:/c", "/etc/nginx"]
    seen = caller.run(
        "cat /a/file /b/file; echo x >/c/x; ls /etc/nginx/nginx.conf", image="nginx", Binds=binds
    )
    assert seen == ["mine/inner-text", "shown-text", "/etc/nginx/nginx.conf"]
    assert (caller.mine / "new/deep/x").exists()


def test_it_makes_no_container_that_has_more(caller):
    alias = {"Name": "local", "Options": {"type": "none", "o": "bind", "device": str(caller.mine)}}
    for host in (
        {"Binds": [f"{caller.private}:/x:ro"]},
        {"Binds": [f"{caller.mine}/../private:/x"]},
        {"Binds": [f"{caller.mine}-too:/x"]},
        {"Binds": [f"{caller.shown}:/x"]},
        {"Binds": ["/var/lib/docker/volumes:/x"]},
        {"Binds": ["e2e-socket-code:/x"]},
        {"Mounts": bind(caller.private)},
        {"Mounts": [{"Type": "volume", "Target": "/x", "VolumeOptions": {"DriverConfig": alias}}]},
        {"VolumesFrom": ["e2e-strong"]},
        {"Privileged": True},
        {"CapAdd": ["SYS_ADMIN"]},
        {"SecurityOpt": ["seccomp=unconfined"]},
        {"MaskedPaths": []},
        {"Devices": [{"PathOnHost": "/dev/fuse"}]},
        {"PidMode": "host"},
        {"PidMode": "container:e2e-strong"},
        {"NetworkMode": "host"},
        {"NetworkMode": "container:e2e-strong"},
        {"NetworkMode": "container:e2e-later"},
    ):
        assert caller.is_refused("POST", "/containers/create", {"Image": "alpine", "HostConfig": host}), host
    assert caller.is_refused("POST", "/volumes/create", {"Name": "e2e-trap", "DriverOpts": alias["Options"]})


def test_a_symlink_that_it_makes_after_the_check_leads_nowhere(caller):
    (place := caller.mine / "swapped").mkdir()
    identity = caller.create("cat /x/file", Binds=[f"{place}:/x", f"{place}/made:/y"])
    place.rmdir()
    place.symlink_to(caller.private)
    assert "symlink" in caller.ask("POST", f"/containers/{identity}/start")[1]
    assert "private-text" not in caller.ask("GET", f"/containers/{identity}/archive?path=/x/file")[1]
    assert os.listdir(caller.private) == ["file"]


def test_it_sees_and_stops_a_stronger_container_but_does_not_control_it(caller, docker_on):
    assert caller.get("/containers/e2e-strong/json")["State"]["Running"]
    for method, path, body in (
        ("POST", "exec", {"Cmd": ["true"]}),
        ("POST", "attach?stream=1&stdin=1", None),
        ("GET", "attach/ws", None),
        ("GET", "archive?path=/private", None),
        ("HEAD", "archive?path=/private", None),
        ("PUT", "archive?path=/private", None),
        ("GET", "export", None),
        ("POST", "start", None),
        ("POST", "restart", None),
        ("POST", "update", {"RestartPolicy": {"Name": "always"}}),
    ):
        assert caller.ask(method, f"/containers/e2e-strong/{path}", body)[0] == 403, path
    assert caller.is_refused("POST", "/commit?container=e2e-strong")
    assert caller.is_refused("POST", "/images/alpine/tag?repo=busybox&tag=latest")
    weak = caller.create("sleep 1000")
    caller.ask("POST", f"/containers/{weak}/start")
    assert caller.ask("POST", f"/containers/{weak}/exec", {"Cmd": ["true"]})[0] == 201
    assert caller.is_refused("POST", f"/containers/{weak}/exec", {"Cmd": ["true"], "Privileged": True})
    joins = ("--name", "e2e-joins", "--pid", f"container:{weak}", "-v", f"{caller.private}:/x")
    docker_on("node-1", "create", *joins, "alpine")
    assert caller.is_refused("POST", f"/containers/{weak}/exec", {"Cmd": ["true"]})
    assert caller.ask("DELETE", "/containers/e2e-joins?force=1")[0] == 204


def test_it_writes_to_no_volume_that_a_stronger_task_will_mount(caller, docker_on):
    """It could scale the service up afterwards, and so run its own code with the service's access."""
    strong = f"--mount=type=bind,src={caller.private},dst=/private"
    for name, *mounts in (
        ("e2e-next", strong, "--mount=src=e2e-next,dst=/a", "--mount=src=e2e-slot{{.Task.Slot}},dst=/b"),
        ("e2e-plain", "--mount=src=e2e-plain,dst=/a"),
    ):
        docker_on("node-1", "service", "create", "-d", "--replicas=0", "--name", name, *mounts, "redis")
    try:
        for volume in ("e2e-next", "e2e-slot7"):
            body = {"Image": "alpine", "HostConfig": {"Binds": [f"{volume}:/x"]}}
            assert caller.is_refused("POST", "/containers/create", body), volume
        assert caller.run("ls /etc/nginx", image="nginx", Binds=["e2e-next:/etc/nginx:ro"]) == []
        assert caller.run("touch /x/new; ls -1 /x | cat", Binds=["e2e-plain:/x"]) == ["new"]
    finally:
        docker_on("node-1", "service", "rm", "e2e-next", "e2e-plain")
        for volume in ("e2e-next", "e2e-plain"):
            docker_on(
                "node-1", "rm", "-f", *docker_on("node-1", "ps", "-aqf", f"volume={volume}").out.split()
            )
            docker_on("node-1", "volume", "rm", volume)


def test_a_socket_that_it_passes_on_has_the_limit_of_the_new_container(caller):
    body = json.dumps({"Image": "alpine", "HostConfig": {"Binds": [f"{caller.mine}:/x"]}})
    curl = "curl -s --unix-socket /var/run/docker.sock -H 'Content-Type: application/json' -d"
    url = "http://engine/containers/create"
    script = f"""{curl} '{body}' {url}; {curl} '{{"Image": "host"}}' {url}"""
    said = " ".join(caller.run(script, image="nginx", Binds=[SOCKET]))
    assert f"refused: write access to {caller.mine}" in said
    assert "refused: the machine's /usr" in said


def test_a_mount_that_is_partly_hidden_or_not_roots_is_not_passed_on(caller):
    body = json.dumps({"Image": "alpine", "HostConfig": {"Binds": [f"{caller.mine}:/x"]}})
    script = (
        "curl -s --unix-socket /var/run/docker.sock -H 'Content-Type: application/json' "
        f"-d '{body}' http://engine/containers/create"
    )
    for host in ({"Tmpfs": {"/x/inner": ""}}, {"CapDrop": ["ALL"]}):
        assert RULE in " ".join(
            caller.run(script, image="nginx", Binds=[SOCKET, f"{caller.mine}:/x"], **host)
        )


def test_it_reaches_and_opens_no_port_of_the_machine(caller, server):
    port = server.getsockname()[1]
    for path in (
        f"/images/create?fromImage=localhost:{port}/x&tag=1",
        f"/images/create?fromImage=127.0.0.1:{port}/x",
    ):
        assert caller.ask("POST", path)[0] == 403
    assert caller.ask("GET", f"/distribution/localhost:{port}/x/json")[0] == 403
    assert caller.ask("POST", "/auth", {"serveraddress": f"localhost:{port}"})[0] == 403
    assert "error" in caller.build(f"FROM localhost:{port}/x")
    assert "error" in caller.build("FROM scratch", f"ADD http://127.0.0.1:{port}/x /")
    caller.ask("POST", f"/images/create?fromSrc=http://127.0.0.1:{port}/x")
    assert caller.ask("POST", f"/images/alpine/tag?repo=localhost:{port}/x&tag=1")[0] == 201
    assert "error" in caller.ask("POST", f"/images/localhost:{port}/x/push?tag=1")[1]
    caller.ask("DELETE", f"/images/localhost:{port}/x:1")
    with pytest.raises(BlockingIOError):
        server.accept()
    server.close()
    identity = caller.create("sleep 1000", PortBindings={"80/tcp": [{"HostPort": str(port)}]})
    assert caller.ask("POST", f"/containers/{identity}/start")[0] == 204
    socket.create_server(("127.0.0.1", port)).close()  # it is still free


def test_it_gets_no_hold_on_the_swarm(caller):
    assert caller.get("/swarm")["JoinTokens"] == {"Worker": "", "Manager": ""}
    assert caller.is_refused("GET", "/swarm/unlockkey")
    for path in ("/swarm/init", "/swarm/join", "/swarm/leave", "/swarm/update", "/plugins/pull"):
        assert caller.is_refused("POST", path, {}), path
    assert caller.is_refused("POST", "/networks/create", {"Name": "e2e-plugin", "Driver": "example"})
    role = {"manager": "worker", "worker": "manager"}[caller.get("/nodes/node-2")["Spec"]["Role"]]
    assert caller.is_refused("POST", "/nodes/node-2/update?version=1", {"Role": role})


def test_its_builds_read_no_files_and_no_cache_of_the_user(caller, docker_on):
    cache = f"RUN --mount=type=cache,id={os.urandom(8).hex()},target=/c"
    mine = f"FROM alpine:built-in\n{cache} echo private-text >/c/file".encode()
    assert docker_on("node-1", "build", "-", stdin=mine).code == 0
    assert "No such file" in caller.build("FROM alpine:built-in", f"{cache} cat /c/file")
    assert "private-text" not in caller.build(
        "FROM alpine:built-in", "RUN --mount=type=bind,source=link,target=/l cat /l/file"
    )
    assert RULE in caller.build("FROM alpine:built-in", "RUN --network=host true")
    assert "Successfully built" in caller.build(
        "FROM alpine:built-in", "RUN --mount=type=bind,target=/l test -f /l/Dockerfile"
    )


def test_its_services_keep_the_limit_on_other_hosts_and_through_updates(caller, docker_on, server):
    def error_of(name):
        tasks = docker_on("node-1", "service", "ps", "--no-trunc", "--format", "{{.Error}}", name)
        return tasks.out

    port, names = server.getsockname()[1], ("e2e-limited", "e2e-pulls", "e2e-users")
    assert caller.is_refused("POST", "/services/create", service("e2e-no", Mounts=bind(caller.private)))
    forged = {"shoal.access-limit": json.dumps({"rights": ["--cap-add SYS_ADMIN"]})}
    assert caller.is_refused(
        "POST", "/services/create", service("e2e-no", CapabilityAdd=["SYS_ADMIN"], Labels=forged)
    )
    alias = ("-o", "type=none", "-o", "o=bind", "-o", f"device={caller.private}", "e2e-alias")
    assert docker_on("node-2", "volume", "create", *alias).code == 0
    try:
        mounts = [{"Type": "volume", "Source": "e2e-alias", "Target": "/x"}]
        assert caller.ask("POST", "/services/create", service(names[0], Mounts=mounts))[0] == 201
        assert (
            caller.ask("POST", "/services/create", service(names[1], image=f"localhost:{port}/x"))[0] == 201
        )
        wait_until(lambda: RULE in error_of(names[0]) and error_of(names[1]).strip())
        with pytest.raises(BlockingIOError):
            server.accept()
        assert docker_on("node-1", "service", "scale", "-d", f"{names[0]}=0").code == 0
        assert "shoal.access-limit" in json.dumps(caller.get(f"/services/{names[0]}")["Spec"])
        lift = ("service", "update", "-d", "--container-label-rm=shoal.access-limit", "--replicas=1")
        assert docker_on("node-1", *lift, names[0]).code == 0
        wait_until(lambda: docker_on("node-2", "ps", "-qf", f"name={names[0]}").out)

        mount = f"--mount=type=bind,src={caller.private},dst=/x"
        docker_on("node-1", "service", "create", "-d", "--name", names[2], "--replicas=0", mount, "alpine")

        def update(**template):
            found = caller.get(f"/services/{names[2]}")
            found["Spec"]["Mode"]["Replicated"]["Replicas"] = 1
            found["Spec"]["TaskTemplate"]["ContainerSpec"] |= template
            path = f"/services/{names[2]}/update?version={found['Version']['Index']}"
            return caller.ask("POST", path, found["Spec"])[0]

        assert update(Args=["cat", "/x/file"]) == 403
        assert update() == 200, "it may scale"
        assert update(Mounts=[]) == 200
        assert caller.is_refused("POST", f"/services/{names[2]}/update?version=1&rollback=previous", {})
    finally:
        docker_on("node-1", "service", "rm", *names)
        wait_until(lambda: docker_on("node-2", "volume", "rm", "e2e-alias").code == 0)


def test_the_ports_of_its_services_are_open_only_to_simulated_hosts(caller, docker_on, server):
    port = server.getsockname()[1]
    server.close()
    assert (
        caller.ask("POST", "/services/create", service("e2e-web", image="nginx", Args=[], ports=[port]))[0]
        == 201
    )
    try:
        fetch = ("run", "--rm", "alpine", "timeout", "2", "wget", "-qO-", f"192.168.65.2:{port}")
        wait_until(lambda: docker_on("node-3", *fetch).code == 0)
        socket.create_server(("127.0.0.1", port)).close()  # it is still free
    finally:
        docker_on("node-1", "service", "rm", "e2e-web")
