#!/bin/bash
# Starts MongoDB as the official image does without accounts: as its own user, and open to other containers.
set -e
[[ $1 == -* ]] && set -- mongod "$@"
[[ $1 == mongod ]] || exec "$@"
if [[ $(id -u) == 0 ]]; then
    chown -R mongodb:mongodb /data/db
    exec setpriv --reuid mongodb --regid mongodb --clear-groups "$0" "$@"
fi
exec "$@" --bind_ip_all
