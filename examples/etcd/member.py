"""Runs one member of an etcd cluster, and keeps the name of its leader in the file /dev/shm/leader.

The image "python" has the programs of your machine, which must include etcd and etcdctl.
"""

import json
import subprocess
import sys
import time
import urllib.request
from pathlib import Path

MEMBERS = [f"etcd-{number}" for number in range(1, 6)]


def options(name):
    """Return the options of etcd. Other members and clients find it by the name of its container."""
    return {
        "name": name,
        "data-dir": "/var/lib/etcd",
        "initial-cluster": ",".join(f"{member}=http://{member}:2380" for member in MEMBERS),
        "initial-advertise-peer-urls": f"http://{name}:2380",
        "listen-peer-urls": "http://0.0.0.0:2380",
        "advertise-client-urls": f"http://{name}:2379",
        "listen-client-urls": "http://0.0.0.0:2379",
        "heartbeat-interval": 200,  # ms, and long enough for a small machine
        "election-timeout": 2000,
        "log-level": "error",
    }


def ask(path):
    """Send a request to the member in this container."""
    request = urllib.request.Request(f"http://127.0.0.1:2379/v3/{path}", b"{}")
    with urllib.request.urlopen(request, timeout=5) as answer:
        return json.load(answer)


def leader():
    """Return the name of the leader that this member follows."""
    try:
        identity = ask("maintenance/status").get("leader")
        members = ask("cluster/member/list")["members"]
    except OSError:
        return "nobody"
    return next((member["name"] for member in members if member["ID"] == identity), "nobody")


etcd = subprocess.Popen(["etcd", *(f"--{key}={value}" for key, value in options(sys.argv[1]).items())])
while etcd.poll() is None:
    Path("/dev/shm/new").write_text(leader())
    Path("/dev/shm/new").rename("/dev/shm/leader")
    time.sleep(0.5)
