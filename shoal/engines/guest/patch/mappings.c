// SPDX-License-Identifier: GPL-2.0
/*
 * Lets a process have more scattered pages than the host's vm.max_map_count.
 *
 * Each address space of the guest is a process of the host, which has one mapping for each run of pages that are
 * neighbours in the guest's physical memory. Those mappings are only a cache of the page tables, as a TLB is. When the
 * host refuses one more, all are dropped, and each comes back at its next use.
 *
 * The guest must notice none of this, or a setting of the host would change a run. So the fault that brings a mapping
 * back takes no virtual time, and is not counted anywhere.
 */
#include <linux/mm.h>
#include <linux/mman.h>
#include <as-layout.h>
#include <kern_util.h>
#include "seeded.h"

#define BLOCK_PAGES 64   /* how many pages one fault maps, in the hope that they are used next */
#define OWN_MAPPINGS 100 /* more than the host's process needs for itself */
#define NOTICE "a process has reached vm.max_map_count\n" /* for ../machine.py */

/* How many pages were ever mapped, by the host's pid: an upper bound of the mappings, also if two pids share a slot. */
static u64 pages_mapped[4096];

int __real_map(struct mm_id *id, ulong address, ulong size, int protection, int fd, u64 offset);
int __wrap_map(struct mm_id *id, ulong address, ulong size, int protection, int fd, u64 offset)
{
	if (seeded_has_no_mappings(id)) /* the child of a fork uses few of its pages, and they come at their first use */
		return 0;
	pages_mapped[id->pid % ARRAY_SIZE(pages_mapped)] += size / PAGE_SIZE;
	if (protection == PROT_EXEC) /* nothing swaps, so a read need not fault to set the accessed bit */
		protection |= PROT_READ;
	int error = __real_map(id, address, size, protection, fd, offset);

	seeded_skip_descriptor(id);
	return error;
}

static bool has_room(struct mm_id *id)
{
	return pages_mapped[id->pid % ARRAY_SIZE(pages_mapped)] + OWN_MAPPINGS < seeded_plan.mappings_max;
}

/* Applies the queued mappings now if the host might refuse them. Otherwise they go with the return to user space. */
void seeded_flush_mappings(void)
{
	struct mm_id *id = &current->mm->context.id;
	int error;

	if (has_room(id))
		return;
	error = syscall_stub_flush(id);
	if (error == -ENOMEM) {
		os_write_file(2, NOTICE, strlen(NOTICE));
		unmap(id, 0, STUB_START);
		error = syscall_stub_flush(id);
	}
	if (error)
		panic("the host cannot map a page of %s: error %d", current->comm, -error);
}

pte_t *seeded_entry_of(struct mm_struct *mm, ulong address)
{
	pgd_t *pgd = pgd_offset(mm, address);

	if (address >= TASK_SIZE || !pgd_present(*pgd))
		return NULL;
	p4d_t *p4d = p4d_offset(pgd, address);

	if (!p4d_present(*p4d))
		return NULL;
	pud_t *pud = pud_offset(p4d, address);

	if (!pud_present(*pud))
		return NULL;
	pmd_t *pmd = pmd_offset(pud, address);

	return pmd_present(*pmd) ? pte_offset_kernel(pmd, address) : NULL;
}

/* The rule of arch/um/kernel/tlb.c, which emulates the accessed and dirty bits by faults, and of __wrap_map. */
bool seeded_permits(pte_t entry, bool is_write)
{
	if (!pte_present(entry) || !pte_read(entry))
		return false;
	return !is_write || (pte_write(entry) && pte_dirty(entry) && pte_young(entry));
}

/* Returns whether a fault was only for a dropped mapping. If so, queues it and its neighbours, within one page table. */
bool seeded_map_again(struct faultinfo *fault)
{
	ulong address = FAULT_ADDRESS(*fault);
	pte_t *entry = fault->trap_no == PAGE_FAULT ? seeded_entry_of(current->mm, address) : NULL;

	if (!entry || !seeded_permits(*entry, FAULT_WRITE(*fault)))
		return false;
	ulong first = pte_index(address), last = first, base = address & PMD_MASK;
	pte_t *table = entry - first;

	while (first > 0 && pte_val(table[first - 1]) + PAGE_SIZE == pte_val(table[first]))
		first--;
	while (last < PTRS_PER_PTE - 1 && pte_val(table[last]) + PAGE_SIZE == pte_val(table[last + 1]))
		last++;
	if (has_room(&current->mm->context.id)) { /* a new stub, as after a fork or a snapshot */
		first = round_down(pte_index(address), BLOCK_PAGES);
		last = first + BLOCK_PAGES - 1;
	}
	for (ulong i = first; i <= last; i++) {
		if (pte_present(table[i]))
			set_pte_at(current->mm, base + i * PAGE_SIZE, &table[i], table[i]);
	}
	return true;
}

/* The kernel would send SIGSEGV, for example after the host's OOM killer, and the program would get the blame. */
void __wrap_fatal_sigsegv(void)
{
	panic("the host has ended the process of %s, or cannot run it", current->comm);
}
