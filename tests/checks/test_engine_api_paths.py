"""Only the client in shoal/docker/api and the servers spell out paths of the Engine API."""

import ast
import re
from pathlib import Path

import pytest

SOURCE = Path(__file__).parents[2] / "shoal"
CLIENT = "docker/api/"
SERVERS = (
    "course/image/engine_proxy.py",
    "engines/simulator/cluster/",  # it serves simulated hosts at real sockets
    "trial/docker_proxy/",
)
OTHER_PROTOCOLS = ("databases/",)
"""Code that speaks HTTP to other servers, some of whose paths look alike."""
_FIRST_WORD = (
    "/(_ping|build|commit|configs|containers|events|exec|images|info|networks|nodes|plugins|secrets|services"
    "|swarm|system|tasks|version|volumes)"
)
_PATH = re.compile(rf"([A-Z]+ )?(/v[\d.]+)?{_FIRST_WORD}([/?]|$)")


def spelled_paths(code: str) -> list[str]:
    """Return the strings that begin with a path. An f-string counts by its first part."""
    if not re.search(_FIRST_WORD, code):  # parsing all files would take seconds
        return []
    nodes = list(ast.walk(ast.parse(code)))
    later_parts = {part for node in nodes if isinstance(node, ast.JoinedStr) for part in node.values[1:]}
    texts = [node.value for node in nodes if isinstance(node, ast.Constant) and node not in later_parts]
    return [text for text in texts if isinstance(text, str) and _PATH.match(text)]


@pytest.mark.parametrize(
    ("code", "count"),
    [
        ('ask("GET", "/info")', 1),
        ('f"/containers/{name}/json"', 1),
        ('f"GET /events?filters={filters} HTTP/1.1"', 1),
        ('"/v1.47/networks"', 1),
        ('f"{folder}/volumes"', 0),
        ('"/information"', 0),
    ],
)
def test_a_path_is_recognized(code, count):
    assert len(spelled_paths(code)) == count


def test_no_other_code_spells_out_a_path():
    found = {}
    for file in SOURCE.rglob("*.py"):
        name = str(file.relative_to(SOURCE))
        if name.startswith((CLIENT, *SERVERS, *OTHER_PROTOCOLS)):
            continue
        if paths := spelled_paths(file.read_text()):
            found[name] = paths
    assert not found, "add a call to shoal/docker/api, and send that"
