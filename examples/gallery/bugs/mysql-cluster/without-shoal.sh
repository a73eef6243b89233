#!/bin/sh
# Counts how often MySQL overwrites a page while its doublewrite copy can still be in the disk's volatile cache:
# with its default flush method, and with fsync. A sync of any file counts as a flush of that cache.
# With its default of O_DIRECT, MySQL 9.6.0 does not sync the doublewrite files (is_fsync_required in
# buf0dblwr.cc). One run counted 6 of 40 batches, and none with fsync. A torn page and copy need a disk with a
# volatile cache. Shoal's ext4 model makes them more likely, since it keeps direct writes at risk for longer.
# Usage: without-shoal.sh PATH_OF_MYSQLD. It needs strace.
set -eu
for option in "" --innodb-flush-method=fsync; do
    folder=$(mktemp -d)
    strace -f -y -x --seccomp-bpf -o "$folder/calls" -e trace=pwrite64,fsync,fdatasync \
        "$1" --no-defaults --initialize-insecure --user="$(id -un)" --datadir="$folder/db" \
        --innodb-use-native-aio=off $option 2>"$folder/log" || { cat "$folder/log"; exit 1; }
    # The quoted bytes have the checksum and the number of a page. For a batch of copies, that is its first page.
    awk -F'"' -v method="${option:-default}" '
        /sync/ { split("", unflushed); next }
        /pwrite64\(.*\.dblwr>/ { batches++; unflushed[$2] = 1; next }
        /pwrite64\(/ && $2 in unflushed { at_risk++; delete unflushed[$2] }
        END { printf "%s: in %d of %d batches, a page was written before its copy was flushed\n", method, at_risk, batches }
    ' "$folder/calls"
    rm -r "$folder"
done
