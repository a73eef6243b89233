"""Fails if one request gets the answer to another. Only the trigger runs it."""

from contextlib import suppress
from urllib.error import HTTPError

from smoke import call

with suppress(HTTPError):
    call("POST", "/notes/a")
with suppress(HTTPError):
    answer = call("GET", "/notes/empty")
    assert answer == [], f"the list 'empty' is {answer}"
