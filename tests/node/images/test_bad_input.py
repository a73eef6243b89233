"""Layers that attack, registries that fail, and a full disk."""

import base64
import gzip
import json
import os
import tarfile
import threading
from pathlib import Path

import pytest

from shoal.node.keeper.layers import FILES_MAX
from tests.node.images.making import Made, archive, busybox, digest, entry, image, link
from tests.node.images.registries import PASSWORD, USER, Asked, FaultyRegistry
from tests.node.images.terminal import Terminal
from tests.support.choice import one_in
from tests.support.waiting import TIMEOUT_S, wait_until

pytestmark = pytest.mark.slow
LIMIT = "You have reached your unauthenticated pull rate limit. https://www.docker.com/increase-rate-limit"


def fresh(size: int = 1_000_000) -> Made:
    return image([archive(entry("noise", os.urandom(size)))])


def refused(sh: Terminal, registry: FaultyRegistry) -> str:
    with registry:
        said = sh(
            f"fails docker pull {registry.address}/bad; fails docker image inspect {registry.address}/bad"
        )
    assert not sh.left_overs()
    return said


@pytest.mark.long
def test_no_link_or_device_of_a_layer_leads_out(sh: Terminal, tmp_path: Path) -> None:
    (tmp_path / "victim").write_text("mine")
    layer = archive(
        entry(f"{tmp_path}/"), link("out", str(tmp_path)), entry("out/victim", "yours"),
        link("up", "../" * 30), entry(f"up{tmp_path}/new"), entry("disk", type=tarfile.BLKTYPE, devmajor=8),
    )  # fmt: skip
    with FaultyRegistry(image([busybox(), layer])) as registry:
        sh(f"docker pull {registry.address}/sly")
        assert (
            sh(f"docker run --rm {registry.address}/sly sh -c 'cat /out/victim; ! test -e /disk'") == "yours"
        )
    stealing = image([archive(link("stolen", f"{tmp_path}/victim", tarfile.LNKTYPE))])
    assert "is refused: No such file" in refused(sh, FaultyRegistry(stealing))
    assert [(path.name, path.read_text()) for path in tmp_path.iterdir()] == [("victim", "mine")]


@pytest.mark.parametrize(
    ("layer", "words"),
    [
        (archive(entry("a/../../up")), "the path 'a/../../up' leads out of it"),
        (archive(link("a", "../b", tarfile.LNKTYPE)), "leads out of it"),
        (entry("huge", size=1 << 40)[0].tobuf(), "more than 32 GiB"),
        (entry("x", type=tarfile.XHDTYPE, size=1 << 32)[0].tobuf(), "a header of"),
        (b"<html>" * 200, "no tar archive"),
        ((digest(b"another"), gzip.compress(archive(entry("a")))), "it has the digest sha256:"),
        ((digest(b"short"), gzip.compress(archive(entry("a")))[:-20]), "cannot be read"),
        (archive(entry("cut", "x" * 100))[:611], "unexpected end of data"),
    ],
    ids=range(8),
)
def test_a_bad_layer_is_refused(sh: Terminal, layer: bytes, words: str) -> None:
    assert words in refused(sh, FaultyRegistry(image([layer])))


@pytest.mark.release
def test_a_million_files_are_refused(sh: Terminal) -> None:
    thousand = gzip.compress(entry("device", type=tarfile.CHRTYPE)[0].tobuf() * 1000)  # none is written
    assert f"more than {FILES_MAX} files" in refused(
        sh, FaultyRegistry(image([(digest(b""), thousand * 1000)]))
    )


@pytest.mark.parametrize("lie", [-1, 1])
def test_a_wrong_size_is_refused(sh: Terminal, lie: int) -> None:
    (made := fresh()).manifest["layers"][0]["size"] += lie
    assert "bytes of its manifest" in refused(sh, FaultyRegistry(made))


def test_other_bytes_than_those_of_the_digest_are_refused(sh: Terminal) -> None:
    lying = FaultyRegistry(fresh(), lambda asked: asked.is_layer and asked.answer(200, asked.data[::-1]))
    assert "layer verification failed" in refused(sh, lying)
    lying = FaultyRegistry(fresh(), lambda asked: "blobs" in asked.path and asked.answer(200, b"{}"))
    assert "config verification failed" in refused(sh, lying)
    with FaultyRegistry(fresh()) as registry:
        assert "manifest verification failed" in sh(f"fails docker pull {registry.address}/a@{digest(b'')}")


def test_no_registry_gets_the_programs_of_this_machine(sh: Terminal) -> None:
    assert "programs of this machine" in refused(
        sh, FaultyRegistry(image([archive()], **{"shoal.base": "host"}))
    )


@pytest.mark.parametrize(
    ("status", "body", "words"),
    one_in(
        4,
        [
            (
                429,
                json.dumps({"errors": [{"code": "TOOMANYREQUESTS", "message": LIMIT}]}),
                f"toomanyrequests: {LIMIT}",
            ),
            (401, "", "may require 'docker login'"),
            (200, "<html>Welcome to the hotel</html>", "answers with a web page"),
            (502, "<html>", "answers 502 Bad Gateway"),
            (200, '{"schemaVersion": 2, "config": {"digest": "sha256:../x", "size": 1}}', "cannot be read"),
            (400, '{"details": "\\u001b[2J"}', "[2J"),
        ],
    ),
    ids=range(6),
)
def test_a_registry_says_no(sh: Terminal, status: int, body: str, words: str) -> None:
    said = refused(
        sh, FaultyRegistry(fresh(), lambda asked: asked.answer(status, body.encode(), Retry_After="0"))
    )
    assert words in said
    assert "\x1b" not in said


def test_a_token_goes_to_the_registry_and_not_to_its_storage(sh: Terminal) -> None:
    password, shown = f"Basic {base64.b64encode(f'{USER}:{PASSWORD}'.encode()).decode()}", []

    def like_docker_hub(asked: Asked) -> bool:
        if asked.path.startswith("/token?service=hub") and asked.headers["Authorization"] == password:
            return asked.answer(
                200, b'{"token": "all"}' if "app:pull" in asked.path else b'{"token": "none"}'
            )
        if asked.headers["Authorization"] != ("Bearer none" if asked.path == "/v2/" else "Bearer all"):
            return asked.answer(
                401, b"", WWW_Authenticate=f'Bearer realm="http://{hub.address}/token",service="hub"'
            )
        return asked.is_layer and asked.answer(307, b"", Location=f"http://{storage.address}{asked.path}")

    with (
        FaultyRegistry(made := fresh(), like_docker_hub) as hub,
        FaultyRegistry(made, lambda asked: shown.append(asked.headers["Authorization"])) as storage,
    ):
        sh(f"docker login -u {USER} -p {PASSWORD} {hub.address}; docker pull {hub.address}/app")
    assert shown == [None]


@pytest.mark.long
def test_a_pull_goes_on_where_the_connection_was_cut(sh: Terminal) -> None:
    def cut(asked: Asked) -> bool:
        return asked.is_layer and asked.answer(206 if asked.first else 200, asked.data, 4 << 20)

    with FaultyRegistry(fresh(12 << 20), cut) as registry:  # who begins anew never comes to the end
        assert "Retrying" in sh(f"docker pull {registry.address}/cut")


@pytest.mark.long
def test_the_next_pull_goes_on_after_a_registry_has_stalled(sh: Terminal) -> None:
    def stall(asked: Asked) -> bool:
        if asked.is_layer and not asked.first:
            asked.answer(200, asked.data, 400_000)
            asked.rfile.read(1)  # until the client gives up
        return asked.is_layer

    with FaultyRegistry(fresh(), stall) as registry:
        assert "has sent 400000 of" in sh(f"fails docker pull {registry.address}/stalled")
        registry.fault = lambda asked: False
        sh(f"docker pull {registry.address}/stalled")
    assert registry.layer_bytes == registry.made.manifest["layers"][0]["size"]


@pytest.mark.parametrize("second", one_in(4, ["node-1", "node-2"]))
def test_two_pulls_at_once_fetch_a_layer_once(sh: Terminal, second: str) -> None:
    go, log = threading.Event(), sh.folder / f"pulls-{second}"
    log.touch()
    with FaultyRegistry(fresh(), lambda asked: asked.is_layer and not go.wait(TIMEOUT_S)) as registry:
        pull = f"pull {registry.address}/twice >>{log}"
        with sh.start(f"docker {pull} & on {second} {pull}; wait $!") as both:
            wait_until(lambda: "Waiting" in log.read_text())
            go.set()
    assert (both.returncode, sh.left_overs()) == (0, [])
    assert registry.layer_bytes == registry.made.manifest["layers"][0]["size"]


def test_an_archive_cannot_name_files_of_the_machine(sh: Terminal, tmp_path: Path) -> None:
    (tmp_path / "secret").write_text('{"rootfs": {}}')
    for name in ("link", f"{tmp_path}/secret"):
        listed = entry("manifest.json", json.dumps([{"Config": name}]))
        (tmp_path / "a.tar").write_bytes(archive(listed, link("link", f"{tmp_path}/secret")))
        assert "the archive has no file" in sh(f"fails docker load -i {tmp_path}/a.tar")


@pytest.mark.long
def test_a_full_disk_ends_a_pull_or_build_and_leaves_nothing(
    sh: Terminal, folder: Path, needs_root: None
) -> None:
    small = Terminal(folder / "small", ["unshare", "-m"])
    with (
        FaultyRegistry(fresh(12 << 20)) as large,
        FaultyRegistry(image([archive(entry("a", bytes(12 << 20)))])) as dense,
    ):
        said = small(f"""
            mkdir layers; mount -t tmpfs -o size=8m small layers
            shoal up -d --hosts 1 --no-swarm --no-broker; trap 'shoal down' EXIT
            fails docker pull {large.address}/a; fails docker pull {dense.address}/a
            printf 'FROM host\\nRUN head -c 12M /dev/zero >a' | fails docker build -
            echo "left: $(find layers/ids-* -type f ! -path '*/documents/*'; docker ps -aq)."  # a cache
            printf 'FROM host\\nRUN head -c 1M /dev/zero >a' | docker build -
        """)
    assert said.count("no space left on device for") == 3
    assert "left: ." in said


def test_a_signed_place_for_an_upload_keeps_its_spelling(sh: Terminal) -> None:
    place = "/up/a%3Ab?s=%2F%7E"

    def strict(asked: Asked) -> bool:
        is_good = asked.path.startswith(("/v2/", f"{place}&digest=")) and asked.command != "HEAD"
        return asked.answer(201 if is_good else 404, b"", Location=place)

    with FaultyRegistry(fresh(), strict) as registry:
        name = f"{registry.address}/signed"
        sh(f"docker tag base {name}; docker push {name}; docker rmi {name}")


@pytest.mark.long
def test_an_earlier_pull_serves_when_the_registry_does_not(sh: Terminal) -> None:
    with FaultyRegistry(image([busybox(), archive(entry("earlier"))])) as registry:
        sh(f"docker pull {(name := f'{registry.address}/earlier')}")
        run = f"on node-2 run --rm {name} ls /earlier; on node-2 rmi {name}"
        registry.fault = lambda asked: asked.answer(404, b"")
        sh(f"fails on node-2 pull {name}")
        registry.fault = lambda asked: asked.answer(429, b"", Retry_After="21600")
        assert "an earlier pull" in sh(run)
    assert "an earlier pull" in sh(run)
    sh(f"fails on node-2 pull --platform linux/s390x {name}")
    assert "out of reach" in sh(f"docker rmi {name}; fails docker pull {name}")


@pytest.mark.parametrize("change", ["chown 1 layers/ids-*", "chown 1 layers", "chmod 777 layers"])
def test_a_store_that_another_user_can_change_is_refused(sh: Terminal, change: str, needs_root: None) -> None:
    said = sh(f"trap 'chown 0 layers layers/ids-*; chmod 755 layers' EXIT; {change}; fails docker save base")
    assert "another user can change" in said
