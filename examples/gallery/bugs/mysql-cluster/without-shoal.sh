#!/bin/sh
# Counts how often MySQL writes and syncs its doublewrite files, with its default flush method and with fsync.
# Usage: without-shoal.sh PATH_OF_MYSQLD. It needs strace.
set -eu
for option in "" --innodb-flush-method=fsync; do
    folder=$(mktemp -d)
    strace -f -y --seccomp-bpf -o "$folder/calls" -e trace=pwrite64,fsync,fdatasync \
        "$1" --no-defaults --initialize-insecure --user="$(id -un)" --datadir="$folder/db" $option 2>"$folder/log" ||
        { cat "$folder/log"; exit 1; }
    writes=$(grep -c 'pwrite64(.*\.dblwr>' "$folder/calls")
    echo "${option:-default}: $writes writes, $(grep -c 'sync(.*\.dblwr>' "$folder/calls") syncs"
    rm -r "$folder"
done
