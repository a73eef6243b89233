"""A cluster lasts until its owner deletes it: `shoal stop`, a crash, and `shoal up` afterwards."""

import itertools
import json
import os
import secrets
import signal
import socket
import subprocess
from pathlib import Path

import pytest

from shoal.cluster.address_blocks import preferred_block
from shoal.cluster.processes import find_cluster_processes, identify_process
from tests.support.crashes import crash, shut_down
from tests.support.terminal import terminal
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.slow, pytest.mark.timeout(300), pytest.mark.usefixtures("docker_cli")]
long = pytest.mark.long


class User:
    """Types commands. `docker` goes to node-1, and `on 2 ps` to node-2."""

    def __init__(self, type_in):
        self._type_in = type_in
        # The name chooses the addresses, which another test must not take while the cluster is stopped.
        names = (f"c{secrets.token_hex(3)}" for _ in itertools.count())
        self.name = next(name for name in names if preferred_block(name) >= 100)
        self.directory = Path(type_in("echo $SHOAL_HOME").strip(), self.name)

    def __call__(self, commands):
        return self._type_in(f"""
            export SHOAL_CLUSTER={self.name}; shopt -s extglob
            on() {{
                command docker -H unix://$(echo {self.directory}/node-$1/@(docker|engine).sock) "${{@:2}}"
            }}
            docker() {{ on 1 "$@"; }}
            {commands}""").strip()

    def record(self):
        return json.loads((self.directory / "cluster.json").read_text())

    def files(self):
        return {path: path.read_bytes() for path in self.directory.rglob("*") if path.is_file()}

    def sees(self, command, expected):
        wait_until(lambda: self(f"{command} || true") == expected, why=f"{command} does not print {expected}")


@pytest.fixture
def user(tmp_path):
    with terminal(tmp_path) as type_in:
        yield User(type_in)


@pytest.fixture
def real_programs(user):
    """Skips the test unless the user's cluster runs real programs."""

    def require():
        if problem := user("docker run --rm --runtime crun alpine true >/dev/null 2>why || cat why"):
            pytest.skip(problem)

    return require


ENDINGS = {
    "stop": lambda user: user("shoal stop"),
    "crash": lambda user: crash(user.directory),
    "shutdown": lambda user: shut_down(user.directory, 3),
}


@pytest.mark.long
@pytest.mark.parametrize(
    ("options", "ending"),
    [
        ("--simulated", "crash"),
        ("", "stop"),
        pytest.param("--simulated", "stop", marks=pytest.mark.release),
        pytest.param("--seed 7", "crash", marks=pytest.mark.release),
        pytest.param("--etcd-members 3", "shutdown", marks=pytest.mark.release),
        pytest.param("--etcd-members 3 --insecure", "stop", marks=pytest.mark.release),
        ("--no-swarm", "crash"),
    ],
)
def test_everything_is_back_after(options, ending, user):
    user(f"shoal up -d --hosts 2 {options}")
    if options == "--no-swarm":
        user("docker swarm init; on 2 swarm join --token $(docker swarm join-token -q worker) node-1")
    user("""
        docker network create -d overlay --attachable app
        echo hush | docker secret create word -
        docker run --name once -v work:/data alpine sh -c 'echo thesis >/data/file; echo written'
        docker service create -q --name web --secret word --network app --mode global alpine sleep 9999
        docker run -d --name plain alpine sleep 9999
        docker run -d --name halted --restart unless-stopped alpine sleep 9999; docker stop -t 0 halted
        docker run -d --name near --restart always --network app alpine sleep 9999
        on 2 run -d --name far --restart unless-stopped --network app alpine sleep 9999
    """)
    identities = "docker node ls -q; docker network ls -q; docker inspect -f {{.Id}} once near"
    before = user(identities)
    user("docker volume create last")
    ENDINGS[ending](user)
    assert list(find_cluster_processes(user.directory)) == []
    for said in (user("shoal status"), user("! shoal ps"), user("! shoal restart node-1")):
        assert "is stopped" in said
        assert f'"shoal up -d --name {user.name}" resumes it, and "shoal down --name' in said
    assert json.loads(user("shoal status --json"))["state"] == "stopped"
    assert "node-1" in user("shoal logs")

    assert "2 hosts ready" in user("shoal up -d")
    assert user(identities) == before
    assert user("docker volume ls -q").split() == ["last", "work"]
    states = user("docker inspect -f {{.State.Status}} near plain halted").split()
    assert states == ["running", "running" if options == "--simulated" else "exited", "exited"]
    user.sees("docker exec near ping -c 1 -W 1 far >/dev/null && echo answers", "answers")
    assert user("docker run --rm -v work:/data alpine cat /data/file 2>/dev/null") == "thesis"
    assert user("docker logs once") == "written"
    user.sees("on 2 exec $(on 2 ps -q -f name=web) cat /run/secrets/word", "hush")
    assert "Deleted cluster" in user("shoal down")
    assert not user.directory.exists()


@pytest.mark.long
def test_a_refused_command_changes_nothing_and_down_names_what_it_deletes(user):
    user("shoal up -d --hosts 2; docker volume create work; shoal stop")
    before = user.files()
    for command, reason in {
        "up -d --set log_levle=debug": "log_levle",
        "up -d --hosts 1": "has 2 hosts, so --hosts 1 contradicts it",
        "up -d --hosts 251": "use 1 to 250",
        "up -d --hosts 3 --managers 1": "--managers 1 contradicts",
        "up -d --no-swarm": "--no-swarm contradicts",
        "up -d --simulated": "--simulated contradicts",
        "up -d --insecure": "--insecure contradicts",
        "up -d --etcd-members 3": "--etcd-members 3 contradicts",
        "up -d --block 250": "must be between 0 and 249",
        "up -d --seed 1": "seed=1 contradicts",
        "lab start 1": "belongs to no lab",
    }.items():
        assert reason in user(f"! shoal {command}")
    with socket.create_server((f"127.0.{user.record()['block']}.3", 2377)):
        assert "(node-2's gRPC) is in use" in user("! shoal up -d")
    assert user.files() == before
    assert user("ls") == ""
    assert "The volumes were: node-1/work" in user("shoal down")


@long
def test_data_that_cannot_be_opened_is_refused_and_kept(user):
    user("shoal up -d --hosts 2; docker volume create work; shoal stop")
    for name, content in [
        ("node-2/state.db", "junk" * 2000),
        ("node-1/state.db", ""),
        ("node-1/state.db", None),
        ("cluster.json", "{"),
        ("cluster.json", None),
        ("etcd", None),
        ("certificates", None),
    ]:
        path = user.directory / name
        whole = path.rename(user.directory / "whole")
        if content is not None:
            path.write_text(content)
        before = user.files()
        assert str(path) in user("! shoal up -d")
        assert user.files() == before
        whole.replace(path)
    database = user.directory / "etcd/data/member/snap/db"
    content, record = database.read_bytes(), user.record()
    database.write_bytes(b"junk" * 9000)
    assert "It is kept" in user("! shoal up -d --hosts 3")
    assert user.record() == record
    assert list(find_cluster_processes(user.directory)) == []
    database.write_bytes(content)
    assert user("shoal up -d 2>/dev/null; docker volume ls -q") == "work"


@pytest.mark.long
@pytest.mark.parametrize(
    ("options", "between"),
    [
        pytest.param("--no-swarm", "true", marks=pytest.mark.release),
        pytest.param("", "true", marks=pytest.mark.release),
        ("", "shoal stop"),
    ],
)
def test_more_hosts_are_added(options, between, user):
    user(f"shoal up -d {options} --set cpus=4; docker run -d --name old --restart always alpine sleep 9999")
    assert "Added node-4, node-5" in user(f"{between}; shoal up -d --hosts 5")
    if options:
        user("on 5 swarm init; docker swarm join --token $(on 5 swarm join-token -q manager) node-5")
    else:
        roles = [node["role"] for node in json.loads(user("shoal status --json"))["nodes"]]
        assert roles == ["manager"] * 3 + ["worker"] * 2
    user("docker network create -d overlay --attachable app; docker network connect app old")
    user("on 5 run --rm --network app alpine ping -c 1 old; docker exec old ping -c 1 192.168.65.5")
    assert user("on 4 info -f {{.NCPU}}") == "4"
    assert "is already running" in user("! shoal up -d --hosts 5")
    assert "cpus cannot change" in user("! shoal up -d --hosts 6 --set cpus=2")
    assert "5 hosts ready" in user("shoal stop; shoal up -d --set cpus=2")
    assert user("on 4 info -f {{.NCPU}}") == "2"


@long
@pytest.mark.parametrize("has_supervisor", [True, False])
def test_a_server_gets_the_time_to_save_its_data(has_supervisor, user, real_programs):
    user("shoal up -d --hosts 1")
    real_programs()
    server = 'trap "sleep 6; echo saved; exit" TERM; echo ready; while sleep 0.1; do :; done'
    user(f"docker run -d --name db alpine sh -c '{server}'")
    user.sees("docker logs db", "ready")
    if not has_supervisor:
        os.kill(user.record()["supervisor"]["pid"], signal.SIGKILL)
    user("shoal stop; shoal up -d")
    assert user("docker logs db").split() == ["ready", "saved"]


@long
def test_hosts_resume_that_were_dead_frozen_or_outside_the_swarm(user):
    user("shoal up -d --hosts 4 --managers 1; on 2 swarm leave; shoal kill node-3; shoal pause node-4")
    user("shoal stop; shoal up -d")
    assert user("docker node ls --format {{.Status}}").split() == ["Ready", "Down", "Ready", "Ready"]


@long
def test_a_seed_does_not_repeat_its_ids_after_a_resume(user):
    user("shoal up -d --hosts 1 --no-swarm --seed 1")
    for _ in range(3):
        user("docker create alpine; shoal stop; shoal up -d")
    assert len(set(user("docker ps -aq").split())) == 3


@pytest.mark.parametrize("option", ["", "--live"])
@pytest.mark.release
def test_a_lab_resumes(option, user):
    user(f"shoal lab start 1 --as student {option}; docker network create mine")
    marks = user("cd lab-*; shoal lab check --json || true")
    for command in ("up -d", "lab start"):
        crash(user.directory)
        assert "resumes it" in user("cd lab-*; ! shoal lab check")
        assert "Resumed" in user(f"cd lab-*; shoal {command}; docker network inspect mine")
        assert user("cd lab-*; shoal lab check --json || true") == marks
    assert "keeps your work" in user("cd lab-*; shoal lab start; docker network inspect mine")


@long
def test_saved_moments_outlast_a_stop(user):
    user("shoal up -d --simulated; docker volume create one; shoal save first; docker volume create two")
    user("shoal stop; shoal up -d; shoal rewind first")
    assert user("docker volume ls -q") == "one"
    user("shoal rewind start")
    assert user("docker volume ls -q") == ""


@long
def test_a_simulated_cluster_resumes_with_its_dead_and_frozen_hosts(user):
    user("shoal up -d --simulated; shoal kill node-2; shoal pause node-3; shoal stop; shoal up -d")
    states = [node["state"] for node in json.loads(user("shoal status --json"))["nodes"]]
    assert states == ["ready", "dead", "paused"]


@long
def test_a_replay_repeats_no_write_to_her_files(user, namespaces):
    user("mkdir -m 777 out; shoal up -d --simulated --hosts 1")
    append = """python -c 'print("line", file=open("/out/file", "a"))'"""
    user("docker run -d --name app -v $PWD/out:/out python python -c 'import time; time.sleep(9999)'")
    user(f"docker exec app {append}; shoal save; shoal rewind")
    assert user("cat out/file") == "line"
    user("shoal stop; echo edited >out/file; shoal up -d")
    assert user("cat out/file") == "edited"
    user(f"docker exec app {append}")
    assert user("cat out/file").split() == ["edited", "line"]
    user(f"docker restart app; docker exec app {append}; shoal stop; shoal rewind end; shoal stop")
    assert user("cat out/file").split() == ["edited", "line", "line"]


@long
def test_a_rewind_keeps_what_she_has_built_since(user):
    user("shoal up -d --simulated --hosts 1; shoal save; docker volume create work")
    assert 'saved as "before-rewind-1"' in user("shoal rewind")
    assert "is saved" not in user("shoal rewind")
    user("docker volume create more; shoal stop; shoal rewind start; shoal rewind before-rewind-1")
    assert user("docker volume ls -q") == "work"
    user("shoal rewind before-rewind-2")
    assert user("docker volume ls -q") == "more"


@long
def test_of_two_commands_at_once_one_resumes(user):
    user("shoal up -d --hosts 1; docker volume create work; shoal stop")
    said = user("shoal up -d & shoal up -d & wait")
    assert (said.count("Resumed"), said.count("already running")) == (1, 1)
    assert user("docker volume ls -q") == "work"


@pytest.mark.long
def test_a_process_of_another_boot_is_not_taken_for_the_cluster(user):
    user("shoal up -d --simulated --hosts 1; shoal stop")
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as stranger:
        supervisor = {"pid": stranger.pid, "started": identify_process(stranger.pid).started}
        record = user.record() | {"boot_id": "earlier", "supervisor": supervisor}
        (user.directory / "cluster.json").write_text(json.dumps(record))
        user("shoal stop; shoal up -d")
        assert stranger.poll() is None


@long
def test_the_tour_spares_her_cluster_and_a_crashed_run_is_cleaned_up(user):
    script = (
        "import pathlib, shoal, sys; from tests.support.crashes import crash; import os\n"
        "with shoal.live(nodes=1): crash(*pathlib.Path(sys.argv[1]).iterdir()); os._exit(0)"
    )
    assert user(f"cd {Path(__file__).parents[2]}; python -c '{script}' $SHOAL_HOME; ls $SHOAL_HOME") != ""
    user("shoal up -d --hosts 1 --name demo; shoal stop --all")
    assert 'needs the name of your cluster "demo"' in user("! shoal demo")
    assert user("ls $SHOAL_HOME") == "demo"


@long
@pytest.mark.parametrize(
    ("options", "ending"),
    [("", "stop"), pytest.param("--etcd-members 3 --insecure", "crash", marks=pytest.mark.release)],
)
def test_a_cluster_resumes_beside_a_neighbor_and_a_task_finds_its_volume(options, ending, user, tmp_path):
    user(f"""
        shoal up -d --hosts 2 {options}
        docker network create -d overlay --attachable app
        docker service create -d --name ledger --constraint node.hostname==node-2 --network app \
            --mount src=entries,dst=/data --restart-delay 0s \
            alpine sh -c 'echo start >>/data/log; sync; exec sleep 9999'
    """)
    log = "on 2 exec $(on 2 ps -q -f name=ledger) cat /data/log"
    user.sees(log, "start")
    user("docker service update -d --constraint-rm node.hostname==node-2 ledger")
    block = user.record()["block"]
    ENDINGS[ending](user)
    with terminal(tmp_path) as neighbor:
        neighbor(f"shoal up -d --hosts 1 --name {user.name} --block {block} {options}")
        assert "another cluster uses the addresses" in user(f"! shoal up -d --block {block}")
        said = user("shoal up -d")
        assert f"moves from 127.0.{block}.0/24, which another cluster uses now, to" in said
        assert "settings have changed" not in said
        user.sees(log, "start\nstart")
        user("docker run --rm --network app alpine ping -c 1 tasks.ledger")
        assert "node-2" not in neighbor(f"shoal etcdctl --name {user.name} get --prefix --keys-only /shoal/")
    user(f"shoal stop; shoal up -d --block {block}")
    user.sees(log, "start\nstart\nstart")
    assert f"127.0.{block}.3" in user("shoal status")


@long
@pytest.mark.parametrize("mode", ["rw", "ro"])
def test_a_replay_reads_the_mounted_files_as_they_were(user, namespaces, mode):
    user("mkdir -m 777 m; echo first >m/in; chmod 666 m/in; shoal up -d --simulated --hosts 1")
    program = "print(open('/m/in').read().strip(), file=open('/v/c', 'a'))"
    copy = f'docker run --rm -v $PWD/m:/m:{mode} -v vol:/v python python -c "{program}"'
    show = "docker run --rm -v vol:/v alpine:built-in cat /v/c"
    user(f"{copy}; echo second >m/in; {copy}; shoal save; echo third >m/in; shoal rewind")
    assert user(f"{show}; cat m/in").split() == ["first", "second", "third"]
    move = f"import os; {program}; os.remove('/m/in')"
    user(f'docker run --rm -v $PWD/m:/m -v vol:/v python python -c "{move}"')
    user("shoal stop; shoal up -d")
    assert user(f"{show}; ls m").split() == ["first", "second", "third"]


@long
def test_a_replay_is_refused_if_a_file_that_was_too_large_to_keep_has_changed(user, namespaces):
    user("mkdir m; truncate -s 300M m/big; shoal up -d --simulated --hosts 1; docker volume create work")
    user("docker run --rm -v $PWD/m:/m:ro python python -c pass; shoal stop; mv m/big big")
    assert "m/big' has changed" in user("shoal up -d 2>&1 || true")
    assert user("mv big m; shoal up -d >/dev/null 2>&1; docker volume ls -q") == "work"
