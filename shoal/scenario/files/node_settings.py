"""Applies the user's restrictions to the `settings` of a scenario or lab, and names their side effects."""

import json
import os
import re
import sys
from collections.abc import Mapping
from dataclasses import dataclass

from shoal.node.config import ENVIRONMENT_PREFIX, machine_effect_of
from shoal.node.errors import InvalidParameter
from shoal.node.model.reference import is_loopback
from shoal.node.settings import convert_to_setting_type

INTERNET = "SHOAL_NODE_INTERNET"
MIRROR = "SHOAL_NODE_REGISTRY_MIRROR"
_URL_HOST = re.compile(r"https?://(?:[\w.:%~-]*@)?([\w.-]+)(?::\d+)?(?:/|\Z)", re.ASCII)
_URL_CREDENTIALS = re.compile(r"(?<=//)[^/]*@")


@dataclass(frozen=True, slots=True)
class SettingNotice:
    """A setting that acts outside the emulation, or that the user's environment overrules."""

    name: str
    value: str
    effect: str
    is_overruled: bool = False

    def __str__(self) -> str:
        # JSON escapes the control characters with which a value could erase this line from a terminal.
        return f"the setting {self.name}: {json.dumps(self.value)} {self.effect}"


def has_internet() -> bool:
    """Return whether the environment variable SHOAL_NODE_INTERNET allows access to the internet.

    Raises InvalidParameter if its value is not a boolean.
    """
    text = os.environ.get(INTERNET) or "true"
    try:
        return bool(convert_to_setting_type(text, bool))
    except ValueError:
        raise InvalidParameter(f'{INTERNET} must be true or false, not "{text}"') from None


def permitted_settings(settings: Mapping[str, str]) -> dict[str, str]:
    """Return the settings without those that SHOAL_NODE_INTERNET=false overrules. Raises InvalidParameter."""
    return {
        name: value for name, value in settings.items() if not _opens_internet(name, value) or has_internet()
    }


def _opens_internet(name: str, value: str) -> bool:
    try:
        if name == "internet":
            return bool(convert_to_setting_type(value, bool))
        if name == "registry_mirror":  # a node asks its mirror even if it has no internet
            url = convert_to_setting_type(value, str)
            host = _URL_HOST.match(url)
            return url not in ("", os.environ.get(MIRROR)) and not (host and is_loopback(host[1]))
    except ValueError:
        pass  # the node's configuration refuses the value
    return False


def setting_notices(settings: Mapping[str, str]) -> list[SettingNotice]:
    """Return a notice for each setting that is overruled, or that acts outside the emulation."""
    permitted, notices = permitted_settings(settings), []
    for name, value in settings.items():
        shown = _URL_CREDENTIALS.sub("", value) if name == "registry_mirror" else value
        if name not in permitted:
            variable = f"{ENVIRONMENT_PREFIX}{name.upper()}"
            reason = f"is ignored, because {INTERNET} is false: to use this value, put it in {variable}"
            notices.append(SettingNotice(name, shown, reason, is_overruled=True))
        elif effect := machine_effect_of(name):
            notices.append(SettingNotice(name, shown, effect.value))
    return notices


def local_settings(settings: Mapping[str, str]) -> list[SettingNotice]:
    """Return the notices of the settings that would act on this machine, and so need --allow-local."""
    return [notice for notice in setting_notices(settings) if not notice.is_overruled]


def announce_settings(source: str, settings: Mapping[str, str]) -> None:
    """Print the notices for the settings of ``source``, such as a file, to stderr."""
    for notice in setting_notices(settings):
        sys.stderr.write(f"{source}: {notice}\n")
