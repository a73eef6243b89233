"""Secrets of many forms are masked however they are printed, and nothing else is."""

import json
import random
import subprocess

import msgspec
import pytest

from shoal.scenario.results.result import Result
from shoal.system.masking.known import KnownSecrets, UnknownSecret
from shoal.system.masking.rules import Source
from shoal.trial.result import TryCommandResult
from tests.shoal.system.masking.canaries import (
    FORMS,
    PRINTS,
    UNSUSPICIOUS_FORMS,
    as_variables,
    generate,
    leaks,
)
from tests.support.choice import one_in


def knowing(variables, source=Source.PASSED_IN):
    known = KnownSecrets()
    known.add_variables(variables, source)
    return known


@pytest.mark.parametrize("source", Source)
@pytest.mark.parametrize("seed", one_in(5, range(5)))
def test_generated_secrets_are_masked_whole_encoded_and_cut(seed, source):
    secrets = generate(seed, FORMS if source is Source.AMBIENT else FORMS | UNSUSPICIOUS_FORMS)
    known, rng = knowing(as_variables(secrets), source), random.Random(seed)
    for secret in secrets:
        for show in PRINTS:
            line = f"error: cannot use {show(secret.value)} here"
            assert leaks(line, [secret]), "the search for leaks sees this form"
            cut = rng.randrange(len(line))
            for text in (line, line[:cut], line[:cut] + "...", line[cut:]):
                assert not leaks(known.mask_text(text), [secret]), text
                assert not leaks(json.loads(known.mask_json(json.dumps([text])))[0], [secret]), text
                packet = known.mask_bytes(text.encode())
                assert (leaks(packet.decode("latin-1"), [secret]), len(packet)) == ([], len(text.encode()))
                saved = known.replace_with_references(text)
                assert not leaks(saved, [secret]), text
                assert knowing(as_variables(secrets), Source.AMBIENT).resolve_references(saved) == text


@pytest.mark.parametrize(
    "password", ["postgres", "failed", "verdict", "stays broken", "node-1", "gitea1", "app"]
)
def test_an_ordinary_password_is_masked_only_where_it_is_a_password(password):
    known = knowing({"DB_PASSWORD": password})
    known.add_public_names(["gitea1"])
    report = f'{password}: kill: password authentication failed for user "{password}" at {password}:5432'
    assert known.mask_text(report) == report
    for form in ("password={}", "PGPASSWORD={} psql", '"password": "{}"', "mysql -p{}", "curl -u me:{}"):
        assert known.mask_text(form.format(password)) == form.format("<secret:DB_PASSWORD>")


@pytest.mark.parametrize("password", ["norbert", "gilbert", "lovelace", "dataclass", "every host", "pillai"])
def test_a_word_of_the_source_that_no_report_needs_is_masked_everywhere(password):
    masked = knowing({"DB_PASSWORD": password}).mask_text(f"the login with {password} has failed")
    assert masked == "the login with <secret:DB_PASSWORD> has failed"


@pytest.mark.parametrize("result", [Result, TryCommandResult])
def test_no_password_garbles_a_key_of_a_report(result):
    structs = msgspec.json.schema(result, schema_hook=lambda _: {"type": "object"})["$defs"]
    printed_whole = structs.keys() - ({"Verdict", "Finding", "Harm"} if result is Result else set())
    keys = {key for name in printed_whole for key in structs[name].get("properties", ())}
    assert "title" in keys
    # `as_json` adds these to the fields.
    keys |= {"exchanges", "failures", "harm", "headline", "packets", "passed", "seen_at", "undecided"}
    garbled = [key for key in sorted(keys) if key not in knowing({"DB_PASSWORD": key}).mask_json(f'"{key}"')]
    assert garbled == [], "add them to report_words.txt"


def test_the_name_of_a_database_is_no_secret_but_the_path_of_a_link_may_be():
    known = knowing(
        {"DB_URL": "postgres://app:swordfish@db/notes_test", "HOOK_URL": "https://hooks/x7_team-key"}
    )
    assert (
        known.mask_text("notes_test, swordfish, x7_team-key")
        == "notes_test, <secret:DB_URL>, <secret:HOOK_URL>"
    )


def test_a_url_keeps_all_but_its_password():
    known = knowing({"DB_PASSWORD": "postgres", "ADMIN_PASSWORD": "swordfish"})
    assert known.mask_text("postgres://postgres:postgres@postgres/postgres, not swordfish") == (
        "postgres://postgres:<secret:DB_PASSWORD>@postgres/postgres, not <secret:ADMIN_PASSWORD>"
    )


@pytest.mark.parametrize(
    "assignment",
    [
        "DATABASE=production",
        "AUTH_ENABLED=true",
        "AUTH_URL=http://auth:9000/api/v1",
        "BROKERS=kafka-1:9092,kafka-2:9092",
        "TOKEN_TTL=3600",
        "PASSWORD_FILE=/etc/passwd",
        "ADDRESS=192.168.10.20",
        "GITHUB_SHA=3f786850e387550fdab836ed7e6dc881de23001b",
        "SUBNET=172.28.0.0/16",
        "API_URL=http://api:8080/products",
        "HEALTH_PATH=/index.html",
        "MAX_BODY=10485760",
        "CI_COMMIT_MESSAGE=auth: checkout fails",
        "LANG=en_US.UTF-8",
    ],
)
def test_a_harmless_value_stays(assignment):
    assert knowing(dict([assignment.split("=")])).mask_text(assignment) == assignment


def test_json_keeps_its_numbers():
    masked = knowing({"PIN": "483920"}).mask_json('{"calls": 483920, "said": "483920 at 1.483920 s"}')
    assert json.loads(masked) == {"calls": 483920, "said": "<secret:PIN> at 1.483920 s"}


@pytest.mark.parametrize(
    ("name", "value", "is_shown"),
    [
        ("RETRY", "fixed", True),
        ("ISOLATION", "serializable", True),
        ("TAG", "3.5.1", True),
        ("COMPOSE_PROFILES", "shop,billing", True),
        ("MAGIC", "swordfish", False),
        ("GITHUB_APP_LICENSE", "1b9d6bcd-bbfd-4b2d", False),
        ("CODE", "483920", False),
        ("DB_PASSWORD", "postgres", False),
    ],
)
def test_a_command_shows_only_a_plainly_harmless_value(monkeypatch, name, value, is_shown):
    monkeypatch.setenv(name, value)
    assert KnownSecrets().shell_assignment(name) == (f"{name}={value}" if is_shown else f'{name}="${name}"')


def test_a_masked_command_gives_the_shell_the_same_words(monkeypatch):
    secrets = generate(0)
    words = ["", *(f"it's {secret.value}, $HOME" for secret in secrets), secrets[0].value]
    for secret in secrets:
        monkeypatch.setenv(secret.name, secret.value)
    command = knowing(as_variables(secrets)).shell_command(["printf", r"%s\0", *words])
    assert not leaks(command, secrets)
    assert subprocess.check_output(command, shell=True).decode().split("\0")[:-1] == words


def test_an_overridden_value_stays_masked():
    known = knowing({"TOKEN": "from-the-env-file"})
    known.add_variables({"TOKEN": "out-of-the-shell"}, Source.AMBIENT)
    assert known.mask_text("from-the-env-file out-of-the-shell") == "<secret:TOKEN~> <secret:TOKEN>"
    with pytest.raises(UnknownSecret, match="set OTHER in the environment"):
        known.resolve_references("<secret:OTHER>")


def test_a_word_with_which_a_value_begins_stays():
    known = knowing({"QUEUE": "checkout-events", "DB_PASSWORD": "checkout2024!"})
    assert known.mask_text("checkout.sh fails in test_checkout") == "checkout.sh fails in test_checkout"


@pytest.mark.parametrize(
    ("name", "value", "printed"),
    [
        ("API_KEYS", "k7Hq2mZp,w4Rt9xLc,b3Nv8sYd", "w4Rt9xLc"),
        ("PGPASS", "db:5432:shop:app:Wint3r-2o26", "Wint3r-2o26"),
        ("NEO4J_AUTH", "neo4j/S3cr3tPw9", "S3cr3tPw9"),
        ("PASSWORD", "Tr0ub&dor<3x", r"Tr0ub\u0026dor\u003c3x"),
        ("PASSWORD", "k9!Lm@2(xQ", "k9!Lm%402(xQ"),
        ("SHARED_ACCESS", "k7Hq2mZpw4Rt9xLc", "k7Hq2mZpw4Rt9xLc"),
    ],
)
def test_a_short_field_or_another_language_s_escape_is_masked(name, value, printed):
    assert knowing({name: value}, Source.AMBIENT).mask_text(f"a {printed} b") == f"a <secret:{name}> b"
