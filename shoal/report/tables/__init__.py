"""The measurements of runs as tidy tables: runs.csv, seconds.csv, requests.csv and faults.csv.

tables = TableFolder(folder, grid.values)
tables.append(tables_of(result, Label(point, repeat, seed)))
"""

from shoal.report.tables.files import FILES, TableFolder
from shoal.report.tables.rows import Cell, Label, Row, RunTables, tables_of

__all__ = ["FILES", "Cell", "Label", "Row", "RunTables", "TableFolder", "tables_of"]
