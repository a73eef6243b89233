"""Lists the bugs, and the projects that have them."""

from dataclasses import dataclass

from tests.tools.real_bugs.builds import Build
from tests.tools.yardstick.libraries import npm, pypi

MINIMUM_FOUND = 19
PATTERN = "a common pattern"
"""Stands in for the report of a bug that cites none."""
VARIANTS = ("bug", "fixed")


@dataclass(frozen=True)
class OtherBug:
    """A verified bug that the repaired variant still has."""

    service: str
    kind: str
    """The kind of its finding, or "unexplained"."""
    source: str
    ids: tuple[str, ...] = ()
    """The exact ids of its unexplained harm."""


@dataclass(frozen=True)
class Project:
    """A folder of projects/, which is copied over the folder common/."""

    name: str
    tests: str
    """A class of smoke.py."""
    libraries: Build | None = None
    fixed_libraries: Build | None = None
    """Given if the repair is an upgrade."""
    server: Build | None = None
    other_bugs: tuple[OtherBug, ...] = ()

    def variables(self, variant: str) -> dict[str, str]:
        """Return the variables for its Compose file, and install the packages first if necessary."""
        variables = {"VARIANT": variant, **(self.server.variables() if self.server else {})}
        upgraded = self.fixed_libraries if variant == "fixed" else None
        if libraries := upgraded or self.libraries:
            variables["LIBRARIES"] = str(libraries.folder())
        return variables


@dataclass(frozen=True)
class Bug:
    """A bug, and the findings that describe it."""

    report: str
    project: Project
    service: str
    kinds: tuple[str, ...]
    trigger: str = "trigger.yaml"
    expected_miss: str = ""
    """Why `shoal try` cannot find it."""


FLASK = "flask==3.1.2", "gunicorn==23.0.0"
PSYCOPG = "psycopg2-binary==2.9.10"
PG = "pg@8.16.3"
IOREDIS = "ioredis@5.8.2"
HAPROXY = "haproxy", "liblua5.3-0", "libopentracing-c-wrapper0", "libopentracing1", "libjemalloc2"
MONGODB = Build("4.2.15", "conda-forge", ("mongodb",))
ERLANG = "base asn1 crypto eldap inets mnesia os-mon public-key runtime-tools ssl syntax-tools tools xmerl"
RABBITMQ = Build("3.10.8", "bookworm", ("rabbitmq-server", *(f"erlang-{part}" for part in ERLANG.split())))
PIKA = pypi("pika==1.3.2", PSYCOPG, *FLASK)
ORDER_AND_STOCK = Project("order-and-stock", "Orders", pypi(PSYCOPG, *FLASK))
CELERY = Project(
    "celery",
    "Jobs",
    pypi("celery==5.4.0", "kombu==5.3.7", "redis==5.0.8", *FLASK),
    pypi("celery==5.4.0", "kombu==5.4.2", "redis==5.0.8", *FLASK),
    other_bugs=(
        OtherBug("worker", "dead-connection", "it hangs after a lost host, probably celery/celery#7468"),
        OtherBug(
            "worker",
            "unexplained",
            "it pops a job, and loses it with the reply or the transaction that notes it: celery/celery#1392",
            tuple(
                f"unexplained:worker:redis:{call}@background:missing-write"
                for call in ("BRPOP", "ZADD", "HSET", "EXEC")
            ),
        ),
    ),
)

BUGS = {
    "bullmq-outage": Bug(
        "taskforcesh/bullmq#4585",
        Project("bullmq-outage", "Jobs", npm("bullmq@6.1.2", IOREDIS), npm("bullmq@6.9.0", IOREDIS)),
        "worker",
        ("gives-up", "stays-broken"),
    ),
    "haproxy-dns": Bug(
        "kelda/kelda#756",
        Project("haproxy-dns", "Greeting", server=Build("2.6.12", "bookworm", HAPROXY)),
        "proxy",
        ("stale-address",),
    ),
    "celery-reconnect": Bug("celery/celery#8091", CELERY, "worker", ("stays-broken", "gives-up")),
    "redis-py-twice": Bug(
        "redis/redis-py#3554",
        Project("redis-py-twice", "Notes", pypi("redis==6.4.0", *FLASK)),
        "web",
        ("unsafe-retry",),
    ),
    "celery-lost-job": Bug("celery/celery#7924", CELERY, "worker", ("lost-job",), "trigger-lost-job.yaml"),
    "pg-pool-crash": Bug(
        "brianc/node-postgres#1324",
        Project("pg-pool-crash", "Notes", npm(PG)),
        "web",
        ("crash", "hidden-exit"),
    ),
    "django-stale": Bug(
        "django/django#11335",
        Project("django-stale", "Notes", pypi("django==5.2.7", "gunicorn==23.0.0", PSYCOPG)),
        "web",
        ("stale-connection",),
    ),
    "nats-gives-up": Bug(
        "nats-io/nats.node#23",
        Project(
            "nats-gives-up",
            "Greeting",
            npm("nats@2.29.3"),
            server=Build("2.9.10", "bookworm", ("nats-server",)),
        ),
        "web",
        ("gives-up", "stays-broken"),
    ),
    "mongoose-first-connect": Bug(
        "Automattic/mongoose#5169",
        Project(
            "mongoose-first-connect",
            "Notes",
            npm("mongoose@7.8.7"),
            server=MONGODB,
        ),
        "web",
        ("start-order",),
    ),
    "redis-py-cancel": Bug(
        "redis/redis-py#2624",
        Project(
            "redis-py-cancel",
            "Notes",
            pypi("redis==4.5.1", "aiohttp==3.12.15"),
            pypi("redis==4.5.5", "aiohttp==3.12.15"),
        ),
        "web",
        ("wrong-reply",),
    ),
    "ioredis-readonly": Bug(
        "redis/ioredis#144",
        Project("ioredis-readonly", "Notes", npm(IOREDIS)),
        "web",
        ("stays-broken", "stale-address"),
        expected_miss="no experiment turns a running primary into a replica",
    ),
    "knex-idle": Bug(
        "moby/moby#31208",
        Project("knex-idle", "Notes", npm("knex@3.1.0", PG)),
        "web",
        ("idle-connection", "dead-connection"),
    ),
    "adbapi-pool": Bug(
        "matrix-org/synapse#8574",
        Project("adbapi-pool", "Notes", pypi("twisted==26.10.0", PSYCOPG)),
        "web",
        ("stays-broken", "gives-up"),
    ),
    "order-and-stock": Bug(PATTERN, ORDER_AND_STOCK, "web", ("half-done",)),
    "row-and-message": Bug(
        PATTERN, Project("row-and-message", "Jobs", PIKA, server=RABBITMQ), "web", ("half-done",)
    ),
    "stored-function": Bug(
        PATTERN, Project("stored-function", "Notes", pypi(PSYCOPG, *FLASK)), "web", ("unsafe-retry",)
    ),
    "mongo-increment": Bug(
        PATTERN,
        Project("mongo-increment", "Counters", pypi("pymongo==4.10.1", *FLASK), server=MONGODB),
        "web",
        ("unsafe-retry",),
    ),
    "lock-without-expiry": Bug(
        "getsentry/sentry#1509",
        Project("lock-without-expiry", "Notes", pypi("redis==5.0.8", *FLASK)),
        "web",
        ("lasting-damage",),
    ),
    "rabbit-redelivery": Bug(
        PATTERN, Project("rabbit-redelivery", "Credits", PIKA, server=RABBITMQ), "worker", ("repeated-job",)
    ),
    "rabbit-no-confirms": Bug(
        "alanxz/rabbitmq-c#362",
        Project("rabbit-no-confirms", "Credits", PIKA, server=RABBITMQ),
        "web",
        ("false-success",),
    ),
    "mysql-tls-retry": Bug(
        PATTERN,
        Project(
            "mysql-tls-retry",
            "Notes",
            pypi("mysql-connector-python==9.4.0", *FLASK),
            server=Build("8.4.2", "conda-forge", ("mysql-server",)),
        ),
        "web",
        ("unsafe-retry",),
    ),
}
