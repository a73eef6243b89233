"""Ordinary smoke tests, a class for each kind of application. They know nothing about faults."""

import json
import os
import time
import unittest
import urllib.request
import uuid

BASE = "http://127.0.0.1:" + os.environ["PORT"]


def call(method, path, body=None, login=None, timeout=5):
    request = urllib.request.Request(BASE + path, body and json.dumps(body).encode(), method=method)
    if body:
        request.add_header("Content-Type", "application/json")
    if login:
        request.add_header("Authorization", login)
    with urllib.request.urlopen(request, timeout=timeout) as reply:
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


class Matrix(unittest.TestCase):
    def ask(self, method, path, body=None, login=None):
        return call(method, "/_matrix/client" + path, body, login, timeout=30)

    def test_versions(self):
        assert "versions" in self.ask("GET", "/versions")

    def test_send_and_sync(self):
        user = {"username": "u" + uuid.uuid4().hex, "password": "example", "auth": {"type": "m.login.dummy"}}
        login = "Bearer " + self.ask("POST", "/v3/register", user)["access_token"]
        room = self.ask("POST", "/v3/createRoom", {"preset": "private_chat"}, login)["room_id"]
        self.ask("PUT", f"/v3/rooms/{room}/send/m.room.message/1", {"msgtype": "m.text", "body": "hi"}, login)
        events = self.ask("GET", "/v3/sync", None, login)["rooms"]["join"][room]["timeline"]["events"]
        messages = [event["content"]["body"] for event in events if event["type"] == "m.room.message"]
        assert messages == ["hi"], messages


if __name__ == "__main__":
    unittest.main()
