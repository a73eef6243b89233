"""A client of redis-py that stays alive. It answers each line `add` or `read` with one line."""

import sys

import redis

store = redis.Redis("db", socket_timeout=1, decode_responses=True)
for request in sys.argv[1:] or sys.stdin:
    if request.strip() == "add":
        store.incr("counter")
        print("OK", flush=True)
    else:
        print(store.get("counter") or 0, flush=True)
