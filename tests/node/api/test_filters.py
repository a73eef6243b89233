"""How a filter's values match."""

import time

import pytest

from shoal.node.api import filters as by
from shoal.node.api import select
from shoal.node.errors import InvalidParameter
from shoal.node.model.event import EngineEvent


def test_both_encodings_mean_the_same() -> None:
    assert by.parse('{"name":{"a":true,"b":true}}') == by.parse('{"name":["a","b"]}') == {"name": ("a", "b")}


@pytest.mark.parametrize("text", ["", "{}"])
def test_no_filters(text: str) -> None:
    assert by.parse(text) == {}


@pytest.mark.parametrize("text", ["null", "[]", "x", '{"a":1}', '{"a":[1]}', "[" * 5000])
def test_what_is_no_filter(text: str) -> None:
    with pytest.raises(InvalidParameter, match=r"^invalid filter$"):
        by.parse(text)


@pytest.mark.parametrize(
    ("pattern", "text", "matches"),
    [
        ("web", "my-web-1", True),
        ("^web$", "web", True),
        ("^web$", "web1", False),
        ("^web", "my-web", False),
        ("web$", "my-web", True),
        ("^/web$", "/web", True),
        ("w.b", "wxb", True),
        ("w.*1", "web-1", True),
        ("^w.*b.*1$", "web-db-1", True),
        ("^w.*b$", "web-1", False),
        ("a|web", "web", True),
        ("^a$|^b$", "ab", False),
        (r"a\.b", "axb", False),
        (r"a\.b", "a.b", True),
        ("(a+)+", "(a+)+", True),
        ("(a+)+", "aaaa", True),
        ("^(web|db)[0-9]{1,2}$", "db12", True),
        ("(", "a(b", False),
        ("", "anything", True),
        ("web$", "web\n", False),
        ("x" * 300, "y", False),
        ("x" * 300, "x" * 300, True),
    ],
)
def test_patterns(pattern: str, text: str, matches: bool) -> None:
    assert by.matches_pattern({"name": (pattern,)}, "name", text) is matches


def test_no_pattern_takes_long() -> None:
    began = time.process_time()
    assert not by.matches_pattern({"name": (".*" * 100 + "x$",)}, "name", "a" * 20_000)
    assert time.process_time() - began < 1.0


def happened(kind: str = "container", action: str = "start", **attributes: str) -> EngineEvent:
    return EngineEvent(kind=kind, action=action, actor="0123456789", attributes=attributes, time_ns=1)


@pytest.mark.parametrize(
    ("filters", "selected"),
    [
        ({}, True),
        ({"type": ("container",)}, True),
        ({"type": ("network",)}, False),
        ({"event": ("start", "die")}, True),
        ({"event": ("die",)}, False),
        ({"container": ("c1",)}, True),
        ({"container": ("c2",)}, False),
        ({"container": ("0123",)}, True),
        ({"image": ("nginx",)}, True),
        ({"image": ("nginx:1",)}, True),
        ({"image": ("alpine",)}, False),
        ({"label": ("tier=front",)}, True),
        ({"label": ("tier=back",)}, False),
        ({"scope": ("swarm",)}, False),
        ({"secret": ("pw",)}, False),
        ({"nosuch": ("x",)}, True),
    ],
)
def test_events(filters: dict[str, tuple[str, ...]], selected: bool) -> None:
    assert select.event_matches(happened(name="c1", image="nginx:1", tier="front"), filters) is selected


def test_the_command_of_an_exec_need_not_be_named() -> None:
    assert select.event_matches(happened(action="exec_create: ls -l"), {"event": ("exec_create",)})
