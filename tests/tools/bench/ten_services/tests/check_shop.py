"""The project's tests, which take 2 s. The file's name keeps them out of Shoal's own suite."""

import json
import os
import time
from urllib.request import Request, urlopen


def call(method, path):
    with urlopen(
        Request(f"http://127.0.0.1:{os.environ['SHOP_PORT']}{path}", method=method), timeout=5
    ) as got:
        return json.load(got)


def test_a_new_member_sees_an_offer():
    key = time.time_ns()
    call("PUT", f"/accounts/{key}")
    page = call("GET", f"/pages/{key}")
    assert page == {"title": f"Offer {key}", "price": 42, "is_reserved": False, "is_member": True}


def test_an_order_is_reserved_and_shipped():
    key = time.time_ns()
    assert call("PUT", f"/orders/{key}") == 42
    assert call("GET", f"/pages/{key}")["is_reserved"]
    for _ in range(3):
        time.sleep(1.6)
        if call("GET", f"/orders/{key}"):
            return
    raise AssertionError("the order was never shipped")
