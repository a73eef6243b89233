"""What is written can be read again, and is the same scenario."""

import json
import re
from pathlib import Path

import pytest

from shoal.scenario.files.load import load, parse
from shoal.scenario.files.write import scenario_to_yaml
from shoal.scenario.schema.json_schema import schema

ROOT = Path(__file__).parents[3]


@pytest.mark.parametrize("file", sorted((ROOT / "examples").glob("*.yaml")), ids=lambda file: file.stem)
def test_written_and_read_again(file: Path) -> None:
    scenario = load(file)
    text = scenario_to_yaml(scenario)
    assert parse(text) == scenario
    assert "recovery" not in text, "what is as by default is left out"


def test_the_published_schema_is_current() -> None:
    published = (ROOT / "shoal/scenario/scenario.schema.json").read_text()
    indentation = re.compile(r"(?<=\\n) +")  # Python 3.13 removes it from docstrings
    found, current = (json.loads(indentation.sub("", text)) for text in (published, json.dumps(schema())))
    assert found == current, "make it new: shoal scenario schema > shoal/scenario/scenario.schema.json"
