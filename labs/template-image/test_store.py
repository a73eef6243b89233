"""Tests the image "store" with the docker command. It runs on any Docker engine."""

import json
import subprocess
import time
import unittest
import urllib.error
import urllib.request

PORTS = {"r1": 8081, "r2": 8082}


def docker(*words):
    subprocess.run(["docker", *words], check=True, stdout=subprocess.DEVNULL)


def ask(replica, method, key, **body):
    """Return the status and the JSON of an answer."""
    url, data = f"http://localhost:{PORTS[replica]}/kvs/{key}", json.dumps({"token": None, **body}).encode()
    request = urllib.request.Request(url, data, {"Content-Type": "application/json"}, method=method)
    try:
        with urllib.request.urlopen(request, timeout=5) as answer:
            return answer.status, json.load(answer)
    except urllib.error.HTTPError as error:
        return error.code, json.load(error)


class TestStore(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        docker("network", "create", "store")
        cls.addClassCleanup(docker, "network", "rm", "store")
        for name, port in PORTS.items():
            peers = ",".join(other for other in PORTS if other != name)
            variables = "-e", f"NAME={name}", "-e", f"PEERS={peers}"
            docker("run", "-d", "--name", name, "--net", "store", "-p", f"{port}:8090", *variables, "store")
            cls.addClassCleanup(docker, "rm", "-f", name)
        time.sleep(2)

    def test_one_replica(self):
        self.assertEqual(ask("r1", "GET", "tea")[0], 404)
        self.assertEqual(ask("r1", "PUT", "tea", value="green")[0], 200)
        self.assertEqual(ask("r1", "GET", "tea")[1].get("value"), "green")

    def test_replication(self):
        ask("r1", "PUT", "cake", value="lemon")
        time.sleep(3)
        self.assertEqual(ask("r2", "GET", "cake")[1].get("value"), "lemon")
