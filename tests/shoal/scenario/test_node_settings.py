"""The user's restrictions win over a file's settings, and side effects are named. No cluster is started."""

import json

import pytest
from click.testing import CliRunner

import shoal
from shoal.cli.commands import play, sim, web
from shoal.cli.commands.scenario import check
from shoal.cluster.layout import ClusterOptions, build_node_entries
from shoal.course.loading.load import LabFile, find, load
from shoal.node import config
from shoal.scenario.files.load import ScenarioError

WITHOUT_EFFECT = {
    *("name", "cluster", "role", "seed", "join_token", "log_format", "log_level"),
    *("underlay_address", "neighbors"),  # a live cluster refuses them, and a simulation has no sockets
    *("data_port", "cable_port", "control_port", "join_port", "operator_port", "metrics_port"),
    "container_environment",
    *("lan_address", "lan_gateway", "lan_hairpin", "lan_routes", "bridge_macs", "icc", "topology"),
    *("default_address_pools", "default_addr_pool", "default_addr_pool_mask_length"),
    *("cpus", "memory", "generic_resources"),
    *("lease_s", "idle_pause_s", "node_down_after_s", "key_rotation_s", "plugin_timeout_s"),
    "internet",  # a file can only turn it off
}
REMOTE = "https://mirror.invalid"


@pytest.fixture(autouse=True)
def _offline(monkeypatch):
    monkeypatch.setenv("SHOAL_NODE_INTERNET", "false")
    monkeypatch.delenv("SHOAL_NODE_REGISTRY_MIRROR", raising=False)


def config_with(settings, **options):
    return build_node_entries(ClusterOptions(nodes=1, settings=settings, **options), 0)[0].config


def test_the_effect_of_every_setting_is_decided():
    plain = {name for name in config.NodeConfig.__struct_fields__ if config.machine_effect_of(name) is None}
    assert plain == WITHOUT_EFFECT, "annotate a new setting with its MachineEffect, or list it here"


@pytest.mark.parametrize("on", ["true", "True", "1", '"TRUE"', " true "])
@pytest.mark.parametrize("off", ["false", "FALSE", "0"])
def test_either_side_can_turn_the_internet_off(on, off, monkeypatch):
    for variable, setting, expected in ((off, on, False), (on, off, False), (on, on, True)):
        monkeypatch.setenv("SHOAL_NODE_INTERNET", variable)
        assert config_with({"internet": setting}).internet is expected


def test_only_the_user_can_name_a_remote_mirror(monkeypatch):
    for url in (REMOTE, json.dumps(REMOTE), "http://localhost:1@a.invalid", "http://127.0.0.1.invalid"):
        assert config_with({"registry_mirror": url}).registry_mirror == ""
    assert config_with({"registry_mirror": "http://127.0.0.1:5000"}).registry_mirror
    assert config_with({}, own_mirror=REMOTE).registry_mirror == REMOTE
    monkeypatch.setenv("SHOAL_NODE_REGISTRY_MIRROR", REMOTE)
    assert config_with({"registry_mirror": "https://other.invalid"}).registry_mirror == REMOTE


def test_check_lists_the_settings_that_a_run_names(tmp_path, capsys):
    file = tmp_path / "s.yaml"
    file.write_text('title: t\nnodes: 1\nsettings: {python: /p, log_file: l, internet: "1", lease_s: "2"}')
    _, *listed = CliRunner().invoke(check, [str(file)]).stdout.splitlines()
    for line, words in zip(listed, ('"/p" starts a program', "writes files", "is ignored"), strict=True):
        assert words in line
    (entry,) = json.loads(CliRunner().invoke(check, [str(file), "--json"]).stdout)
    overruled = {notice["name"]: notice["is_overruled"] for notice in entry["settings"]}
    assert overruled == {"python": False, "log_file": False, "internet": True}
    shoal.play(file, allow_local=True)
    assert capsys.readouterr().err.splitlines() == listed


@pytest.mark.parametrize("name", sorted(set(config.NodeConfig.__struct_fields__) - WITHOUT_EFFECT))
def test_no_front_end_plays_a_setting_that_acts_on_this_machine(name, tmp_path):
    file = tmp_path / "s.yaml"
    file.write_text(f'nodes: 1\nsettings: {{{name}: "http://localhost:1"}}')
    for command in (play.command, sim.command, web.command):
        done = CliRunner().invoke(command, [str(file)], standalone_mode=False)
        assert done.return_value == 2
        assert f"line 2, column 12: the setting {name} " in done.stderr
        assert "--allow-local" in done.stderr
    for live in (False, True):
        with pytest.raises(ScenarioError, match="allow_local=True"):
            shoal.play(file, live=live)


def test_the_command_that_replays_a_run_keeps_the_allowance(tmp_path):
    file = tmp_path / "s.yaml"
    file.write_text(
        "nodes: 1\nsettings: {host_ports: '[1]'}\ncontainers: {app: {on: node-1}}\n"
        "timeline: [{at: 1s, do: exec, container: app, command: ['false']}]"
    )
    done = CliRunner().invoke(sim.command, [str(file), "--allow-local"], standalone_mode=False)
    assert done.return_value == 1
    assert f"sim {file} --allow-local --seed 0" in done.stdout


def test_a_lab_names_its_settings_once(capsys):
    text = load(find("1")).text.replace("\ncluster:\n", "\ncluster:\n  settings: {python: /p}\n")
    for seed in (1, 2):
        LabFile("own", text).parse_with_seed(seed)
    assert capsys.readouterr().err.count("starts a program") == 1
