"""A guest book: the names are in PostgreSQL, and Redis counts the visits."""

from pathlib import Path

import pg8000.native
import redis
from flask import Flask, request

app = Flask(__name__)
cache = redis.Redis("cache", socket_timeout=0.5)
password = Path("/run/secrets/password").read_text().strip()


def ask(statement, **values):
    with pg8000.native.Connection("postgres", host="db", password=password, timeout=2) as database:
        return database.run(statement, **values)


@app.route("/", methods=["GET", "POST"])
def guests():
    if request.method == "POST":
        ask("INSERT INTO guests VALUES (:name)", name=request.form["name"])
    try:
        visits = cache.incr("visits")
    except redis.RedisError:
        visits = None  # the page is useful without it
    return {"guests": [name for (name,) in ask("SELECT name FROM guests")], "visits": visits}


@app.errorhandler(pg8000.native.Error)
@app.errorhandler(OSError)
def database_away(error):
    return {"error": "the database is away"}, 503


ask("CREATE TABLE IF NOT EXISTS guests (name text)")
