"""The scripts that take the pictures of the manual, and the checksums of their results."""

import json
import shlex
from pathlib import Path

from tests.checks.markdown import ROOT
from tests.tools.samples.declarations import Script, digest

FOLDER = ROOT / "docs/images"
DIGESTS = Path(__file__).with_name("pictures.json")
SCREENSHOT = f"PYTHONPATH={shlex.quote(str(ROOT))} python -m tests.tools.samples.screenshot"
CLUSTER = """\
shoal up -d >up.txt 2>&1
eval "$(shoal env node-1)"
docker network create -d overlay --attachable app
docker run -d --name db --network app redis
docker service create --name web --replicas 3 --network app nginx
eval "$(shoal env node-2)"
docker run -d --name client --network app alpine ping -i 0.2 db
eval "$(shoal env node-3)"
docker run -d --name probe --network app alpine ping -i 0.3 db"""
SITES = """\
shoal up -d --sites examples/sites/three-regions.yaml >up.txt 2>&1
eval "$(shoal env node-1)"
docker network create -d overlay --attachable app
docker run -d --name web --network app nginx
docker run -d --name store --network app networkstatic/iperf3 -s
eval "$(shoal env node-5)"
docker run -d --name backup --network app networkstatic/iperf3 -c store -t 100 -b 1M
docker run -d --network app alpine sh -c 'while :; do timeout 2 wget -qO /dev/null web; done'"""
SENTINEL = "shoal play examples/gallery/sentinel/master-cut-off.yaml --report run.html || test $? = 1"
SHOP = "cd examples/buggy-shop; shoal try compose.yaml --report try.html -- pytest tests/ || test $? = 1"
ETCD = "shoal play examples/sites/etcd.yaml --report run.html"
SWEEP = "shoal sim examples/measure/etcd-election.yaml --repeat 5 --keep results"
PICTURES = {
    FOLDER / "sweep.svg": Script(
        (SWEEP, f"cp results/plots/recovery_s.svg {shlex.quote(str(FOLDER))}/sweep.svg")
    ),
    FOLDER / "regions.png": Script((ETCD, f"{SCREENSHOT} regions")),
    FOLDER / "finding.png": Script((SHOP, f"{SCREENSHOT} finding")),
    FOLDER / "page.png": Script((CLUSTER, f"{SCREENSHOT} page")),
    FOLDER / "plots.png": Script((SITES, f"{SCREENSHOT} plots")),
    FOLDER / "report.png": Script((SENTINEL, f"{SCREENSHOT} report"), images=("redis:7",)),
}


def is_intact(picture: Path) -> bool:
    """Return whether a picture is as tests/tools/samples has written it."""
    recorded = json.loads(DIGESTS.read_text()).get(picture.name)
    return picture.exists() and recorded == digest(picture.read_bytes())


def record(picture: Path) -> None:
    """Note the checksum of a picture that has just been taken."""
    digests = json.loads(DIGESTS.read_text()) | {picture.name: digest(picture.read_bytes())}
    DIGESTS.write_text(json.dumps(digests, indent=2, sort_keys=True) + "\n")
