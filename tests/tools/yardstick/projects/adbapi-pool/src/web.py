"""Keeps notes in PostgreSQL, over a pool of connections."""

import json
import os
import sys

from twisted.enterprise import adbapi
from twisted.internet import reactor
from twisted.web import resource, server

options = {"cp_reconnect": True} if os.environ["VARIANT"] == "fixed" else {}
pool = adbapi.ConnectionPool("psycopg2", host="db", user="postgres", cp_min=2, cp_max=2, **options)


def notes(cursor, method, name):
    if method == b"POST":
        cursor.execute("CREATE TABLE IF NOT EXISTS notes (name text)")
        cursor.execute("INSERT INTO notes VALUES (%s)", [name])
    cursor.execute("SELECT name FROM notes WHERE name = %s", [name])
    return [row[0] for row in cursor.fetchall()]


class Notes(resource.Resource):
    def getChild(self, path, request):  # noqa: N802
        return self

    def render(self, request):
        def fail(failure):
            print("request failed:", failure.getErrorMessage(), file=sys.stderr)
            request.setResponseCode(500)

        def answer(result):
            if not hung_up.called:
                request.write(json.dumps(result).encode())
                request.finish()

        hung_up = request.notifyFinish().addErrback(lambda _: print("the client has hung up"))
        name = request.prepath[-1].decode()
        pool.runInteraction(notes, request.method, name).addErrback(fail).addCallback(answer)
        return server.NOT_DONE_YET


reactor.listenTCP(8000, server.Site(Notes()))
reactor.run()
