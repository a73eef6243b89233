"""Containers work on a copy of her folder: old files stay as they are, and new files arrive."""

import errno
import os
import random
import shutil
import sqlite3
import subprocess
import sys
import tempfile
from contextlib import closing
from pathlib import Path

import pytest

from shoal.cluster.folder_sync import client, filling, kept, server, tree
from shoal.cluster.folder_sync.client import FolderSync
from shoal.node.keeper.sync_barrier import wait_for_folder_sync
from tests.support.waiting import TIMEOUT_S

pytestmark = pytest.mark.usefixtures("crun")
REPORT = '<?xml version="1.0"?><testsuite tests="{}"/>'


def files_of(top):
    return {str(path.relative_to(top)): path.read_text() for path in top.rglob("*") if path.is_file()}


def write(top, files):
    for name, text in files.items():
        (top / name).parent.mkdir(parents=True, exist_ok=True)
        (top / name).write_text(text)


class Run:
    def __init__(self, real, place):
        self.real, self.place, self.sync = real, place, FolderSync()

    def start(self, files=(), source=None):
        write(self.real, dict(files))
        self.copy = Path(self.sync.provide(source or self.real, [source or self.real])["copy"])
        self.sync.listen(self.place / "sync.sock")
        return self.real, self.copy

    def wait(self):
        wait_for_folder_sync(str(self.place / "sync.sock"))


@pytest.fixture(params=["/var/tmp", "/dev/shm"], ids=["same disk", "other disk"])
def run(request, monkeypatch):
    with (
        tempfile.TemporaryDirectory(prefix="shoal-", dir="/var/tmp") as folder,
        tempfile.TemporaryDirectory(prefix="shoal-", dir=request.param) as home,
    ):
        monkeypatch.setenv("SHOAL_HOME", home)
        (real := Path(folder, "data")).mkdir()
        run = Run(real, Path(home))
        yield run
        run.sync.finish()


def test_changes_stay_in_the_copy_and_new_files_arrive_at_once(run):
    hers = {"edited": "1", "deleted": "2", "replaced": "3", "same": "4", "old/moved": "5"}
    real, copy = run.start(hers)
    before = {name: (real / name).stat() for name in hers}
    write(copy, {"edited": "x", "new.tmp": "y", "out/deep/report": "z"})
    (copy / "deleted").unlink()
    (copy / "new.tmp").rename(copy / "replaced")
    (copy / "old").rename(copy / "renamed")
    run.wait()
    expected = hers | {"out/deep/report": "z", "renamed/moved": "5"}
    assert files_of(real) == expected
    (result,) = run.sync.finish()
    assert (result["copy"], files_of(copy)) == (str(copy), {"edited": "x", "replaced": "y"})
    assert files_of(real) == expected
    assert all((real / name).stat().st_ctime_ns == before[name].st_ctime_ns for name in hers)


def test_a_run_that_changes_nothing_leaves_no_copy(run):
    _, copy = run.start({"code": "1"})
    write(copy, {"log": "x"})
    assert (run.sync.finish(), os.listdir(run.place / "_kept")) == ([], [])
    assert files_of(run.real) == {"code": "1", "log": "x"}


def test_a_single_file_keeps_its_inode_in_the_copy(run):
    real, copy = run.start({"conf": "old", "other": "1"}, run.real / "conf")
    with copy.open() as mounted:
        write(real, {"conf.new": "edited"})
        (real / "conf.new").rename(real / "conf")
        run.wait()
        assert mounted.read() == "edited"
    copy.write_text("by the service")
    run.sync.finish()
    assert files_of(real) == {"conf": "edited", "other": "1"}


@pytest.mark.parametrize("seed", range(3))
@pytest.mark.long
def test_tests_and_services_see_one_folder_as_long_as_services_spare_old_files(run, seed):
    rng, hers = random.Random(seed), {"a/old": "1", "b/old": "2"}
    real, copy = run.start(hers)
    write(twin := real.with_name("twin"), hers)
    for step in range(150):
        side = rng.choice([real, copy])
        folders, names = "ab" if side == real else "abc", ["x", "y", "d/z"] + ["old"] * (side == real)
        for _ in range(rng.randint(1, 3)):
            path, other = (f"{rng.choice(folders)}/{rng.choice(names)}" for _ in range(2))
            action = rng.choice(["write", "append", "delete", "rename", "clear"])
            for top in (side, twin):
                _act(action, top / path, top / other, f"{step};")
        run.wait()
        assert files_of(real) == files_of(copy) == files_of(twin), step
    assert run.sync.finish() == []


def _act(action, path, other, text):
    if action in ("write", "append"):
        path.parent.mkdir(parents=True, exist_ok=True)
        with path.open(action[0]) as file:
            file.write(text)
    elif action == "delete":
        path.unlink(missing_ok=True)
    elif action == "clear" and path.name == "z":
        shutil.rmtree(path.parent, ignore_errors=True)
    elif action == "rename" and path.exists() and other.parent.exists() and path.name != "old":
        path.rename(other)


def test_the_log_of_her_database_never_arrives(run):
    with closing(sqlite3.connect(run.real / "app.db")) as db:
        db.executescript("pragma journal_mode=wal; create table notes (text); insert into notes values (1)")
    real, copy = run.start()
    with closing(sqlite3.connect(copy / "app.db")) as db:
        db.executescript("delete from notes")
        write(copy, {"export.csv": "x"})
        run.wait()
        assert sorted(os.listdir(real)) == ["app.db", "export.csv"]
        run.sync.finish()
        assert sorted(os.listdir(real)) == ["app.db", "export.csv"]


@pytest.mark.parametrize("new", ["log/000002.seg", "journal/entries", "CURRENT.next"])
def test_a_segment_is_taken_back_when_the_data_changes(run, new):
    hers = {"CURRENT": "1", "log/000001.seg": "1"}
    real, copy = run.start(hers)
    write(copy, {new: "2"})
    run.wait()
    assert files_of(real) == hers | {new: "2"}
    write(copy, {"CURRENT": "2"})
    run.wait()
    assert files_of(real) == hers
    run.sync.finish()
    assert files_of(copy) == {"CURRENT": "2", new: "2"}


def test_a_new_report_replaces_only_an_old_report(run):
    real, copy = run.start({"junit.xml": REPORT.format(1), "pom.xml": "<project/>"})
    write(copy, {"junit.xml": REPORT.format(2), "pom.xml": REPORT.format(2)})
    run.wait()
    assert run.sync.observe()["stale_reads"] == []
    assert files_of(real) == {"junit.xml": REPORT.format(2), "pom.xml": "<project/>"}


def test_reading_a_file_that_has_changed_only_in_the_copy_is_noticed(run):
    real, copy = run.start({"log": "1", "same": "2", "__pycache__/a.pyc": "3"})
    write(copy, {"log": "error", "__pycache__/a.pyc": "4"})
    run.wait()
    with run.sync.ignoring_reads():
        files_of(real)
    assert run.sync.observe()["stale_reads"] == []
    files_of(real)
    assert run.sync.observe()["stale_reads"] == [str(real / "log")]


def test_a_further_start_gets_her_data_again_and_goes_on_with_new_files(run):
    hers = {"db/rows": "1", "gone/file": "2"}
    real, copy = run.start(hers)
    write(copy, {"db/rows": "x", "db/rows-wal": "y", "ledger": "a"})
    shutil.rmtree(copy / "gone")
    run.start()
    assert files_of(copy) == hers | {"ledger": "a"}
    write(copy, {"ledger": "ab", "db/rows": "z", "gone/file": "z"})
    run.sync.finish()
    assert files_of(real) == hers | {"ledger": "ab"}


def test_a_symlink_of_a_container_leads_shoal_nowhere(run):
    write(outside := run.real.with_name("outside"), {"file": "mine"})
    real, copy = run.start({"sub/file": "1"})
    shutil.rmtree(copy / "sub")
    (copy / "sub").symlink_to(outside)
    run.wait()
    write(real, {"sub/file": "2", "sub/new": "3"})
    run.sync.finish()
    assert (files_of(outside), files_of(real)) == ({"file": "mine"}, {"sub/file": "2", "sub/new": "3"})


@pytest.mark.long
def test_a_killed_shoal_leaves_her_files_and_the_new_ones(run):
    write(run.real, {"rows": "mine"})
    program = f"""
import os, pathlib
from {client.__name__} import FolderSync
sync = FolderSync()
copy = pathlib.Path(sync.provide(pathlib.Path({str(run.real)!r}), [])["copy"])
(copy / "rows").write_text("test"); (copy / "new").write_text("x")
print(sync._process.pid, flush=True); os.kill(os.getpid(), 9)
"""
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, check=False)
    subprocess.run(["tail", "--pid", done.stdout.strip(), "-f", "/dev/null"], timeout=TIMEOUT_S, check=True)
    assert files_of(run.real) == {"rows": "mine", "new": "x"}


def test_folders_without_a_watch_are_polled(tmp_path, monkeypatch):
    monkeypatch.setattr(filling, "WATCHES_AT_START", 0)
    monkeypatch.setattr("shoal.cluster.folder_sync.watches.WATCHES_MAX", 0)
    write(real := tmp_path / "data", {"a/b/old": "1"})
    sync = server.SyncServer(tmp_path, delivers=True)
    write(copy := Path(sync.provide(str(real), [])["copy"]), {"a/b/new": "2"})
    write(real, {"a/input": "3"})
    sync.poll()
    assert files_of(real) == files_of(copy) == {"a/b/old": "1", "a/b/new": "2", "a/input": "3"}
    sync.finish()


def test_only_the_newest_copies_are_kept_but_no_running_or_older_kind(tmp_path, monkeypatch):
    monkeypatch.setattr(kept, "RUNS_MAX", 2)
    (earlier := tmp_path / "of-an-earlier-release").mkdir()
    running, *ended = (kept.KeptRun(tmp_path) for _ in range(5))
    for number, run in enumerate([running, *ended]):
        os.utime(run.folder / kept.MARK, (number, number))
    for run in ended:
        run.close(is_needed=True)
    assert set(tmp_path.iterdir()) == {earlier, running.folder, ended[-1].folder, ended[-2].folder}
    running.close(is_needed=False)


def test_her_changes_reach_each_of_several_mounts_in_one_folder(run):
    real, conf = run.start({"conf": "old", "in/a": "1", "out/b": "2"}, run.real / "conf")
    _, inbox = run.start(source=real / "in")
    run.start(source=real / "out")
    (real / "in").rename(real / "away")
    write(real, {"conf": "edited", "in/new": "3"})
    run.wait()
    assert (conf.read_text(), files_of(inbox)) == ("edited", {"new": "3"})


def test_settings_that_list_test_suites_are_no_report(run):
    settings = '<?xml version="1.0"?>\n<phpunit colors="{}">\n<testsuites>\n</testsuites>\n</phpunit>'
    report = '\ufeff<?xml version="1.0"?>\n<!DOCTYPE coverage SYSTEM "c.dtd">\n<!-- a -->\n<coverage n="{}"/>'
    real, copy = run.start({"phpunit.xml": settings.format(1), "coverage.xml": report.format(1)})
    write(copy, {"phpunit.xml": settings.format(2), "coverage.xml": report.format(2)})
    run.wait()
    assert files_of(real) == {"phpunit.xml": settings.format(1), "coverage.xml": report.format(2)}


@pytest.mark.parametrize("has_arrived", [False, True])
def test_a_new_file_stays_whole_in_the_copy_if_her_disk_is_full(tmp_path, monkeypatch, has_arrived):
    def fill_disk(read, written, *_):
        os.write(written, os.pread(read, 2, 0))
        raise OSError(errno.ENOSPC, "No space left on device")

    (real := tmp_path / "data").mkdir()
    sync = server.SyncServer(tmp_path, delivers=True)
    monkeypatch.setattr(tree.Tree, "link_from", lambda *_, **__: False)  # as between two disks
    write(copy := Path(sync.provide(str(real), [])["copy"]), {"export": "a"})
    if has_arrived:
        sync.catch_up()
    write(copy, {"export": "all rows"})
    with monkeypatch.context() as full_disk:
        full_disk.setattr(tree, "_copy_content", fill_disk)
        sync.catch_up()
    sync.finish()
    assert files_of(copy) == {"export": "all rows"}
    assert (real / "export").exists() == has_arrived


def test_a_file_that_she_has_edited_and_then_moved_is_still_hers(run):
    real, copy = run.start({"notes/draft": "old"})
    write(real, {"notes/draft": "edited"})
    run.wait()
    (real / "notes").rename(real / "texts")
    run.wait()
    write(copy, {"texts/draft": "by the service"})
    run.sync.finish()
    assert files_of(real) == {"texts/draft": "edited"}


def test_a_file_that_she_edits_and_moves_in_one_go_is_still_hers(tmp_path):
    write(real := tmp_path / "data", {"draft": "old"})
    sync = server.SyncServer(tmp_path, delivers=True)
    copy = Path(sync.provide(str(real), [])["copy"])
    write(real, {"draft": "edited"})
    (real / "draft").rename(real / "text")
    sync.catch_up()
    write(copy, {"text": "by the service"})
    sync.finish()
    assert files_of(real) == {"text": "edited"}


def test_what_she_does_while_the_copy_is_made_reaches_it(tmp_path, monkeypatch):
    def copy_while_she_works(*arguments, run=subprocess.run, **options):
        write(real, {"swap": "1"})
        done = run(*arguments, **options)
        write(real, {"edited": "anew", "sub/added": "3"})
        (real / "swap").unlink()
        (real / "deleted").unlink()
        return done

    write(real := tmp_path / "data", {"edited": "1", "deleted": "2"})
    sync = server.SyncServer(tmp_path, delivers=True)
    monkeypatch.setattr(subprocess, "run", copy_while_she_works)
    copy = Path(sync.provide(str(real), [])["copy"])
    assert files_of(copy) == (hers := {"edited": "anew", "sub/added": "3"})
    write(copy, {"sub/added": "by the service"})
    sync.finish()
    assert files_of(real) == hers


def test_what_she_saves_while_a_file_is_delivered_stays(tmp_path, monkeypatch):
    def copy_while_she_saves(*arguments):
        monkeypatch.setattr(tree, "_copy_content", copy_content)
        copy_content(*arguments)
        write(real, {"export": "her own"})

    (real := tmp_path / "data").mkdir()
    sync, copy_content = server.SyncServer(tmp_path, delivers=True), tree._copy_content
    monkeypatch.setattr(tree.Tree, "link_from", lambda *_, **__: False)  # as between two disks
    write(copy := Path(sync.provide(str(real), [])["copy"]), {"export": "a", "next": "b"})
    sync.catch_up()
    (copy / "next").rename(copy / "export")
    monkeypatch.setattr(tree, "_copy_content", copy_while_she_saves)
    sync.finish()
    assert files_of(real) == {"export": "her own"}


def test_her_edit_that_finds_no_room_in_the_copy_does_not_come_back_cut_short(tmp_path, monkeypatch):
    def fill_disk(_read, written, *_):
        os.ftruncate(written, 1)
        raise OSError(errno.ENOSPC, "No space left on device")

    write(real := tmp_path / "data", {"notes": "old"})
    sync = server.SyncServer(tmp_path, delivers=False)
    sync.provide(str(real), [])
    sync.share()
    write(real, {"notes": "edited"})
    with monkeypatch.context() as full_disk:
        full_disk.setattr(tree, "_copy_content", fill_disk)
        sync.catch_up()
    sync.finish()
    assert files_of(real) == {"notes": "edited"}
