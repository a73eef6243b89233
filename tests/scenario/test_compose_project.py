"""How a Compose project is spread over hosts."""

from __future__ import annotations

from typing import Any

import pytest

from shoal.scenario.load import parse
from shoal.scenario.project import Project


def project(place: dict[str, str], **services: dict[str, Any]) -> Project:
    joined = {name: {"networks": {"default": None}, **one} for name, one in services.items()}
    return Project({"name": "shop", "services": joined, "networks": {"default": {}}}, place)


def problems(one: Project) -> list[str]:
    return [text for _, text in one.problems(parse("title: t\nnodes: 3"))]


@pytest.mark.parametrize(
    ("key", "value"), [("network_mode", "service:db"), ("pid", "service:db"), ("volumes_from", ["db:ro"])]
)
def test_partners_must_share_a_host(key: str, value: object) -> None:
    assert problems(project({}, db={}, side={key: value})) == []
    apart = project({"db": "node-2"}, db={}, side={key: value})
    assert problems(apart) == [f"side names db in {key}: put them on one host"]


def test_a_host_builds_only_what_it_needs() -> None:
    shop = project(
        {"worker": "node-2", "db": "node-3"},
        web={"build": {}},
        base={"build": {}},
        worker={"image": "shop-web:latest"},
        db={"image": "postgres"},
    )
    assert [shop.builds_on(f"node-{n}", {}) for n in (1, 2, 3)] == [["web", "base"], ["web"], []]
    assert shop.builds_on("node-2", {"web": "FROM shop-base AS a\nFROM shop-web"}) == ["base", "web"]


def test_a_built_image_keeps_its_name_and_asks_for_no_cache() -> None:
    web = project({}, web={"build": {"context": ".", "cache_from": ["x/y"]}}).file()["services"]["web"]
    assert (web["image"], web["build"]) == ("shop-web", {"context": "."})


def test_links_become_aliases() -> None:
    shop = project({}, db={"container_name": "known"}, web={"links": ["db", "db:database"]})
    services = shop.file()["services"]
    assert "links" not in services["web"]
    assert services["db"]["networks"] == {"default": {"aliases": ["database", "known"]}}


def test_a_link_with_two_meanings_is_refused() -> None:
    shop = project({}, a={}, b={}, x={"links": ["a:db"]}, y={"links": ["b:db"]})
    assert problems(shop) == ['"db" means both a and b: give the link another name']


def test_an_inline_dockerfile_is_refused() -> None:
    shop = project({}, web={"build": {"dockerfile_inline": "FROM a"}})
    assert problems(shop) == ["web has dockerfile_inline, which needs BuildKit: put it into a file"]
