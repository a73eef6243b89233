# Shell functions for the scripts that install a minimal Debian in the folder $root (minimal_debian.py).

inside() { chroot "$root" env -i PATH=/usr/local/bin:/usr/sbin:/usr/bin LANG=C.UTF-8 DEBIAN_FRONTEND=noninteractive "$@"; }

# bootstrap SUITE MIRROR ARGUMENT...: installs the base system, and runs `apt-get install ARGUMENT...` in it.
bootstrap() {
    debootstrap --variant=minbase "$1" "$root" "$2"
    shift 2
    mount -t proc proc "$root/proc"
    printf '#!/bin/sh\nexit 101\n' >"$root/usr/sbin/policy-rc.d" # no service starts here
    chmod +x "$root/usr/sbin/policy-rc.d"
    inside apt-get update
    inside apt-get install --yes -o Acquire::Retries=3 -o Dpkg::Options::=--force-unsafe-io "$@"
    inside apt-get clean
}

# copy_checkout CHECKOUT FOLDER: copies the files that Git does not ignore, with uncommitted changes.
copy_checkout() {
    git -C "$1" ls-files -z --cached --others --exclude-standard |
        tar -c -C "$1" --null --ignore-failed-read --files-from - | tar -x -C "$root$2"
}

# Lets pip reach PyPI as it does on this machine, given PIP_CERT=/tmp/pip.crt.
share_network_settings() {
    cp /etc/resolv.conf "$root/etc/resolv.conf"
    install -m 644 "${PIP_CERT:-/etc/ssl/certs/ca-certificates.crt}" "$root/tmp/pip.crt"
}
