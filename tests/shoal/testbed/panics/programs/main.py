"""Ends in the way that its argument names."""

import asyncio
import atexit
import logging
import sys
import threading

MESSAGE = "invalid state"


class Halt(Exception):
    pass


def fail():
    raise Halt(MESSAGE)


async def fail_in_task():
    fail()


async def fail_in_group():
    async with asyncio.TaskGroup() as group:
        group.create_task(fail_in_task())


def main(way):
    if way == "raise":
        print("buffered")
        fail()
    elif way == "assert":
        assert not way, MESSAGE
    elif way == "lines":
        raise Halt(f"{MESSAGE}\nOSError: second line")
    elif way == "chained":
        try:
            int(way)
        except ValueError:
            fail()
    elif way == "group":
        asyncio.run(fail_in_group())
    elif way == "cleanup":
        atexit.register(lambda: int(way))
        fail()
    elif way == "thread":
        threading.Thread(target=fail).start()
    elif way == "logged":
        try:
            fail()
        except Halt:
            logging.exception("giving up")
    sys.exit(1)


main(sys.argv[1])
