"""The shim: runs an ordinary Python program on virtual time, by patching the modules that reach the OS.

    the user's program
      socket.py  selectors  asyncio  threading  http.client  aiohttp ...     unmodified
    this package: replaces _socket, select, _thread, time, os.urandom ...
      |  one message each way: "I wait until 7.5 s" / "it is 7.2 s, here are your events"
    the simulation (shoal/simulator/kernel)

It runs in the user's own Python, 3.9 or newer, with the user's own packages. So it needs nothing but the
standard library, and imports nothing of Shoal but shoal/linux. Virtual time stands still while a program
runs, until all its threads wait.
"""
