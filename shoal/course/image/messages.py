"""Defines the requests to the guest of a Dockerfile, and its replies."""

from dataclasses import dataclass

from shoal.course.guest.messages import GuestSetup, MetGaps
from shoal.course.image.verdicts_of_tests import TestCase
from shoal.course.lab import Condition, LabTests, SubmittedImage
from shoal.scenario.schema.model import Scenario


@dataclass(frozen=True, slots=True)
class BuildImages:
    """Asks for the lab's hosts, and the submission's images on each. Later requests start from that state."""

    setup: GuestSetup
    images: tuple[SubmittedImage, ...]


@dataclass(frozen=True, slots=True)
class Built:
    """The reply to BuildImages."""

    log: bytes
    failure: str = ""
    """How a build has failed, with the end of its log; "" if all images are built."""
    gaps: MetGaps = MetGaps()  # noqa: RUF009 - it is frozen
    troubles: tuple[str, ...] = ()
    """Failures of Shoal's own hosts."""
    is_mistake: bool = False
    """Whether the build fails before it can depend on an image or a package."""


@dataclass(frozen=True, slots=True)
class RunTests:
    """Asks for a run of the teacher's command."""

    tests: LabTests
    files: tuple[str, ...]
    """The lab's files that are copied into the submission's folder first."""
    secret: tuple[str, ...]
    """Those of ``files`` that no feedback may show."""
    count: int
    """How many tests give points."""
    is_guarded: bool = False
    """Whether the submitted programs are replaced by guarded copies."""
    start_delays_s: tuple[float, ...] = ()
    """How late the programs of new containers start, in turn."""


@dataclass(frozen=True, slots=True)
class TestsEnded:
    """The reply to RunTests."""

    output: bytes
    cases: tuple[TestCase, ...]
    """The reported tests, and a case for the whole command."""
    problem: str
    """Why tests may be missing."""
    opened_programs: tuple[str, ...]
    """The submitted programs that may have run with the permissions of the tests."""
    exposed_tests: tuple[str, ...]
    """The secret files that a container or a confined program has read, unasked by the tests."""
    containers: int
    """The most containers that have run side by side."""
    gaps: MetGaps
    troubles: tuple[str, ...]


@dataclass(frozen=True, slots=True)
class PlayCondition:
    """Asks for the containers of ``cluster``, and a condition on them. The reply is Checked."""

    cluster: Scenario
    condition: Condition
