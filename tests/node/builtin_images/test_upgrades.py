"""Built-in images follow the machine's programs and libraries, for which scripts stand in."""

import pytest

from shoal.node.builtin_images import programs, root_trees
from shoal.node.runtime.catalogue import find_built_in_image

pytestmark = pytest.mark.slow


@pytest.mark.parametrize(
    ("name", "program"),
    [
        ("alpine", "busybox"),
        ("redis", "redis-cli"),
        ("networkstatic/iperf3", "iperf3"),
        ("nicolaka/netshoot", "busybox"),
    ],
)
@pytest.mark.long
async def test_an_image_follows_an_upgrade(name, program, tmp_path, monkeypatch):
    for file in ("busybox", "redis-server", "redis-cli", "iperf3", "libown.so"):
        (tmp_path / file).write_text("#!/bin/sh\necho sh")
        (tmp_path / file).chmod(0o755)
    monkeypatch.setattr(programs, "SYSTEM_PATH", str(tmp_path))
    monkeypatch.setattr(programs, "_shared_libraries", lambda _: [tmp_path / "libown.so"])
    monkeypatch.setattr(root_trees.machine, "ETC", ())

    async def layer():
        image = find_built_in_image(name)
        tree = await root_trees.builtin_root_file_system(image, tmp_path / "cache", None, downloads=False)
        return tree.layers[0]

    assert await layer() == await layer()
    for file in (program, "libown.so"):
        (tmp_path / file).write_text("#!/bin/sh\necho sh # new")
        assert next((await layer()).rglob(file)).read_text().endswith("new")


async def test_a_supplied_image_needs_no_programs(tmp_path, monkeypatch):
    monkeypatch.setattr(programs, "SYSTEM_PATH", str(tmp_path))
    image = find_built_in_image("redis")
    supplied = root_trees.supplied_layer_folder(tmp_path, image)
    supplied.mkdir()
    tree = await root_trees.builtin_root_file_system(image, tmp_path, None, downloads=False)
    assert tree.layers == (supplied,)
