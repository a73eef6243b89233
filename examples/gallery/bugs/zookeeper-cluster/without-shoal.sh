#!/bin/sh
# Shows that ZooKeeper no longer starts if it is killed while it recovers its epoch from currentEpoch.tmp.
# A power failure can undo the rename of that file; this script does so itself. The next start reads the file,
# and truncates it to write it again (loadDataBase in QuorumPeer.java). A kill then leaves it empty.
# Usage: without-shoal.sh FOLDER_OF_JARS. It needs java and strace.
set -eu
[ "${2:-}" = inside ] || exec unshare --net --map-root-user sh "$0" "$1" inside
ip link set lo up
jars=$(realpath "$1") folder=$(mktemp -d)
trap 'rm -r "$folder"' EXIT
cd "$folder"
echo 1 >myid
printf '%s\n' "dataDir=$folder" tickTime=500 initLimit=10 syncLimit=10 standaloneEnabled=false \
    admin.enableServer=false 'server.1=127.0.0.1:2888:3888;2181' >zoo.cfg
set -- java -cp "$jars/*" org.apache.zookeeper.server.quorum.QuorumPeerMain "$folder/zoo.cfg"

timeout -s KILL 20 "$@" >first.log 2>&1 &
sleep 15
# A request for a session is the first transaction of epoch 1.
bash -c '{ printf "\0\0\0\054"; head -c 44 /dev/zero; sleep 2; } >/dev/tcp/127.0.0.1/2181'
wait

echo "Undoing the rename of currentEpoch.tmp, as a power failure can."
mv version-2/currentEpoch version-2/currentEpoch.tmp
printf 0 >version-2/currentEpoch
echo "Killing the next start just before it writes that file."
timeout 30 strace -f -o /dev/null -P "$folder/version-2/currentEpoch.tmp" -e inject=write:signal=KILL "$@" >second.log 2>&1 || true
echo "The third start says:"
timeout 20 "$@" 2>&1 | grep -m 1 'Found null'
