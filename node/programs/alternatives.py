"""Suggests alternatives to common programs that have no stub, such as wget for curl."""

_REAL = "under `shoal up`, the image nicolaka/netshoot has the real one"
_SCRIPT = "use a script in the image python"

INSTEAD = {
    "arp": "use `ip neigh`",
    "awk": "use grep, `read a b`, or a script in the image python",
    "curl": "use `wget -qO- URL`",
    "cut": "use `while read a b; do echo $b; done`",
    "dash": "use sh",
    "dig": "use `nslookup NAME`",
    "host": "use `nslookup NAME`",
    "iperf3": "use `traffic` in a scenario",
    "kill": "use `docker kill`, or `timeout SECONDS COMMAND`",
    "netcat": "use nc",
    "netstat": "use `nc -z HOST PORT`, or `ip route`",
    "printenv": "use env",
    "printf": "use echo",
    "pwd": "use `sh -c pwd`",
    "sed": "use grep, or a script in the image python",
    "seq": "use `for i in 1 2 3; do echo $i; done`",
    "sort": _SCRIPT,
    "ss": "use `nc -z HOST PORT`",
    "tcpdump": "use `shoal capture`, or `shoal trace`",
    "tr": _SCRIPT,
    "uname": "use hostname, or `cat /etc/os-release`",
    "uniq": _SCRIPT,
    "which": 'use the list on the page "Simulation" of the manual',
    "yes": "use `while true; do echo y; done`",
}
SHELL_INSTEAD = {
    "local": "use NAME=VALUE",
    "return": "use exit",
    "shift": "use $2, $3 and so on",
    "trap": _SCRIPT,
    "unset": "use NAME=",
}
"""Commands that a real shell has built in."""


def advice_for_missing_stub(command: str) -> str:
    """Return the alternative to a command, to append to its "not found" error; "" if none is known."""
    name = command.rpartition("/")[2]
    if name in INSTEAD:
        return f": there is no stub for {name}: {INSTEAD[name]}; {_REAL}"
    if command in SHELL_INSTEAD:
        return f": the stub shell has no {name}: {SHELL_INSTEAD[name]}"
    return ""
