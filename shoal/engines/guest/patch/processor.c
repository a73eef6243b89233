// SPDX-License-Identifier: GPL-2.0
/* Answers the instructions that would show a program the host: rdtsc, rdtscp and cpuid. */
#include <linux/elf.h>
#include <linux/prctl.h>
#include <linux/ptrace.h>
#include <linux/seq_file.h>
#include <linux/uio.h>
#include <linux/version.h>
#include "seeded.h"

#define ARCH_SET_CPUID 0x1012
#define GENERAL_PROTECTION 13

/* Only some processors can trap cpuid. An exec ends the trap, so newer kernels set it in their stub, too. */
static void trap_cpuid(bool traps)
{
	syscall(__NR_arch_prctl, ARCH_SET_CPUID, !traps);
}

/* Every process of the guest inherits the traps from the kernel's process. */
static int __init set_traps(void)
{
	if (syscall(__NR_prctl, PR_SET_TSC, PR_TSC_SIGSEGV))
		panic("the host cannot trap rdtsc");
	trap_cpuid(true);
	return 0;
}
late_initcall(set_traps);

/* Shows one core, with the features of x86-64-v3, AES and SHA at most, and no random numbers. */
static void ask_processor(u32 leaf, u32 part, u32 r[4])
{
	trap_cpuid(false);
	asm volatile("cpuid" : "=a"(r[0]), "=b"(r[1]), "=c"(r[2]), "=d"(r[3]) : "a"(leaf), "c"(part) : "memory");
	trap_cpuid(true);
	switch (leaf) {
	case 1:
		r[1] = (r[1] & 0xffff) | 1 << 16;
		r[2] &= 0x3ed83203; /* SSE3 to SSE4.2, PCLMUL, FMA, CX16, MOVBE, POPCNT, AES, XSAVE, AVX, F16C */
		r[3] &= ~(1 << 28); /* HTT */
		break;
	case 7:
		r[1] &= part ? 0 : 0x20080329; /* FSGSBASE, BMI1, AVX2, BMI2, ERMS, ADX, SHA */
		r[0] = r[2] = r[3] = 0;
		break;
	case 0xb: case 0x1f: case 0x80000026: /* the topology, with the number of this core */
		r[1] = r[2] >> 8 & 0xff ? 1 : 0;
		r[0] = r[3] = 0;
		break;
	case 0x1a: case 0x8000001e:
		r[0] = r[1] = r[2] = r[3] = 0;
	}
}

/* Each program asks the same questions when it starts, and a hypervisor makes them slow. */
static const u32 *cpuid(u32 leaf, u32 part)
{
	static struct { u32 is_known, leaf, part, r[4]; } answers[251];
	typeof(&answers[0]) answer = &answers[(leaf * 31 + part) % ARRAY_SIZE(answers)];

	if (!answer->is_known || answer->leaf != leaf || answer->part != part) {
		*answer = (typeof(*answer)){ true, leaf, part };
		ask_processor(leaf, part, answer->r);
	}
	return answer->r;
}

static bool emulate(struct uml_pt_regs *regs)
{
	u8 code[3] = {};
	int size = sizeof(code) - copy_from_user(code, (void __user *)UPT_IP(regs), sizeof(code));
	bool is_rdtscp = size == 3 && !memcmp(code, "\x0f\x01\xf9", 3);

	if (is_rdtscp || !memcmp(code, "\x0f\x31", 2)) {
		u64 now = ktime_get_ns(); /* advances the clock, so that a loop around it ends */

		now += seeded_lead(now);
		UPT_AX(regs) = (u32)now;
		UPT_DX(regs) = now >> 32;
		if (is_rdtscp)
			UPT_CX(regs) = 0;
	} else if (!memcmp(code, "\x0f\xa2", 2)) {
		const u32 *r = cpuid(UPT_AX(regs), UPT_CX(regs));

		UPT_AX(regs) = r[0];
		UPT_BX(regs) = r[1];
		UPT_CX(regs) = r[2];
		UPT_DX(regs) = r[3];
	} else {
		return false;
	}
	UPT_IP(regs) += is_rdtscp ? 3 : 2;
	return true;
}

/* Older kernels have no fourth argument, and ignore it. */
void __real_segv_handler(int signal, void *info, struct uml_pt_regs *regs, void *context);
void __wrap_segv_handler(int signal, void *info, struct uml_pt_regs *regs, void *context)
{
	if (UPT_IS_USER(regs) && seeded_map_again(UPT_FAULTINFO(regs))) {
		seeded_hide_entry();
		return;
	}
	if (UPT_IS_USER(regs))
		seeded_close_page();
	if (UPT_IS_USER(regs) && UPT_FAULTINFO(regs)->trap_no == GENERAL_PROTECTION && emulate(regs))
		return;
	seeded_status.faults++;
	if (UPT_IS_USER(regs))
		seeded_fault_around(UPT_FAULTINFO(regs));
	__real_segv_handler(signal, info, regs, context);
}

/*
 * The host takes only a whole XSAVE area. Linux 6.12 keeps too few bytes for a processor with AMX,
 * whose registers come last. No program here uses them, so zeros stand in for them.
 */
int __real_put_fp_registers(int process, ulong *registers);
int __wrap_put_fp_registers(int process, ulong *registers)
{
	int error = __real_put_fp_registers(process, registers);
#if LINUX_VERSION_CODE < KERNEL_VERSION(6, 13, 0)
	static char whole[16384];
	struct kvec area = { whole, sizeof(whole) };

	if (error == -EFAULT) {
		memcpy(whole, registers, sizeof_field(struct uml_pt_regs, fp));
		if (!syscall(__NR_ptrace, PTRACE_SETREGSET, process, NT_X86_XSTATE, &area))
			return 0;
	}
#endif
	return error;
}

typedef struct seq_operations seq_operations;
extern const seq_operations __real_cpuinfo_op;
seq_operations __wrap_cpuinfo_op;

/* Adds the rate of rdtsc, and the empty line without which ps of procps 4.0.2 fails. */
static int show_processor(struct seq_file *file, void *processor)
{
	int error = __real_cpuinfo_op.show(file, processor);

	while (!seq_has_overflowed(file) && file->count && file->buf[file->count - 1] == '\n')
		file->count--;
	seq_puts(file, "\ncpu MHz\t\t: 1000.000\n\n");
	return error;
}

static int __init complete_cpuinfo(void)
{
	__wrap_cpuinfo_op = __real_cpuinfo_op;
	__wrap_cpuinfo_op.show = show_processor;
	return 0;
}
pure_initcall(complete_cpuinfo);

/* /proc/cpuinfo would name the host and its kernel. */
void __wrap_setup_hostinfo(char *text, int size)
{
	strscpy(text, "hidden", size);
}
