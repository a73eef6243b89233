"""Each ordinary way to make data durable counts, and what does not sync can be lost."""

import importlib.util
import json
import os
from functools import cache

import pytest

import shoal

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("jails")]

COPIES = 4
PROGRAM = """
import importlib, json, mmap, os, pathlib, shelve, sqlite3, sys, time

DATA = b"data" * 10
kept = []

def commit(db, *pragmas, table="t"):
    kept.append(db)
    db.execute(f"create table {table}(n)")
    for pragma in pragmas:
        db.execute(f"pragma {pragma}")
    with db:
        db.execute(f"insert into {table} values (?)", [DATA])
    return db

def write(name="f", flags=0, **options):
    number = os.open(name, os.O_CREAT | os.O_RDWR | flags, **options)
    os.write(number, DATA)
    return number

def mapped():
    number = os.open("f", os.O_CREAT | os.O_RDWR)
    os.ftruncate(number, len(DATA)), os.fsync(number)
    kept.append(mmap.mmap(number, 0))
    os.close(number)
    kept[-1][:] = DATA
    return kept[-1]

def shelf(kind, flags="c"):
    kept.append(shelve.Shelf(importlib.import_module(kind).open("shelf", flags)))
    kept[-1]["key"] = DATA
    return kept[-1]

def sync_directory():
    os.fsync(os.open(".", os.O_RDONLY))

def is_there(way):
    try:
        if way.startswith("shelf"):
            return shelve.Shelf(importlib.import_module(way.split("'")[1]).open("shelf", "w"))["key"] == DATA
        if os.path.exists("db"):
            return sqlite3.connect("db").execute("select n from t").fetchall() == [(DATA,)]
        return open("f", "rb").read() == DATA
    except Exception:
        return False

is_again, ways, copies = os.path.exists("/0"), sys.argv[2:], int(sys.argv[1])
folders = {way: [f"/{place}/{copy}" for copy in range(copies)] for place, way in enumerate(ways)}
if is_again:
    print(json.dumps({way: [os.chdir(one) or is_there(way) for one in folders[way]] for way in ways}))
    sys.exit()
[os.makedirs(folder) for way in ways for folder in folders[way]]
os.sync()
for way in ways:
    for folder in folders[way]:
        os.chdir(folder)
        exec(way)
print("written")
time.sleep(1000)
"""
DURABLE = (
    "commit(sqlite3.connect('file:db?mode=rwc', uri=True), 'synchronous=EXTRA')",
    "commit(sqlite3.connect('file:db?vfs=unix-dotfile', uri=True))",
    "commit(sqlite3.connect(pathlib.Path('db')), 'journal_mode=WAL', 'synchronous=FULL')",
    "commit(sqlite3.connect(b'db'), 'journal_mode=TRUNCATE')",
    "commit(sqlite3.Connection('db'), 'journal_mode=PERSIST')",
    "commit(sqlite3.connect('db'), 'journal_mode=WAL', 'synchronous=NORMAL').close()",
    "db = sqlite3.connect(':memory:'); db.execute(\"attach 'db' as other\"); commit(db, table='other.t')",
    "commit(sqlite3.connect(':memory:')).backup(sqlite3.connect('db'))",
    "commit(sqlite3.connect(':memory:')).execute(\"vacuum into 'db'\")",
    "mapped().flush()",
    "m = mapped(); os.rename('f', 'g'); m.flush(); os.rename('g', 'f'); sync_directory()",
    "os.fsync(n := write('g')); os.rename('g', 'f'); os.fsync(n)",
    "os.fsync(os.dup(write()))",
    r"os.fsync(write(b'\xc3\xa9\xff')); os.rename(b'\xc3\xa9\xff', 'f'); sync_directory()",
    "os.close(write()); os.fdatasync(open('f'))",
    "n = write('g'); os.link('g', 'f'); os.remove('g'); os.fsync(n); sync_directory()",
    "n = os.open('.', os.O_TMPFILE | os.O_RDWR); os.write(n, DATA); os.fsync(n); "
    "os.link(str(n), 'f', src_dir_fd=os.open('/proc/self/fd', 0)); sync_directory()",
    "os.pwritev(os.open('f', os.O_CREAT | os.O_RDWR), [DATA], 0, os.RWF_DSYNC)",
    "os.pwritev(os.open('f', os.O_CREAT | os.O_RDWR), [DATA], 0, os.RWF_SYNC)",
    "write(flags=os.O_DSYNC, dir_fd=os.open('.', os.O_RDONLY))",
    "os.close(write('g', os.O_SYNC)); os.rename('g', 'f'); sync_directory()",
    "open('f', 'wb', 0, opener=lambda path, flags: os.open(path, flags | os.O_SYNC)).write(DATA)",
    "os.makedirs('a/b'); os.fsync(write('a/b/g')); os.symlink('a/b/g', 'f'); sync_directory()",
    "shelf('dbm.sqlite3')",
    "shelf('dbm.gnu').sync()",
    "shelf('dbm.gnu', 'cs')",
    "shelf('dbm.ndbm').close()",
)
NOT_DURABLE = (
    "commit(sqlite3.connect('db'), 'synchronous=OFF')",
    "commit(sqlite3.connect('db'), 'journal_mode=WAL', 'synchronous=NORMAL')",
    "mapped()",
    "write(); sync_directory()",
    "write('ff'); write(flags=os.O_SYNC); os.rename('ff', 'f')",
    "shelf('dbm.dumb').sync()",
)
MODULES = {"dbm.gnu": "_gdbm", "dbm.ndbm": "_dbm", "dbm.sqlite3": "dbm.sqlite3"}
MISSING = [kind for kind, module in MODULES.items() if importlib.util.find_spec(module) is None]
MISSING += [] if hasattr(os, "RWF_SYNC") else ["RWF_"]
WAYS = [way for way in DURABLE + NOT_DURABLE if not any(kind in way for kind in MISSING)]
"""What a Python has of these is decided when it is built."""


@cache
def survivals() -> dict[str, list[bool]]:
    with shoal.simulated(nodes=1, seed=1) as swarm:
        box = swarm.run("box", "python", "-c", PROGRAM, str(COPIES), *WAYS, image="python")
        swarm.sleep(1)
        assert [line.text for line in box.logs] == ["written"]
        swarm.kill("node-1")
        swarm.start("node-1")
        box.start()
        box.wait()
        return json.loads(box.logs[-1].text)


@pytest.mark.parametrize("way", WAYS)
def test_data_survive_a_power_failure_only_if_they_are_synced(way: str) -> None:
    assert all(survivals()[way]) == (way in DURABLE)


@pytest.mark.long
def test_a_commit_of_sqlite_waits_for_a_slow_disk_and_stays_whole() -> None:
    program = """if 1:
        import sqlite3
        db = sqlite3.connect("/db")
        db.execute("create table if not exists t(n)")
        (rows,) = db.execute("select count(*) / 3.0 from t").fetchone()
        print("has", rows, *db.execute("pragma integrity_check"))
        while True:
            with db:
                db.executemany("insert into t values (?)", [[bytes(5000)]] * 3)
            print("committed")
    """
    with shoal.simulated(nodes=1, seed=1) as swarm:
        swarm.do("disk", node="node-1", delay=0.1, seconds=600)
        box = swarm.run("box", "python", "-c", program, image="python")
        for tenths in range(10, 16):
            swarm.sleep(tenths / 10)
            swarm.kill("node-1")
            swarm.start("node-1")
            box.start()
        lines = [line.text.split() for line in box.logs]
    rows = 0.0
    for words in lines:
        if words[0] == "has":
            assert (float(words[1]) - rows, words[2]) in ((0, "('ok',)"), (1, "('ok',)")), lines
            rows = float(words[1])
        else:
            rows += 1
    assert 5 < rows < 30
