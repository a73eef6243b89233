#!/bin/bash
# Starts Redis as the official image does: as its own user, and open to other containers.
set -e
[[ $1 == -* || $1 == *.conf ]] && set -- redis-server "$@"
[[ $1 == redis-server ]] || exec "$@"
if [[ $(id -u) == 0 ]]; then
    chown -R redis:redis .
    exec setpriv --reuid redis --regid redis --clear-groups "$0" "$@"
fi
exec "$@" --protected-mode no
