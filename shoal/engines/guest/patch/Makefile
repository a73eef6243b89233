# SPDX-License-Identifier: GPL-2.0
obj-y := clock_page.o clocks.o faults.o host.o mappings.o missing.o processor.o schedule.o snapshot.o stub.o
ccflags-y := -Wno-missing-prototypes -Wno-missing-declarations
ccflags-y += $(shell grep -q userspace_pid $(srctree)/arch/um/os-Linux/skas/process.c && echo -DCACHES_STUB_PID)
