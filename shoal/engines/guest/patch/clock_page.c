// SPDX-License-Identifier: GPL-2.0
/* The kernel's side of clock_page.h. */
#include <linux/binfmts.h>
#include <linux/delay.h>
#include <linux/mm.h>
#include "clock_page.h"
#include "seeded.h"

extern unsigned long um_vdso_addr;
static struct clock_page *page;
static bool is_open;

int __real_arch_setup_additional_pages(struct linux_binprm *program, int uses_interpreter);
int __wrap_arch_setup_additional_pages(struct linux_binprm *program, int uses_interpreter)
{
	static struct page *none[1];
	static const struct vm_special_mapping mapping = { .name = "[vvar]", .pages = none };
	unsigned long address = um_vdso_addr - PAGE_SIZE;
	struct vm_area_struct *area;
	int error;

	if (!page && !(page = (void *)get_zeroed_page(GFP_KERNEL)))
		return -ENOMEM;
	mmap_write_lock(current->mm);
	area = _install_special_mapping(current->mm, address, PAGE_SIZE,
		VM_READ | VM_WRITE | VM_SHARED | VM_MAYREAD | VM_MAYWRITE | VM_MAYSHARE | VM_MIXEDMAP, &mapping);
	error = IS_ERR(area) ? PTR_ERR(area) : vm_insert_page(area, address, virt_to_page(page));
	mmap_write_unlock(current->mm);
	return error ?: __real_arch_setup_additional_pages(program, uses_interpreter);
}

/* Before a thread runs. One with a wrong clock must always ask the kernel. */
void seeded_open_page(void)
{
	is_open = !seeded_has_wrong_clock();
	*page = (struct clock_page){ seeded_now(), ktime_mono_to_real(0), is_open ? 0 : READINGS_MAX };
}

/* After it has run: lets the time pass that its readings have taken, so that no clock goes back. */
void seeded_close_page(void)
{
	unsigned int readings = is_open ? min_t(unsigned int, page->readings, READINGS_MAX) : 0;

	is_open = false;
	if (readings)
		ndelay(readings * READING_NS);
}
