// SPDX-License-Identifier: GPL-2.0
/*
 * Makes page faults rarer. Each costs a signal, two switches between processes of the host, and an mmap there, which
 * is as much as copying a dozen pages. So a fault also brings the pages that will probably be used next.
 *
 * All of this depends only on the guest's own state, so it is a part of the run, unlike the work of mappings.c.
 */
#include <linux/mm.h>
#include <kern_util.h>
#include "seeded.h"

#define WRITE_PAGES 16 /* the aligned block that a write may bring */
#define READ_PAGES 128 /* the same for a read of a file */
#define RUN_ORDER 5    /* programs and files get their pages from runs of 2^RUN_ORDER neighbours */
#define SCATTERED_PAGES_MAX (64 << 20 >> PAGE_SHIFT)

/* Returns the number of free pages that lie in holes smaller than a run. */
static ulong scattered_pages(void)
{
	struct zone *zone = &NODE_DATA(0)->node_zones[ZONE_NORMAL];
	ulong pages = 0;

	for (int order = 0; order < RUN_ORDER; order++)
		pages += zone->free_area[order].nr_free << order;
	return pages;
}

/*
 * Hands out neighbouring pages, which the host maps with one call. Linux would hand out those that were freed last.
 * The host never gets a page back, so the holes between runs are used, too, once they add up.
 */
typedef struct folio *folio_pointer; /* ../kernel/build.py finds wrappers whose type is one word */
folio_pointer __real___folio_alloc_noprof(gfp_t flags, uint order, int node, nodemask_t *nodes);
folio_pointer __wrap___folio_alloc_noprof(gfp_t flags, uint order, int node, nodemask_t *nodes)
{
	static struct page *next, *end;

	if (order || !(flags & __GFP_MOVABLE) || !in_task())
		return __real___folio_alloc_noprof(flags, order, node, nodes);
	if (next == end && scattered_pages() < SCATTERED_PAGES_MAX) {
		next = end = alloc_pages(__GFP_MOVABLE | __GFP_NOWARN | __GFP_NOMEMALLOC, RUN_ORDER); /* never sleeps */
		if (next) {
			split_page(next, RUN_ORDER);
			end += 1 << RUN_ORDER;
		}
	}
	if (next == end)
		return __real___folio_alloc_noprof(flags, order, node, nodes);
	if (flags & __GFP_ZERO)
		clear_page(page_address(next));
	return page_folio(next++);
}

static bool is_written(ulong address)
{
	pte_t *entry = seeded_entry_of(current->mm, address);

	return entry && seeded_permits(*entry, true);
}

/* Returns whether a page near this one was written, too. One write alone says little about its neighbours. */
static bool has_written_neighbour(ulong address)
{
	ulong block = round_down(address, WRITE_PAGES * PAGE_SIZE);

	for (int i = -1; i <= WRITE_PAGES; i++) {
		if (block + i * PAGE_SIZE != address && is_written(block + i * PAGE_SIZE))
			return true;
	}
	return false;
}

/*
 * Returns whether a page of a private area may be copied before it is written. The copy of a file's page would miss
 * later changes of that file. That does not matter for the data of a program or library, which follow its code.
 */
static bool may_copy_early(struct vm_area_struct *area)
{
	if (vma_is_anonymous(area))
		return true;
	if (!area->vm_file || area->vm_flags & VM_MAYSHARE)
		return false;
	struct vm_area_struct *before = area;

	while (before && before->vm_file == area->vm_file && !(before->vm_flags & VM_EXEC))
		before = vma_lookup(area->vm_mm, before->vm_start - 1);
	return before && before != area && before->vm_file == area->vm_file;
}

/* Makes the block around a write writable. Going upwards keeps its pages in the order of their run. */
static void write_around(ulong address)
{
	ulong start = round_down(address, WRITE_PAGES * PAGE_SIZE), end = 0;
	int code;

	mmap_read_lock(current->mm);
	struct vm_area_struct *area = vma_lookup(current->mm, address);

	if (area && may_copy_early(area) && (area->vm_file || has_written_neighbour(address))) {
		end = min(area->vm_end, start + WRITE_PAGES * PAGE_SIZE);
		start = max(area->vm_start, start);
	}
	mmap_read_unlock(current->mm);
	for (; start < end; start += PAGE_SIZE) {
		if (!is_written(start) && handle_page_fault(start, 0, true, true, &code))
			return;
	}
}

/* Maps the pages of a file that are in the cache already, as Linux does for a smaller block. It reads nothing. */
static void read_around(ulong address)
{
	ulong block = round_down(address, READ_PAGES * PAGE_SIZE);

	mmap_read_lock(current->mm);
	struct vm_area_struct *area = vma_lookup(current->mm, address);
	bool is_file = area && area->vm_flags & VM_READ && area->vm_ops && area->vm_ops->map_pages;

	if (is_file && seeded_entry_of(current->mm, address)) {
		ulong start = max(area->vm_start, block), end = min(area->vm_end, block + READ_PAGES * PAGE_SIZE);
		pgoff_t first = area->vm_pgoff + (start - area->vm_start) / PAGE_SIZE;
		struct vm_fault fault = { .vma = area, .address = address, .pmd = pmd_off(current->mm, address) };

		rcu_read_lock();
		area->vm_ops->map_pages(&fault, first, first + (end - start) / PAGE_SIZE - 1);
		rcu_read_unlock();
	}
	mmap_read_unlock(current->mm);
}

/* Call it before Linux handles the fault, which then finds its page, or reports the error. */
void seeded_fault_around(struct faultinfo *fault)
{
	if (fault->trap_no != PAGE_FAULT)
		return;
	if (FAULT_WRITE(*fault))
		write_around(FAULT_ADDRESS(*fault) & PAGE_MASK);
	else
		read_around(FAULT_ADDRESS(*fault) & PAGE_MASK);
}
