"""Lists the systems that have a ready client, with their options. shoal/play/ready_clients has the clients."""

from typing import NamedTuple


class System(NamedTuple):
    """What a scenario can ask of a ready client, and how to recognize its server."""

    port: int
    models: tuple[str, ...]
    consistencies: tuple[str, ...]
    """The values of `consistency`. The first is the default."""
    images: tuple[str, ...]
    programs: tuple[str, ...]
    login_keys: tuple[str, ...] = ("user", "password")
    has_one_writer: bool = False
    """Whether followers usually refuse writes, instead of forwarding them to the leader."""
    driver: str = "http"
    """The Python package that the client imports."""


HTTP = "http"
"""The system whose requests the workload describes. Shoal knows nothing else about its servers."""
LOGIN_KEYS = ("user", "password", "database")
_KEY_VALUE_MODELS = ("set", "register", "cas-register")
_SQL_MODELS = (*_KEY_VALUE_MODELS, "counter", "list-append")
_SQL_LEVELS = ("serializable", "repeatable-read", "read-committed", "default")
_MYSQL = System(
    port=3306,
    driver="pymysql",
    models=_SQL_MODELS,
    consistencies=_SQL_LEVELS,
    images=("mysql", "percona"),
    programs=("mysqld", "mysqld_safe"),
    login_keys=LOGIN_KEYS,
    has_one_writer=True,
)
SYSTEMS = {
    "consul": System(
        port=8500,
        models=_KEY_VALUE_MODELS,
        consistencies=("consistent", "default", "stale"),
        images=("consul",),
        programs=("consul",),
        login_keys=("password",),
    ),
    "etcd": System(
        port=2379,
        models=_KEY_VALUE_MODELS,
        consistencies=("linearizable", "serializable"),
        images=("etcd",),
        programs=("etcd",),
    ),
    HTTP: System(
        port=80,
        models=("register", "causal"),
        consistencies=("default",),
        images=(),
        programs=(),
        login_keys=(),
    ),
    "mariadb": _MYSQL._replace(images=("mariadb",), programs=("mariadbd", "mariadbd-safe")),
    "mongodb": System(
        port=27017,
        driver="pymongo",
        models=(*_KEY_VALUE_MODELS, "counter"),
        consistencies=("linearizable", "majority", "local", "default"),
        images=("mongo", "mongodb"),
        programs=("mongod",),
        login_keys=LOGIN_KEYS,
        has_one_writer=True,
    ),
    "mysql": _MYSQL,
    "nats": System(
        port=4222,
        driver="nats",
        models=_KEY_VALUE_MODELS,
        consistencies=("leader",),
        images=("nats",),
        programs=("nats-server",),
    ),
    "postgres": System(
        port=5432,
        driver="pg8000",
        models=_SQL_MODELS,
        consistencies=_SQL_LEVELS,
        images=("postgres", "postgresql", "pgvector", "postgis", "timescaledb"),
        programs=("postgres", "patroni"),
        login_keys=LOGIN_KEYS,
        has_one_writer=True,
    ),
    "redis": System(
        port=6379,
        driver="redis",
        models=(*_KEY_VALUE_MODELS, "counter", "queue", "log"),
        consistencies=("primary", "wait", "save", "local"),
        images=("redis", "valkey"),
        programs=("redis-server", "valkey-server"),
        has_one_writer=True,
    ),
    "zookeeper": System(
        port=2181,
        driver="kazoo",
        models=_KEY_VALUE_MODELS,
        consistencies=("quorum", "sync", "local"),
        images=("zookeeper", "cp-zookeeper"),
        programs=("zkServer.sh",),
    ),
}
