"""One replica of the store. README.md says what it must do."""

from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer


class Handler(BaseHTTPRequestHandler):
    """Add do_GET and do_PUT here."""


ThreadingHTTPServer(("", 8090), Handler).serve_forever()
