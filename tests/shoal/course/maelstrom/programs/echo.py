"""echo, blocking. Wrong: "shout", "chatter" (it prints to standard output), "exit", "silent", "endless"."""

import sys
import time

from blocking import Node

node, how = Node(), sys.argv[1:]


@node.on("echo")
def echo(source, body):
    if how == ["chatter"]:
        print("got an echo")
    if how == ["exit"]:
        raise RuntimeError("no more echoes today")
    return {"echo": body["echo"].upper() if how == ["shout"] else body["echo"]}


if how == ["silent"]:
    print("I sleep", file=sys.stderr)
    time.sleep(1e6)
if how == ["endless"]:
    while True:
        sys.stdout.write("la" * 10_000)
node.run()
