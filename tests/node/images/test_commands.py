"""`docker tag`, `rmi`, `save`, `load`, `export`, `import`, `commit`, `history` and `prune`."""

import os
from pathlib import Path

import pytest

from tests.node.images.making import archive, busybox, entry, image
from tests.node.images.terminal import Terminal
from tests.support.session import need_command

pytestmark = pytest.mark.long


def test_an_image_takes_the_place_of_the_built_in_one(sh: Terminal) -> None:
    ask = "run --rm alpine grep -c ^app: /etc/passwd"
    assert sh(f"docker tag base alpine; docker {ask}; fails on node-2 {ask}") == "1\n0"
    assert sh(f"docker rmi alpine; fails docker {ask}") == "Untagged: alpine:latest\n0"
    assert "built into Shoal" in sh("fails docker rmi alpine")
    assert "real programs only" in sh("fails docker run --runtime simulated base")


@pytest.mark.parametrize("base", ["base", "host"])
def test_a_committed_container_runs_on_another_host(sh: Terminal, base: str) -> None:
    sh(f"docker run --name changed -e A=1 {base} sh -c 'echo new >/new; rm /etc/passwd'")
    assert sh("docker diff changed") == "C /etc\nD /etc/passwd\nA /new"
    made = sh(
        "docker commit -m why -c 'ENV B=2' -c 'CMD cat /new; echo $A$B; test ! -e /etc/passwd' changed mine"
    )
    assert sh("docker history --format '{{.Size}} {{.Comment}}' mine").startswith("4B why\n")
    said = sh(
        "docker save mine | gzip >mine.tgz; docker rm changed; docker rmi mine; on node-2 load <mine.tgz"
    )
    assert said.endswith("Loaded image: mine:latest")
    assert sh(f"on node-2 run --rm {made}") == "new\n12"


def test_skopeo_and_shoal_read_the_archives_of_each_other(sh: Terminal, tmp_path: Path) -> None:
    need_command("skopeo", "skopeo")
    layout = image([busybox(), archive(entry("theirs", "hello"))]).write_layout(tmp_path / "layout")
    copy = "skopeo --insecure-policy copy -q"
    sh(f"{copy} {layout} docker-archive:in.tar:theirs:1; docker load -i in.tar", tmp_path)
    assert sh("docker run --rm theirs:1 cat theirs") == "hello"
    # skopeo gives the files of an OCI archive to their owner, which only root can do.
    oci = "oci:unpacked" if os.geteuid() else "oci-archive:out.tar"
    sh(
        f"docker save -o out.tar theirs; {copy} docker-archive:out.tar dir:a; "
        f"mkdir unpacked; tar -xf out.tar -C unpacked; {copy} {oci} dir:b",
        tmp_path,
    )


def test_export_and_import(sh: Terminal) -> None:
    sh("docker run --name flat base touch /flat; docker export flat >flat.tar; docker rm flat")
    assert "docker import what docker export writes" in sh("fails docker load -i flat.tar")
    assert sh("xz -0 <flat.tar | docker import - flat >/dev/null; docker run --rm flat ls /flat") == "/flat"


def test_no_container_loses_its_files(sh: Terminal) -> None:
    used = sh("printf 'FROM base\\nRUN echo still >/used' | docker build -q -t used - 2>/dev/null")
    sh("docker run -d --name user used sleep 99")
    assert "(must force) - container" in sh("fails docker rmi used")
    assert "(cannot be forced)" in sh(f"fails docker rmi -f {used}")
    assert "used by stopped container" in sh(f"docker kill user; fails docker rmi {used}")
    sh(f"docker rmi -f {used}; docker builder prune -f; docker start user")
    assert sh("docker exec user cat /used; docker rm -f user") == "still\nuser"


def test_prune_takes_images_without_names_or_all_that_a_filter_names(sh: Terminal) -> None:
    build = "printf 'FROM base\\nLABEL old=1\\nRUN echo {} >/a' | docker build -q -t again - 2>/dev/null"
    first, second = sh(build.format(1)), sh(build.format(2))
    assert sh("docker images -q --no-trunc -f dangling=true -f label=old") == first
    said = sh("docker image prune -f")
    assert (first in said, second in said) == (True, False)
    assert "untagged: again:latest" in sh(
        "docker image prune -af --filter label=old; docker image inspect base"
    )
