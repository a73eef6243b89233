// SPDX-License-Identifier: GPL-2.0
/* Derives random bytes and the schedule from the seed, keeps the fingerprint, and ends spins. */
#include <linux/delay.h>
#include <linux/jhash.h>
#include <linux/kernel_stat.h>
#include <linux/mm_types.h>
#include <linux/pid_namespace.h>
#include <linux/utsname.h>
#include "seeded.h"

#define FIRST_SPIN_MS 5000 /* host CPU time without a call or page fault, after which a thread is preempted */
#define LATER_SPIN_MS 20   /* the run cannot repeat any more, so it need not be slow, too */
#define LOOK_MS 20
#define REST 50 /* times the length of a stall */

struct seeded_status seeded_status;
static u64 for_random, for_schedule;
static u64 entries; /* into user space */
static int running; /* the host's process that may be preempted, or 0 */
static bool is_preempted;
static bool is_hidden; /* the guest must not notice the next entry into user space */

static u64 next(u64 *state) /* SplitMix64 */
{
	u64 z = *state += 0x9e3779b97f4a7c15;

	z = (z ^ z >> 30) * 0xbf58476d1ce4e5b9;
	z = (z ^ z >> 27) * 0x94d049bb133111eb;
	return z ^ z >> 31;
}

ssize_t __wrap_os_getrandom(void *buffer, size_t size, unsigned int flags)
{
	if (!for_schedule) {
		for_random = seeded_plan.seed;
		for_schedule = next(&for_random);
	}
	for (size_t i = 0; i < size; i++)
		((u8 *)buffer)[i] = next(&for_random);
	return size;
}

void seeded_reseed(u64 seed, u64 stall_us)
{
	for_schedule ^= next(&seed);
	seeded_plan.stall_us = stall_us;
}

/* These would mix addresses of the host into the entropy pool. */
void __wrap_add_device_randomness(const void *buffer, size_t size) {}
void __wrap_add_interrupt_randomness(int irq) {}

/* Returns the monotonic time. With interrupts on, a reading would advance it. */
u64 seeded_now(void)
{
	unsigned long flags;
	u64 now;

	local_irq_save(flags);
	now = ktime_get_ns();
	local_irq_restore(flags);
	return now;
}

/* Returns 0 for Shoal, 1 for a keeper, and more for a container. */
static int depth(void)
{
	return task_active_pid_ns(current)->level;
}

bool seeded_in_container(void)
{
	return depth() > 1;
}

/*
 * Lets the thread sleep, as a busy machine might. Each kind of call of a program rests after a stall. So the rare
 * ones, around which races hide, stall as often as the frequent ones, and no program becomes much slower.
 */
static void maybe_stall(int number)
{
	static u64 rests_until[4096];
	const char *host = utsname()->nodename;
	u32 kind = jhash(current->comm, strlen(current->comm), jhash(host, strlen(host), number));
	u64 now = seeded_now(), *until = &rests_until[kind % ARRAY_SIZE(rests_until)];

	if (now < *until || next(&for_schedule) % 2)
		return;
	ulong us = 1 + next(&for_schedule) % seeded_plan.stall_us;

	*until = now + REST * us * NSEC_PER_USEC;
	usleep_range(us, us);
}

void __real_handle_syscall(struct uml_pt_regs *regs);
void __wrap_handle_syscall(struct uml_pt_regs *regs)
{
	int number = PT_SYSCALL_NR(regs->gp);

	/* The monitor thread of Go, in Shoal's etcd and in Compose, sleeps for 20 us at a time. */
	if (number == __NR_nanosleep && !seeded_in_container())
		current->timer_slack_ns = 10 * NSEC_PER_MSEC;
	seeded_close_page();
	ndelay(1 + next(&for_schedule) % (2 * seeded_plan.step_ns));
	if (seeded_plan.stall_us && seeded_in_container())
		maybe_stall(number);
	if (seeded_in_container())
		seeded_note_exit(regs, number);
	seeded_clock_call(regs, number, __real_handle_syscall);
	if (seeded_in_container())
		seeded_note_error(regs, number);

	u64 now = seeded_now(), parts[] = { current->pid, number, UPT_IP(regs), UPT_AX(regs), now };

	for (int i = 0; i < ARRAY_SIZE(parts); i++) {
		seeded_status.fingerprint ^= parts[i];
		seeded_status.fingerprint = next(&seeded_status.fingerprint);
	}
	seeded_status.calls++;
	seeded_check_stop(now);
}

void seeded_hide_entry(void)
{
	is_hidden = true;
}

/*
 * In older kernels, a thread's loop in userspace() reads the pid of its stub before it calls interrupt_end(). If a
 * snapshot has replaced the stub while the thread slept there, this starts the loop again, and does not return.
 */
static void follow_replaced_stub(int old_pid)
{
#ifdef CACHES_STUB_PID
	void start_loop(struct uml_pt_regs *regs, ulong *scratch) asm("userspace"); /* some kernels ignore scratch */
	static ulong scratch_fp_registers[PAGE_SIZE / sizeof(ulong)];
	struct uml_pt_regs *regs = &current->thread.regs.regs;

	if (current->mm->context.id.pid != old_pid) {
		PT_SYSCALL_NR(regs->gp) = -1; /* as at the end of each pass, or the host would restart the call */
		start_loop(regs, scratch_fp_registers);
	}
#endif
}

/* Runs before each entry into user space. A preemption is the one step that depends on the host. */
void __real_interrupt_end(void);
void __wrap_interrupt_end(void)
{
	int stub_pid = current->mm->context.id.pid;

	if (is_hidden) {
		WRITE_ONCE(entries, entries + 1); /* the time for mapping pages again is no spin */
		return;
	}
	WRITE_ONCE(running, 0);
	seeded_close_page();
	if (READ_ONCE(is_preempted)) {
		WRITE_ONCE(is_preempted, false);
		if (!seeded_status.forced++) {
			seeded_status.first_forced_ns = seeded_now();
			strscpy(seeded_status.first_forced, current->comm);
			strscpy(seeded_status.its_host, utsname()->nodename);
		}
		usleep_range(LATER_SPIN_MS * 1000, LATER_SPIN_MS * 1000);
	}
	__real_interrupt_end();
	follow_replaced_stub(stub_pid);
	seeded_open_page();
	WRITE_ONCE(entries, entries + 1);
	WRITE_ONCE(running, depth() ? current->mm->context.id.pid : 0);
}

/*
 * Newer kernels charge a jiffy to a thread that enters user space many times without a switch. Their count has the
 * hidden entries, so this one replaces it.
 */
static void charge_entries(void)
{
#ifdef CONFIG_UML_MAX_USERSPACE_ITERATIONS
	extern unsigned long tt_extra_sched_jiffies;
	static u64 switches, unswitched_entries, charged;

	if (switches != nr_context_switches()) {
		switches = nr_context_switches();
		unswitched_entries = 0;
	}
	if (!is_hidden && ++unswitched_entries % CONFIG_UML_MAX_USERSPACE_ITERATIONS == 0)
		charged++;
	tt_extra_sched_jiffies = charged;
#endif
}

/* The last step before each entry into user space. */
void __real_current_mm_sync(void);
void __wrap_current_mm_sync(void)
{
	charge_entries();
	is_hidden = false;
	__real_current_mm_sync();
	seeded_flush_mappings();
}

/* A thread of the host. It counts CPU time, so that a busy machine preempts nobody. */
static void *watch_for_spins(void *unused)
{
	struct __kernel_timespec pause = { 0, LOOK_MS * NSEC_PER_MSEC }, used;
	u64 seen = 0, since = 0;

	while (!syscall(__NR_nanosleep, &pause, NULL) || true) {
		u64 entry = READ_ONCE(entries);
		int pid = READ_ONCE(running);

		if (!pid || syscall(__NR_clock_gettime, ~pid << 3 | 2, &used)) /* its CPU clock */
			continue;
		u64 ms = used.tv_sec * MSEC_PER_SEC + used.tv_nsec / NSEC_PER_MSEC;

		if (entry != seen) {
			seen = entry;
			since = ms;
		} else if (ms - since >= (READ_ONCE(seeded_status.forced) ? LATER_SPIN_MS : FIRST_SPIN_MS)) {
			WRITE_ONCE(is_preempted, true);
			syscall(__NR_kill, pid, SIGALRM);
		}
	}
	return NULL;
}

int pthread_create(ulong *thread, void *attributes, void *(*start)(void *), void *argument);

int seeded_watch_for_spins(void)
{
	u64 all = ~0ULL, before;
	ulong thread;

	syscall(__NR_rt_sigprocmask, SIG_BLOCK, &all, &before, sizeof(all)); /* the thread inherits this */
	if (pthread_create(&thread, NULL, watch_for_spins, NULL))
		panic("the host starts no thread");
	syscall(__NR_rt_sigprocmask, SIG_SETMASK, &before, NULL, sizeof(all));
	return 0;
}
pure_initcall(seeded_watch_for_spins);
