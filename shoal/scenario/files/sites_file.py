"""Reads the file of `shoal up --sites`, which has the same keys for sites as a scenario."""

from pathlib import Path

from shoal.node.topology import Topology
from shoal.scenario.files.load import ScenarioError, read_text, scenario_from_parsed_yaml
from shoal.scenario.files.load_errors import suggest_alternative
from shoal.scenario.files.located_yaml import parse_yaml
from shoal.scenario.schema.sites import SITE_KEYS
from shoal.scenario.schema.topology import topology_of


def load_topology(path: Path) -> Topology:
    """Read and validate a file of sites and links. Raises ScenarioError."""
    no_sites = ScenarioError(f'{path} has no sites: begin it with a line such as "sites: {{eu: 2, us: 1}}"')
    if path.suffix.lower() in (".csv", ".tsv"):
        raise ScenarioError(
            f'{path} is a table: name it in a YAML file of sites, as "round_trips: {path.name}"'
        )
    text = read_text(path)
    if not text.strip():
        raise no_sites
    value, positions = parse_yaml(text, str(path))
    if not isinstance(value, dict):
        raise no_sites
    for key in value:
        if key not in SITE_KEYS and not key.startswith("x-"):
            line, column = positions[key,]
            reason = f'"{key}" means nothing here{suggest_alternative(key, SITE_KEYS)}'
            raise ScenarioError(f"{path}, line {line}, column {column}: {reason}")
    topology = topology_of(
        scenario_from_parsed_yaml({"title": "", **value}, positions, str(path), path.parent)
    )
    if topology is None:
        raise no_sites
    return topology
