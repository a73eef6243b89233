#!/bin/sh
# Does what the official image does: takes over the data folder as root, and drops root.
set -eu
[ "$1" = redis-server ] || exec "$@"
if [ "$(id -u)" = 0 ]; then
    find . ! -user redis -exec chown redis {} +
    exec setpriv --reuid redis --regid redis --clear-groups "$0" "$@"
fi
umask 077
exec "$@" --protected-mode no
