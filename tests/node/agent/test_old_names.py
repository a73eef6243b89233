"""plugin_timeout_s was called plugin_patience_s. Both names work wherever a setting can be given."""

import json
from pathlib import Path
from unittest import mock

import msgspec
import pytest
from click.testing import CliRunner

from shoal.cli.main import shoal
from shoal.cluster.layout import build_node_entries
from shoal.node.__main__ import _build_parser
from shoal.node.config import ConfigError, NodeConfig, load

REQUIRED = {"name": "n", "directory": "d"}
NAMES = ("plugin_timeout_s", "plugin_patience_s")


@pytest.mark.parametrize("name", NAMES)
def test_in_a_file_a_variable_and_a_flag(name: str, tmp_path: Path) -> None:
    file = tmp_path / "node.json"
    file.write_text(json.dumps({name: 7}))
    flags = vars(_build_parser({}).parse_args([f"--{name.replace('_', '-')}", "7"]))
    assert load(file, {}, REQUIRED).plugin_timeout_s == 7
    assert load(None, {f"SHOAL_NODE_{name.upper()}": "7"}, REQUIRED).plugin_timeout_s == 7
    assert load(None, {}, flags | REQUIRED).plugin_timeout_s == 7


@pytest.mark.parametrize(("variable", "flag"), [NAMES, NAMES[::-1]])
def test_a_flag_overrides_a_variable_under_either_name(variable: str, flag: str) -> None:
    assert load(None, {f"SHOAL_NODE_{variable.upper()}": "7"}, REQUIRED | {flag: "9"}).plugin_timeout_s == 9


@pytest.mark.parametrize("name", NAMES)
def test_an_error_has_the_name_that_the_user_wrote(name: str) -> None:
    variable = f"SHOAL_NODE_{name.upper()}"
    with pytest.raises(ConfigError, match=f"^{variable}: expected a number between 0.5 and 600"):
        load(None, {variable: "0"}, REQUIRED)


def test_a_cluster_record_keeps_its_format() -> None:
    config = NodeConfig(name="n", directory=Path("d"), plugin_timeout_s=7)
    assert msgspec.to_builtins(config, enc_hook=str)["plugin_patience_s"] == 7


@pytest.mark.parametrize(
    ("words", "seconds"),
    [
        ("", 30),
        ("--plugin-timeout 7", 7),
        ("--plugin-patience 7", 7),
        *((f"--set {name}=7", 7) for name in NAMES),
    ],
)
def test_in_shoal_up(words: str, seconds: float) -> None:
    with mock.patch("shoal.cli.commands.up.start", side_effect=SystemExit) as live:
        CliRunner().invoke(shoal, ["up", *words.split()])
    assert build_node_entries(live.call_args.args[0], 0)[0].config.plugin_timeout_s == seconds
    with mock.patch("shoal.cluster.simulated.lifecycle.start", side_effect=SystemExit) as simulated:
        CliRunner().invoke(shoal, ["up", "--simulated", *words.split()])
    assert (
        load(flags=REQUIRED).with_overrides(simulated.call_args.args[1].settings).plugin_timeout_s == seconds
    )


def test_the_help_shows_only_the_new_name() -> None:
    for text in (_build_parser({}).format_help(), CliRunner().invoke(shoal, ["up", "--help"]).output):
        assert "--plugin-timeout" in text
        assert "patience" not in text
