"""Which engine is asked for an image, and which images a build needs. Scripts imitate the engines."""

import json
from contextlib import closing
from unittest.mock import Mock

import pytest

from shoal.docker.compose.program.builds import needs_of_build
from shoal.docker.local_engines import LocalEngineError, LocalEngines
from shoal.engines.choice import load_scenario_and_choose_engine
from shoal.engines.live.images.copies import ImageCopier
from shoal.testbed.interface import Unsupported
from tests.node.images.making import archive, entry

SHOWN = json.dumps([{"Id": "sha256:" + "1" * 64, "Os": "linux", "Architecture": "amd64", "RootFS": {}}])
HAS_IT = f"""if [ "$2" = save ]; then /bin/cat "$PATH/saved"; else echo '{SHOWN}'; fi"""


@pytest.fixture
def install(tmp_path, monkeypatch):
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setenv("SHOAL_NODE_LAYER_STORE", str(tmp_path / "layers"))
    for name in ("SHOAL_LOCAL_IMAGES", "DOCKER_HOST", "DOCKER_CONTEXT"):
        monkeypatch.delenv(name, raising=False)

    def write(**scripts: str) -> None:
        for command, script in scripts.items():
            (tmp_path / command).write_text(f"#!/bin/sh\n{script}\n")
            (tmp_path / command).chmod(0o755)

    return write


def find(name="mine:1"):
    return LocalEngines(is_enabled=True).find(name)


def test_podman_is_asked_next_unless_the_user_has_chosen_an_engine(install, monkeypatch):
    install(docker="echo permission denied >&2; exit 1", podman=HAS_IT)
    engines = LocalEngines(is_enabled=True)
    assert engines.find("mine:1").command == "podman"
    assert engines.problems == ["Going on without the images of docker: permission denied"]
    monkeypatch.setenv("DOCKER_CONTEXT", "mine")
    assert find() is None


def test_the_variable_turns_it_off(install, monkeypatch):
    install(docker=HAS_IT)
    monkeypatch.setenv("SHOAL_LOCAL_IMAGES", "false")
    assert find() is None
    monkeypatch.setenv("SHOAL_LOCAL_IMAGES", "perhaps")
    with pytest.raises(Unsupported, match="must be true or false"):
        find()


def test_a_version_that_the_engine_has_selects_the_guest_without_a_registry(install, tmp_path):
    (file := tmp_path / "it.yaml").write_text(
        "title: It\ncontainers: {web: {on: node-1, image: 'nginx:1.27'}}"
    )
    assert not load_scenario_and_choose_engine(file)[1].is_guest
    install(docker=HAS_IT)
    assert load_scenario_and_choose_engine(file)[1].is_guest
    assert not load_scenario_and_choose_engine(file, local_images=False)[1].is_guest


def copy(folder, **fields) -> list[str]:
    document = json.dumps({"rootfs": {}, **fields})
    (folder / "saved").write_bytes(archive(entry("manifest.json", '[{"Config": "c"}]'), entry("c", document)))
    said: list[str] = []
    with closing(ImageCopier(find(), "mine:1", said.append)) as copier:
        copier.copy_to(Mock())
    return said


def test_an_image_whose_id_is_not_that_of_its_configuration_is_copied_once(install, tmp_path):
    install(docker=HAS_IT)
    assert (copy(tmp_path), copy(tmp_path)) == (["Copying mine:1 from docker"], [])


def test_an_image_of_a_real_engine_gets_no_files_of_this_machine(install, tmp_path):
    install(docker=HAS_IT)
    with pytest.raises(LocalEngineError, match="built-in base"):
        copy(tmp_path, **{"shoal.base": "host"})


@pytest.mark.parametrize(
    ("dockerfile", "build", "bases", "feature"),
    [
        ("ARG V=1\nFROM a:$V", {"args": {"V": "2"}}, {"a:2"}, ""),
        ("FROM a AS x\nFROM b\nFROM scratch\nCOPY --from=x / /\nCOPY --from=c / /", {}, {"a", "c"}, ""),
        ("FROM a AS a\nFROM b\nRUN --security=insecure true", {"target": "a"}, {"a"}, ""),
        ("FROM a\nRUN --security=insecure true", {}, {"a"}, "RUN --security"),
        ("# syntax=other/frontend\nFROM a", {}, set(), "a custom # syntax"),
        ("FORM a", {}, set(), ""),
    ],
)
def test_what_a_build_needs(tmp_path, dockerfile, build, bases, feature):
    (tmp_path / "Dockerfile").write_text(dockerfile)
    needs = needs_of_build({"context": str(tmp_path), **build})
    assert (set(needs.bases), needs.buildkit_feature) == (bases, feature)
