"""Asks members of a service, and prints each operation and its answer for the judge.

docs/reference/experiments/histories.md describes the format.

python client.py NAME SECONDS FUNCTION:KEY,... SERVER ...

After SECONDS it waits until all members answer `state` with the same, but no longer than a minute.
"""

import json
import random
import sys
import time

from requests_as_lines import ask

SETTLE_S = 60.0
name, seconds, specs, *servers = sys.argv[1:]
requests = [spec.split(":") for spec in specs.split(",")]
number = 0


def record(server, function, key="", argument=None):
    """Send a request. Print it before, and what came of it afterwards."""
    global number
    number += 1
    begin = {"begin": number, "function": function, "key": key, "argument": argument, "server": server}
    print(json.dumps(begin), flush=True)
    answer = ask(server, function, key, argument)
    print(json.dumps({"end": number, **answer}), flush=True)
    return answer


end = time.monotonic() + float(seconds)
while time.monotonic() < end:
    time.sleep(random.uniform(0.05, 0.5))
    record(random.choice(servers), *random.choice(requests), f"{name}-{number}")

end = time.monotonic() + SETTLE_S
while time.monotonic() < end:
    time.sleep(2)
    answers = [record(server, "state") for server in servers]
    if all(answer == answers[0] and answer["outcome"] == "ok" for answer in answers):
        break
