"""A scenario's <secret:NAME> gets its value from .env, also without a Compose project."""

import random

import pytest

from shoal.docker.compose.program.project_files import read_env_files
from shoal.scenario.files.env_values import parse_env_values
from shoal.scenario.files.load import ScenarioError, load
from shoal.system.masking.known import known_secrets

SCENARIO = """
containers: {db: {on: node-1, image: "redis:built-in"}}
traffic: [{system: redis, model: set, from: db, password: <secret:DB_PASSWORD>}]
lasts: 2s
"""


@pytest.fixture
def file(tmp_path, monkeypatch):
    """A scenario in a folder below the working directory."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("DB_PASSWORD", raising=False)
    (tmp_path / "tests").mkdir()
    (tmp_path / "tests/s.yaml").write_text(SCENARIO)
    return tmp_path / "tests/s.yaml"


@pytest.mark.parametrize(
    "content",
    [
        b"DB_PASSWORD=staple-battery-7",
        b"# a comment\rOTHER=1\rDB_PASSWORD=staple-battery-7\rLAST=2\r",
        b"\xef\xbb\xbfexport DB_PASSWORD = 'staple-battery-7' # why\r\n",
        'WORD=battery\r\nDB_PASSWORD="staple-${WORD}-7"\r\n'.encode("utf-16"),
    ],
)
def test_the_value_is_read_and_masked(file, content):
    file.with_name(".env").write_bytes(content)
    assert load(file).traffic[0].password == "staple-battery-7"
    assert known_secrets.mask_text("it is staple-battery-7") == "it is <secret:DB_PASSWORD>"


def test_the_environment_wins_and_the_working_directory_comes_last(file, monkeypatch):
    (file.parents[1] / ".env").write_text("DB_PASSWORD=of-the-directory")
    assert load(file).traffic[0].password == "of-the-directory"
    file.with_name(".env").write_text("DB_PASSWORD=beside-the-file")
    assert load(file).traffic[0].password == "beside-the-file"
    monkeypatch.setenv("DB_PASSWORD", "of-the-shell")
    assert load(file).traffic[0].password == "of-the-shell"


@pytest.mark.parametrize("line", ['DB_PASSWORD="staple-battery-7', "DB_PASSWORD=staple${battery-7"])
def test_a_wrong_line_is_named_but_not_quoted(file, line):
    file.with_name(".env").write_text(f"OTHER=1\n\n{line}\n")
    with pytest.raises(ScenarioError, match=r"tests/\.env cannot be read: line 3 ") as refusal:
        load(file)
    assert "staple" not in str(refusal.value)


@pytest.mark.slow
@pytest.mark.parametrize("line_end", ["\n", "\r"])
def test_compose_reads_the_same_values(tmp_path, line_end):
    rng, lines = random.Random(1), ["FULL=word", "EMPTY="]
    pieces = [
        "a",
        "Ü7",
        " ",
        "#",
        " #",
        "=",
        ":",
        "$$",
        "$-",
        "$FULL",
        "${FULL}",
        "${EMPTY:-x}",
        "${EMPTY-x}",
    ]
    pieces += ["${ABSENT-${FULL}}", "${FULL:+y}", "${EMPTY:+y}", "${FULL:?no}", "\\n", "\\\\", "\\q", "}"]
    for number in range(300):
        quote = rng.choice(["", "'", '"'])
        inner = [f"\\{quote}", "\n", "\\$"] if quote else ["b'", 'c"']
        value = "".join(rng.choices(pieces + inner, k=rng.randrange(5)))
        start, equals = rng.choice(["", "export ", "  "]), rng.choice(["=", " = ", ": "])
        lines.append(f"{start}V{number}{equals}{quote}{value}{quote}{rng.choice(['', ' ', ' # why'])}")
    text = "\n".join(lines) + "\n"
    (tmp_path / ".env").write_bytes(text.replace("\n", line_end).encode())
    assert parse_env_values(text, {}) == read_env_files([tmp_path / ".env"], {})


@pytest.mark.parametrize(
    ("text", "advice"),
    [
        (SCENARIO.replace("system: redis", "system: POSTGRES"), 'did you mean "postgres"?'),
        (SCENARIO.replace("system: redis", "system: oracle"), "write one of consul, etcd,"),
        (SCENARIO.replace("lasts", "LASTS"), 'did you mean "lasts"?'),
        ("# nothing yet\n", 'the file is empty: give the scenario "containers" or "compose"'),
    ],
)
def test_a_mistake_gets_advice_that_works(file, monkeypatch, text, advice):
    monkeypatch.setenv("DB_PASSWORD", "of-the-shell")
    file.write_text(text)
    with pytest.raises(ScenarioError) as refusal:
        load(file)
    assert advice in str(refusal.value)
