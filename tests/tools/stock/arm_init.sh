#!/bin/bash
# Process 1 of the arm64 machine, which has no systemd. It offers a shell of root on the virtual serial port.
export PATH=/usr/local/bin:/usr/sbin:/usr/bin HOME=/root
mount -t proc proc /proc
mount -t sysfs sys /sys
mount -t cgroup2 none /sys/fs/cgroup
mount -t tmpfs -o mode=755 run /run
mount -t devtmpfs dev /dev
mount --mkdir -t devpts -o ptmxmode=666 pts /dev/pts
mount --mkdir -t tmpfs shm /dev/shm
ln -s /proc/self/fd /dev/fd
ln -s fd/0 /dev/stdin
ln -s fd/1 /dev/stdout
ln -s fd/2 /dev/stderr
ldconfig
hostname stock
ip link set lo up
sysctl -q net.ipv4.ping_group_range='0 2147483647'
modprobe --all fuse tun virtio_rng
chmod 666 /dev/fuse /dev/net/tun
exec 3<>"$(echo /dev/vport*p1)"
echo "stock-exit 0" >&3
bash <&3 >&3 2>&3
