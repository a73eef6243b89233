// SPDX-License-Identifier: GPL-2.0
/*
 * Makes system calls and page faults cheaper in the fast mode, by replacing the signal handler of
 * arch/um/kernel/skas/stub.c.
 *
 * The kernel's handler receives and closes the descriptor of the guest's memory for each mapping, and the new page
 * then faults once more in the host. This one keeps the descriptor, and populates what it maps. A hostile program could
 * get that descriptor from either handler, which is why the fast mode needs the jail.
 *
 * The kernel and a stub take turns on one processor. The one that is woken often runs at once, and answers before the
 * other has begun to wait. So each says when it waits, and is woken only then.
 *
 * The handler runs in the stub, where only its own page of code and the stub's data exist. So it must call no
 * function, and use no variable of the kernel.
 */
#include <linux/mman.h>
#include <linux/socket.h>
#include <uapi/linux/futex.h>
#include <stub-data.h>
#include "seeded.h"

long __real_syscall(long number, ...);

#ifdef FUTEX_IN_KERN /* older kernels have no fast mode */

#define ARCH_SET_GS 0x1001
#define ARCH_SET_FS 0x1002
#define MCONTEXT_OFFSET 40 /* in ucontext_t */
enum { SOCKET, MEMORY }; /* the stub's descriptors */

/* These flags lie in the padding before the stub's stack. */
#define flag(data, number) (((volatile char *)(data))[offsetof(struct stub_data, sigstack) - (number)])
#define has_memory(data) flag(data, 1) /* the descriptor MEMORY */
#define stub_waits(data) flag(data, 2)
#define kernel_waits(data) flag(data, 3)
static_assert(offsetofend(struct stub_data, arch_data) + 3 <= offsetof(struct stub_data, sigstack));

/* Between passing the turn and reading the other's flag. A futex call does the same for the one that waits. */
#define order_memory() __atomic_thread_fence(__ATOMIC_SEQ_CST)

/* Returns whether the stub is new, so that its first queued call removes all mappings. */
bool seeded_has_no_mappings(struct mm_id *id)
{
	struct stub_syscall *first = ((struct stub_data *)id->stack)->syscall_data;

	return id->syscall_data_len > 0 && first->syscall == STUB_SYSCALL_MUNMAP && first->mem.length == STUB_START;
}

void seeded_skip_descriptor(struct mm_id *id)
{
	if (has_memory(id->stack))
		id->syscall_fd_num = 0;
}

/* The kernel's side of taking turns. Its wait_stub_done_seccomp() cannot be wrapped, but its futex calls can. */
long __wrap_syscall(long number, long a, long b, long c, long d, long e, long f)
{
	volatile struct stub_data *data = (void *)a - offsetof(struct stub_data, futex);
	long result = 0;

	if (number != __NR_futex || (ulong)data % PAGE_SIZE)
		return __real_syscall(number, a, b, c, d, e, f);
	order_memory();
	kernel_waits(data) = b == FUTEX_WAIT;
	if (b == FUTEX_WAIT ? data->futex == FUTEX_IN_CHILD : stub_waits(data))
		result = __real_syscall(number, a, b, c, d, e, f);
	kernel_waits(data) = false;
	return result;
}

static __always_inline long host(long number, long a, long b, long c, long d, long e, long f)
{
	register long r10 asm("r10") = d, r8 asm("r8") = e, r9 asm("r9") = f;

	asm volatile("syscall" : "+a"(number) : "D"(a), "S"(b), "d"(c), "r"(r10), "r"(r8), "r"(r9) : "rcx", "r11", "memory");
	return number;
}

/* Applies the queued mappings. Returns 0, or the first error. */
static __always_inline long apply_mappings(volatile struct stub_data *data)
{
	if (!has_memory(data)) {
		char byte, control[CMSG_SPACE(sizeof(int))] __aligned(8);
		struct iovec part = { &byte, 1 };
		struct user_msghdr message = { NULL, 0, &part, 1, control, sizeof(control), 0 };

		has_memory(data) = host(__NR_recvmsg, SOCKET, (long)&message, 0, 0, 0, 0) == 1;
	}
	for (int i = 0; i < data->syscall_data_len; i++) {
		volatile struct stub_syscall *call = &data->syscall_data[i];
		long result = host(call->syscall == STUB_SYSCALL_MMAP ? __NR_mmap : __NR_munmap, call->mem.addr,
				   call->mem.length, call->mem.prot, MAP_SHARED | MAP_FIXED | MAP_POPULATE, MEMORY,
				   call->mem.offset);

		if (result < 0) {
			data->syscall_data_len = i;
			return result;
		}
	}
	data->syscall_data_len = 0;
	return 0;
}

__section(".__syscall_stub")
void __wrap_stub_signal_interrupt(int signal, void *info, void *context)
{
	ulong here;

	asm("lea 0(%%rip), %0" : "=r"(here));
	volatile struct stub_data *data = (void *)(here & PAGE_MASK) + PAGE_SIZE;

	data->signal = signal;
	data->si_offset = info - (void *)data->sigstack;
	data->mctx_offset = context + MCONTEXT_OFFSET - (void *)data->sigstack;
	while (true) {
		data->futex = FUTEX_IN_KERN;
		order_memory();
		if (kernel_waits(data))
			host(__NR_futex, (long)&data->futex, FUTEX_WAKE, 1, 0, 0, 0);
		stub_waits(data) = true;
		while (data->futex == FUTEX_IN_KERN)
			host(__NR_futex, (long)&data->futex, FUTEX_WAIT, FUTEX_IN_KERN, 0, 0, 0);
		stub_waits(data) = false;
		data->err = data->syscall_data_len ? apply_mappings(data) : 0;
		if (!data->err && !data->restart_wait)
			break;
		data->signal = SIGSYS;
		data->restart_wait = 0;
	}
	if (data->arch_data.sync & STUB_SYNC_FS_BASE)
		host(__NR_arch_prctl, ARCH_SET_FS, data->arch_data.fs_base, 0, 0, 0, 0);
	if (data->arch_data.sync & STUB_SYNC_GS_BASE)
		host(__NR_arch_prctl, ARCH_SET_GS, data->arch_data.gs_base, 0, 0, 0, 0);
	data->arch_data.sync = 0;
}

#else

void seeded_skip_descriptor(struct mm_id *id) {}

bool seeded_has_no_mappings(struct mm_id *id)
{
	return false;
}

long __wrap_syscall(long number, long a, long b, long c, long d, long e, long f)
{
	return __real_syscall(number, a, b, c, d, e, f);
}

#endif
