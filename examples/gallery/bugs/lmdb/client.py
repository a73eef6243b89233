"""A client of LMDB that stays alive. It answers each line `add VALUE` or `read` with one line."""

import sys

import lmdb

store = lmdb.open("/data")
for line in sys.stdin:
    words = line.split()
    with store.begin(write=words[0] == "add") as transaction:
        if words[0] == "add":
            transaction.put(words[1].encode(), b"x")
            reply = "OK"
        else:
            reply = " ".join(key.decode() for key, _ in transaction.cursor())
    print(reply, flush=True)
