// SPDX-License-Identifier: GPL-2.0
/* Takes the place of arch/x86/um/vdso/um_vdso.c. It runs in the guest's programs. */
#include <asm/unistd.h>
#include "../../../um/kernel/seeded/clock_page.h"

static __always_inline long ask_kernel(long number, long first, long second)
{
	asm volatile("syscall" : "+a"(number) : "D"(first), "S"(second) : "rcx", "r11", "memory");
	return number;
}

/* Returns the time in ns, or 0 if only the kernel knows it. Clock 0 is the time of day, and 1 is monotonic. */
static __always_inline long long read_page(unsigned int clock)
{
	volatile struct clock_page *page;
	unsigned long here;

	asm("lea 0(%%rip), %0" : "=r"(here));
	page = (void *)((here & ~4095UL) - 4096);
	if (clock > 1 || page->readings >= READINGS_MAX)
		return 0;
	return page->monotonic + page->readings++ * READING_NS + (clock ? 0 : page->day);
}

static __always_inline int split(long long ns, long long *to, int unit)
{
	to[0] = ns / 1000000000;
	to[1] = ns % 1000000000 / unit;
	return 0;
}

int __vdso_clock_gettime(int clock, long long *to);
int __vdso_clock_gettime(int clock, long long *to)
{
	long long ns = read_page(clock);

	return ns ? split(ns, to, 1) : ask_kernel(__NR_clock_gettime, clock, (long)to);
}

int __vdso_gettimeofday(long long *to, void *zone);
int __vdso_gettimeofday(long long *to, void *zone)
{
	long long ns = to && !zone ? read_page(0) : 0;

	return ns ? split(ns, to, 1000) : ask_kernel(__NR_gettimeofday, (long)to, (long)zone);
}

long __vdso_time(long *to);
long __vdso_time(long *to)
{
	long long ns = to ? 0 : read_page(0);

	return ns ? ns / 1000000000 : ask_kernel(__NR_time, (long)to, 0);
}
