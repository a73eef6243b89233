# SPDX-License-Identifier: GPL-2.0
obj-y := clock_page.o clocks.o host.o mappings.o missing.o processor.o schedule.o snapshot.o stub.o
ccflags-y := -Wno-missing-prototypes -Wno-missing-declarations
