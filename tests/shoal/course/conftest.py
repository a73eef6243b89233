"""The guest kernel, for the tests that grade with real programs."""

import pytest

from shoal.guest.kernel.build import find_or_build_kernel
from shoal.guest.progress import Progress


@pytest.fixture
def guest_kernel(crun: object) -> None:
    find_or_build_kernel(Progress(), downloads=True)
