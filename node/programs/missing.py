"""Tells whether a command that the stub programs lack would have worked in the real image."""

from ..model.container import ContainerRecord
from ..runtime import catalogue
from .alternatives import INSTEAD, SHELL_INSTEAD

NAME_MAX = 60
LARGE_IMAGES = ("python", "debian", "ubuntu", "nicolaka/netshoot")
"""The images whose originals may contain any program."""
_COMMON = """
. [[ acpid addgroup adduser adjtimex alias apk apt apt-get ar arch arping ascii base64 basename bc
blkdiscard blockdev brctl bunzip2 bzcat bzip2 cal chgrp chmod chown chroot chvt cksum clear cmp comm command
cp cpio crc32 crond crontab cttyhack dc dd deallocvt declare depmod devmem df diff dirname dmesg
dnsdomainname dos2unix dpkg dpkg-deb du dumpkmap dumpleases ed egrep envsubst eval expand expr factor
fallocate fatattr fdisk fgrep find findfs flock fold free freeramdisk fsfreeze fstrim fsync ftpget ftpput
fuser getopt getopts getty groups gunzip gzip halt hash hexdump hostid httpd hwclock i2cdetect i2cdump
i2cget i2cset i2ctransfer ifdown ifup init insmod install ionice iostat ipcalc ipneigh jobs killall klogd
ipaddr iplink iproute iprule iptunnel
last ldd less let link linux32 linux64 linuxrc ln loadfont loadkmap logger login logname logread losetup
lsmod lsof lsscsi lzcat lzma lzop md5sum mdev microcom mim mkdosfs mke2fs mkfifo mknod mkpasswd mkswap
mktemp modinfo modprobe more mount mt mv nameif nice nl nohup nologin nproc nsenter nuke od openssl openvt
partprobe passwd paste patch perl pgrep pidof pivot_root pkill poweroff pstree rdate readlink readonly
realpath reboot renice reset resume rev rmdir rmmod rpm rpm2cpio run-init run-parts sendmail setkeycodes
setpriv setsid sha1sum sha256sum sha3sum sha512sum shred shuf source split ssl_client start-stop-daemon stat
strings stty su sulogin sum svc svok swapoff swapon switch_root sync syslogd tac tar taskset tc telnet
telnetd tftp time top tree truncate ts tty tunctl type ubirename udhcpc udhcpd uevent ulimit umask umount
unalias uncompress unexpand unix2dos unlink unlzma unshare unxz unzip uptime usleep uudecode uuencode
vconfig vi w watch watchdog who whois xargs xxd xz xzcat zcat
"""
IN_SMALL_IMAGES = frozenset({*_COMMON.split(), *INSTEAD, *SHELL_INSTEAD})
"""What the other images may have: BusyBox, the shell's commands, and a few tools.

Any other command is missing in the real image, too. Scenarios use that to make a program fail.
"""
BUSYBOX_IMAGES = ("alpine", "busybox")
NOT_IN_BUSYBOX = ("apt", "apt-get", "curl", "dash", "dig", "host", "iperf3", "perl", "ss", "tcpdump")
"""The commands of IN_SMALL_IMAGES that both the built-in and the original BUSYBOX_IMAGES lack."""


def describe_missing_usage(container: ContainerRecord, program: str, usage: str, owner: str) -> str:
    """Say what a container has used that the stubs of ``owner`` lack; "" if the real image lacks it too.

    ``usage`` is the unsupported option, or "" if there is no stub for ``program`` at all.
    """
    image, name = catalogue.image_of_container(container).name, program.rpartition("/")[2]
    is_absent = image in BUSYBOX_IMAGES and name in NOT_IN_BUSYBOX
    if usage:
        missing = f"{owner}'s stub of {program[:NAME_MAX]} does not know {usage[:NAME_MAX]}"
    elif image in LARGE_IMAGES or (name in IN_SMALL_IMAGES and not is_absent):
        missing = f"{owner} has no stub of {program[:NAME_MAX]}"
    else:
        return ""
    return f"{missing}, which {container.name} has used"
