"""A client of LevelDB that stays alive. It answers each line `add VALUE` or `read` with one line."""

import sys

import plyvel

store = plyvel.DB("/data/db", create_if_missing=True)
for line in sys.stdin:
    words = line.split()
    if words[0] == "add":
        store.put(words[1].encode(), b"x", sync=True)
        print("OK", flush=True)
    else:
        print(*(key.decode() for key, _ in store), flush=True)
