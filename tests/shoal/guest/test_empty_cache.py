"""The first run of a new user, whose cache has no folder for the guest yet."""

import tempfile
from pathlib import Path

import pytest

from shoal.machine.cache import cache_folder
from shoal.node.edge.builtin_images.layers import build_folder_once
from shoal.node.errors import Failed
from tests.node.images.terminal import Terminal


@pytest.mark.long
@pytest.mark.usefixtures("crun")
def test_a_project_with_its_own_image_gets_as_far_as_the_kernel():
    with tempfile.TemporaryDirectory(prefix="shoal-") as name:
        said = Terminal(Path(name), XDG_CACHE_HOME=f"{name}/cache")(rf"""
            unset SHOAL_KERNEL_SOURCE
            mkdir -p app cache/shoal; ln -s {cache_folder()}/programs cache/shoal
            printf 'FROM alpine:built-in\nRUN touch /mine' >app/Dockerfile
            echo 'services: {{app: {{build: app}}}}' >compose.yaml
            echo '{{title: t, compose: compose.yaml, lasts: 1s}}' >first.yaml
            fails shoal sim first.yaml""")
    assert "SHOAL_KERNEL_SOURCE" in said


def test_an_error_elsewhere_is_not_blamed_on_the_cache(tmp_path):
    with pytest.raises(Failed, match=f"cannot make .*{tmp_path}/missing: No such file"):
        build_folder_once(tmp_path / "cache/entry", lambda _: (tmp_path / "missing").read_text())
