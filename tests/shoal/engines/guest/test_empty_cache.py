"""The first run of a new user, whose cache has no folder for the guest yet."""

import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from shoal.engines.guest.kernel import build
from shoal.engines.guest.kernel.source import KernelSource
from shoal.engines.progress import Progress
from shoal.node.builtin_images.layers import build_folder_once
from shoal.node.errors import Failed
from shoal.system.machine.cache import cache_folder
from tests.node.images.terminal import Terminal
from tests.support.waiting import wait_until


@pytest.mark.usefixtures("crun")
@pytest.mark.release
def test_a_project_with_its_own_image_gets_as_far_as_the_kernel():
    with tempfile.TemporaryDirectory(prefix="shoal-") as name:
        said = Terminal(Path(name), XDG_CACHE_HOME=f"{name}/cache")(rf"""
            unset SHOAL_KERNEL_SOURCE
            mkdir -p app cache/shoal; ln -s {cache_folder()}/programs cache/shoal
            printf 'FROM alpine:built-in\nRUN touch /mine' >app/Dockerfile
            echo '{{name: mine, services: {{app: {{build: app}}}}}}' >compose.yaml
            echo '{{title: t, compose: compose.yaml, lasts: 1s}}' >first.yaml
            fails shoal sim first.yaml""")
    assert "SHOAL_KERNEL_SOURCE" in said


def test_an_error_elsewhere_is_not_blamed_on_the_cache(tmp_path):
    with pytest.raises(Failed, match=f"cannot make .*{tmp_path}/missing: No such file"):
        build_folder_once(tmp_path / "cache/entry", lambda _: (tmp_path / "missing").read_text())


def test_a_command_says_that_it_waits_for_the_kernel_of_another(tmp_path, monkeypatch):
    monkeypatch.setattr(build, "CACHE", tmp_path)
    monkeypatch.setattr(build, "why_no_guest_kernel", lambda: "")
    kernel = build.kernel_cache_entry(KernelSource.from_environment())
    said, waiting = [], []
    with ThreadPoolExecutor() as pool:

        def first_build(_folder):
            waiting.append(pool.submit(build.find_or_build_kernel, Progress(said.append), downloads=False))
            wait_until(lambda: said, why="the second command waits in silence")

        monkeypatch.setattr(build, "check_kernel_can_be_built", lambda: pytest.fail("it is built twice"))
        build_folder_once(kernel.folder, first_build)
    assert waiting[0].result() == kernel
    assert said == ["Another process is building the guest kernel, which takes minutes. Waiting for it."]
