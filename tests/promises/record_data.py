"""Lets a release store data, and keeps it with what the release showed of it.

    python -m tests.promises.record_data CHECKOUT tests/promises/data/COMMIT.tar.gz

It needs the docker command, and for releases with real programs crun and docker-registry.
All keys in the result belong to a cluster that is deleted at the end. Those of certificates are left out.
"""

import base64
import json
import os
import shutil
import signal
import sqlite3
import subprocess
import sys
import tarfile
import tempfile
from contextlib import closing, contextmanager
from pathlib import Path

from tests.promises.engine_api import call, logs, shown, until
from tests.support.real_etcd import free_ports

PLACE = "@PLACE@"
"""Stands for the folder that holds the data, in all files."""
DOCKERFILE = "FROM scratch\nCOPY note.txt /note.txt\nENV COLOR=blue\n"
NOT_KEPT = shutil.ignore_patterns("*.log", "*.sock", "*-reserve", "work", "hosts", "*.html", "config.json")
"""What is made anew at each start. It can have paths of this machine."""
SCENARIO = """\
title: Kept
nodes: 2
networks: {app: {driver: overlay}}
containers:
  web: {on: node-1, network: app, image: nginx}
  probe: {on: node-2, network: app}
traffic: [{from: probe, to: web, every: 1s}]
timeline:
  - {at: 1s, do: partition, groups: [[node-1], [node-2]], planes: [data], for: 2s}
  - {at: 4s, do: expect, from: probe, fetches: web, within: 2s}
"""


def move_paths(store: Path, before: str, after: str) -> None:
    """Change a folder's name in the records of a state.db: those of containers have the paths of volumes."""
    with closing(sqlite3.connect(store, isolation_level=None)) as database:
        database.execute(
            "UPDATE item SET value = CAST(replace(value, ?, ?) AS BLOB) WHERE key LIKE '/shoal/v1/%'",
            (before, after),
        )
        database.execute("VACUUM")


class Release:
    """Runs the commands of a checkout in the folder ``place``, and copies their data to ``out``."""

    def __init__(self, checkout: Path, place: Path, out: Path) -> None:
        self.checkout, self.place, self.out = checkout, place, out
        self.is_first = (checkout / "lab").is_dir()
        self.environment = {
            "PATH": os.environ["PATH"],
            "HOME": str(place),
            "PYTHONPATH": str(checkout),
            "SHOAL_HOME": str(place / "home"),
            "SHOAL_CLUSTER": "old",
        } | ({} if self.is_first else {"SHOAL_NODE_INTERNET": "false"})  # the first had no way out

    def run(self, *words, **options) -> str:
        done = subprocess.run(words, cwd=self.place, env=self.environment, capture_output=True, **options)
        assert done.returncode == 0, f"{words}: {done.stderr.decode()}"
        return done.stdout.decode()

    def shoal(self, line: str) -> str:
        main = f"from {'lab' if self.is_first else 'shoal'}.cli.main import main; main()"
        return self.run(sys.executable, "-c", main, *line.split())

    def socket(self, node: int) -> Path:
        return next(self.place.glob(f"home/old/node-{node}/[de]*.sock"))

    def docker(self, node: int, line: str, *words: str, **options) -> str:
        return self.run("docker", "-H", f"unix://{self.socket(node)}", *line.split(), *words, **options)

    def keep(self, source: str, name: str) -> None:
        if (self.place / source).is_dir():
            shutil.copytree(self.place / source, self.out / name, symlinks=True, ignore=NOT_KEPT)
        else:
            self.write(name, (self.place / source).read_text())

    def write(self, name: str, value) -> None:
        text = value if isinstance(value, str) else json.dumps(value, indent=1)
        for path in (str(self.place), str(self.checkout), sys.prefix):
            text = text.replace(path, PLACE)
        (self.out / name).parent.mkdir(parents=True, exist_ok=True)
        (self.out / name).write_text(text)

    @contextmanager
    def cluster(self, options: str):
        self.shoal(f"up -d --name old --nodes 2 {options}")
        try:
            yield
        finally:
            self.shoal("down --name old")


def fill(old: Release) -> None:
    """Make networks and containers of all kinds."""
    simulated = "" if old.is_first else "--runtime simulated"
    old.docker(1, "network create -d overlay --attachable --subnet 10.9.0.0/24 --label team=a app")
    old.docker(
        1, "network create --subnet 172.30.0.0/24 --internal -o com.docker.network.driver.mtu=1400 back"
    )
    old.docker(1, "network create -d macvlan --subnet 192.168.65.0/24 -o parent=eth0 lan")
    always = f"run -d {simulated} --restart always"
    old.docker(1, f"{always} --name web --network app --network-alias shop --ip 10.9.0.77 nginx")
    old.docker(1, f"{always} --name db -e KIND=small --label tier=data --dns 192.0.2.1 nginx")
    old.docker(1, f"create {simulated} --name linked --link db:store alpine env")
    old.docker(1, f"create {simulated} --name who -P traefik/whoami")
    old.docker(1, f"create {simulated} --name plain --network back -w /tmp --stop-signal SIGINT alpine")
    old.docker(1, f"create {simulated} --name other --entrypoint echo --memory 64m nginx hello")
    old.docker(1, f"run {simulated} --name done alpine sh -c", "cat /note; echo kept > /note; echo written")
    old.docker(2, f"create {simulated} --name probe --network app alpine wget -qO- -T 2 http://shop")
    if old.is_first:
        by_id = call(old.socket(1), "GET", "/images/nginx/json")["Id"]
        old.docker(1, f"create --name by-id {by_id}")
        return
    old.docker(1, f"run {simulated} --name writer -v notes:/notes alpine sh -c", "echo kept > /notes/one")
    old.docker(1, "secret create password -", input=b"sesame")
    old.docker(1, "config create motto -", input=b"onward")
    old.docker(1, "node update --label-add zone=north node-2")
    options = "--network app --secret password --config motto --constraint node.labels.zone==north"
    old.docker(1, f"service create -d --name api {options} --no-resolve-image nginx")


def fill_with_real_files(old: Release) -> None:
    """Build, push and pull an image, and let a real program write files."""
    (old.place / "context").mkdir()
    (old.place / "context/note.txt").write_text("from a layer\n")
    (old.place / "context/Dockerfile").write_text(DOCKERFILE)
    old.docker(1, "build -t mine:1 context")
    old.docker(1, "run --name real -v real:/v alpine sh -c", "echo layer > /one; echo volume > /v/two")
    address = f"127.0.0.1:{free_ports(1)[0]}"
    storage = {"filesystem": {"rootdirectory": str(old.place / "registry")}}
    settings = old.place / "registry.json"
    settings.write_text(json.dumps({"version": 0.1, "storage": storage, "http": {"addr": address}}))
    with subprocess.Popen(
        ["docker-registry", "serve", settings], stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True
    ) as registry:
        try:
            next(line for line in registry.stderr if "listening on" in line)
            old.docker(1, f"tag mine:1 {address}/mine:1")
            old.docker(1, f"push {address}/mine:1")
            old.docker(2, f"pull {address}/mine:1")
        finally:
            registry.terminate()
    old.write("pulled", f"{address}/mine:1")
    old.keep("context", "context")


def join(old: Release, manager: dict) -> None:
    """Let one more node join with a token."""
    token = call(old.socket(1), "GET", "/swarm")["JoinTokens"]["Worker"]
    address = manager["underlay_address"]
    words = f"--name guest --directory {old.place}/guest --join {address}:2378 --join-token {token}"
    words += f" --underlay-address {address.rpartition('.')[0]}.9 --lan-address 192.168.65.9/24"
    command = [sys.executable, "-m", "node" if old.is_first else "shoal.node", *words.split()]
    with subprocess.Popen(command, cwd=old.place, env=old.environment, stdout=subprocess.PIPE) as node:
        assert b"answers" in node.stdout.readline()
        node.terminate()
    old.keep("guest/swarm.json", "guest/swarm.json")
    names = sorted(os.listdir(old.place / "guest/certificates"))
    old.write("guest/shown.json", {"role": "worker", "store": manager["store"], "certificates": names})


def live_cluster(old: Release) -> None:
    with old.cluster("--tls" if old.is_first else f"--set layer_store={old.place}/layers"):
        record = json.loads((old.place / "home/old/cluster.json").read_text())
        first = record["nodes"][0]["config"]
        fill(old)
        if not old.is_first:
            fill_with_real_files(old)
        join(old, first)
        old.keep("home/old/cluster.json", "home/old/cluster.json")
        old.write("status.json", old.shoal("status --json --name old"))
        old.write("shown.json", {f"node-{node}": shown(old.socket(node)) for node in (1, 2)})
        for entry in record["nodes"]:
            os.kill(entry["process"]["pid"], signal.SIGTERM)
        for entry in record["nodes"]:
            until(lambda: not os.path.exists(f"/proc/{entry['process']['pid']}/cwd"), "the node ends")  # noqa: B023
            old.keep(f"home/old/{entry['config']['name']}", f"home/old/{entry['config']['name']}")
        bench = old.place / "home/old/certificates/bench"
        words = f"--endpoints https://{first['store'][0]} --cacert {bench}/ca.pem --cert {bench}/cert.pem"
        words += f" --key {bench}/key.pem get --prefix /shoal/ -w json"
        items = json.loads(old.run(Path(sys.executable).with_name("etcdctl"), *words.split()))["kvs"]
        texts = [
            [base64.b64decode(entry.get(part, "")).decode() for part in ("key", "value")] for entry in items
        ]
        old.write(
            "etcd.json",
            {key: value for (key, value), entry in zip(texts, items, strict=True) if "lease" not in entry},
        )
    if not old.is_first:
        old.keep("layers", "layers")


def simulated_cluster(old: Release) -> None:
    def note(moment: str) -> None:
        now_s = json.loads(old.shoal(f"save {moment} --json"))["now_s"]
        seen = {"now_s": now_s, "node-1": shown(old.socket(1))}
        for command in ("ps", "chaos list"):
            seen[command] = json.loads(old.shoal(f"{command} --json"))
        old.write(f"simulated/{moment}.json", seen)

    with old.cluster("--simulated --seed 7"):
        fill(old)
        old.docker(1, "run -i --name typed alpine cat", input=b"typed by hand\n")
        assert logs(old.socket(1), "typed") == "typed by hand\n"
        old.shoal("wait 5s")
        note("early")
        for line in (
            "chaos loss 5%",
            "chaos heal",
            "kill node-2",
            "restart node-2",
            "chaos delay 9ms --for 10m",
        ):
            old.shoal(line)
        old.shoal("wait 5s")
        note("late")
        old.keep("home/old/saved/early.jsonl", "simulated/early.jsonl")
        old.keep("home/old/recording.jsonl", "simulated/late.jsonl")


def grades(old: Release) -> None:
    started = json.loads(old.shoal("lab start 1 --as Ada --json"))
    old.shoal("down")
    folder = shutil.move(started["folder"], old.place / "class/Ada")
    (folder / "answer.sh").write_text("docker network create --label mine=1 one\n")
    (folder / "answers.yaml").write_text("driver: bridge\n")
    (folder / "README.md").unlink()
    old.shoal("grade 1 class --out grades")
    old.keep("class", "class")
    old.keep("grades", "grades")


def kept_run(old: Release) -> None:
    """Keep the folder of a simulated run, if the release can."""
    if "--keep" in old.shoal("sim --help"):
        (old.place / "kept.yaml").write_text(SCENARIO)
        old.shoal("sim kept.yaml --keep kept")
        old.keep("kept.yaml", "kept.yaml")
        for file in (old.place / "kept").rglob("*.*"):
            name = str(file.relative_to(old.place))
            old.write(name, "" if file.suffix == ".html" else file.read_text())  # the page is large


def anonymous(entry: tarfile.TarInfo) -> tarfile.TarInfo:
    entry.uid, entry.gid, entry.uname, entry.gname, entry.mtime = 0, 0, "", "", int(entry.mtime)
    return entry


def main(checkout: str, archive: str) -> None:
    with tempfile.TemporaryDirectory(prefix="shoal-") as place, tempfile.TemporaryDirectory() as out:
        old = Release(Path(checkout).resolve(), Path(place), Path(out))
        live_cluster(old)
        if not old.is_first:
            simulated_cluster(old)
            grades(old)
            kept_run(old)
        for store in Path(out).rglob("state.db"):
            move_paths(store, place, PLACE)
        with tarfile.open(archive, "w:gz") as packed:
            packed.add(out, ".", filter=anonymous)


if __name__ == "__main__":
    main(*sys.argv[1:])
