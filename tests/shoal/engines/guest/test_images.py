"""Pulled and built images reach the guest whole, here and on other machines."""

import base64
import json
import os

import pytest

from tests.node.images.making import busybox, image
from tests.node.images.registries import PASSWORD, USER, publish, real_registry
from tests.shoal.course.dask_cluster import dask_cluster
from tests.shoal.engines.guest.scenarios import LOCK, SKEW

pytestmark = [pytest.mark.long, pytest.mark.timeout(900)]

DOCKERFILE = """
FROM {}
RUN mkdir /d && touch /d/old /gone
RUN rm -r /d /gone && mkdir /d && echo new >/d/x && chown 999 /d/x && ln /d/x /d/y
"""
PROJECT = """
services:
  pulled: {{image: "{}", command: [sleep, "99"]}}
  built: {{build: ., command: [sleep, "99"]}}
"""
SCENARIO = """
title: Images
nodes: 1
compose: ./compose.yaml
timeline:
  - {at: 0s, do: exec, container: pulled, command: [ls, /d], code: 1}
  - {at: 0s, do: exec, container: built, command: [ls, /gone], code: 1}
  - at: 0s
    do: exec
    container: built
    command: [sh, -c, "echo [ $(ls /d) $(stat -c %u,%h /d/y) $(cat /d/y) ]"]
    prints: "[ x y 999,2 new ]"
"""


@pytest.mark.release
def test_a_digest_and_a_build_give_the_same_images_each_time(sh, docker_cli):
    (project := sh.folder / "project").mkdir()
    with real_registry(sh.folder / "registry") as address:
        name = publish(image([busybox()]), f"{address}/base:1")
        pinned = f"{address}/base@" + sh(
            f"skopeo inspect --tls-verify=false -f '{{{{.Digest}}}}' docker://{name}"
        )
        (project / "Dockerfile").write_text(DOCKERFILE.format(pinned))
        (project / "compose.yaml").write_text(PROJECT.format(pinned))
        (project / "it.yaml").write_text(SCENARIO)
        first = sh.sim("project/it.yaml")["guest"]
    assert sh.sim(f"project/it.yaml --replay {first['id']}")["guest"]["has_repeated"], "without the registry"


@pytest.mark.release
def test_a_private_image_is_pulled_with_the_login(sh, docker_cli):
    with real_registry(sh.folder / "registry", has_password=True) as address:
        name = publish(image([busybox()]), f"{address}/private:1", f"--dest-creds={USER}:{PASSWORD}")
        container = f"{{on: node-1, image: '{name}', command: [sleep, '9']}}"
        (sh.folder / "it.yaml").write_text(f"title: It\nnodes: 1\ncontainers: {{app: {container}}}")
        assert f"the image {name} is not available" in sh("fails shoal sim it.yaml")
        login = {"auth": base64.b64encode(f"{USER}:{PASSWORD}".encode()).decode()}
        (sh.folder / "docker/config.json").write_text(json.dumps({"auths": {address: login}}))
        assert sh.sim("it.yaml")["passed"]


@pytest.mark.release
def test_a_seed_that_fails_on_a_worker_repeats_here(sh):
    (sh.folder / "it.yaml").write_text(LOCK + SKEW)
    with dask_cluster(sh.folder) as (address, _):
        sh.environment |= {name: value for name, value in os.environ.items() if name.startswith("DASK_")}
        assert sh.sim(f"it.yaml --seeds 2 --on {address}", 1)["guest"]["has_repeated"]
