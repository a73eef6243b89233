#!/bin/sh
# Runs a command without root: rootless.sh USER COMMAND...
# An ordinary user runs it as herself. Root runs it as USER, with that user's home and cache.
set -eu
user=$1
shift
[ "$(id -u)" = 0 ] || exec "$@"
if [ -z "$user" ] || [ "$(id -u "$user" 2>/dev/null || echo 0)" = 0 ]; then
    echo "Name an ordinary user who can read this folder: useradd -m alice && make test-all RUN_AS=alice" >&2
    exit 2
fi
home=$(getent passwd "$user" | cut -d: -f6)
exec setpriv --reuid "$user" --regid "$(id -g "$user")" --init-groups \
    env -u XDG_CACHE_HOME -u XDG_STATE_HOME -u XDG_RUNTIME_DIR -u SHOAL_HOME \
    PATH=/usr/local/bin:/usr/bin:/bin HOME="$home" USER="$user" LOGNAME="$user" \
    HYPOTHESIS_STORAGE_DIRECTORY="$home/.cache/hypothesis" "$@"
