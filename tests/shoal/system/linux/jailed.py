"""Runs a piece of Python in a jail, as the fork server does: jailed.py DESCRIPTION.

It prints what the machine does not permit, then what the program prints, and its exit status. If it cannot
make a jail, it runs nothing, says why, and ends with NO_JAIL. DESCRIPTION is JSON: jail, place, code; user,
if it is to give up root first; disk_bytes, if the root folder has a limited size.
"""

import json
import mmap  # noqa: F401 - an ordinary user may be unable to import it later
import os
import signal  # noqa: F401
import socket  # noqa: F401
import sys
import threading  # noqa: F401
import traceback

from copied.linux import jail, syscalls

NO_JAIL = 77


def main() -> None:
    request = json.loads(sys.argv[1])
    described = jail.parse_jail(request["jail"])
    if user := request["user"]:
        os.setgroups([])
        os.setresgid(user, user, user)
        os.setresuid(user, user, user)
        syscalls.set_dumpable()
    paths = [path for path in jail.interpreter_paths() if os.access(path, os.R_OK)]
    if replaced := request["replaced"]:
        vars(jail)["SETTINGS"] += (replaced,)
    os.umask(0o022)
    try:
        jail.unshare()
        template = jail.prepare_mounts_shared_by_jails(request["place"], paths)
    except OSError as error:
        print(error, file=sys.stderr)
        sys.exit(NO_JAIL)
    if replaced:
        os.replace(f"{replaced}~", replaced)
    print(json.dumps(dict(template.missing)), flush=True)
    if request["disk_bytes"]:
        jail.mount_limited_tmpfs(described.root, request["disk_bytes"], 100, os.stat(described.root).st_uid)
    outside = os.open("/", os.O_RDONLY)
    child = jail.fork(template)
    if child == 0:
        try:
            jail.enter(template, described)
            exec(request["code"], {"outside": outside})
            status = 0
        except BaseException:  # noqa: BLE001 - it is the last place that can tell
            traceback.print_exc(file=sys.stdout)
            status = 1
        sys.stdout.flush()
        os._exit(status)
    print("status", os.waitpid(child, 0)[1], flush=True)


main()
