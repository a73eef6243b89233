#!/usr/bin/python3
"""Keeps notes in PostgreSQL and in Redis. POST /WORD adds one, and each answer lists those of both."""

import os
from contextlib import closing, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import psycopg2
import redis

TIMEOUT_S = 10


def add_and_list(note):
    cache = redis.Redis("cache", socket_timeout=TIMEOUT_S, decode_responses=True)
    with closing(psycopg2.connect(os.environ["DATABASE_URL"], connect_timeout=TIMEOUT_S)) as database:
        database.autocommit = True
        cursor = database.cursor()
        if note:
            cursor.execute("INSERT INTO notes VALUES (%s) ON CONFLICT DO NOTHING", [note])
            cache.sadd("notes", note)
        cursor.execute("SELECT note FROM notes ORDER BY note")
        return " ".join(["db:", *(row[0] for row in cursor), "cache:", *sorted(cache.smembers("notes"))])


class Notes(BaseHTTPRequestHandler):
    def do_GET(self):
        self.answer("")

    def do_POST(self):
        self.answer(self.path[1:])

    def answer(self, note):
        try:
            status, text = 200, add_and_list(note)
        except (psycopg2.Error, redis.RedisError) as error:
            status, text = 503, str(error)
        self.send_response(status)
        self.end_headers()
        self.wfile.write(f"{text}\n".encode())


if __name__ == "__main__":
    with suppress(KeyboardInterrupt):
        ThreadingHTTPServer(("", 8000), Notes).serve_forever()
