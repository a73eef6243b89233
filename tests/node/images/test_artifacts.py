"""Signatures, attestations and other artifacts beside an image are passed over."""

import asyncio
import json
from unittest import mock

import pytest

from shoal.node.edge.images import archives
from shoal.node.errors import InvalidParameter
from shoal.node.model.image import Layer
from tests.node.images.making import NATIVE, OCI, Made, archive, digest, entry, image
from tests.node.images.registries import FaultyRegistry

IMAGE = image([archive(entry("file", "text"))])
HERE = {"platform": {"os": "linux", "architecture": NATIVE}}
NAMED = {"annotations": {"io.containerd.image.name": "example.test/app:1"}}


def artifact(layer_type, config=None, **fields):
    """An artifact as cosign writes it: its configuration has the type of an image's."""
    made = Made()
    layer = made.add({"critical": {}}, "") | {"mediaType": layer_type}
    config = {"os": "", "rootfs": {"diff_ids": [layer["digest"]]}} if config is None else config
    made.manifest = {"schemaVersion": 2, "config": made.add(config, "config.v1+json"), "layers": [layer]}
    made.manifest |= {"mediaType": f"{OCI}.manifest.v1+json", **fields}
    return made


def index_of(*entries):
    """An index of (image, further keys of its entry)."""
    made, listed = Made(), []
    for part, keys in entries:
        made.blobs |= part.blobs
        listed.append(made.add(part.manifest, "") | {"mediaType": part.manifest["mediaType"], **keys})
    made.manifest = {"schemaVersion": 2, "mediaType": f"{OCI}.index.v1+json", "manifests": listed}
    return made


SIGNATURE = artifact("application/vnd.dev.cosign.simplesigning.v1+json")
MISSING = {"digest": digest(b"not in the archive")}
COMPANIONS = {
    "signature": (SIGNATURE, {}),
    "signature with the image's name and platform": (SIGNATURE, HERE | NAMED),
    "list of materials": (artifact("text/spdx"), {}),
    "tar archive with an empty configuration": (artifact(f"{OCI}.layer.v1.tar", {}), {}),
    "tar archive with an artifact type": (artifact(f"{OCI}.layer.v1.tar", artifactType="text/x-policy"), {}),
    "index of signatures": (index_of((SIGNATURE, {})), {}),
    "attestation without its blobs": (SIGNATURE, MISSING | {"platform": {"os": "unknown"}}),
    "unknown type": (SIGNATURE, MISSING | {"mediaType": "application/xml"}),
}


def load(folder, index, listed=None):
    """Return the id and the tags of each image that `docker load` finds."""
    index.write_layout(folder)
    (folder / "index.json").write_text(json.dumps(index.manifest))
    if listed:
        (folder / "manifest.json").write_text(json.dumps(listed))
    work = mock.Mock(unpack_stream=mock.AsyncMock(return_value=folder))
    work.find_and_lock_layer = lambda identity: Layer(identity, 0)
    return [(found.id, found.tags) for found in asyncio.run(archives.load(work, None, f"linux/{NATIVE}"))]


@pytest.mark.parametrize("is_nested", [False, True])
@pytest.mark.parametrize("companion", COMPANIONS)
def test_only_the_image_is_loaded(tmp_path, companion, is_nested):
    own = HERE | NAMED | {"artifactType": f"{OCI}.config.v1+json"}
    index = index_of(COMPANIONS[companion], (IMAGE, own))
    loaded = load(tmp_path, index_of((index, NAMED)) if is_nested else index)
    assert loaded == [(IMAGE.manifest["config"]["digest"], ("example.test/app:1",))]


def test_a_signature_in_manifest_json_is_passed_over(tmp_path):
    def path(blob):
        return "blobs/" + blob["digest"].replace(":", "/")

    listed = [
        {"Config": path(made.manifest["config"]), "Layers": [*map(path, made.manifest["layers"])]}
        for made in (SIGNATURE, IMAGE)
    ]
    loaded = load(tmp_path, index_of((SIGNATURE, {}), (IMAGE, {})), listed)
    assert loaded == [(IMAGE.manifest["config"]["digest"], ())]


def test_an_archive_with_only_a_signature_is_refused(tmp_path):
    with pytest.raises(InvalidParameter, match="names no image"):
        load(tmp_path, index_of((SIGNATURE, NAMED)))


@pytest.mark.long
@pytest.mark.slow
def test_a_pull_passes_over_signatures(sh):
    def with_signature(asked):
        if asked.path.endswith("/tags/list"):
            return asked.answer(200, json.dumps({"tags": ["sha256-0.sig", "1"]}).encode())
        return asked.path.endswith(".sig") and asked.answer(200, json.dumps(SIGNATURE.manifest).encode())

    with FaultyRegistry(index_of((SIGNATURE, HERE), (IMAGE, HERE)), with_signature) as registry:
        name = f"{registry.address}/signed"
        assert "sha256-0.sig is no image" in sh(f"docker pull -a {name}")
        assert sh(f"docker inspect -f '{{{{.Id}}}}' {name}:1") == IMAGE.manifest["config"]["digest"]
        assert "a signature or another artifact" in sh(f"fails docker pull {name}:sha256-0.sig")
