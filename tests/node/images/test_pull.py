"""`docker pull`, `login` and `push`, with a real registry."""

import json
import tarfile
from pathlib import Path

import pytest

from tests.node.images.making import NATIVE, archive, busybox, digest, entry, image, index, link
from tests.node.images.registries import PASSWORD, USER, publish, real_registry
from tests.node.images.terminal import Terminal

pytestmark = pytest.mark.slow


@pytest.mark.long
@pytest.mark.parametrize("compression", ["gzip", "zstd"])
def test_a_container_sees_the_layers_one_upon_the_other(
    sh: Terminal, registry: str, compression: str
) -> None:
    lower = archive(
        entry("d/gone", compression), entry("d/old/a"), entry("d/kept", uid=1000, gid=7, mode=0o4750)
    )
    upper = archive(
        entry("d/.wh.gone"), entry("d/old/.wh..wh..opq"), entry("d/old/b", compression),
        link("d/same", "d/old/b", tarfile.LNKTYPE), link("etc/resolv.conf", "/nowhere"),
    )  # fmt: skip
    made = image([busybox(), archive(), lower, archive(), upper])
    name = publish(made, f"{registry}/layers:{compression}", f"--dest-compress-format={compression}")
    assert f"+{compression}" in sh(f"skopeo inspect --raw --tls-verify=false docker://{name}")
    said = sh(f"docker run --rm {name} sh -c 'find /d -type f | sort | xargs stat -c \"%n %u:%g %a %h\"'")
    assert f"Status: Downloaded newer image for {name}" in said
    assert said.endswith("\n/d/kept 1000:7 4750 1\n/d/old/b 0:0 644 2\n/d/same 0:0 644 2")
    assert "gone" not in said
    assert sh(f"docker inspect -f '{{{{.Id}}}}' {name}") == made.manifest["config"]["digest"]
    assert "Image is up to date" in sh(f"docker pull {name}")


@pytest.mark.long
def test_a_container_gets_what_its_image_says(sh: Terminal, registry: str) -> None:
    config = {
        "User": "app", "Env": ["A=1", "B=2"], "WorkingDir": "/tmp", "Entrypoint": ["sh", "-c"],
        "Cmd": ["echo $(id -u) $A $B $PWD; sleep 99"], "ExposedPorts": {"81": {}}, "Volumes": {"/data": {}},
        "Healthcheck": {"Test": ["CMD", "true"], "Interval": 10**8}, "StopSignal": "SIGKILL",
        "Labels": {"a": "b"},
    }  # fmt: skip
    name = publish(image([busybox()], config), f"{registry}/says")
    sh(f"docker run -d --name says -e B=3 -P {name}; until docker ps | grep -F '(healthy)'; do :; done")
    assert sh("docker logs says") == "1000 1 3 /tmp"
    assert "->81/tcp" in sh("docker ps --filter label=a=b --filter volume=/data")
    assert sh("docker diff says; docker rm -fv says") == "A /data\nsays"


@pytest.mark.long
def test_platforms_and_digests(sh: Terminal, registry: str) -> None:
    made = index(**{name: image([archive(entry(name))], architecture=name) for name in ("s390x", NATIVE)})
    name, named = publish(made, f"{registry}/many"), digest(json.dumps(made.manifest).encode())
    architecture = f"docker inspect -f '{{{{.Architecture}}}}' {name}"
    assert sh(f"docker pull {name}@{named}; {architecture}@{named}").endswith(NATIVE)
    assert sh(f"docker pull --platform linux/s390x {name}; {architecture}").endswith("s390x")
    assert "does not match the specified platform" in sh(
        f"fails docker create --pull never --platform linux/{NATIVE} {name}"
    )
    assert f"there is linux/s390x, linux/{NATIVE}" in sh(f"fails docker pull --platform linux/riscv64 {name}")
    assert f"manifest for {name}:2 not found: manifest unknown" in sh(f"fails docker pull {name}:2")


@pytest.mark.long
def test_an_image_can_have_127_layers(sh: Terminal, registry: str) -> None:
    name = publish(image([busybox(), *(archive(entry(f"d/{n}")) for n in range(126))]), f"{registry}/deep")
    assert sh(f"docker run -q --rm {name} sh -c 'ls /d | wc -l'") == "126"


@pytest.mark.long
def test_hosts_share_layers_but_not_names(sh: Terminal, registry: str) -> None:
    name = publish(image([busybox(), archive(entry("shared", "once"))]), f"{registry}/shared")
    sh(f"docker pull {name}; fails on node-2 image inspect {name}")
    assert sh(f"on node-2 pull {name}").count("Already exists") == 2
    assert len(list(sh.layers.glob("*/*/files/shared"))) == 1
    assert sh(f"docker rmi {name}; docker builder prune -f; on node-2 run --rm {name} cat shared").endswith(
        "once"
    )
    sh(f"on node-2 rmi {name}")
    assert not list(sh.layers.glob("*/*/files/shared"))


@pytest.mark.long
def test_layers_outlive_a_cluster_until_they_are_pruned(sh: Terminal, registry: str) -> None:
    name = publish(image([archive(entry("lasting", bytes(3_000_000), uid=999))]), f"{registry}/lasting")
    sh(f"""docker system prune -f; shoal up -d --name brief --hosts 1 --no-swarm --no-broker
        trap 'shoal down --name brief' EXIT; eval "$(shoal env node-1 --name brief)"; docker pull {name}""")
    assert "Build Cache 3MB" in sh("docker system df --format '{{.Type}} {{.Reclaimable}}'")
    assert "Total reclaimed space: 3" in sh("docker system prune -f")
    assert not list(sh.layers.glob("*/*/files/lasting"))


@pytest.mark.long
def test_each_host_of_a_service_pulls_the_same_image(sh: Terminal, registry: str) -> None:
    name = publish(image([busybox(), archive(entry("served"))]), f"{registry}/served")
    sh(f"docker service create -q --name served --mode global-job {name} ls /served")
    assert sh("docker service logs --raw served") == "/served\n/served"
    assert "@sha256:" in sh("docker service ps --no-trunc served; docker service rm served")


@pytest.mark.long
def test_credentials_come_from_docker_login_and_stay_there(sh: Terminal, tmp_path: Path) -> None:
    with real_registry(tmp_path, has_password=True) as address:
        name = publish(image([busybox()]), f"{address}/private", f"--dest-creds={USER}:{PASSWORD}")
        assert "may require 'docker login': unauthorized" in sh(f"fails docker pull {name}")
        assert "unauthorized" in sh(f"fails docker login -u {USER} -p wrong {address}")
        assert "Login Succeeded" in sh(f"docker login -u {USER} -p {PASSWORD} {address}")
        sh(f"printf 'FROM {name}\\nRUN echo mine >/new' | docker build -t {name}:2 -; docker push {name}:2")
        assert sh(f"docker rmi {name}:2; on node-2 run --rm {name}:2 cat /new").endswith("mine")
        assert "keep no credentials" in sh(
            f"docker service create -d --name private --replicas 0 --with-registry-auth {name}"
        )
    secret = json.loads((sh.folder / "docker/config.json").read_text())["auths"][address]["auth"]
    # An ordinary user cannot read what belongs to other users of containers.
    readable = "find . ! -readable -prune -o -type f -print0"
    search = f"{readable} | xargs -0 grep -lF -e {PASSWORD} -e {secret} || true"
    assert sh(search) == "./docker/config.json"


def test_without_a_registry_the_error_says_what_helps(sh: Terminal) -> None:
    said = sh("fails docker run postgres:17")
    assert all(words in said for words in ("--no-internet", "host, python, alpine", "docker load"))
    assert "127.0.0.1:1 is out of reach: connection refused" in sh("fails docker pull 127.0.0.1:1/app")
    assert "nginx:1.27 is not pulled" in sh("docker pull nginx:1.27")


@pytest.mark.long
def test_ports_may_be_written_as_other_builders_do(sh: Terminal, registry: str) -> None:
    config: object = {"ExposedPorts": {"8000-8001/udp": {}, "80/TCP": {}, "http": {}}}
    name = publish(image([busybox()], config), f"{registry}/ports")
    said = sh(f"docker inspect $(docker create -q --name ports {name}); docker rm ports >/dev/null")
    assert [*json.loads(said)[0]["Config"]["ExposedPorts"]] == ["80/tcp", "8000/udp", "8001/udp"]


def test_built_in_images_are_not_reclaimable(sh: Terminal) -> None:
    said = sh("""on node-2 system prune -af; on node-2 create --name user alpine
        on node-2 system df --format '{{.Type}} {{.Reclaimable}}'; on node-2 rm user""")
    assert "Images 0B" in said
