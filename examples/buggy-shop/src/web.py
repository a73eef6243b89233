"""GET / greets. POST /orders/N charges and queues order N. GET /charges and /shipped list orders."""

import json
import signal
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from store import Redis, fixed

CHARGE = "redis.call('rpush', 'charges', ARGV[1]) redis.call('rpush', 'jobs', ARGV[1])"
if fixed("RETRY"):
    CHARGE = f"if redis.call('sadd', 'seen', ARGV[1]) == 1 then {CHARGE} end"


class Shop(BaseHTTPRequestHandler):
    def answer(self, status, value):
        body = json.dumps(value).encode() + b"\n"
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self):
        if self.path == "/":
            try:
                visits = Redis(0.3 if fixed("TIMEOUT") else None)("incr", "visits")
            except OSError:
                visits = None  # the page does not need the number
            return self.answer(200, {"visits": visits})
        if self.path not in ("/charges", "/shipped"):
            return self.answer(404, {"error": "no such page"})
        try:
            return self.answer(200, [int(n) for n in Redis(1)("lrange", self.path[1:], 0, -1)])
        except OSError as error:
            return self.answer(503, {"error": str(error)})

    def do_POST(self):
        order = int(self.path.rpartition("/")[2])
        for _ in range(3):
            try:
                Redis(0.5)("eval", CHARGE, 0, order)
                return self.answer(201, {"order": order, "status": "paid"})
            except OSError as error:
                print(f"order {order}: {error}; trying again")
        return self.answer(503, {"error": "try later"})


signal.signal(signal.SIGTERM, lambda *_: sys.exit())
ThreadingHTTPServer(("", 8000), Shop).serve_forever()
