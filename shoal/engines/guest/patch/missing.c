// SPDX-License-Identifier: GPL-2.0
/*
 * Lists what containers have asked for and this kernel does not have. ../missing.py decides what that explains.
 *
 * Most such requests are harmless probes. So the list also says whether the process gave up soon afterwards, and then
 * each of its parents, up to the first process of the container or of a `docker exec`. `sysctl ... || true` does not.
 */
#include <linux/ctype.h>
#include <linux/file.h>
#include <linux/fs_struct.h>
#include <linux/magic.h>
#include <linux/pid_namespace.h>
#include "seeded.h"

#define CALLS_TO_GIVE_UP 500 /* enough to print a stack trace and to clean up */

struct seeded_missing seeded_missing[MISSING_MAX];
static int count;

static void __printf(2, 3) note(int error, const char *format, ...)
{
	char what[sizeof(seeded_missing->what)];
	va_list arguments;
	int i = 0;

	va_start(arguments, format);
	vsnprintf(what, sizeof(what), format, arguments);
	va_end(arguments);
	while (i < count && strcmp(seeded_missing[i].what, what))
		i++;
	if (i == MISSING_MAX) /* the last entry is reused until it has been fatal */
		i--;
	count = max(count, i + 1);
	if (seeded_missing[i].fatal_ns)
		return;
	seeded_missing[i] = (struct seeded_missing){ current->tgid, CALLS_TO_GIVE_UP, error };
	strscpy(seeded_missing[i].what, what);
	strscpy(seeded_missing[i].program, current->group_leader->comm);
}

/* Notes a path that was not found, if it is the kernel's. Without `user_name`, it is the path of `fd` itself. */
static void note_path(int fd, ulong user_name)
{
	char name[sizeof(seeded_missing->what)] = "", buffer[sizeof(name)], path[2 * sizeof(name)];
	const char *folder = "";

	if (user_name && strncpy_from_user(name, (char __user *)user_name, sizeof(name) - 1) < 0)
		return;
	if (name[0] != '/') {
		struct file *file = fd == AT_FDCWD ? NULL : fget_raw(fd);
		const struct path *start = file ? &file->f_path : &current->fs->pwd;
		ulong magic = start->dentry->d_sb->s_magic;

		folder = magic == PROC_SUPER_MAGIC || magic == SYSFS_MAGIC ? d_path(start, buffer, sizeof(buffer)) : NULL;
		if (file)
			fput(file);
		if (IS_ERR_OR_NULL(folder))
			return;
	}
	snprintf(path, sizeof(path), "%s%s%s", folder, folder[0] && name[0] ? "/" : "", name);
	if (strstarts(path, "/sys/") || (strstarts(path, "/proc/") && !isdigit(path[strlen("/proc/")])))
		note(ENOENT, user_name ? "%s" : "a value of %s", path);
}

/* Before each system call of a container. */
void seeded_note_exit(struct uml_pt_regs *regs, int number)
{
	bool gives_up = (number == __NR_exit_group && (u8)UPT_SYSCALL_ARG1(regs)) ||
			(number == __NR_tkill && UPT_SYSCALL_ARG2(regs) == SIGABRT) ||
			(number == __NR_tgkill && UPT_SYSCALL_ARG3(regs) == SIGABRT);

	for (int i = 0; i < count; i++) {
		struct seeded_missing *missing = &seeded_missing[i];

		if (missing->process != current->tgid || !missing->calls_left)
			continue;
		missing->calls_left--;
		if (gives_up && task_active_pid_ns(current->real_parent) != task_active_pid_ns(current)) {
			missing->fatal_ns = seeded_now();
		} else if (gives_up) {
			missing->process = current->real_parent->tgid;
			missing->calls_left = CALLS_TO_GIVE_UP;
		}
	}
}

/* After each system call of a container. */
void seeded_note_error(struct uml_pt_regs *regs, int number)
{
	int first = UPT_SYSCALL_ARG1(regs), second = UPT_SYSCALL_ARG2(regs), third = UPT_SYSCALL_ARG3(regs);
	long error = -UPT_AX(regs);

	if (error == ENOSYS && number != __NR_rt_sigreturn)
		note(error, "system call %d", number);
	switch (number) {
	case __NR_open: case __NR_stat: case __NR_lstat: case __NR_access:
		if (error == ENOENT)
			note_path(AT_FDCWD, UPT_SYSCALL_ARG1(regs));
		break;
	case __NR_openat: case __NR_openat2: case __NR_newfstatat: case __NR_statx: case __NR_faccessat:
	case __NR_faccessat2:
		if (error == ENOENT)
			note_path(first, UPT_SYSCALL_ARG2(regs));
		break;
	case __NR_write: /* such as the name of an algorithm, to a sysctl */
		if (error == ENOENT)
			note_path(first, 0);
		break;
	case __NR_socket:
		if (error == EAFNOSUPPORT || error == EPROTONOSUPPORT || error == ESOCKTNOSUPPORT)
			note(error, "sockets of family %d with protocol %d", first, third);
		break;
	case __NR_getsockopt: case __NR_setsockopt:
		if (error == ENOPROTOOPT)
			note(error, "socket option %d of level %d", third, second);
		break;
	case __NR_fallocate:
		if (error == EOPNOTSUPP)
			note(error, "fallocate with mode %#x", second);
	}
}

/* Netlink reports errors in its replies. `ip link add` gets this one for a driver that is not built in. */
void __wrap_do_trace_netlink_extack(const char *message)
{
	if (seeded_in_container() && !strcmp(message, "Unknown device type"))
		note(EOPNOTSUPP, "a type of network device");
	if (seeded_in_container() && !strcmp(message, "Specified qdisc kind is unknown"))
		note(EOPNOTSUPP, "queueing disciplines");
}

/* iptables asks for each extension before it uses it. */
int __real_xt_find_revision(u8 family, const char *name, u8 revision, int is_target, int *error);
int __wrap_xt_find_revision(u8 family, const char *name, u8 revision, int is_target, int *error)
{
	int is_known = __real_xt_find_revision(family, name, revision, is_target, error);

	if (!is_known && seeded_in_container())
		note(EOPNOTSUPP, "the iptables extension %s", name);
	return is_known;
}
