// SPDX-License-Identifier: GPL-2.0
/*
 * /dev/clocks gives the programs of a UTS namespace a wrong clock. Inside the kernel, all time stays true:
 * readings are converted on their way out, and timeouts on their way in.
 */
#include <linux/math64.h>
#include <linux/nsproxy.h>
#include <linux/sched/task_stack.h>
#include <linux/utsname.h>
#include <uapi/linux/futex.h>
#include "seeded.h"

#define SET_CLOCK 0x5303
#define ONE (1ULL << 32)

struct request {
	s64 pid;
	u64 rate, inverse; /* in units of 1 / ONE; 0 leaves the clock as it is */
	s64 ahead_ns;      /* how far the time of day is ahead at this moment */
};

static struct wrong_clock {
	struct uts_namespace *owner; /* held for ever, so that no other gets its address */
	u64 since, rate, inverse, readings;
	s64 lead, offset; /* of the monotonic clock at `since`, and of the time of day beyond that */
} clocks[4096];
static int count;

static struct wrong_clock *clock_of(struct task_struct *task)
{
	for (int i = count; i-- && task->nsproxy;)
		if (clocks[i].owner == task->nsproxy->uts_ns)
			return &clocks[i];
	return NULL;
}

bool seeded_has_wrong_clock(void)
{
	return clock_of(current);
}

static s64 lead(struct wrong_clock *clock, u64 now)
{
	u64 passed = now > clock->since ? now - clock->since : 0;

	return clock->lead + mul_u64_u64_shr(passed, clock->rate, 32) - passed;
}

s64 seeded_lead(u64 now)
{
	struct wrong_clock *clock = clock_of(current);

	return clock ? lead(clock, now) : 0;
}

/* Returns the true length of a wait, rounded up. */
static s64 true_length(struct wrong_clock *clock, s64 own)
{
	clock->readings++;
	if (own <= 0 || clock->rate == ONE)
		return max(own, 0LL);
	return min_t(unsigned __int128, ((unsigned __int128)own * clock->inverse >> 32) + 1, KTIME_MAX / 2);
}

/* Converts the timeout of the current system call. A deadline belongs to the clock that it is nearer to. */
static void convert(struct timespec64 *time)
{
	struct wrong_clock *clock = clock_of(current);
	struct uml_pt_regs *regs = &task_pt_regs(current)->regs;
	bool is_deadline = false;

	if (!clock || !timespec64_valid(time) || !timespec64_to_ns(time))
		return;
	switch (UPT_SYSCALL_NR(regs)) {
	case __NR_clock_nanosleep: case __NR_timer_settime: case __NR_timerfd_settime:
		is_deadline = UPT_SYSCALL_ARG2(regs) & TIMER_ABSTIME;
		break;
	case __NR_futex:
		is_deadline = (UPT_SYSCALL_ARG2(regs) & FUTEX_CMD_MASK) != FUTEX_WAIT;
		break;
	case __NR_futex_waitv: case __NR_mq_timedsend: case __NR_mq_timedreceive:
		is_deadline = true;
		break;
	case __NR_utimensat:
		return;
	}
	s64 given = timespec64_to_ns(time), now = seeded_now(), own = now + lead(clock, now);
	s64 day = ktime_mono_to_real(0);

	if (!is_deadline)
		now = own = 0;
	else if (given > own + (day + clock->offset) / 2)
		now += day, own += day + clock->offset;
	*time = ns_to_timespec64(now + true_length(clock, given - own));
}

int __real_get_timespec64(struct timespec64 *time, const void __user *from);
int __wrap_get_timespec64(struct timespec64 *time, const void __user *from)
{
	int error = __real_get_timespec64(time, from);

	if (!error)
		convert(time);
	return error;
}

int __real_get_itimerspec64(struct itimerspec64 *timer, const void __user *from);
int __wrap_get_itimerspec64(struct itimerspec64 *timer, const void __user *from)
{
	struct wrong_clock *clock = clock_of(current);
	int error = __real_get_itimerspec64(timer, from);

	if (!error && clock && timespec64_valid(&timer->it_interval)) {
		convert(&timer->it_value);
		timer->it_interval = ns_to_timespec64(true_length(clock, timespec64_to_ns(&timer->it_interval)));
	}
	return error;
}

/* Converts what is left of a wait, which the program may use for the next. */
static struct timespec64 own_length(const struct timespec64 *time)
{
	struct wrong_clock *clock = clock_of(current);
	unsigned __int128 own = (unsigned __int128)timespec64_to_ns(time) * (clock ? clock->rate : ONE) >> 32;

	return ns_to_timespec64(min_t(unsigned __int128, own, KTIME_MAX));
}

int __real_put_timespec64(const struct timespec64 *time, void __user *to);
int __wrap_put_timespec64(const struct timespec64 *time, void __user *to)
{
	struct timespec64 own = *time;

	switch (UPT_SYSCALL_NR(&task_pt_regs(current)->regs)) {
	case __NR_nanosleep: case __NR_clock_nanosleep: case __NR_restart_syscall: case __NR_ppoll: case __NR_pselect6:
		own = own_length(time);
	}
	return __real_put_timespec64(&own, to);
}

int __real_put_itimerspec64(const struct itimerspec64 *timer, void __user *to);
int __wrap_put_itimerspec64(const struct itimerspec64 *timer, void __user *to)
{
	struct itimerspec64 own = { own_length(&timer->it_interval), own_length(&timer->it_value) };

	return __real_put_itimerspec64(&own, to);
}

/* Replaces what a clock has answered. `unit` is that of the fraction behind the seconds in ns, or 0. */
static s64 reread(struct wrong_clock *clock, int id, unsigned long address, int unit)
{
	s64 now = seeded_now(), own = now + lead(clock, now), __user *to = (s64 __user *)address;

	switch (id) {
	case CLOCK_REALTIME: case CLOCK_REALTIME_COARSE: case CLOCK_TAI:
		own += ktime_mono_to_real(0) + clock->offset;
		break;
	case CLOCK_MONOTONIC: case CLOCK_MONOTONIC_COARSE: case CLOCK_MONOTONIC_RAW: case CLOCK_BOOTTIME:
		break;
	default:
		return 0;
	}
	clock->readings++;
	if (to && (put_user(own / NSEC_PER_SEC, to) || (unit && put_user(own % NSEC_PER_SEC / unit, to + 1))))
		return -EFAULT;
	return unit ? 0 : own / NSEC_PER_SEC;
}

void seeded_clock_call(struct uml_pt_regs *regs, int number, void (*handle)(struct uml_pt_regs *))
{
	struct wrong_clock *clock = clock_of(current);
	unsigned long *ms = number == __NR_poll ? &UPT_SYSCALL_ARG3(regs) : &UPT_SYSCALL_ARG4(regs), own_ms = *ms;
	bool has_ms = clock && (int)own_ms > 0 &&
		      (number == __NR_poll || number == __NR_epoll_wait || number == __NR_epoll_pwait);

	if (has_ms)
		*ms = min_t(s64, DIV_ROUND_UP(true_length(clock, (int)own_ms * NSEC_PER_MSEC), NSEC_PER_MSEC), INT_MAX);
	handle(regs);
	if (has_ms)
		*ms = own_ms;
	if (!clock || IS_ERR_VALUE(UPT_AX(regs)))
		return;
	if (number == __NR_clock_gettime)
		UPT_AX(regs) = reread(clock, UPT_SYSCALL_ARG1(regs), UPT_SYSCALL_ARG2(regs), 1);
	else if (number == __NR_gettimeofday)
		UPT_AX(regs) = reread(clock, CLOCK_REALTIME, UPT_SYSCALL_ARG1(regs), NSEC_PER_USEC);
	else if (number == __NR_time)
		UPT_AX(regs) = reread(clock, CLOCK_REALTIME, UPT_SYSCALL_ARG1(regs), 0);
}

/* Sets the clock of a process and its namespace. Returns how often it was used since the last request. */
static long set_clock(struct file *file, unsigned int command, unsigned long argument)
{
	struct request asked;
	struct task_struct *task;
	struct wrong_clock *clock;
	u64 now = seeded_now(), readings;

	if (command != SET_CLOCK)
		return -ENOTTY;
	if (copy_from_user(&asked, (void __user *)argument, sizeof(asked)))
		return -EFAULT;
	task = find_task_by_vpid(asked.pid); /* this kernel has one processor, and no preemption */
	if (!task || !task->nsproxy)
		return -ESRCH;
	if (task->nsproxy->uts_ns == &init_uts_ns || !ns_capable(task->nsproxy->uts_ns->user_ns, CAP_SYS_ADMIN))
		return -EPERM;
	clock = clock_of(task);
	if (!clock) {
		if (count == ARRAY_SIZE(clocks))
			return -ENOSPC;
		get_uts_ns(task->nsproxy->uts_ns);
		clock = &clocks[count++];
		*clock = (struct wrong_clock){ task->nsproxy->uts_ns, now, ONE };
	}
	readings = clock->readings;
	clock->readings = 0;
	if (asked.rate) {
		*clock = (struct wrong_clock){ clock->owner, now, asked.rate, asked.inverse, 0, lead(clock, now) };
		clock->offset = asked.ahead_ns - clock->lead;
	}
	return readings;
}

static const struct file_operations operations = { .unlocked_ioctl = set_clock };
static struct miscdevice device = { .minor = 241, .name = "clocks", .fops = &operations, .mode = 0666 };
builtin_misc_device(device);
