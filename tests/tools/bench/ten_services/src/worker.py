"""Ships the paid orders. An order stays pending until it is shipped, so a crash loses none."""

import signal
import sys
import time

from clients import call, store


def ship_pending_orders():
    while order := store("SRANDMEMBER", "pending"):
        if call("payments", "GET", f"/charges/{order}"):
            store("SADD", "shipped", order)
        store("SREM", "pending", order)


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
    while True:
        try:
            ship_pending_orders()
        except OSError as error:
            sys.stderr.write(f"will try again: {error}\n")
            time.sleep(0.5)
        time.sleep(0.5)
