#!/bin/sh
# Shows that NATS skips a stream after it has died between the two files of an update.
# writeStreamMeta in server/filestore.go replaces meta.inf and then meta.sum. The messages stay on the disk.
# Usage: without-shoal.sh PATH_OF_NATS_SERVER. It needs strace, and the free port 4222.
set -u
server=$1 admin="$(dirname "$0")/admin.py" data=$(mktemp -d)
start() { "$@" "$server" -a 127.0.0.1 -js -sd "$data" -l "$data/log" & }
stop() { kill $!; wait; }

start; python3 "$admin" create info; stop
start strace -f -o /dev/null -P "$data/jetstream/\$G/streams/shoal_set_1/meta.sum.tmp" -e inject=openat:signal=KILL
python3 "$admin" update 2>/dev/null; wait
start; python3 "$admin" info; stop
grep -o "checksums do not match" "$data/log"
rm -r "$data"
