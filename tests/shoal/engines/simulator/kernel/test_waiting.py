"""Each ordinary way to wait for another thread works on virtual time."""

import textwrap
from collections.abc import Iterator

import pytest

import shoal
from tests.shoal.engines.simulator.kernel.conftest import printed
from tests.support.choice import one_in

pytestmark = pytest.mark.slow

WAITS = """
    import fcntl, io, multiprocessing, os, queue, select, socket, sqlite3, struct, sys, tempfile
    import threading, time
    from concurrent.futures import Future
    from multiprocessing import dummy, pool

    def connect(**options):
        return sqlite3.connect("db", isolation_level=None, check_same_thread=False, **options)

    def fails(function, *arguments):
        try:
            function(*arguments)
        except (OSError, queue.Empty, sqlite3.OperationalError):
            return True

    def after(seconds, code):
        thread = threading.Timer(seconds, exec, (code, globals()))
        thread.start()
        return thread

    os.chdir(tempfile.mkdtemp(dir="/"))
    exec(sys.argv[1])
    begun, other = time.monotonic(), after(0.005, sys.argv[2])
    exec(sys.argv[3])
    print(time.monotonic() - begun)
"""
HOLDS = "db = connect(); db.execute('create table t(n)'); db.execute('begin exclusive')"
FLOCKS = "f = open('f', 'w'); fcntl.flock(f, fcntl.LOCK_EX); g = open('f')"
RECORD = "struct.pack('hhqqi', fcntl.F_WRLCK, 0, 0, 0, 0)"
CASES = {
    # what is prepared, what the other thread does, and how this one waits for it
    "sqlite": (HOLDS, "db.commit()", "connect().execute('insert into t values (1)')"),
    "sqlite, shared connection": (
        f"{HOLDS}; shared = connect(); after(0.002, 'shared.cursor().execute(\"select 1\")')",
        "db.commit()",
        "shared.execute('insert into t values (1)')",
    ),
    "sqlite backup": (HOLDS, "db.commit()", "connect(timeout=0).backup(sqlite3.connect(''), sleep=0.005)"),
    "sqlite timeout": (HOLDS, "", "assert fails(connect(timeout=0.005).execute, 'select * from t')"),
    "sqlite in a loop": (
        HOLDS,
        "db.commit()",
        "c = connect(timeout=0)\nwhile fails(c.execute, 'select * from t'): 0",
    ),
    "ThreadPool": ("e = threading.Event()", "e.set()", "with pool.ThreadPool(2) as p: p.map(e.wait, [9, 9])"),
    "dummy": ("p = dummy.Pool(2)", "", "p.map_async(time.sleep, [0.005] * 2); p.close(); p.join()"),
    "multiprocessing.Queue": ("q = multiprocessing.Queue()", "q.put(bytes(99999))", "q.get()"),
    "multiprocessing.Event": ("e = multiprocessing.Event()", "e.set()", "assert e.wait(9)"),
    "multiprocessing.Value": ("v = multiprocessing.Value('i')", "v.value = 1", "while not v.value: 0"),
    "multiprocessing.Pipe": ("a, b = multiprocessing.Pipe()", "a.send(1)", "b.poll(9); b.recv()"),
    "flock": (FLOCKS, "fcntl.flock(f, fcntl.LOCK_UN)", "fcntl.flock(g, fcntl.LOCK_SH)"),
    "flock, closed": (FLOCKS, "f.close()", "fcntl.flock(g, fcntl.LOCK_EX)"),
    "flock in a loop": (FLOCKS, "f.close()", "while fails(fcntl.flock, g, fcntl.LOCK_EX | fcntl.LOCK_NB): 0"),
    "lockf": (
        f"f = open('f', 'w'); fcntl.fcntl(f, fcntl.F_OFD_SETLKW, {RECORD})",
        "f.close()",
        "fcntl.lockf(open('f', 'w'), fcntl.LOCK_EX)",
    ),
    "pipe": ("r, w = os.pipe()", "os.writev(w, [b'x'])", "io.FileIO(r).read(1)"),
    "full pipe": (
        "r, w = os.pipe()",
        "open(r, 'rb').read(99999)",
        "assert os.write(w, bytes(99999)) == 99999",
    ),
    "pipe in a loop": (
        "r, w = os.pipe2(os.O_NONBLOCK)",
        "os.write(w, b'x')",
        "while fails(os.read, r, 1): 0",
    ),
    "named pipe, reader": ("os.mkfifo('p')", "open('p', 'w').write('x')", "assert open('p').read() == 'x'"),
    "named pipe, writer": ("os.mkfifo('p')", "open('p').read()", "open('p', 'w').write('x')"),
    "socketpair": ("a, b = socket.socketpair()", "a.send(b'x')", "b.recv(1)"),
    "eventfd": ("e = os.eventfd(0)", "os.eventfd_write(e, 3)", "assert os.eventfd_read(e) == 3"),
    "eventfd, select": ("e = os.eventfd(0)", "os.eventfd_write(e, 3)", "select.select([e], [], [])"),
    "SimpleQueue": ("q = queue.SimpleQueue()", "q.put(1)", "q.get()"),
    "SimpleQueue.empty": ("q = queue.SimpleQueue()", "q.put(1)", "while q.empty(): 0"),
    "get_nowait": ("q = queue.Queue()", "q.put(1)", "while fails(q.get_nowait): 0"),
    "is_set": ("e = threading.Event()", "e.set()", "while not e.is_set(): 0"),
    "is_alive": ("", "", "while other.is_alive(): 0"),
    "locked": ("l = threading.Lock(); l.acquire()", "l.release()", "while l.locked(): 0"),
    "spin lock": ("l = threading.Lock(); l.acquire()", "l.release()", "while not l.acquire(False): 0"),
    "done": ("f = Future()", "f.set_result(1)", "while not f.done(): 0"),
    "exists": ("", "open('f', 'w')", "while not os.path.exists('f'): 0"),
    "access": ("", "open('f', 'w')", "while not os.access('f', os.F_OK): 0"),
    "listdir": ("", "open('f', 'w')", "while not os.listdir(): 0"),
    "lock file": ("open('f', 'x')", "os.remove('f')", "while fails(open, 'f', 'x'): 0"),
    "lock directory": ("os.mkdir('d')", "os.rmdir('d')", "while fails(os.mkdir, 'd'): 0"),
    "sched_yield": ("x = 0", "x = 1", "while not x: os.sched_yield()"),
    "sleep(0)": ("x = 0", "x = 1", "while not x: time.sleep(0)"),
}


@pytest.fixture(scope="module")
def shared(jails: None) -> Iterator[shoal.Container]:
    with shoal.simulated(nodes=1) as swarm:
        yield swarm.run("box", image="python")


@pytest.mark.parametrize("case", one_in(4, CASES))
def test_a_thread_waits_for_another(shared: shoal.Container, case: str) -> None:
    assert 0.0049 < float(printed(shared, WAITS, *CASES[case])) < 0.15


@pytest.mark.parametrize(
    "program",
    [
        "import multiprocessing as m; m.Pool(2)",
        "import multiprocessing as m; m.get_context('spawn').Pool(2)",
        "import multiprocessing as m; m.Manager()",
        "import concurrent.futures as f; f.ProcessPoolExecutor().submit(abs, 1)",
        "from multiprocessing import shared_memory as m; m.SharedMemory(create=True, size=1)",
    ],
)
def test_other_processes_are_refused(shared: shoal.Container, program: str) -> None:
    assert (
        "shoal: a program here cannot start other processes" in shared.execute("python", "-c", program).text
    )


def test_a_program_waits_for_the_locks_of_another(box: shoal.Container) -> None:
    program = """if 1:
        import fcntl, os, sqlite3, sys, time
        begun = time.monotonic()
        if sys.argv[1] == "lockf":
            fcntl.lockf(file := open("/lock", "w"), fcntl.LOCK_EX)
        else:
            (db := sqlite3.connect("/db")).execute("begin exclusive")
        print(round(time.monotonic() - begun))
        time.sleep(2)
    """
    for way in ("lockf", "sqlite"):
        twice = 'python -c "$0" $1 & python -c "$0" $1; wait'
        assert box.execute("sh", "-c", twice, program, way).text == "0\n2\n"


def test_a_signal_is_not_lost_while_sqlite_waits(box: shoal.Container) -> None:
    program = """
        import signal, sqlite3, sys, time
        (holder := sqlite3.connect("/db")).execute("begin exclusive")
        def end(*_):
            sys.exit(print("handled at", round(time.monotonic() - begun)))
        signal.signal(signal.SIGALRM, end)
        begun = time.monotonic()
        signal.alarm(1)
        try:
            sqlite3.connect("/db").execute("begin exclusive")
        except sqlite3.OperationalError:
            time.sleep(10)
    """
    assert printed(box, program) == "handled at 5"


def test_a_program_has_250_threads_and_is_told_its_limit(box: shoal.Container) -> None:
    program = """
        import threading
        go = threading.Event()
        try:
            while True:
                threading.Thread(target=go.wait).start()
        except RuntimeError as error:
            print(error)
        go.set()
    """
    assert "shoal: the program has 256 threads, and its jail permits no more" in printed(box, program)


@pytest.mark.long
def test_the_thread_that_never_waits_is_named(box: shoal.Container, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("shoal.engines.simulator.kernel.runtime.TIMEOUT_S", 3.0)
    program = "import threading\nthreading.Timer(1, print).start()\nwhile True: pass"
    assert "it is in <module>, <string> line 3" in box.execute("python", "-c", program).text


def test_a_simple_queue_waits_on_virtual_time(box: shoal.Container) -> None:
    program = """
        import queue, threading, time
        items, begun = queue.SimpleQueue(), time.monotonic()
        for number in (1, 2):
            threading.Timer(5 * number, items.put, [number]).start()
        for get in (items.get_nowait, lambda: items.get(timeout=2), lambda: items.get(timeout=9), items.get):
            try:
                print(get(), end=" ")
            except queue.Empty:
                print("empty", end=" ")
            print(round(time.monotonic() - begun))
    """
    assert printed(box, program).splitlines() == ["empty 0", "empty 2", "1 5", "2 10"]


@pytest.mark.long
def test_a_wait_after_an_event_follows_a_new_rate_of_the_clock(jails: None) -> None:
    program = """
        import select, socket, time
        receiver, begun = socket.socket(type=socket.SOCK_DGRAM), time.monotonic()
        receiver.bind(("", 9))
        while select.select([receiver], [], [], max(0, begun + 60 - time.monotonic()))[0]:
            receiver.recv(1)
        print(round(time.monotonic() - begun))
    """
    with shoal.simulated(nodes=1) as swarm:
        box = swarm.run("box", "python", "-c", textwrap.dedent(program), image="python")
        swarm.sleep(2)
        swarm.do("clock-skew", on=["node-1"], rate=2, seconds=200)
        swarm.sleep(1)
        printed(box, "import socket; socket.socket(type=socket.SOCK_DGRAM).sendto(b'x', ('127.0.0.1', 9))")
        box.wait(70)
        assert [line.text for line in swarm.logs] == ["60"]
