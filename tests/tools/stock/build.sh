# Builds the stock machine in FOLDER, as root: Debian 13 with systemd, and the kernels of Debian 12 and 13.
#
#   sh build.sh FOLDER system SUITE MIRROR PACKAGE...   root/, and for each kernel SUITE.linux and SUITE.initrd
#   sh build.sh FOLDER disk CHECKOUT                    the checkout in /opt/shoal with its .venv, and root/ as the file disk
#
# It runs in mount and PID namespaces of its own, so no mount or process outlives it.
set -eu
folder=$1 root=$1/root
. "$(dirname "$0")/../../support/minimal_debian.sh"
FROM_INSTALLER="systemd-sysv udev kmod dbus dbus-user-session libpam-systemd apparmor ca-certificates netbase"

system() {
    bootstrap "$@" --no-install-recommends $FROM_INSTALLER
    kernel bookworm "$2"
    kernel trixie "$2"

    echo stock >"$root/etc/hostname"
    printf '127.0.0.1 localhost\n127.0.1.1 stock\n::1 localhost\n' >"$root/etc/hosts"
    inside useradd --create-home --shell /bin/bash student
    inside systemctl mask getty.target timers.target
    # The machine's only way in: a shell of root on a virtual serial port.
    cat >"$root/etc/systemd/system/commands.service" <<'END'
[Unit]
After=multi-user.target
[Service]
Environment=HOME=/root
ExecStart=/bin/sh -c 'exec 3<>/dev/virtio-ports/shell; echo "stock-exit 0" >&3; exec bash <&3 >&3 2>&3'
Restart=on-failure
RestartSec=1
[Install]
WantedBy=graphical.target
END
    inside systemctl enable commands.service
}

# Unpacks the kernel of a release. Its initrd only mounts the disk: Debian's own takes minutes in an emulator.
kernel() {
    echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $2 $1 main" >"$root/etc/apt/sources.list"
    inside apt-get update
    inside sh -es <<'END'
mkdir -p /tmp/kernel/initrd/root /tmp/kernel/initrd/dev
cd /tmp/kernel
package=$(apt-cache depends linux-image-amd64 | sed -n 's/.*Depends: \(linux-image-.*\)/\1/p')
release=${package#linux-image-}
apt-get download "$package"
dpkg-deb --extract ./*.deb .
mkdir -p /usr/lib/modules
mv "$(find . -type d -path "*/lib/modules/$release")" /usr/lib/modules/
depmod "$release"
cp /usr/bin/busybox initrd/
echo '#!/busybox sh' >initrd/init
modprobe --set-version "$release" --show-depends --all virtio_pci virtio_blk virtio_console crc32c_generic ext4 |
    awk '$1 == "insmod" && !seen[$2]++ { print $2 }' | while read -r module; do
    cp "$module" initrd/
    echo "/busybox insmod /${module##*/}" >>initrd/init
done
cat >>initrd/init <<'INIT'
/busybox mount -t devtmpfs dev /dev
/busybox mount -t ext4 /dev/vda /root
exec /busybox switch_root /root /sbin/init
INIT
chmod +x initrd/init
(cd initrd && find . | busybox cpio -o -H newc) >initrd.cpio
END
    mv "$root"/tmp/kernel/boot/vmlinuz-* "$folder/$1.linux"
    mv "$root/tmp/kernel/initrd.cpio" "$folder/$1.initrd"
    rm -r "$root/tmp/kernel"
}

disk() {
    mount -t proc proc "$root/proc"
    mkdir -p "$root/opt/shoal"
    find "$root/opt/shoal" -mindepth 1 -maxdepth 1 ! -name .venv -exec rm -r {} +
    copy_checkout "$1" /opt/shoal
    inside chown -R student: /opt/shoal
    share_network_settings
    # Whatever Python compiles here, the emulator need not.
    inside setpriv --reuid student --regid student --clear-groups env HOME=/home/student PIP_NO_CACHE_DIR=1 \
        PIP_CERT=/tmp/pip.crt ${PIP_INDEX_URL:+"PIP_INDEX_URL=$PIP_INDEX_URL"} sh -ec 'cd /opt/shoal; make dev
        .venv/bin/python -m compileall -q shoal node kvstore tests/support
        .venv/bin/python -m pytest --quiet --collect-only tests/node/edge/veth'
    rm "$root/tmp/pip.crt"
    : >"$root/etc/resolv.conf"
    umount "$root/proc"
    rm -f "$folder/disk"
    mkfs.ext4 -q -d "$root" "$folder/disk" 8G
}

shift
"$@"
