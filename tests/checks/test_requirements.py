"""Shoal's requirements leave a project's packages alone, and oldest.lock has what they allow."""

import re
import tomllib
from collections.abc import Iterator
from importlib import metadata

from packaging.requirements import Requirement
from packaging.utils import canonicalize_name
from packaging.version import Version

from tests.support.sources import ROOT

PROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
NEEDED = [Requirement(line) for line in PROJECT["dependencies"]]
JANUARY_2025 = {
    "aiohttp": "3.11.11", "aiomqtt": "2.3.0", "click": "8.1.8", "cryptography": "44.0.0",
    "dnspython": "2.7.0", "google-re2": "1.1.20240702", "grpcio": "1.68.1", "hpack": "4.0.0",
    "httptools": "0.6.4", "hyperframe": "6.0.1", "kazoo": "2.10.0", "msgspec": "0.19.0", "nats-py": "2.9.0",
    "pg8000": "1.31.2", "prometheus-client": "0.21.1", "protobuf": "5.29.2", "pymongo": "4.10.1",
    "pymysql": "1.1.1", "pyyaml": "6.0.2", "redis": "5.2.1", "rich": "13.9.4", "structlog": "24.4.0",
}  # fmt: skip


def locked_versions(lock: str) -> dict[str, Version]:
    pins = re.findall(r"^([\w-]+)==(\S+)", (ROOT / f"requirements/{lock}.lock").read_text(), re.M)
    return {name: Version(version) for name, version in pins}


def indirect_requirements(needed: list[Requirement]) -> Iterator[Requirement]:
    for each in needed:
        if not each.marker or each.marker.evaluate({"extra": ""}):
            yield each
            yield from indirect_requirements(list(map(Requirement, metadata.requires(each.name) or ())))


def test_the_oldest_lock_has_each_lower_bound():
    bounds = {
        canonicalize_name(needed.name): Version(bound.version)
        for needed in [*NEEDED, *map(Requirement, PROJECT["optional-dependencies"]["fast"])]
        for bound in needed.specifier
        if bound.operator == ">="
    }
    assert len(bounds) == len(NEEDED) + 1, "each requirement has a lower bound"
    locked = locked_versions("oldest")
    assert {name: locked.get(name) for name in bounds} == bounds, "run `make lock`"


def test_a_project_of_january_2025_keeps_its_packages():
    specifiers = {canonicalize_name(needed.name): needed.specifier for needed in NEEDED}
    assert [name for name, version in JANUARY_2025.items() if version not in specifiers[name]] == []


def test_no_requirement_pins_another_package_or_brings_numpy():
    reached = list(indirect_requirements(NEEDED))
    pinned = {each.name for each in reached if any(bound.operator == "==" for bound in each.specifier)}
    assert pinned <= {"scramp"}, "only pg8000 uses scramp"
    assert "numpy" not in {each.name for each in reached} | locked_versions("runtime").keys()


def test_the_tests_for_the_oldest_packages_exist():
    listed = re.findall(r"tests/\S+", (ROOT / "requirements/oldest-tests.txt").read_text())
    assert [name for name in listed if not (ROOT / name.partition("::")[0]).exists()] == []
