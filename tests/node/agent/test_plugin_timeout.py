"""plugin_timeout_s can be given like any setting, though stored data has another key for it."""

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


def test_in_a_file_a_variable_and_a_flag(tmp_path: Path) -> None:
    file = tmp_path / "node.json"
    file.write_text(json.dumps({"plugin_timeout_s": 7}))
    flags = vars(_build_parser({}).parse_args(["--plugin-timeout-s", "9"]))
    assert load(file, {}, REQUIRED).plugin_timeout_s == 7
    assert load(file, {"SHOAL_NODE_PLUGIN_TIMEOUT_S": "8"}, REQUIRED).plugin_timeout_s == 8
    assert load(file, {"SHOAL_NODE_PLUGIN_TIMEOUT_S": "8"}, flags | REQUIRED).plugin_timeout_s == 9


def test_an_error_has_the_name_that_the_user_wrote() -> None:
    with pytest.raises(ConfigError, match=r"^SHOAL_NODE_PLUGIN_TIMEOUT_S: expected a number between 0.5 and"):
        load(None, {"SHOAL_NODE_PLUGIN_TIMEOUT_S": "0"}, REQUIRED)


def test_stored_settings_keep_their_key_and_a_flag_overrides_them(tmp_path: Path) -> None:
    config = NodeConfig(name="n", directory=Path("d"), plugin_timeout_s=7)
    stored = msgspec.to_builtins(config, enc_hook=str)
    assert stored["plugin_patience_s"] == 7
    (file := tmp_path / "node.json").write_text(json.dumps(stored))
    assert load(file).plugin_timeout_s == 7
    assert load(file, {}, {"plugin_timeout_s": "9"}).plugin_timeout_s == 9


@pytest.mark.parametrize(
    ("words", "seconds"), [("", 30), ("--plugin-timeout 7", 7), ("--set plugin_timeout_s=7", 7)]
)
def test_in_shoal_up(words: str, seconds: float) -> None:
    with mock.patch("shoal.cli.commands.up.start", side_effect=SystemExit) as live:
        CliRunner().invoke(shoal, ["up", *words.split()])
    assert build_node_entries(live.call_args.args[0], 0)[0].config.plugin_timeout_s == seconds
    with mock.patch("shoal.engines.simulator.cluster.lifecycle.start", side_effect=SystemExit) as simulated:
        CliRunner().invoke(shoal, ["up", "--simulated", *words.split()])
    assert (
        load(flags=REQUIRED).with_overrides(simulated.call_args.args[1].settings).plugin_timeout_s == seconds
    )
