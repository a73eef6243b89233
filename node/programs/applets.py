"""Registers every stub program that an emulated container can run."""

from . import system, text, web
from .ip import conntrack, ip
from .net_tools import ifconfig, route
from .netcat import netcat
from .ping import ping, traceroute
from .resolve import getent, nslookup
from .shell.shell import shell
from .sysctl import sysctl
from .table import PROGRAMS, find, run_stub_program
from .web import wget

__all__ = ["find", "run_stub_program"]

PROGRAMS.update(
    {
        **dict.fromkeys(("sh", "ash", "bash"), shell),
        "getent": getent, "ip": ip, "nc": netcat, "nslookup": nslookup, "ping": ping,
        "ping6": ping, "traceroute": traceroute, "traceroute6": traceroute, "wget": wget,
        "conntrack": conntrack, "sysctl": sysctl, "nginx": web.nginx, "/whoami": web.whoami,
        "docker-entrypoint.sh": system.exec_program_from_arguments,
        "busybox": system.exec_program_from_arguments,
        "hello": system.print_hello_world,
        "cat": text.cat, "echo": text.echo, "grep": text.grep, "head": text.head, "ls": text.ls,
        "mkdir": text.make_directory, "rm": text.remove, "tail": text.tail, "touch": text.touch,
        "wc": text.count_bytes_or_lines, "tee": text.tee, "ifconfig": ifconfig, "route": route,
        "date": system.date, "env": system.env, "hostname": system.hostname, "id": system.print_user_ids,
        "ps": system.ps, "sleep": system.sleep, "timeout": system.timeout, "whoami": system.whoami,
        "true": system.true, ":": system.true, "false": system.false, "test": system.test, "[": system.test,
    }
)  # fmt: skip
