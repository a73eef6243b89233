"""Pulls and pushes with registries, indexes and layers that are unusual, but valid."""

import gzip
import json
import os

import pytest

from shoal.node.model.image import ImageRecord
from tests.node.images.making import NATIVE, OCI, Made, archive, busybox, digest, entry, image, index
from tests.node.images.registries import FaultyRegistry
from tests.support.choice import one_in

pytestmark = pytest.mark.slow


def fresh(**more):
    return image([archive(entry("noise", os.urandom(100)))], **more)


def listing(*entries):
    """An index of images, each with "architecture/variant" or with no platform."""
    made, listed = Made(), []
    for platform_image, platform in entries:
        made.blobs |= platform_image.blobs
        architecture, _, variant = platform.partition("/")
        its = {"platform": {"os": "linux", "architecture": architecture, "variant": variant}}
        listed.append(made.add(platform_image.manifest, "manifest.v1+json") | (its if platform else {}))
    made.manifest = {"schemaVersion": 2, "mediaType": f"{OCI}.index.v1+json", "manifests": listed}
    return made


def pulled(sh, name, options=""):
    return sh(f"docker pull -q {options} {name} >/dev/null; docker inspect -f '{{{{.Id}}}}' {name}")


@pytest.mark.long
def test_a_known_manifest_is_not_fetched_again(sh):
    gets = []

    def like_docker_hub(asked):
        if "/manifests/" not in asked.path:
            return False
        if asked.command == "GET":
            gets.append(asked.path)
        return asked.answer(200, asked.data, Docker_Content_Digest=digest(asked.data))

    with FaultyRegistry(index(**{NATIVE: fresh()}), like_docker_hub) as registry:
        name, named = f"{registry.address}/counted", digest(json.dumps(registry.made.manifest).encode())
        assert "up to date" in sh(f"docker pull {name}; docker pull {name}; on node-2 pull {name}@{named}")
        assert len(gets) == 2
        registry.made = fresh()
        assert pulled(sh, name) == registry.made.manifest["config"]["digest"]


def test_pull_and_push_outlast_a_failure_of_each_request(sh):
    seen = set()

    def once(asked):
        request = asked.command, asked.path
        if request not in seen:
            seen.add(request)
            return asked.answer(429 if asked.is_layer else 502, b"", Retry_After="0")
        if asked.command == "HEAD" and "/blobs/" in asked.path:
            return asked.answer(404, b"")
        return asked.command == "POST" and asked.answer(202, b"", Location="/upload")

    with FaultyRegistry(fresh(), once) as registry:
        name = f"{registry.address}/flaky"
        assert f"Retrying in 0 seconds: {registry.address} answers 429" in sh(f"docker pull {name}")
        assert ": Pushed" in sh(f"docker push {name}")
        registry.fault = lambda asked: asked.answer(503, b"<html>", Retry_After="0")
        assert "Using the image of an earlier pull" in sh(f"on node-2 pull {name}")


def test_an_entry_may_lack_a_platform_or_be_an_index(sh):
    wanted, foreign = fresh(), fresh(architecture="s390x")
    with FaultyRegistry(listing((foreign, ""), (listing((wanted, NATIVE)), ""))) as registry:
        assert pulled(sh, f"{registry.address}/nested") == wanted.manifest["config"]["digest"]
        said = sh(f"fails docker pull --platform riscv64 {registry.address}/nested")
        assert said.endswith(f"there is linux/s390x, linux/{NATIVE}")
        registry.made = listing((foreign, ""), (wanted, ""))
        assert pulled(sh, f"{registry.address}/bare") == wanted.manifest["config"]["digest"]


@pytest.mark.long
def test_the_nearest_variant_is_chosen(sh):
    v5, v7 = fresh(architecture="arm", variant="v5"), fresh(architecture="arm")
    with FaultyRegistry(listing((v5, "arm/v5"), (v7, "arm/v7"))) as registry:
        for platform, made in (("arm", v7), ("arm/v6", v5), ("arm/v7", v7)):
            found = pulled(sh, f"{registry.address}/arm", f"--platform linux/{platform}")
            assert found == made.manifest["config"]["digest"]


@pytest.mark.long
def test_layers_without_bytes_with_a_skippable_frame_and_with_high_ids(sh):
    framed = archive(entry("framed"))
    raw_block = (len(framed) << 3 | 1).to_bytes(3, "little") + framed
    zstd = b"\x5e\x2a\x4d\x18\x01\0\0\0x" + b"\x28\xb5\x2f\xfd\x00\x58" + raw_block
    high = archive(entry("high", uid=1000680000), entry("half", uid=1000, gid=100000))
    with FaultyRegistry(image([busybox(), (digest(b""), b""), (digest(framed), zstd), high])) as registry:
        said = sh(f"docker run --rm {(name := f'{registry.address}/odd')} stat -c %u:%g framed high half")
        assert "Warning: containers have no uid or gid above 65535" in said
        assert said.endswith("\n0:0\n65534:0\n1000:65534")
    assert "such as 1000680000: choose" in sh(f"fails docker run --rm -u 1000680000 {name}")
    assert "above 65535" in sh(f"docker save {name} | docker load")
    (sh.folder / "nothing.tgz").write_bytes(gzip.compress(b""))
    assert sh("docker rmi $(docker import nothing.tgz)").startswith("Deleted")


def test_an_image_id_is_no_version_of_a_built_in_image(sh):
    name = "busybox:" + sh("docker inspect -f '{{.Id}}' busybox").removeprefix("sha256:")
    assert f"No such image: {name}" in sh(f"fails docker create --pull never {name}")
    sh(f"fails docker pull {name}; fails docker image inspect {name[:20]}")


@pytest.mark.long
def test_a_built_in_image_finds_all_addresses_of_a_name(sh):
    said = sh("docker run --rm --add-host a:192.0.2.1 --add-host a:192.0.2.2 host getent hosts a")
    assert said.split()[::2] == ["192.0.2.1", "192.0.2.2"]


def swap_case(value):
    """Spell all keys of a JSON value in the other letter case."""
    if isinstance(value, dict):
        return {key.swapcase(): swap_case(inner) for key, inner in value.items()}
    return list(map(swap_case, value)) if isinstance(value, list) else value


def test_keys_are_read_in_any_letter_case(sh, tmp_path):
    config = {"user": "1000", "ENV": ["MODE=safe"], "healthcheck": {"test": ["NONE"]}, "labels": {"Ab": "c"}}
    made = index(**{NATIVE: (inner := fresh(config=config))})
    made.manifest = swap_case(made.manifest)
    shown = (
        "docker inspect -f '{{.Config.User}} {{.Config.Env}} {{.Config.Healthcheck.Test}} {{.Config.Labels}}'"
    )
    with FaultyRegistry(made) as registry:
        identity = pulled(sh, f"{registry.address}/cased")
    assert sh(f"{shown} {identity}") == "1000 [MODE=safe] [NONE] map[Ab:c]"
    listed = [
        {"config": identity, "repotags": ["cased:1"], "layers": [inner.manifest["layers"][0]["digest"]]}
    ]
    files = {"manifest.json": json.dumps(listed), **inner.blobs}
    (tmp_path / "a.tar").write_bytes(archive(*(entry(*file) for file in files.items())))
    assert sh(f"docker load -qi {tmp_path}/a.tar") == "Loaded image: cased:1"


def test_a_stored_image_still_opens_if_a_key_that_was_ignored_is_invalid():
    document = b'{"rootfs": {}, "config": {"User": "7", "cmd": 5}}'
    assert ImageRecord(id=digest(document), document=document).container_defaults.user == "7"


@pytest.mark.parametrize(
    ("annotations", "name"),
    one_in(
        4,
        [
            ({"org.opencontainers.image.ref.name": "localhost/oci:1"}, "localhost/oci:1"),
            (
                {
                    "org.opencontainers.image.ref.name": "2",
                    "io.containerd.image.name": "docker.io/library/oci:2",
                },
                "oci:2",
            ),
            ({"org.opencontainers.image.ref.name": "latest"}, ""),
        ],
    ),
)
def test_an_oci_archive_is_loaded(sh, tmp_path, annotations, name):
    index(s390x=fresh(), **{NATIVE: (ours := fresh())}).write_layout(tmp_path)
    listed = json.loads((tmp_path / "index.json").read_text())
    listed["manifests"][0]["annotations"] = annotations
    (tmp_path / "index.json").write_text(json.dumps(listed))
    identity = ours.manifest["config"]["digest"]
    assert sh("tar -c . | docker load -q", tmp_path).endswith(f": {name or identity}")
    assert sh(f"docker inspect -f '{{{{.Id}}}}' {name or identity}") == identity
    (tmp_path / "blobs" / identity.replace(":", "/")).write_text('{"rootfs": {}}')
    assert "is damaged" in sh("tar -c . | fails docker load", tmp_path)
