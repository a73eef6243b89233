"""The HTTP services. The argument names the one to run. Each path is /KIND/KEY."""

import json
import signal
import sys
import threading
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from clients import cache, call, store

ROUTES = {"pages": "storefront", "orders": "checkout", "accounts": "accounts"}


def cached(key, value):
    with suppress(OSError):  # the shop works without its cache
        if kept := cache("GET", key):
            return kept
        cache("SET", key, value, "EX", "60")
    return value


def gateway(method, kind, key):
    return call(ROUTES[kind], method, f"/{kind}/{key}", timeout_s=4) if kind in ROUTES else None


def storefront(_method, _kind, key):
    return {
        "title": cached(f"title:{key}", f"Offer {key}"),
        "price": call("catalog", "GET", f"/prices/{key}"),
        "is_reserved": call("stock", "GET", f"/reservations/{key}"),
        "is_member": call("accounts", "GET", f"/accounts/{key}"),
    }


def checkout(method, _kind, key):
    if method == "GET":
        return store("SISMEMBER", "shipped", key) == "1"
    price = call("catalog", "GET", f"/prices/{key}")
    call("stock", "PUT", f"/reservations/{key}")
    call("payments", "PUT", f"/charges/{key}")
    store("SADD", "pending", key)
    return price


def catalog(_method, _kind, key):
    return int(cached(f"price:{key}", "42"))


def records(method, kind, key):
    if method == "GET":
        return store("SISMEMBER", kind, key) == "1"
    store("SADD", kind, key)
    return True


SERVICES = {"gateway": gateway, "storefront": storefront, "checkout": checkout, "catalog": catalog}
SERVICES |= dict.fromkeys(("accounts", "stock", "payments"), records)


class Handler(BaseHTTPRequestHandler):
    timeout = 5

    def do_GET(self):
        kind, _, key = self.path[1:].partition("/")
        try:
            answer = SERVICES[sys.argv[1]](self.command, kind, key)
            status = 404 if answer is None else 200
        except OSError as error:
            status, answer = 503, str(error)
        body = json.dumps(answer).encode()
        with suppress(ConnectionError):  # the caller has given up
            self.send_response(status)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

    def do_PUT(self):
        self.do_GET()


if __name__ == "__main__":
    with ThreadingHTTPServer(("", 8000), Handler) as server:
        server.daemon_threads = False  # so closing the server waits for the requests in progress
        signal.signal(signal.SIGTERM, lambda *_: threading.Thread(target=server.shutdown).start())
        server.serve_forever()
