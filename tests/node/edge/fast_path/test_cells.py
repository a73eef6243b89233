"""A node's cells are used again, so that hours of faults need no more memory than minutes."""

import os

import pytest

from shoal.node.chaos.kernel_effects import KernelCounts
from shoal.node.datapath.counters import Counters
from shoal.node.edge.fast_path.delays import cells


class Account:
    def __init__(self):
        self.hits, self.place = 0, None

    def add(self, counts: KernelCounts):
        self.hits += counts.hits

    def share_queue(self, queues, place):
        self.place = place

    def take_queue_back(self):
        self.place = None


@pytest.fixture
def numbers():
    fd = cells.create_cells()
    yield cells.map_cells(fd)
    os.close(fd)


def test_each_fault_of_a_long_run_gets_its_own_counts_from_few_cells(numbers):
    table = cells.CellTable(numbers, Counters())
    lasting, passing, used = Account(), [Account() for _ in range(500)], set()
    for number, account in enumerate(passing):
        table.begin_statement(number * 10.0)
        for one in (account, lasting):
            used.add(cell := table.cell_of(one))
            cells.cell_at(numbers, cell)[cells.Field.PASSED] += 3
        numbers[cells.CHANGES] += 1
        table.pass_counts_on()
    assert {account.hits for account in passing} == {3}
    assert lasting.hits == 1500
    assert len(used) <= cells.REUSED_AFTER_S / 10 + 2
    places = [one.place for one in (*passing, lasting) if one.place is not None]
    assert len(places) == len(set(places)) == len(used)


def test_a_fault_that_has_just_ended_keeps_its_cell_however_long_it_lasted(numbers):
    table, ended = cells.CellTable(numbers, Counters()), Account()
    table.begin_statement(0.0)
    cell = table.cell_of(ended)
    table.begin_statement(10 * cells.REUSED_AFTER_S)
    assert table.cell_of(Account()) != cell
