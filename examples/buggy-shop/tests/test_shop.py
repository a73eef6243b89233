"""The tests that the shop had before Shoal."""

import json
import os
import time
from urllib.request import urlopen

BASE_URL = os.environ.get("BASE_URL") or f"http://localhost:{os.environ.get('SHOP_PORT', '18480')}"


def call(path, data=None):
    return json.load(urlopen(BASE_URL + path, data, timeout=3))


def test_front_page():
    assert "visits" in call("/")


def test_nobody_pays_twice():
    charges = call("/charges")
    assert len(charges) == len(set(charges))


def test_an_order_is_shipped():
    order = time.time_ns() // 10**6
    call(f"/orders/{order}", b"")
    time.sleep(2)
    assert order in call("/shipped"), "the order was never shipped"
