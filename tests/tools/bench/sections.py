"""The sections of docs/reference/benchmarks.md, in their order."""

from tests.tools.bench import (
    bench_branches,
    bench_disks,
    bench_grading,
    bench_judge,
    bench_launches,
    bench_links,
    bench_paths,
    bench_ports,
    bench_searches,
    bench_seeds,
    bench_start,
    bench_sweeps,
    bench_switchboard,
    bench_try,
    bench_workload,
)

SECTIONS = (
    bench_paths.REQUESTS,
    bench_paths.BULK,
    bench_ports.SECTION,
    bench_links.SECTION,
    bench_launches.SECTION,
    bench_switchboard.SECTION,
    bench_judge.SECTION,
    bench_seeds.SECTION,
    bench_branches.SECTION,
    bench_searches.SECTION,
    bench_start.SECTION,
    bench_sweeps.SECTION,
    bench_disks.SECTION,
    bench_workload.SECTION,
    bench_grading.SECTION,
    bench_try.SECTION,
)
