"""Defines what the grader and its guest send each other for every kind of lab.

Requests are pickled. Replies never are, because a submission may have taken over the guest.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

from shoal.engines.guest.messages import Image, MissingKernelFeature
from shoal.judge.verdict import Verdict
from shoal.node.model.gaps import Gap
from shoal.scenario.schema.model import Scenario

LAB_FOLDER = Path("/lab")
WHEELS = Path("/shoal/wheels")
TESTS_PYTHON = Path("/shoal/tests")
"""The virtual environment of the teacher's tests."""


@dataclass(frozen=True, slots=True)
class GuestSetup:
    """What a guest needs to start a lab's hosts, and to lay out the files of the lab and the submission."""

    cluster: Scenario
    images: tuple[Image, ...]
    lab_files: Mapping[str, bytes]
    folder: str
    """The name of the student's folder."""
    files: Mapping[str, bytes]
    listed_images: tuple[str, ...]
    """The lab's key `images`."""
    python: str
    """The interpreter of the built-in image python."""


@dataclass(frozen=True, slots=True)
class MetGaps:
    """What a submission has asked for, and the guest lacks."""

    certain: tuple[Gap, ...] = ()
    kernel_features: tuple[MissingKernelFeature, ...] = ()
    """Only the machine outside can tell whether a real kernel would have had them."""


@dataclass(frozen=True, slots=True)
class Checked:
    """The reply to a condition."""

    verdict: Verdict
    gaps: MetGaps
    look: str = ""
    why: str = ""
    log: tuple[str, ...] = ()
    """The last lines of the containers, for a replay."""
