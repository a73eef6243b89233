"""Shoal's requirements are the latest releases, and leave a project's drivers alone."""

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
DRIVERS = {"kazoo", "nats-py", "pg8000", "pymongo", "pymysql", "redis"}


def locked_versions(lock: str) -> dict[str, Version]:
    pins = re.findall(r"^([\w-]+)==(\S+)", (ROOT / f"requirements/{lock}.lock").read_text(), re.M)
    return {name: Version(version) for name, version in pins}


def indirect_requirements(needed: list[Requirement]) -> Iterator[Requirement]:
    for each in needed:
        if not each.marker or each.marker.evaluate({"extra": ""}):
            yield each
            yield from indirect_requirements(list(map(Requirement, metadata.requires(each.name) or ())))


def test_each_lower_bound_is_the_locked_version_except_for_the_drivers():
    extras = [Requirement(line) for lines in PROJECT["optional-dependencies"].values() for line in lines]
    locked = locked_versions("docs")
    older = {
        needed.name
        for needed in [*NEEDED, *extras]
        for bound in needed.specifier
        if bound.operator == ">=" and Version(bound.version) < locked[canonicalize_name(needed.name)]
    }
    assert older <= DRIVERS, "raise the bound in pyproject.toml"


def test_no_requirement_pins_another_package():
    reached = list(indirect_requirements(NEEDED))
    pinned = {each.name for each in reached if any(bound.operator == "==" for bound in each.specifier)}
    assert pinned <= {"scramp"}, "only pg8000 uses scramp"
