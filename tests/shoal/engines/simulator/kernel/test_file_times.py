"""A file has the virtual time of its last change, and keeps its inode number."""

import json

import pytest

import shoal
from tests.shoal.engines.simulator.kernel.conftest import printed

pytestmark = pytest.mark.slow

CHANGES = """
    import io, json, os, pathlib, shutil, sqlite3, sys, tarfile, tempfile, time

    def ages(change):
        os.chdir(tempfile.mkdtemp(dir="/"))
        os.mkdir("d")
        log, number = open("d/log", "ab", 0), os.open("d/raw", os.O_CREAT | os.O_RDWR)
        db = sqlite3.connect("d/db", isolation_level=None)
        db.execute("create table t(n)")
        open("d/old", "w").close()
        time.sleep(1)
        statements, _, path = change.rpartition(" -> ")
        exec(statements, {**globals(), **locals()})
        time.sleep(0.25)
        place = pathlib.Path(path)
        entry = next(one for one in os.scandir(place.parent) if one.name == place.name)
        found = [os.stat(path), os.lstat(path), place.stat(), os.fstat(os.open(path, 0)), entry.stat()]
        assert len({(*one, one.st_mtime_ns, one.st_ctime_ns) for one in found}) == 1, found
        assert entry.inode() == found[0].st_ino
        return [round(time.time() - moment, 6) for moment in (os.path.getmtime(path), os.path.getctime(path))]

    print(json.dumps({change: ages(change) for change in sys.argv[1:]}))
"""
AGES = {
    "pass -> d/old": [1.25, 1.25],
    "open('d/old').read(); open('d/old', 'a').close() -> d/old": [1.25, 1.25],
    "log.write(b'x') -> d/log": [0.25, 0.25],
    "log.write(b'x') -> d": [1.25, 1.25],
    "log.write(b'x'); os.stat('d/log'); time.sleep(1); log.write(b'x'); log.close() -> d/log": [0.25, 0.25],
    "os.write(number, b'x'); os.close(number) -> d/raw": [0.25, 0.25],
    "os.truncate('d/old', 5) -> d/old": [0.25, 0.25],
    "io.FileIO('d/new', 'w').write(b'x') -> d/new": [0.25, 0.25],
    "os.open('new', os.O_CREAT, dir_fd=os.open('d', 0)) -> d/new": [0.25, 0.25],
    "db.execute('insert into t values (1)') -> d/db": [0.25, 0.25],
    "pathlib.Path('d/old').touch() -> d/old": [0.25, 0.25],
    "os.utime('d/old', (0, time.time() - 50)) -> d/old": [50.25, 0.25],
    "os.chmod('d/old', 0o600) -> d/old": [1.25, 0.25],
    "os.rename('d/old', 'd/new') -> d/new": [1.25, 0.25],
    "log.write(b'x'); os.rename('d', 'e') -> e/log": [0.25, 0.25],
    "os.rename('d', 'e'); time.sleep(1); log.write(b'x') -> e/log": [0.25, 0.25],
    "shutil.copy('d/old', 'd/new') -> d/new": [0.25, 0.25],
    "shutil.copy2('d/old', 'd/new', follow_symlinks=False) -> d/new": [1.25, 0.25],
    "shutil.copytree('d', 'e') -> e/old": [1.25, 0.25],
    "tar = tarfile.open('t', 'w'); tar.add('d'); tar.close() -> t": [
        0.25,
        0.25,
    ],
    "os.remove('d/old') -> d": [0.25, 0.25],
    "open('d/new', 'w') -> d": [0.25, 0.25],
    "os.makedirs('d/e/f') -> d/e/f": [0.25, 0.25],
}


def test_a_file_has_the_time_of_its_last_change(box: shoal.Container) -> None:
    assert json.loads(printed(box, CHANGES, *AGES)) == AGES


def test_other_programs_see_the_same_times_and_inodes(box: shoal.Container) -> None:
    status = "import os; found = os.stat('/{}'); print(found.st_ino, found.st_mtime)"
    first = printed(box, "import time; time.sleep(5); open('/a', 'w').close(); " + status.format("a"))
    printed(box, "import os, time; os.stat('/etc'); time.sleep(5); os.rename('/a', '/b'); open('/a', 'w')")
    box.execute("sh", "-c", "echo x > /c; sleep 20")
    assert printed(box, status.format("b")) == first
    assert printed(box, status.format("a")).split()[0] != first.split()[0]
    ages = "import os, time; print([round(time.time() - os.path.getmtime(f'/{name}')) for name in 'abc'])"
    assert printed(box, ages) == "[20, 25, 20]"


REWRITES = """
import os, time
if os.path.exists("/file"):
    print(open("/file").read(), round(os.path.getmtime("/file") % 3600, -1), oct(os.stat("/file").st_mode))
else:
    with open(os.open("/file", os.O_CREAT | os.O_WRONLY, 0o600), "w") as file:
        file.write("old")
    os.sync()
    time.sleep(10)
    with open("/new", "w") as file:
        file.write("new"), file.flush(), os.fsync(file)
    os.replace("/new", "/file")
    print("written")
    time.sleep(100)
"""


@pytest.mark.usefixtures("jails")
@pytest.mark.long
def test_a_power_failure_leaves_the_time_and_mode_of_what_it_leaves() -> None:
    with shoal.simulated(nodes=1, seed=1) as swarm:
        boxes = [swarm.run(f"box-{number}", "python", "-c", REWRITES, image="python") for number in range(8)]
        swarm.sleep(20)
        swarm.kill("node-1")
        swarm.start("node-1")
        for box in boxes:
            box.start()
            box.wait()
        assert {box.logs[-1].text for box in boxes} == {"old 0.0 0o100600", "new 10.0 0o100644"}


def test_a_file_without_a_name_has_the_time_of_its_last_change(box: shoal.Container) -> None:
    program = """
        import os, tempfile, time
        file = tempfile.TemporaryFile(buffering=0)
        file.write(b"x")
        time.sleep(3)
        print(round(time.time() - os.fstat(file.fileno()).st_mtime))
    """
    assert printed(box, program) == "3"
