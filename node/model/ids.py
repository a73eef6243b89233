"""Makes random ids for objects, and names for containers that were given none ("calm_hopper").

Local objects (local networks, endpoints, sandboxes, containers) have ids of 64 hexadecimal digits.
Objects of the swarm (networks, nodes) have 25 base-36 digits (swarmkit: identity/randomid.go).
"""

import random

SHORT_LENGTH = 12
"""Digits of a short id."""

_BASE36 = "0123456789abcdefghijklmnopqrstuvwxyz"

NAME_PATTERN = "[a-zA-Z0-9][a-zA-Z0-9_.-]"
"""The character classes for container and volume names: one for the first character, one for the rest."""

OUTSIDE_VARIABLE, OUTSIDE_VALUE = "SHOAL_CALLER", "outside"
OUTSIDE_SETTING = f"{OUTSIDE_VARIABLE}={OUTSIDE_VALUE}"
"""In the environment of a container or an exec, this makes its calls count as calls from outside."""
ALIAS_LABEL = "shoal.alias"
"""The label with a second name of a container or a network. Reverse lookups answer with that one."""

MOODS = """
    able agile amber apt awake bold brave bright brisk calm candid clever cool cosy crisp curious daring
    deft eager earnest easy epic exact fair fond frank free fresh gentle glad golden grand happy hardy
    honest humble jolly keen kind lively loyal lucid lucky mellow merry mild modest neat nimble noble
    open patient placid plucky polite proud quick quiet ready rapid serene sharp shiny silent sleek
    smart snug sober spry steady stoic sunny swift tidy trusty upbeat vivid warm wise witty zesty
""".split()  # noqa: SIM905 - readable as it stands

PEOPLE = """
    abramson allen baran bartik bernerslee boole borg cerf chandra clarke conway crocker dijkstra diffie
    elliott engelbart estrin feinler floyd franklin goldberg hamilton hamming hellman hoare holberton
    hopper jacobson jennings johnson kahn karels karn kay kernighan kleinrock knuth lamarr lamport
    liskov lovelace lynch mccarthy mcilroy metcalfe mills mockapetris moore murai nagle noether perlman
    pike pouzin postel ritchie roberts shannon shaw shor spafford sutherland tanenbaum thompson
    tomlinson turing vixie wilkes wing wirth yao zimmermann
""".split()  # noqa: SIM905 - readable as it stands


def random_local_object_id(rng: random.Random) -> str:
    """Generate a random id of 64 hexadecimal digits for a container or another node-local object.

    The first 12 characters are never all numeric, because they become a container's default hostname.
    """
    while True:
        identity = f"{rng.getrandbits(256):064x}"
        if not identity[:SHORT_LENGTH].isdecimal():
            return identity


def random_swarm_object_id(rng: random.Random) -> str:
    """Generate a random id for a swarm object, such as a node: 25 lower-case base-36 digits."""
    return "".join(_BASE36[rng.randrange(36)] for _ in range(25))


def short(identity: str) -> str:
    """Return the short form of an id that users see: its first 12 digits."""
    return identity[:SHORT_LENGTH]


def container_name(rng: random.Random, attempt: int = 0) -> str:
    """Generate a container name such as "calm_hopper". On a retry, append a digit, as Docker does."""
    name = f"{rng.choice(MOODS)}_{rng.choice(PEOPLE)}"
    return f"{name}{rng.randrange(10)}" if attempt else name
