/* SPDX-License-Identifier: GPL-2.0 */
/*
 * Makes user-mode Linux with time-travel=inf-cpu a function of a seed.
 *
 * The linker sends each call of a function F to __wrap_F (ld --wrap), so it needs no change in the kernel's files.
 * The structures are those of ../machine.py, ../inside/device.py and node/edge/keeper/clocks.py.
 */
#include <linux/capability.h>
#include <linux/fs.h>
#include <linux/miscdevice.h>
#include <linux/module.h>
#include <linux/sched.h>
#include <linux/timekeeping.h>
#include <linux/uaccess.h>
#include <asm/unistd.h>
#include <os.h>

long syscall(long number, ...); /* of the host's C library */

#define PAGE_FAULT 14 /* the number of the trap */

enum { FROM_HOST = 3, TO_HOST, FIRST_ARCHIVE }; /* the host's file descriptors */

/* The first bytes from the host. They are no boot arguments, which programs could read. */
extern struct seeded_plan {
	u64 seed;
	u64 archives;     /* how many cpio archives make the root file system */
	u64 step_ns;      /* the mean virtual time that a system call takes */
	u64 stall_us;     /* how long a thread of a container may sleep before a call; 0: never */
	u64 stop_ns;      /* when WAIT_FOR_STOP returns, from its origin */
	u64 mappings_max; /* the host's vm.max_map_count */
} seeded_plan;

extern struct seeded_status {
	u64 fingerprint, calls, faults;
	u64 forced, first_forced_ns; /* how often a thread was preempted by force, and when first */
	char first_forced[TASK_COMM_LEN], its_host[72];
} seeded_status;

#define MISSING_MAX 256
extern struct seeded_missing {
	u32 process, calls_left; /* who has asked last, and for how many more calls its end counts as the effect */
	u64 error, fatal_ns;     /* when a container or an exec has ended because of it, or 0 */
	char program[TASK_COMM_LEN], what[96];
} seeded_missing[MISSING_MAX];

bool seeded_in_container(void);
void seeded_note_exit(struct uml_pt_regs *regs, int number);
void seeded_note_error(struct uml_pt_regs *regs, int number);
void seeded_flush_mappings(void);
bool seeded_map_again(struct faultinfo *fault);
pte_t *seeded_entry_of(struct mm_struct *mm, ulong address);
bool seeded_permits(pte_t entry, bool is_write);
void seeded_fault_around(struct faultinfo *fault);
bool seeded_has_no_mappings(struct mm_id *id);
void seeded_skip_descriptor(struct mm_id *id);
void seeded_receive(void *bytes, long size);
void seeded_branch(void);
void seeded_end_branch(void);
void seeded_reseed(u64 seed, u64 stall_us);
int seeded_watch_for_spins(void);
void seeded_hide_entry(void);
u64 seeded_now(void);
void seeded_check_stop(u64 now);
void seeded_open_page(void);
void seeded_close_page(void);
bool seeded_has_wrong_clock(void);
s64 seeded_lead(u64 now);
void seeded_clock_call(struct uml_pt_regs *regs, int number, void (*handle)(struct uml_pt_regs *));
