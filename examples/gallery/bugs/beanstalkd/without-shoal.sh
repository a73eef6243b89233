#!/bin/sh
# Shows that beanstalkd loses a confirmed job if it dies just after it has removed an old log.
# moveone in walg.c calls filermjob before walwrite. For the last job of a log, the first call removes that
# log, and only the second stores the job again.
# Usage: without-shoal.sh PATH_OF_BEANSTALKD. It needs strace, and the free port 11300.
set -u
server=$1 client="$(dirname "$0")/client.py" data=$(mktemp -d)
start() { "$@" "$server" -l 127.0.0.1 -b "$data" -f0 -s 4096 & sleep "${START_S:-1}"; }
stop() { kill $!; wait; }

start; echo "add 1" | python3 "$client"; stop
start; echo "before: $(echo read | python3 "$client")"; stop
# Each start has begun a new log, so the next write compacts the first one.
start strace -qq -e trace=unlink,unlinkat -e inject=unlink,unlinkat:signal=TERM
echo "add 2" | python3 "$client" 2>/dev/null; wait
start; echo "after: $(echo read | python3 "$client")"; stop
rm -r "$data"
