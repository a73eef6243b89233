"""Tells from the hosts' log events which gaps of the grader a submission has really met.

A failure that a gap may have caused is undecided, and needs the teacher. If every possible gap counted,
hardly any wrong answer would be graded. So only those count that the hosts have seen the submission meet.
"""

from collections.abc import Collection, Iterator, Mapping

from shoal.course.checks.cluster_checks import describe_missing_image
from shoal.node.errors import InvalidParameter
from shoal.node.model.gaps import Gap
from shoal.node.model.reference import ImageReference, parse_image_reference
from shoal.node.runtime import catalogue

NAMES_MAX = 1000
"""How many names of each kind are kept."""
REMEDY = 'the teacher can add it to "{}" in lab.yaml'
NOT_FETCHED = "the lab lists it, but it was neither in a local engine nor could it be pulled"


class GapRecord:
    """Collects the facts. ``listed`` are the lab's `images`, and ``originals`` those that the guest has.

    A lab of docker commands is written for the built-in images under their plain names. So a container of an
    imitation counts only if its name has a version, or if the lab has asked for the original.
    """

    def __init__(self, originals: Collection[str], listed: Collection[str]) -> None:
        self._listed = {str(parse_image_reference(name)) for name in listed}
        self._accepts_own_python = not listed or f"python:{catalogue.TAG}" in self._listed
        self._originals = {str(parse_image_reference(name)) for name in originals}
        self._missing_images: dict[str, None] = {}
        self._build_tags: dict[str, None] = {}
        self._built_in_bases: dict[str, None] = {}
        self._missed_names: dict[str, None] = {}
        self._images_of_containers: dict[str, str] = {}
        """The imitations that containers run, by the containers' short ids."""
        self._has_unsupported_build = False
        self.counts_lookups = True
        """Whether the names that containers look up are the submission's, and not those of a check."""
        self.last_build = ""
        """The outcome of the latest build (node/builder/account.py)."""

    def record_event(self, fields: Mapping[str, object]) -> None:
        """Take note of one record of a host's log."""
        match fields["event"]:
            case "image.missing":
                _remember(self._missing_images, str(fields["image"]))
            case "internet.missed" if self.counts_lookups:
                _remember(self._missed_names, str(fields["name"]))
            case "build.ended":
                self.last_build = str(fields["outcome"])
                self._has_unsupported_build |= self.last_build == "limitation"
                for tag in str(fields["tags"]).split():
                    _remember(self._build_tags, tag)
                # A mistake fails on the original image, too.
                if self.last_build != "mistake":
                    for base in str(fields["built_in_bases"]).split():
                        _remember(self._built_in_bases, base)
            case "container.create" if len(self._images_of_containers) < NAMES_MAX:
                name = _parsed(str(fields["image"]))
                is_specific = name and (name.digest_or_tag != "latest" or str(name) in self._listed)
                if name and is_specific and self._is_imitated(name):
                    self._images_of_containers[str(fields["id"])] = str(name)

    def find(self, dead_containers: Collection[str], missed_packages: Collection[str]) -> Iterator[Gap]:
        """Yield each gap. ``dead_containers`` are the ids of those that had an error."""
        # The name of an image that the answer builds is no request to a registry, even if the build fails.
        missing = [name for name in self._missing_images if name not in self._build_tags]
        for name in missing:
            yield Gap("lacking", describe_missing_image(name), REMEDY.format("images"))
        if self._has_unsupported_build and not missing:
            yield Gap("lacking", "a build needs BuildKit or a download, which the grader lacks")
        for name in dict.fromkeys(self._imitations(dead_containers)):
            remedy = NOT_FETCHED if str(_parsed(name)) in self._listed else REMEDY.format("images")
            yield Gap("lacking", f"the grader has only an imitation of the image {name}", remedy)
        for name in missed_packages:
            what = f"the grader has no fitting version of the package {name}"
            yield Gap("lacking", what, REMEDY.format("packages"))
        for name in list(self._missed_names)[:1]:  # the others are mostly its variants and mirrors
            yield Gap("lacking", f"the grader has no internet, and a container has asked for {name}")

    @property
    def has_used_built_in_python(self) -> bool:
        """Whether an image is built on the grader's own Python."""
        names = filter(None, map(_parsed, self._built_in_bases))
        return any(name.repository_name == "python" for name in names)

    def _imitations(self, dead_containers: Collection[str]) -> Iterator[str]:
        """Yield the imitations that have run the student's own code, or under which a container has died."""
        for base in self._built_in_bases:
            if (name := _parsed(base)) and self._is_imitated(name):
                yield base
        for short_id, image in self._images_of_containers.items():
            has_died = any(container.startswith(short_id) for container in dead_containers)
            if has_died or image in self._listed or parse_image_reference(image).repository_name == "python":
                yield image

    def _is_imitated(self, name: ImageReference) -> bool:
        image = catalogue.find_built_in_image(name.repository_name)
        is_own = str(name) in self._originals or str(name) in self._build_tags
        if image is None or is_own or catalogue.can_only_name_built_in_image(name):
            return False
        return not (image.name == "python" and name.digest_or_tag == "latest" and self._accepts_own_python)


def _parsed(name: str) -> ImageReference | None:
    try:
        return parse_image_reference(name)
    except InvalidParameter:
        return None  # the log has cut it


def _remember(names: dict[str, None], name: str) -> None:
    if len(names) < NAMES_MAX:
        names[name] = None
