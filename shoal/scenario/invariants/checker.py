"""The old names of invariant.py, until all callers use the new ones."""

from shoal.scenario.invariants.invariant import ConvergenceInvariant, Invariant, Operation

__all__ = ["AgreementChecker", "Checker", "Operation"]
Checker = Invariant
AgreementChecker = ConvergenceInvariant
