"""Runs an ordinary Python program on virtual time. It stands between the program and the machine.

    the user's program
      socket.py  selectors  asyncio  threading  http.client  aiohttp ...     as they are
    this package: replaces _socket, select, _thread, time, os.urandom ...
      |  one message each way: "I wait until 7.5 s" / "it is 7.2 s, and this has come"
    the simulation (shoal/simulator/kernel)

It runs in the user's own Python, 3.9 or newer, with the user's own packages. So it needs nothing but the
standard library, and imports nothing of Shoal but shoal/linux. Virtual time stands still while a program
runs, until all its threads wait.
"""
