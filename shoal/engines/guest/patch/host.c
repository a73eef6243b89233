// SPDX-License-Identifier: GPL-2.0
/*
 * All that the guest exchanges with the host: the plan, the archives, and /dev/seeded.
 * The whole guest stands still while it waits for the host, so the host's speed changes nothing.
 */
#include <linux/console.h>
#include <linux/mman.h>
#include <linux/wait.h>
#include <linux/initrd.h>
#include <init.h>
#include "seeded.h"

#define STATUS 0x5301
#define WAIT_FOR_STOP 0x5302
#define MISSING 0x5304
#define BRANCH 0x5305
#define END_BRANCH 0x5306

struct seeded_plan seeded_plan;
static u64 stop_at = U64_MAX;
static DECLARE_WAIT_QUEUE_HEAD(stop);
static char piece[65536];

static void transfer(int fd, char *bytes, long size)
{
	while (size > 0) {
		long done = fd == FROM_HOST ? os_read_file(fd, bytes, size) : os_write_file(fd, bytes, size);

		if (done == -EINTR)
			continue;
		if (done <= 0) /* Shoal is gone */
			syscall(__NR_exit_group, 1);
		bytes += done;
		size -= done;
	}
}

void seeded_receive(void *bytes, long size)
{
	transfer(FROM_HOST, bytes, size);
}

static int __init read_plan(char *text, int *add)
{
	*add = 0;
	seeded_receive(&seeded_plan, sizeof(seeded_plan));
	return 0;
}
__uml_setup("seeded", read_plan, "seeded\n    Read the plan of the run from file descriptor 3.\n\n");

/* The guest's memory is no file of any folder, so nothing is left behind, and no mount can be too small. */
int __wrap_create_mem_file(unsigned long long size)
{
	int fd = syscall(__NR_memfd_create, "guest", 1 /* MFD_CLOEXEC */);

	if (fd < 0 || syscall(__NR_ftruncate, fd, size)) {
		os_warn("the host gives the guest no memory\n");
		syscall(__NR_exit_group, 1);
	}
	return fd;
}

void __wrap_check_tmpexec(void) {}

/* After a panic. As process 1 of a jail, the kernel could not abort itself. */
void __wrap_os_dump_core(void)
{
	syscall(__NR_exit_group, 1);
}

static void complain(struct console *console, const char *text, unsigned int size)
{
	transfer(2, (char *)text, size);
}

static int __init show_errors(void)
{
	static struct console errors = { .name = "host", .write = complain, .flags = CON_ENABLED | CON_PRINTBUFFER };

	register_console(&errors);
	return 0;
}
console_initcall(show_errors);

static long size_of(int archive)
{
	return PAGE_ALIGN(syscall(__NR_lseek, FIRST_ARCHIVE + archive, 0, SEEK_END));
}

/* Maps the archives one behind the other, as the initramfs. Zeros may lie between its parts. */
static int __init map_archives(void)
{
	long size = 0;

	for (int i = 0; i < seeded_plan.archives; i++)
		size += size_of(i);
	initrd_end = initrd_start = syscall(__NR_mmap, 0, size, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	for (int i = 0; i < seeded_plan.archives; initrd_end += size_of(i++)) {
		if (syscall(__NR_mmap, initrd_end, size_of(i), PROT_READ, MAP_PRIVATE | MAP_FIXED | MAP_POPULATE,
			    FIRST_ARCHIVE + i, 0) != initrd_end)
			panic("the host cannot map archive %d", i);
	}
	return 0;
}
core_initcall(map_archives);

void __init free_initrd_mem(unsigned long start, unsigned long end)
{
	syscall(__NR_munmap, start, end - start);
}

static ssize_t hear(struct file *file, char __user *to, size_t size, loff_t *position)
{
	size = min(size, sizeof(piece));
	seeded_receive(piece, size);
	return copy_to_user(to, piece, size) ? -EFAULT : size;
}

static ssize_t say(struct file *file, const char __user *from, size_t size, loff_t *position)
{
	for (size_t done = 0; done < size; done += sizeof(piece)) {
		size_t some = min(size - done, sizeof(piece));

		if (copy_from_user(piece, from + done, some))
			return -EFAULT;
		transfer(TO_HOST, piece, some);
	}
	return size;
}

/* A timer for the stop would change the run before it. */
void seeded_check_stop(u64 now)
{
	if (now >= stop_at) {
		stop_at = U64_MAX;
		seeded_plan.stop_ns = 0;
		wake_up(&stop);
	}
}

static long control(struct file *file, unsigned int request, unsigned long argument)
{
	u64 origin;

	if (request == BRANCH) {
		seeded_branch();
		return 0;
	}
	if (request == END_BRANCH) {
		seeded_end_branch();
		return 0;
	}
	if (request == STATUS)
		return copy_to_user((void __user *)argument, &seeded_status, sizeof(seeded_status)) ? -EFAULT : 0;
	if (request == MISSING)
		return copy_to_user((void __user *)argument, seeded_missing, sizeof(seeded_missing)) ? -EFAULT : 0;
	if (request != WAIT_FOR_STOP)
		return -ENOTTY;
	if (get_user(origin, (u64 __user *)argument))
		return -EFAULT;
	stop_at = origin + seeded_plan.stop_ns;
	return wait_event_killable(stop, !seeded_plan.stop_ns);
}

static const struct file_operations operations = { .read = hear, .write = say, .unlocked_ioctl = control };
static struct miscdevice device = { .minor = 240, .name = "seeded", .fops = &operations, .mode = 0600 };
builtin_misc_device(device);
