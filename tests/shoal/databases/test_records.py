"""A database is a record and a driver, which Shoal finds without a table."""

import inspect
import re
import subprocess
import sys
from pathlib import Path

import pytest

from shoal.databases.catalog import HTTP, SYSTEMS, are_related
from shoal.databases.processes import systems_in
from shoal.databases.record import LOGIN_KEYS
from shoal.databases.session import Session, load_driver
from shoal.docker.compose.databases import system_of
from shoal.node.model.processes import ContainerProcesses, ProcessDetails
from shoal.scenario.workload_models.table import MODELS

DROPPED_IN = Path(__file__).with_name("dropped_in")
ROOT = Path(__file__).parents[3]
DATABASES = [name for name in SYSTEMS if name != HTTP]


def python_with_records(folder, code):
    """Run code in a new Python, as if the records and drivers of a folder lay among Shoal's own."""
    start = (
        "from shoal.databases import drivers, records\n"
        f"records.__path__.insert(0, {str(folder / 'records')!r})\n"
        f"drivers.__path__.insert(0, {str(folder / 'drivers')!r})\n"
    )
    return subprocess.run([sys.executable, "-c", start + code], cwd=ROOT, capture_output=True, text=True)


@pytest.mark.parametrize("system", DATABASES)
def test_a_record_is_complete(system):
    record = SYSTEMS[system]
    session = load_driver(record)
    assert issubclass(session, Session)
    assert not inspect.isabstract(session)
    assert {*record.models} <= {*MODELS}
    assert "set" in record.models, "a survey tries each store with this model"
    assert {*record.login_keys} <= {*LOGIN_KEYS}
    assert record.consistencies
    assert record.derived_consistency in (None, *record.consistencies)
    assert record.programs
    for pattern in filter(None, (record.data_files, *record.setting_patterns.values())):
        assert re.compile(pattern).groups


@pytest.mark.parametrize("system", DATABASES)
def test_a_compose_file_and_a_running_container_show_the_same_server(system):
    for program in SYSTEMS[system].programs:
        in_file = system_of({"image": "own", "command": [program]})
        assert are_related(in_file, system)
        assert systems_in(ContainerProcesses(processes=(ProcessDetails(names=(program,)),))) == [in_file]
    for program in SYSTEMS[system].coordinator_programs:
        assert not system_of({"image": SYSTEMS[system].images[0], "command": [program]})


@pytest.mark.slow
@pytest.mark.long
def test_each_user_of_records_picks_up_new_ones():
    arguments = ["-c", "tests/pytest.ini", "--rootdir", ".", "--assert=plain", str(DROPPED_IN / "users.py")]
    ran = python_with_records(DROPPED_IN, f"import pytest\nraise SystemExit(pytest.main({arguments}))")
    assert ran.returncode == 0, ran.stdout + ran.stderr


@pytest.mark.slow
@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ("", 'records/new.py must define RECORD, a Database with name="new"'),
        ('name="new", fork_of="mariadb"', "new is a fork of mariadb: choose from consul"),
        ('name="new"', "the records of new and postgres list pgvector: keep it in one, or set `fork_of`"),
    ],
)
def test_a_wrong_record_is_refused_with_advice(tmp_path, changes, message):
    (tmp_path / "records").mkdir()
    (tmp_path / "records/new.py").write_text(
        "from msgspec.structs import replace\n"
        "from shoal.databases.records import postgres\n"
        f"RECORD = replace(postgres.RECORD, {changes})\n"
    )
    assert message in python_with_records(tmp_path, "import shoal.databases.catalog").stderr


@pytest.mark.slow
@pytest.mark.long
def test_a_run_imports_no_driver_and_no_library_until_it_needs_one():
    code = "import sys, shoal.cli.main, shoal.runs.run\nprint(*sys.modules)"
    modules = set(subprocess.check_output([sys.executable, "-c", code], text=True).split())
    libraries = {record.library for record in SYSTEMS.values()} - {"http"} | {"bson"}
    assert not modules & libraries
    assert not [name for name in modules if name.startswith("shoal.databases.drivers")]
