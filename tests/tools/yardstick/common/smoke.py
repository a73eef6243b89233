"""Ordinary smoke tests, a class for each kind of application. They know nothing about faults."""

import json
import os
import time
import unittest
import urllib.request
import uuid

BASE = "http://127.0.0.1:" + os.environ["PORT"]


def call(method, path):
    with urllib.request.urlopen(urllib.request.Request(BASE + path, method=method), timeout=5) as reply:
        return json.load(reply)


class Greeting(unittest.TestCase):
    def test_greeting(self):
        assert call("GET", "/greet/world") == "hello world"


class Notes(unittest.TestCase):
    def test_add_and_list(self):
        name = uuid.uuid4().hex
        call("POST", "/notes/" + name)
        notes = call("GET", "/notes/" + name)
        assert notes == [name], notes


class Jobs(unittest.TestCase):
    def test_a_job_gets_done(self):
        name = uuid.uuid4().hex
        call("POST", "/jobs/" + name)
        deadline = time.time() + 5
        while not call("GET", "/jobs/" + name):
            assert time.time() < deadline, "the job is not done"
            time.sleep(0.1)


if __name__ == "__main__":
    unittest.main()
