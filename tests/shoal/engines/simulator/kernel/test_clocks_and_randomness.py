"""Each clock and each source of randomness that the standard library offers follows the seed."""

import json
from functools import cache

import pytest

import shoal
from tests.shoal.engines.simulator.kernel.conftest import printed

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("jails")]

EVALUATES = """
    import datetime, email.utils, io, json, logging, os, pathlib, posix, random
    import resource, secrets, sqlite3, ssl, sys, threading, time, uuid

    def sql(text, name=":memory:"):
        return sqlite3.connect(name).execute(f"select {text}").fetchone()[0]

    def filled(read):
        buffer = bytearray(8)
        read(buffer)
        return buffer

    def client_hello():
        sent = ssl.MemoryBIO()
        try:
            ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).wrap_bio(ssl.MemoryBIO(), sent, False, "a").do_handshake()
        except ssl.SSLWantReadError:
            return sent.read()

    def seconds(parts):
        return datetime.datetime(*parts[:6], tzinfo=datetime.timezone.utc).timestamp()

    os.symlink("/dev/urandom", "/link")
    time.sleep(50)
    values = {}
    for expression in sys.argv[1:]:
        try:
            values[expression] = repr(eval(expression))
        except Exception as error:
            values[expression] = f"raises {error}"
    print(json.dumps(values))
"""
RANDOM = (
    "random.SystemRandom().random()",
    "secrets.token_hex()",
    "os.getrandom(8)",
    "posix.urandom(8)",
    "uuid.uuid1()",
    "ssl.RAND_bytes(8)",
    "client_hello()",
    "sql('random()')",
    "sql('randomblob(8)', '/a.db')",
    "open('/dev/urandom', 'rb').read(8)",
    "open('/dev/random', 'rb', 0).read(8)",
    "open(b'/dev/../dev/urandom', encoding='latin1').read(8)",
    "open('/link', 'rb', opener=os.open).read(8)",
    "pathlib.Path('/dev/urandom').open('rb').read(8)",
    "io.FileIO('/dev/urandom').read(8)",
    "io.FileIO(os.open('/dev/urandom', os.O_RDONLY)).read(8)",
    "os.read(os.open('urandom', os.O_RDONLY, dir_fd=os.open('/dev', os.O_RDONLY)), 8)",
    "os.pread(os.open('/dev/urandom', os.O_RDONLY), 8, 0)",
    "os.fdopen(os.dup(os.open('/dev/urandom', os.O_RDONLY)), 'rb').read(8)",
    "filled(lambda buffer: os.readv(os.open('/dev/urandom', os.O_RDONLY), [buffer]))",
    "filled(open('/dev/urandom', 'rb').readinto)",
    "open('/proc/sys/kernel/random/uuid').read()",
    "open('/proc/sys/kernel/random/boot_id').read()",
)
WALL = (
    *(f"time.clock_gettime({clock})" for clock in (0, 5, 8, 11)),
    "time.clock_gettime_ns(time.CLOCK_REALTIME) / 1e9",
    "seconds(time.gmtime())",
    "seconds(time.localtime(None))",
    "seconds(time.strptime(time.strftime('%c')))",
    "seconds(time.strptime(time.ctime()))",
    "datetime.datetime.today().timestamp()",
    "logging.makeLogRecord({}).created",
    "email.utils.parsedate_to_datetime(email.utils.formatdate(usegmt=True)).timestamp()",
    "int(sql(\"strftime('%s', 'now')\"))",
    "int(sql(\"strftime('%s', CURRENT_TIMESTAMP)\", '/a.db'))",
    "(sql('julianday()') - 2440587.5) * 86400",
    "int(open('/proc/stat').read().split('btime')[1].split()[0]) + time.monotonic()",
)
UPTIME = (
    *(f"time.clock_gettime({clock})" for clock in (1, 4, 6, 7)),
    "time.perf_counter()",
    "os.times().elapsed",
    "float(open('/proc/uptime').read().split()[0])",
)
SAME = (
    "time.process_time(), time.thread_time(), resource.getrusage(resource.RUSAGE_SELF)",
    "time.clock_gettime(time.pthread_getcpuclockid(threading.get_ident()))",
    "open('/proc/loadavg').read(), open('/proc/self/stat').read()",
    "os.getpid(), os.getpgrp(), os.getsid(0), threading.get_native_id(), os.readlink('/proc/self')",
    "[tuple(os.stat(path)) for path in ('/', '/tmp', '/etc/hosts', '/dev/null', sys.executable)]",
    "[(entry.name, entry.inode(), entry.stat().st_mtime_ns) for entry in os.scandir('/')]",
    "tuple(os.fstat(os.open('/a.db', os.O_RDONLY)))",
)
OTHER_WAY = "posix.open('/dev/urandom', os.O_RDONLY)"


@cache
def values(seed: int, run: int) -> dict[str, str]:
    with shoal.simulated(nodes=1, seed=seed) as swarm:
        box = swarm.run("box", image="python")
        return json.loads(printed(box, EVALUATES, *RANDOM, *WALL, *UPTIME, *SAME, OTHER_WAY))


@pytest.mark.parametrize("expression", RANDOM)
def test_random_numbers_follow_the_seed(expression: str) -> None:
    assert values(1, 1)[expression] == values(1, 2)[expression] != values(2, 1)[expression]


@pytest.mark.parametrize("expression", WALL + UPTIME)
def test_clocks_tell_virtual_time(expression: str) -> None:
    expected = 50.5 + (1_767_225_600 if expression in WALL else 0)
    assert float(values(1, 1)[expression]) == pytest.approx(expected, abs=1, rel=0)


@pytest.mark.parametrize("expression", SAME)
def test_the_machine_does_not_show(expression: str) -> None:
    assert not values(1, 1)[expression].startswith("raises")
    assert values(1, 1)[expression] == values(1, 2)[expression]


def test_a_way_around_the_seed_is_refused() -> None:
    assert "shoal: /dev/urandom would not follow the seed" in values(1, 1)[OTHER_WAY]


def test_a_program_has_the_time_zone_of_its_environment(box: shoal.Container) -> None:
    program = "import time; print(time.tzname[0], time.localtime().tm_hour)"
    assert printed(box, program) == "UTC 0"
    assert box.execute("sh", "-c", 'TZ=EAST-3 python -c "$0"', program).text == "EAST 3\n"
