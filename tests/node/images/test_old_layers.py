"""Old builds do not pile up in the layer store, and all that is still wanted stays."""

import os

import pytest

from shoal.engines.guest.archives.old_archives import delete_archives_of_deleted_layers, keep_while_running
from shoal.node.edge.images import old_layers, store
from shoal.node.edge.images.store import LayerStore, LayerUse, StoredLayer, encode_store_file, lock
from shoal.node.model.image import ImageRecord, Layer, digest_of

DAY_S = 24 * 3600


def layer_id(name):
    return digest_of(name.encode())


class Store(LayerStore):
    """A store whose layers have names, and whose clock advances with each build."""

    def __init__(self, folder):
        super().__init__(folder / "store", folder)
        self.create_directories()
        self.now_s, self.names = 1e9, set()

    def add(self, *names):
        self.names |= {*names}
        for name in names:
            (folder := self.folder_for_digest("layer", layer_id(name))).mkdir(exist_ok=True)
            (folder / "layer.json").write_bytes(encode_store_file(StoredLayer(Layer(layer_id(name), 1), "")))
            os.utime(folder, (self.now_s, self.now_s))

    def build(self, series, names, after_s=1):
        self.now_s += after_s
        self.add(*names.split())
        self.record_use(LayerUse((*series.split(),), (*map(layer_id, names.split()),)))
        for file in self.root.glob("uses/*"):
            if file.stat().st_mtime > self.now_s:
                os.utime(file, (self.now_s, self.now_s))
        old_layers.discard_old_layers(self, self.now_s)
        return {name for name in self.names if self.folder_for_digest("layer", layer_id(name)).exists()}


@pytest.fixture
def layers(tmp_path):
    return Store(tmp_path)


def test_two_versions_of_each_image_stay(layers):
    layers.build("other", "compiler other")
    for number in range(5):
        left = layers.build(f"app:{number} recipe", f"base app{number}")
    assert left == {"compiler", "other", "base", "app3", "app4"}


def test_failed_builds_and_loads_are_no_versions(layers):
    layers.build("app", "base stage app")
    for part in ("base", "base stage", "base app"):
        layers.build("app", part)
    assert layers.build("app", "base next") == {"base", "stage", "app", "next"}


def test_layers_of_hosts_pulled_names_and_running_builds_stay(layers):
    layers.build("app", "stopped pulled locked free")
    layers.retain_layers([layer_id("stopped")])
    pulled = ImageRecord(id=layer_id("image"), document=b"{}", layers=(Layer(layer_id("pulled"), 1),))
    layers.record_pulled_image("postgres:17", "linux/amd64", pulled)
    opened = lock(layers.folder_for_digest("layer", layer_id("locked")))
    layers.build("app", "second")
    assert layers.build("app", "third") == {"stopped", "pulled", "locked", "second", "third"}
    os.close(opened)
    layers.retain_layers([])
    assert layers.build("app", "third") == {"pulled", "second", "third"}


def test_beyond_the_limit_the_layers_that_were_unused_longest_go(layers, monkeypatch):
    monkeypatch.setattr(old_layers, "UNUSED_BYTES_MAX", 2)
    layers.add("unrecorded")
    layers.build("a", "a")
    assert layers.build("b", "b") == {"unrecorded", "a", "b"}, "all are of today"
    layers.build("a", "a")
    assert layers.build("c", "c", after_s=2 * DAY_S) == {"a", "c"}


def test_the_table_of_uses_has_a_limit(layers, monkeypatch):
    monkeypatch.setattr(store, "USES_MAX", 2)
    for name in "abc":
        layers.build(name, name)
    assert {use.series for use in layers.recorded_uses()} == {("b",), ("c",)}


def test_the_archive_for_the_guest_goes_with_its_layer(tmp_path):
    stored, running, old = (tmp_path / f"guest/portable-{digit * 64}" for digit in "123")
    for folder in (stored, running, old, tmp_path / f"ids-1/layer-{'1' * 64}"):
        folder.mkdir(parents=True)
    keep_while_running(running)
    delete_archives_of_deleted_layers(tmp_path)
    assert {*tmp_path.glob("guest/*")} == {stored, running}


@pytest.mark.slow
@pytest.mark.long
def test_a_host_deletes_replaced_builds_and_keeps_the_last_one_cached(sh, tmp_path):
    (tmp_path / "Dockerfile").write_text(
        "FROM scratch AS unnamed\nCOPY version /\nFROM base\nCOPY --from=unnamed / /x"
    )
    for number in range(3):
        sh(f"echo piled {number} >version; docker build -t piled:{number} .", tmp_path)
    assert {file.read_text() for file in sh.layers.glob("*/layer-*/files/version")} == {
        "piled 1\n",
        "piled 2\n",
    }
    assert sh("docker build -t piled:2 .", tmp_path).count("Using cache") == 2
    assert sh("docker run --rm piled:0 cat /x/version") == "piled 0"
