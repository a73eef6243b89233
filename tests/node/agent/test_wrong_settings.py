"""A wrong configuration is refused before anything starts, in the words in which it was written."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest
from click.testing import CliRunner

from shoal.cli.main import shoal
from shoal.node.__main__ import main
from tests.support.waiting import TIMEOUT_S

pytestmark = pytest.mark.slow

ROOT = Path(__file__).parents[3]
BROKER = "expected HOST:PORT such as 127.0.0.1:1883, a socket's path, or nothing"
RIGHT = {"name": "node-1"}


def refused(directory: Path, file: object, environment: dict[str, str], *flags: str) -> list[str]:
    """What `python -m shoal.node` says to a file, variables and flags; nothing else may have happened."""
    (directory / "node.json").write_text(file if isinstance(file, str) else json.dumps(file))
    place = directory / "place"
    done = subprocess.run(
        [sys.executable, "-m", "shoal.node", "--config", "node.json", "--directory", str(place), *flags],
        cwd=directory,
        env={**os.environ, "PYTHONPATH": str(ROOT), **environment},
        capture_output=True,
        text=True,
        timeout=TIMEOUT_S,
    )
    assert (done.returncode, done.stdout) == (2, "")
    assert not place.exists()
    return done.stderr.splitlines()


@pytest.mark.parametrize(
    ("settings", "said"),
    [
        ({"lease_s": "soon"}, 'lease_s: expected a number between 0.5 and 600 seconds, got "soon"'),
        ({"lease_s": 0.1}, "lease_s: expected a number between 0.5 and 600 seconds, got 0.1"),
        ({"leese_s": 3}, "leese_s: there is no such setting; did you mean lease_s?"),
        ({"xyzzy": 3}, "xyzzy: there is no such setting"),
        ({"role": "king"}, 'role: expected "manager" or "worker", got "king"'),
        ({"data_port": 99999}, "data_port: expected a number between 1 and 65535, got 99999"),
        ({"icc": "perhaps"}, 'icc: expected true or false, got "perhaps"'),
        ({"seed": 1.5}, "seed: expected a whole number, got 1.5"),
        ({"socket": ["a"]}, 'socket: expected a path, got ["a"]'),
        ({"store": "etcd"}, 'store: expected a list such as ["127.0.0.1:2379"], got "etcd"'),
        ({"join": "10.0.0.1"}, 'join: expected HOST:PORT such as 10.0.0.1:2378, or nothing, got "10.0.0.1"'),
        (
            {"engine_address": "127.0.0.1:99999"},
            'engine_address: expected HOST:PORT such as 127.0.0.1:2375, or nothing, got "127.0.0.1:99999"',
        ),
        (
            {"broker": "127.0.0.1:99999"},
            f'broker: {BROKER}, got "127.0.0.1:99999"',
        ),
        (
            {"broker": "mqtt..example:1883"},
            f'broker: {BROKER}, got "mqtt..example:1883"',
        ),
        (
            {"lan_address": "192.168.65.2.1"},
            'lan_address: expected an address with its prefix, such as 192.168.65.2/24, got "192.168.65.2.1"',
        ),
        (
            {"default_addr_pool": ["10.0.0.1/8"]},
            'default_addr_pool: address pool "10.0.0.1/8": 10.0.0.1/8 has host bits set',
        ),
        ({"log_level": "loud"}, 'log_level: expected "debug", "info", "warning" or "error", got "loud"'),
    ],
)
def test_a_setting_in_a_file(tmp_path, monkeypatch, capsys, settings: dict[str, object], said: str) -> None:
    monkeypatch.chdir(tmp_path)
    Path("node.json").write_text(json.dumps(RIGHT | settings))
    assert main(["--config", "node.json", "--directory", "place"]) == 2
    assert capsys.readouterr().err.splitlines() == [f"node.json: {said}"]


@pytest.mark.parametrize(
    ("text", "said"),
    [
        ("{name: 1}", "node.json: it is not JSON: Expecting property name enclosed in double quotes"),
        ("[" * 99_999, "node.json: it is not JSON: "),
        ("[]", 'node.json: expected settings such as {"name": "node-1"}'),
    ],
)
@pytest.mark.long
def test_a_file_that_has_no_settings(tmp_path: Path, text: str, said: str) -> None:
    (line,) = refused(tmp_path, text, {})
    assert line.startswith(said)


@pytest.mark.long
def test_everything_that_is_wrong_is_reported_at_once_as_it_was_written(tmp_path: Path) -> None:
    variables = {"SHOAL_NODE_LEASE_S": "soon", "SHOAL_NODE_LAN_ADRESS": "10.0.0.1/8"}
    said = refused(tmp_path, {"role": "king"}, variables, "--cable-port", "zero", "--contol-port=1")
    assert said == [
        'node.json: role: expected "manager" or "worker", got "king"',
        'SHOAL_NODE_LEASE_S: expected a number between 0.5 and 600 seconds, got "soon"',
        "SHOAL_NODE_LAN_ADRESS: there is no such setting; did you mean SHOAL_NODE_LAN_ADDRESS?",
        '--cable-port: expected a number between 1 and 65535, got "zero"',
        "--contol-port: there is no such setting; did you mean --control-port?",
        "name: it is missing; set SHOAL_NODE_NAME or give --name",
    ]


@pytest.mark.long
def test_what_is_written_later_counts_and_what_it_replaces_is_not_looked_at(tmp_path: Path) -> None:
    said = refused(tmp_path, {**RIGHT, "role": "king"}, {"SHOAL_NODE_ROLE": "worker"}, "--lease-s", "0")
    assert said == ['--lease-s: expected a number between 0.5 and 600 seconds, got "0"']


@pytest.mark.parametrize(
    ("words", "said"),
    [
        (["--lease", "0.1"], ["--lease: expected a number between 0.5 and 600 seconds, got 0.1"]),
        (
            ["--set", "lease_s=soon", "--set", "leese_s=4"],
            [
                'lease_s: expected a number between 0.5 and 600 seconds, got "soon"',
                "leese_s: there is no such setting; did you mean lease_s?",
            ],
        ),
        (
            ["--set", "name=x"],
            ['--set cannot change name, which is different for each host: see "shoal up --help"'],
        ),
    ],
)
def test_shoal_up_names_them_and_starts_nothing(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, words: list[str], said: list[str]
) -> None:
    monkeypatch.setenv("SHOAL_HOME", str(tmp_path))
    done = CliRunner().invoke(shoal, ["up", "-d", *words])
    assert str(done.exception).splitlines() == said
    assert list(tmp_path.iterdir()) == []


def test_shoal_up_says_how_a_setting_is_written() -> None:
    done = CliRunner().invoke(shoal, ["up", "--set", "log_level"])
    assert done.exit_code == 2
    assert '"log_level" is not SETTING=VALUE, such as log_level=debug' in done.stderr
