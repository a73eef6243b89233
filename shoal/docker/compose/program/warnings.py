"""Finds the warnings in the output of Docker Compose."""

import re

from shoal.node.model.reference import parse_image_reference
from shoal.node.runtime import catalogue
from shoal.node.text import without_terminal_codes

WARNING = re.compile(r'\blevel=warning msg="((?:[^"\\]|\\.)+)"|^\s*(?:WARN\[\d+\]|WARNING:|!) (.+)')
"""Matches a warning of Compose: the first form in a pipe, the others on a terminal or from the engine."""
HOST_WARNING = re.compile(r"\s*([\w.-]+) +(?!Error |Skipped |Warning )(\S+ .*\S)\s*")
"""Matches a service's name and an engine warning. A progress line has one word there, such as "Pulling"."""


def parse_compose_warnings(output: str) -> list[str]:
    """Return the warnings in the output of Compose."""
    matches = (WARNING.search(line) for line in without_terminal_codes(output).splitlines())
    return [(found[1] or found[2]).replace('\\"', '"').strip() for found in matches if found]


def parse_engine_warnings(output: str, service: str) -> list[str]:
    """Extract the Docker engine's warnings about ``service`` from the output of `docker compose up`."""
    matches = map(HOST_WARNING.fullmatch, output.splitlines())
    return [f"{service}: {found[2]}" for found in matches if found and found[1] == service]


def latest_stand_in_warning(service: str, image: str) -> str:
    """Return the engine warning of a service whose image, named without a version, is an imitation."""
    if (built_in := catalogue.find_built_in_image(image)) is None:
        return ""
    return f"{service}: {catalogue.stand_in_warning(parse_image_reference(built_in.name), built_in)}"
