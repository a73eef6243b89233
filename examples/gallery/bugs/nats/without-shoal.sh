#!/bin/sh
# Shows that NATS skips a stream after it has died between the two files of an update.
# Usage: without-shoal.sh PATH_OF_NATS_SERVER. It needs strace, and the free port 4222.
set -u
server=$1 client="$(dirname "$0")/client.py" data=$(mktemp -d)
start() { "$@" "$server" -a 127.0.0.1 -js -sd "$data" -l "$data/log" & }
stop() { kill $!; wait; }

start; python3 "$client" create "add 1" read; stop
start strace -f -o /dev/null -P "$data/jetstream/\$G/streams/s/meta.sum.tmp" -e inject=openat:signal=KILL
python3 "$client" configure 2>/dev/null; wait
start; python3 "$client" read; stop
grep -o "checksums do not match" "$data/log"
rm -r "$data"
