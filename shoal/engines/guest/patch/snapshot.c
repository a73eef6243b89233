// SPDX-License-Identifier: GPL-2.0
/*
 * Takes a snapshot of the whole guest, and runs branches from it, one after the other.
 *
 * The guest's state lies in three places: its physical memory, which is a shared file; the kernel's own variables,
 * which are private to this process of the host; and the stubs, the host's processes that run its address spaces.
 * Stubs only cache the page tables (mappings.c), so they are ended here and started again. This process then copies
 * the used pages, and becomes the holder, which never runs the guest again. For each branch it forks, which copies
 * the kernel's variables. After the branch it puts back the pages that differ.
 *
 * A branch equals the run from boot because of these invariants:
 *  - A run without a snapshot replaces its stubs, too. It skips only hold().
 *  - hold() changes nothing that the guest can see: it allocates no guest memory, reads no clock, and takes no
 *    signal. It has a stack of its own, because the kernel's stacks lie in the pages that it restores.
 *  - No process of a branch is alive while pages are restored.
 *  - A branch reads all that the host has sent for it, and no more. So the holder shares its pipes with it. If a branch
 *    ends in any other way than by seeded_end_branch(), the holder ends, too.
 */
#include <linux/memblock.h>
#include <linux/mm.h>
#include <linux/mman.h>
#include <linux/prctl.h>
#include <uapi/linux/wait.h>
#include <as-layout.h>
#include "seeded.h"

#define SPACES_MAX 16384 /* PROCESSES_MAX of ../launcher.py */
#define STACK_BYTES (256 << 10)
#define BRANCH_DONE 42 /* an exit code that the kernel has for nothing else */

int fork(void); /* of the host's C library, which must know of it to start a thread afterwards */

static struct { u64 is_branch, seed, stall_us; } order; /* from ../machine.py */
static struct mm_struct *spaces[SPACES_MAX];
static int space_count;

int __real_init_new_context(struct task_struct *task, struct mm_struct *mm);
int __wrap_init_new_context(struct task_struct *task, struct mm_struct *mm)
{
	int error = __real_init_new_context(task, mm);

	if (space_count == SPACES_MAX)
		panic("the host runs at most %d processes for a guest", SPACES_MAX);
	if (!error)
		spaces[space_count++] = mm;
	return error;
}

void __real_destroy_context(struct mm_struct *mm);
void __wrap_destroy_context(struct mm_struct *mm)
{
	for (int i = 0; i < space_count; i++) {
		if (spaces[i] == mm)
			spaces[i] = spaces[--space_count];
	}
	__real_destroy_context(mm);
}

static void *host_memory(ulong size)
{
	long address = syscall(__NR_mmap, 0L, size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE,
			       -1L, 0L);

	if (address == -1)
		panic("the host has no memory for a snapshot");
	return (void *)address;
}

/* Returns a bitmap of the pages that are not free. */
static ulong *used_pages(void)
{
	ulong *used = host_memory(BITS_TO_LONGS(max_pfn) * sizeof(long));

	for (ulong page = min_low_pfn; page < max_pfn; page++) {
		if (PageBuddy(pfn_to_page(page)))
			page += (1UL << page_private(pfn_to_page(page))) - 1;
		else
			__set_bit(page, used);
	}
	return used;
}

static bool pages_differ(const u64 *a, const u64 *b)
{
	for (int i = 0; i < PAGE_SIZE / sizeof(u64); i += 4) {
		if ((a[i] ^ b[i]) | (a[i + 1] ^ b[i + 1]) | (a[i + 2] ^ b[i + 2]) | (a[i + 3] ^ b[i + 3]))
			return true;
	}
	return false;
}

static void copy_changed(void *to, const void *from, const ulong *pages)
{
	ulong page;

	for_each_set_bit(page, pages, max_pfn) {
		if (pages_differ(to + page * PAGE_SIZE, from + page * PAGE_SIZE))
			memcpy(to + page * PAGE_SIZE, from + page * PAGE_SIZE, PAGE_SIZE);
	}
}

/* Waits for the end of a branch, and of its stubs, which are in its process group. */
static void reap(int branch)
{
	int status = 0;

	syscall(__NR_wait4, branch, &status, 0, NULL);
	syscall(__NR_kill, -branch, SIGKILL);
	while (syscall(__NR_wait4, -branch, NULL, __WALL, NULL) > 0)
		;
	if (status != BRANCH_DONE << 8)
		syscall(__NR_exit_group, 1);
}

/* Returns once in each branch, and never in the holder. */
static void hold(void)
{
	void *memory = (void *)uml_physmem, *saved = host_memory(max_pfn * PAGE_SIZE);
	ulong *used = used_pages(), page;
	int holder = os_getpid(), branch;

	syscall(__NR_madvise, saved, max_pfn * PAGE_SIZE, MADV_DONTFORK); /* both only save time */
	syscall(__NR_madvise, saved, max_pfn * PAGE_SIZE, MADV_HUGEPAGE);
	for_each_set_bit(page, used, max_pfn) /* a comparison would fault once to read, and again to write */
		memcpy(saved + page * PAGE_SIZE, memory + page * PAGE_SIZE, PAGE_SIZE);
	if (syscall(__NR_prctl, PR_SET_CHILD_SUBREAPER, 1L))
		panic("the host cannot wait for the processes of a branch");
	while ((branch = fork()) > 0) {
		reap(branch);
		seeded_receive(&order, sizeof(order));
		copy_changed(memory, saved, used);
	}
	if (branch < 0 || syscall(__NR_setpgid, 0, 0) || syscall(__NR_prctl, PR_SET_PDEATHSIG, (long)SIGKILL))
		panic("the host starts no process for a branch");
	if (syscall(__NR_getppid) != holder) /* it has ended too early for that signal */
		syscall(__NR_exit_group, 1);
	seeded_watch_for_spins(); /* fork() takes no thread along */
}

static void hold_on_own_stack(void)
{
	void *top = host_memory(STACK_BYTES) + STACK_BYTES, (*function)(void) = hold;
	u64 all = ~0ULL, before;

	syscall(__NR_rt_sigprocmask, SIG_BLOCK, &all, &before, sizeof(all));
	asm volatile("mov %%rsp, %%rbx; mov %0, %%rsp; call *%1; mov %%rbx, %%rsp" : "+D"(top), "+S"(function)
		     : : "rax", "rbx", "rcx", "rdx", "r8", "r9", "r10", "r11", "memory", "cc");
	syscall(__NR_rt_sigprocmask, SIG_SETMASK, &before, NULL, sizeof(all));
}

/* Waits for the host's order, and goes on with its seed: once, or once in each branch. */
void seeded_branch(void)
{
	local_bh_disable(); /* a softirq could free an address space */
	for (int i = 0; i < space_count; i++)
		__real_destroy_context(spaces[i]);
	seeded_receive(&order, sizeof(order));
	if (order.is_branch)
		hold_on_own_stack();
	for (int i = 0; i < space_count; i++) {
		spaces[i]->context.id.syscall_data_len = 0;
		if (__real_init_new_context(current, spaces[i]))
			panic("the host starts no process for an address space");
	}
#ifdef CACHES_STUB_PID
	__switch_mm(&current->mm->context.id);
#endif
	seeded_reseed(order.seed, order.stall_us);
	local_bh_enable();
}

/* Returns only in a run without a snapshot. */
void seeded_end_branch(void)
{
	if (order.is_branch)
		syscall(__NR_exit_group, BRANCH_DONE);
}
