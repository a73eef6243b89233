"""Lets a Dockerfile add users and groups to a built-in image, as it does before `USER app`."""

import os
from pathlib import Path

from .layers import write_executable

DEBIAN_GROUPS = """\
adm:x:4:
tty:x:5:
dialout:x:20:
sudo:x:27:
audio:x:29:
video:x:44:
staff:x:50:
users:x:100:
nogroup:x:65534:
"""
LOGIN_DEFS = "USERGROUPS_ENAB yes\nENCRYPT_METHOD SHA512\n"
"""As in Debian, `useradd app` also makes the group app."""

COMMANDS = ("adduser", "addgroup", "useradd", "groupadd")
SCRIPT = r"""#!/bin/sh
# adduser and addgroup with Alpine's options, or Debian's long ones; and useradd and groupadd.
command=${0##*/}
id= group= others= home= shell=/bin/sh comment= system= makes_home=
fail() { echo "$command: $1" >&2; exit 1; }
field() { awk -F: -v key="$2" -v wanted="$3" '$1 == key || $3 == key { print $wanted; exit }' "/etc/$1"; }
free_id() {
    number=${2:-${system:-1000}}
    while [ -n "$(field "$1" "$number" 3)" ]; do number=$((number + 1)); done
    echo "$number"
}
join() {
    name=$(field group "$2" 1)
    [ -n "$name" ] || fail "unknown group $2"
    sed -i "/^$name:/ { s/[^:]\$/&,/; s/\$/$1/ }" /etc/group
}

long=system,uid:,gid:,home:,home-dir:,shell:,gecos:,comment:,ingroup:,groups:,group,user-group
long=$long,create-home,no-create-home,disabled-password,disabled-login,no-log-init,quiet
case $command in
    adduser) short=SDHu:g:G:h:s: makes_home=yes ;;
    useradd) short=rmMUlu:g:G:d:s:c: ;;
    *) short=Srg: ;;
esac
options=$(getopt -n "$command" -o $short -l $long -- "$@") || exit 1
eval "set -- $options"
while [ "$1" != -- ]; do
    case $command$1 in
        *-S | *d-r | *p-r | *--system) system=100 ;;
        *-u | *--uid | *group*-g | *group*--gid) id=$2; shift ;;
        adduser-g | useradd-c | *--gecos | *--comment) comment=$2; shift ;;
        adduser-G | useradd-g | *--gid | *--ingroup) group=$2; shift ;;
        useradd-G | *--groups) others=$2; shift ;;
        adduser-h | useradd-d | *--home | *--home-dir) home=$2; shift ;;
        *-s | *--shell) shell=$2; shift ;;
        *-H | *-M | *--no-create-home) makes_home= ;;
        *-m | *--create-home) makes_home=yes ;;
    esac
    shift
done
shift
case $command$# in
    add*2) [ -n "$(field passwd "$1" 1)" ] || fail "unknown user $1"; join "$1" "$2"; exit ;;
    *[a-z]1) ;;
    *) fail "expected one name" ;;
esac
case $command in *group*) file=group ;; *) file=passwd ;; esac
for key in "$1" $id; do [ -z "$(field $file "$key" 1)" ] || fail "'$key' is in use"; done
id=${id:-$(free_id $file)}
if [ $file = group ]; then echo "$1:x:$id:" >>/etc/group; exit; fi

gid=$(field group "${group:-$1}" 3)
if [ -z "$gid" ]; then
    [ -z "$group" ] || fail "unknown group $group"
    gid=$(free_id group "$id")
    echo "$1:x:$gid:" >>/etc/group || exit
fi
home=${home:-/home/$1}
echo "$1:x:$id:$gid:$comment:$home:$shell" >>/etc/passwd || exit
for other in $(echo "$others" | tr , ' '); do join "$1" "$other"; done
[ -z "$makes_home" ] || { mkdir -p "$home" && chown "$id:$gid" "$home"; }
"""
"""Debian builds BusyBox without these commands."""


def write_account_commands(folder: Path) -> None:
    """Add the commands that BusyBox lacks to the small image in ``folder``."""
    for name in COMMANDS:
        if not os.path.lexists(path := folder / "usr/bin" / name):
            write_executable(path, SCRIPT)


def write_account_settings(folder: Path) -> None:
    """Add what the machine's own adduser and useradd need to the image in ``folder``."""
    (folder / "etc/skel").mkdir()
    (folder / "etc/login.defs").write_text(LOGIN_DEFS)
    with (folder / "etc/group").open("a") as groups:
        groups.write(DEBIAN_GROUPS)
