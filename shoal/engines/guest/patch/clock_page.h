/* SPDX-License-Identifier: GPL-2.0 */
/*
 * The page below the vDSO. Most calls of an idle program read a clock, and this page saves their way to the kernel.
 * All processes share it. Only one thread runs at a time, and the kernel fills the page anew for each.
 */
#define READINGS_MAX 32 /* then a reading goes to the kernel, so that a loop around the clock ends */
#define READING_NS 256  /* the virtual time that a reading takes */

struct clock_page {
	long long monotonic, day; /* the time at the first reading, and how far the time of day is ahead of it */
	unsigned int readings;
};
