"""Deliberate defects by name. They test the invariants: exploring seeds must find every one of them.

No product code knows of this; what a defect changes is swapped from outside (planting.py).
"""

import tests.tools.defects.control
import tests.tools.defects.services
import tests.tools.defects.traffic  # noqa: F401 - they fill the table
from tests.tools.defects.planting import DEFECTS, Defect

__all__ = ["DEFECTS", "Defect"]
