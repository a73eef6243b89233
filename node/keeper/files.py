"""Mounts containers' files with overlayfs: immutable layers, and a writable directory for each container."""

import base64
import contextlib
import errno
import json
import os
import shutil
import stat
from collections.abc import Iterator
from pathlib import Path, PurePosixPath
from typing import Any

from shoal.system.linux import syscalls

from .machine_folders import NO_FOLDERS, MachineFolders, attach_overlay, create_overlay
from .netns_switch import inside_netns

PLACE = "/dev/shm"  # noqa: S108 - the keeper has mounted it for itself alone
"""The keeper's private tmpfs: its paths are short, and it disappears with the keeper."""
SHARED = f"{PLACE}/shared"
"""The folder that containers get as their host's /dev/shm, because PLACE holds all containers' secrets."""
NO_LINKS = "it leads through a symlink, and a container has asked for it; name the real path"
USER_FILES = ("etc/passwd", "etc/group")
USER_FILE_BYTES_MAX = 32_768
VOLATILE_MARK = "work/incompat/volatile"
"""A "volatile" mount leaves this in its work directory, and overlayfs refuses a new mount while it exists."""


def mount_container_rootfs(
    directory: str,
    layers: list[str],
    machine: MachineFolders = NO_FOLDERS,
    work: str = "work",
    *,
    is_durable: bool = False,
) -> dict[str, str]:
    """Mount a container's root file system at DIRECTORY/root with overlayfs.

    ``layers`` are the image's directories, topmost first. The container's changes go to DIRECTORY/upper.
    ``machine`` has the folders of this machine that lie below the layers.
    ``work`` names the work directory of overlayfs in DIRECTORY, which no other mount may be using.
    Returns the contents of the container's passwd and group files.

    With ``is_durable``, fsync(2) reaches the disk. The price is that unmounting syncs the whole file system.
    """
    for name in ("upper", work, "root"):
        os.makedirs(f"{directory}/{name}", exist_ok=True)
    os.chmod(f"{directory}/upper", 0o755)
    shutil.rmtree(f"{directory}/{work}/{VOLATILE_MARK}", ignore_errors=True)
    root = f"{directory}/root"
    flags = "userxattr" if is_durable else "userxattr,volatile"
    with contextlib.ExitStack() as opened:
        # These come first: the kernel logs a warning if the upper directory of a new overlay is in another's.
        overlays = {}
        for index, path in enumerate(machine["paths"]):
            shutil.rmtree(f"{directory}/{work}.{index}/{VOLATILE_MARK}", ignore_errors=True)
            tree = create_overlay(directory, path, layers, machine["owned"], f"{work}.{index}", flags)
            if tree is not None:
                opened.callback(os.close, tree)
                overlays[path] = tree
        short = []  # mount options are limited to 4,096 bytes, and an image can have 127 layers
        for layer in layers:
            opened.callback(os.close, number := os.open(layer, syscalls.O_PATH | os.O_DIRECTORY))
            short.append(f"/proc/self/fd/{number}")
        own = f"upperdir={directory}/upper,workdir={directory}/{work}"
        syscalls.mount("overlay", root, "overlay", options=f"{flags},lowerdir={':'.join(short)},{own}")
        for path, tree in overlays.items():
            attach_overlay(tree, root, path)
    return read_passwd_and_group(directory)


def check_overlayfs(directory: str) -> None:
    """Check that overlayfs works, by making a trial mount in the temporary directory ``directory``.

    On failure, raises an OSError whose ``filename`` attribute is "overlay", to identify the missing feature.
    """
    try:
        os.makedirs(f"{directory}/layer", exist_ok=True)  # a keeper that was killed here has left it
        mount_container_rootfs(directory, [f"{directory}/layer"])
        syscalls.unmount_if_mounted(f"{directory}/root")
    except OSError as error:
        raise OSError(error.errno, error.strerror, "overlay") from None
    finally:
        shutil.rmtree(directory, ignore_errors=True)


def read_passwd_and_group(directory: str) -> dict[str, str]:
    """Read /etc/passwd and /etc/group from a container's root file system, which must be mounted."""
    return {name: read(f"{directory}/root", name) for name in USER_FILES}


def read(root: str, path: str) -> str:
    """Read a text file of a container; return "" if it is missing or not a regular file."""
    folder = os.open(root, syscalls.O_PATH | os.O_DIRECTORY)
    try:
        opened = syscalls.open_in_root(folder, path, os.O_RDONLY | os.O_NONBLOCK)  # a FIFO would block
    except OSError:
        return ""
    finally:
        os.close(folder)
    try:
        is_file = stat.S_ISREG(os.fstat(opened).st_mode)
        return os.read(opened, USER_FILE_BYTES_MAX).decode(errors="replace") if is_file else ""
    finally:
        os.close(opened)


def walk(directory: str, *, into_mounts: bool = True) -> Iterator[os.DirEntry[str]]:
    """Yield all entries of a directory tree. The walk is iterative, so the tree may have any depth."""
    folders = [] if os.path.islink(directory) else [directory]
    while folders:
        with contextlib.suppress(OSError), os.scandir(folders.pop()) as entries:  # it was removed meanwhile
            for entry in entries:
                yield entry
                if entry.is_dir(follow_symlinks=False) and (into_mounts or not os.path.ismount(entry.path)):
                    folders.append(entry.path)


def directory_size_bytes(directory: str) -> int:
    """Return the total size of the files in a directory tree, in bytes."""
    total = 0
    for entry in walk(directory):
        with contextlib.suppress(FileNotFoundError):
            total += 0 if entry.is_dir(follow_symlinks=False) else entry.stat(follow_symlinks=False).st_size
    return total


def open_without_symlinks(path: str, *, creates: bool = False) -> int:
    """Open an absolute path with O_PATH; raise OSError if any of its components is a symlink.

    With ``creates``, missing directories along the path are created.
    """
    opened = os.open("/", syscalls.O_PATH)
    for name in PurePosixPath(path).parts[1:]:
        try:
            if creates:
                with contextlib.suppress(FileExistsError):
                    os.mkdir(name, dir_fd=opened)
            inner = syscalls.open_beneath(opened, name, syscalls.O_PATH, follows_links=False)
        except OSError as error:
            why = NO_LINKS if error.errno == errno.ELOOP else error.strerror
            raise OSError(error.errno, f"{path} cannot be mounted: {why}") from None
        finally:
            os.close(opened)
        opened = inner
    return opened


def open_subpath(volume: int, subpath: str, flags: int) -> int:
    """Open a subpath of a volume. Raises OSError with Docker's messages (moby: internal/safepath)."""
    try:
        return syscalls.open_beneath(volume, subpath, flags)
    except OSError as error:
        if error.errno == errno.EXDEV:
            why = f"path concatenation escapes the base directory: the subpath {subpath} leads out"
        else:
            why = f"cannot access path {subpath}: {os.strerror(error.errno or 0).lower()}"
        raise OSError(error.errno, why) from None


def secret_path(name: str, number: int) -> str:
    """Return the path of a container's secret or config on the keeper's private tmpfs."""
    return f"{PLACE}/{name}.private/{number}"


def write_secrets(name: str, private: list[dict[str, Any]]) -> None:
    """Write the Docker secrets and configs of the container ``name`` to the keeper's private tmpfs.

    Each dict in ``private`` describes one file, with the keys data (in base64), uid, gid and mode.
    """
    remove_secrets(name)
    for number, file in enumerate(private):
        path = secret_path(name, number)
        os.makedirs(os.path.dirname(path), mode=0o700, exist_ok=True)
        with open(path, "wb") as opened:
            opened.write(base64.b64decode(file["data"]))
            with contextlib.suppress(OSError):  # a container may have no users but root
                os.fchown(opened.fileno(), file["uid"], file["gid"])
            os.fchmod(opened.fileno(), file["mode"])


def remove_secrets(name: str) -> None:
    """Delete the secrets and configs of a container."""
    shutil.rmtree(os.path.dirname(secret_path(name, 0)), ignore_errors=True)


def complete_oci_config(config: str, network: str, place: str) -> None:
    """Finish a container's OCI config.json by adding details such as the path of its network namespace.

    Some mount sources, such as volume subpaths, are not safe to pass to crun directly. They are bind-mounted
    at temporary paths with the prefix ``place``, and the config is changed to use those paths.
    """
    file = Path(config)
    content = json.loads(file.read_text())
    for namespace in content["linux"]["namespaces"]:
        if namespace["type"] == "network":
            namespace["path"] = network
    if "oomScoreAdj" in content["process"]:  # only root may go below the keeper's own value
        own = int(Path("/proc/self/oom_score_adj").read_text())
        content["process"]["oomScoreAdj"] = max(own, content["process"]["oomScoreAdj"])
    indirect = [
        mount
        for mount in content["mounts"]
        if mount.keys() & {"subpath", "exact"} or "rro" in mount["options"]
    ]
    for number, mount in enumerate(indirect):
        _stage_mount_source(mount, f"{place}.{number}")
    sysfs = next((mount for mount in content["mounts"] if mount["type"] == "sysfs"), None)
    owns_network = "uidMappings" not in content["linux"]
    is_sys_locked = os.path.ismount("/sys") and os.statvfs("/sys").f_flag & os.ST_RDONLY
    if sysfs is not None and (is_sys_locked or not owns_network):
        _stage_sysfs(sysfs, network, f"{place}.{len(indirect)}")
    elif sysfs is not None and {"CAP_SYS_ADMIN", "CAP_NET_ADMIN"} <= {
        *content["process"]["capabilities"]["bounding"]
    }:
        # `ip netns exec` unmounts /sys, and mounts it again. In a user namespace, that needs a second sysfs.
        content["mounts"].append(sysfs | {"destination": "/.sysfs"})  # crun allows no deeper place
    if not owns_network:
        _apply_network_sysctls(content["linux"]["sysctl"], network)
    _make_working_directory(content)
    file.write_text(json.dumps(content))


@contextlib.contextmanager
def _inside_network(network: str) -> Iterator[None]:
    with open(network, "rb") as namespace, inside_netns(namespace.fileno()):
        yield


def _apply_network_sysctls(sysctls: dict[str, str], network: str) -> None:
    """Apply and remove the network's entries of ``sysctls``, which crun may not write (own_id.py)."""
    with _inside_network(network):
        for key in [key for key in sysctls if key.startswith(("net.", "net/"))]:
            Path("/proc/sys", key.replace(".", "/")).write_text(sysctls.pop(key))


def _stage_sysfs(mount: dict[str, Any], network: str, place: str) -> None:
    """Mount a read-only sysfs of the network namespace at ``place``, for crun to bind.

    Where /sys is read-only, as in Docker, or in an inner user namespace, the kernel refuses crun's own mount.
    crun would then bind this machine's /sys, which lists the wrong network interfaces.
    """
    os.mkdir(place)
    flags = syscalls.MS_RDONLY | syscalls.MS_NOSUID | syscalls.MS_NODEV | syscalls.MS_NOEXEC
    with _inside_network(network):
        try:
            syscalls.mount("sysfs", place, "sysfs", flags)
        except PermissionError:
            return  # parts of /sys are hidden, so only crun's way is left
    mount.update(type="bind", source=place, options=["bind", "ro", "nosuid", "nodev", "noexec"])


def _make_working_directory(config: dict[str, Any]) -> None:
    """Create a container's working directory if it is missing, because crun 0.17 does not.

    The directory is created in the root file system, or in the writable bind mount that covers its path.
    """
    wanted = PurePosixPath(config["process"]["cwd"])
    root = {"destination": "/", "type": "bind", "source": config["root"]["path"], "options": []}
    above = [mount for mount in (root, *config["mounts"]) if wanted.is_relative_to(mount["destination"])]
    holder = max(reversed(above), key=lambda mount: len(mount["destination"]), default=None)
    if holder is None or holder["type"] != "bind" or "ro" in holder["options"]:
        return
    # If this fails, crun cannot enter the directory, and its error message says why.
    with contextlib.suppress(OSError), contextlib.ExitStack() as opened:
        opened.callback(os.close, top := os.open(holder["source"], syscalls.O_PATH | os.O_DIRECTORY))
        path = PurePosixPath()
        for name in wanted.relative_to(holder["destination"]).parts:
            opened.callback(os.close, parent := syscalls.open_in_root(top, str(path), syscalls.O_PATH))
            with contextlib.suppress(FileExistsError):
                os.mkdir(name, 0o755, dir_fd=parent)
            path /= name


def _stage_mount_source(mount: dict[str, Any], place: str) -> None:
    """Bind-mount the source of a config.json mount at the temporary path ``place``, for crun to use.

    This pins a volume subpath, or a source that must contain no symlink, so that a container cannot swap in a
    symlink after the path was checked. It also applies "rro" (recursive read-only), which crun before 1.4
    ignores, and crun 1.8 applies only to folders.
    """
    is_part = "subpath" in mount
    with contextlib.ExitStack() as opened:
        path = mount["source"]
        source = open_without_symlinks(path) if mount.pop("exact", False) else os.open(path, syscalls.O_PATH)
        opened.callback(os.close, source)
        if is_part:
            source = open_subpath(source, mount.pop("subpath"), syscalls.O_PATH)
            opened.callback(os.close, source)
        is_folder = stat.S_ISDIR(os.fstat(source).st_mode)
        if is_folder:
            os.mkdir(place)
        else:
            Path(place).touch()
        flags = syscalls.MS_BIND | (0 if is_part else syscalls.MS_REC)
        syscalls.mount(f"/proc/self/fd/{source}", place, "", flags)
        if "rro" in mount["options"]:
            mount["options"] = ["ro" if option == "rro" else option for option in mount["options"]]
            if is_folder:  # "ro" alone would leave the mounts below it writable
                opened.callback(os.close, tree := os.open(place, syscalls.O_PATH))
                _make_read_only(tree, mount["destination"])
    mount["source"] = place


def _make_read_only(tree: int, destination: str) -> None:
    try:
        syscalls.make_read_only(tree)
    except OSError as error:
        why = "that needs Linux 5.12" if error.errno == errno.ENOSYS else error.strerror
        raise OSError(error.errno, f"{destination} cannot be mounted read-only: {why}") from None


def unmount_staged_sources(place: str) -> None:
    """Remove the temporary bind mounts that were made to pass a container's mount sources to crun.

    Their paths consist of the prefix ``place`` followed by ".0", ".1" and so on.
    """
    number = 0
    while os.path.exists(path := f"{place}.{number}"):
        syscalls.unmount_if_mounted(path)
        (os.rmdir if os.path.isdir(path) else os.unlink)(path)
        number += 1
