# Works on the minimal Debian in FOLDER/root, as root, in mount and PID namespaces of its own.
#
#   sh steps.sh FOLDER system SUITE MIRROR PACKAGE...   installs it, with recommended packages, as the README's command does
#   sh steps.sh FOLDER home CHECKOUT                    gives the user a new home, with only the checkout in it
#   sh steps.sh FOLDER online COMMAND                   runs a command in that checkout, as after a login
#   sh steps.sh FOLDER offline COMMAND                  the same without a network
set -eu
folder=$1 root=$1/root
. "$(dirname "$0")/../../support/minimal_debian.sh"

system() {
    bootstrap "$@"
    inside useradd --shell /bin/bash student
}

home() {
    find "$root/home" "$root/tmp" "$root/var/tmp" -mindepth 1 -delete
    cp /etc/hosts "$root/etc/hosts"
    share_network_settings
    inside apt-get update # the mirror drops the versions that an old list names
    cp -r "$root/etc/skel" "$root/home/student"
    mkdir "$root/home/student/shoal"
    copy_checkout "$1" /home/student/shoal
    inside chown -R student: /home/student
}

# The kernel refuses new user namespaces in a chroot, so this uses pivot_root.
online() {
    mount --bind "$root" "$root"
    cd "$root"
    mount -t proc proc proc
    mount --rbind /sys sys
    mount --rbind /dev dev
    mount -t tmpfs -o mode=1777 shm dev/shm
    pivot_root . mnt
    umount --lazy /mnt
    kept=CI,SHOAL_NO_SKIPS,SHOAL_NODE_INTERNET,PIP_CERT,PIP_INDEX_URL,PIP_DEFAULT_TIMEOUT,http_proxy,https_proxy,no_proxy
    # No exec: this shell is process 1, and reaps orphans.
    PIP_CERT=/tmp/pip.crt su --login --whitelist-environment "$kept" student -c "ulimit -Sn 1024 && cd shoal && $1"
}

offline() {
    exec unshare --net sh -c 'ip link set lo up && exec sh "$@"' sh "$0" "$folder" online "$1"
}

shift
"$@"
