"""Ships the queued orders."""

import signal
import sys
import time

from store import Redis, fixed

signal.signal(signal.SIGTERM, lambda *_: sys.exit())
redis = None
while True:
    try:
        redis = redis or Redis(3)
        redis("blmove", "jobs", "shipped", "left", "right", 1)
    except OSError as error:
        print("ERROR cannot take a job:", error)
        time.sleep(1)
        if fixed("RECONNECT"):
            redis = None
