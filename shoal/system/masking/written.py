"""Finds the secrets that are written into a text, such as a command, a configuration file or a message."""

import os
import re

from shoal.system.masking.rules import is_secret_name
from shoal.system.masking.vocabulary import is_ordinary_phrase

HIDDEN = "<secret>"
LENGTH_MIN = 6
_KEY = (
    r"[\w.-]{0,40}(?:passw(?:or)?d|requirepass|masterauth|secret|token|(?<![a-z])pass"
    r"|passphrase|(?:api|access|secret|encryption|signing|master)[_.-]?key(?:_base)?)"
)
"""Matches only the keys that leave no doubt: in a file, `key` and `auth` mostly mean something else."""
_VALUE = r"""(?:"(?P<double>[^"\n]+)"|'(?P<single>[^'\n]+)'|(?P<bare>[^\s"'=-][^\s"',;&]*))"""
_ASSIGNMENTS = (
    re.compile(rf"""(?<![\w./@-])(?P<key>{_KEY})["']?[ \t]*[=:][ \t]*{_VALUE}""", re.IGNORECASE),
    re.compile(rf"(?<!\S)--(?P<key>{_KEY}) +{_VALUE}", re.IGNORECASE),
    re.compile(rf"^[ \t]*(?P<key>{_KEY})[ \t]+{_VALUE}[ \t\r]*$", re.IGNORECASE | re.MULTILINE),
    re.compile(rf"""\b(?P<key>password|identified by) +(?=["']){_VALUE}""", re.IGNORECASE),
    re.compile(rf"\b(?P<key>Bearer) +{_VALUE}"),
    re.compile(rf"\blogin +\S+ +(?P<key>password) +{_VALUE}"),  # as in .netrc
    re.compile(rf"\b(?P<key>mysql\w*|mariadb[\w-]*) [^\n;|&]{{0,200}}?(?<!\S)-p{_VALUE}"),
    re.compile(rf"\b(?P<key>redis-cli|valkey-cli) [^\n;|&]{{0,200}}?(?<!\S)-a +{_VALUE}"),
    re.compile(rf"\b(?P<key>curl) [^\n;|&]{{0,200}}?(?<!\S)(?:-u|--user) +[\w.@-]+:{_VALUE}"),
    re.compile(rf"^(?P<key>[\w.*-]+):(?:\d+|\*):[\w*-]+:[\w*-]+:{_VALUE}$", re.MULTILINE),  # as in .pgpass
)
_ACL_RULE = re.compile(r"\b(?:set)?user +\S+ +(?P<rules>(?:on|off) [^\n]*)", re.IGNORECASE)
_ACL_PASSWORD = re.compile(r"""(?<![^\s"'])>([^\s"']+)""")
_YAML_BLOCK = re.compile(
    rf"^(?P<indent> *)(?:- )?(?P<key>{_KEY}):(?: +[>|][+-]?)?[ \t\r]*"
    r"(?P<lines>(?:\n(?P=indent) +\S+[ \t\r]*$)+)",
    re.IGNORECASE | re.MULTILINE,
)
"""Matches a value on the lines below its key."""
_XML_ELEMENT = re.compile(rf"<(?P<key>{_KEY})>\s*(?P<value>[^<\s]+)\s*</", re.IGNORECASE)
_LOGIN = re.compile(r"""(?<![\w.%-])[\w.%-]*:(?!//)(?P<password>[^\s/@"']+)@""")
_VARIABLE = re.compile(r"\$\{\w+[}:?+-]|\$[A-Z_][A-Z\d_]*\b|\$\(|\{\{|<secret")
_QUOTATION = re.compile(r'"((?:[^"\\]|\\.)*)(?:"|\\?\Z)', re.DOTALL)
"""Matches a text in quotes. Without a closing quote, it goes to the end of the message."""
_UNCLOSED_APOSTROPHE = re.compile(r"(?<!\w)'[^']*\Z")
_NAME_OF_A_VARIABLE = re.compile(r"[A-Z]+(_[A-Z\d]+)*\d?")


def written_secrets(text: str) -> dict[str, str]:
    """Return the passwords and tokens in a text, each under a name that comes from its key."""
    found = []
    for login in _LOGIN.finditer(text):
        # An image with a digest, or an id such as lost-write:set:ee58ebed@emptied, only looks like a login.
        if text.endswith("://", 0, login.start()) or text.startswith("tcp(", login.end()):
            found.append(("password", login["password"]))
    found += [(element["key"], element["value"]) for element in _XML_ELEMENT.finditer(text)]
    for rule in _ACL_RULE.finditer(text):
        found += [("password", password) for password in _ACL_PASSWORD.findall(rule["rules"])]
    for block in _YAML_BLOCK.finditer(text):
        found += [(block["key"], line) for line in block["lines"].split() if not line.endswith(":")]
    for pattern in _ASSIGNMENTS:
        for match in pattern.finditer(text):
            found.append((match["key"], match["double"] or match["single"] or match["bare"]))
    names: dict[str, str] = {}
    counts: dict[str, int] = {}
    for key, value in found:
        if len(value) < LENGTH_MIN or value in names or _VARIABLE.search(value):
            continue
        name = "_".join(re.findall(r"[A-Za-z\d]+", key)).upper()
        if not is_secret_name(name):
            name = "PASSWORD"
        counts[name] = counts.get(name, 0) + 1
        names[value] = name if counts[name] == 1 else f"{name}_{counts[name]}"
    return {name: value for value, name in names.items()}


def without_written_secrets(text: str) -> str:
    """Return a text with its own passwords and tokens hidden, so that an error can quote it."""
    logins = [login["password"] for login in _LOGIN.finditer(text)]
    for value in sorted([*written_secrets(text).values(), *logins], key=len, reverse=True):
        text = text.replace(value, HIDDEN)
    return text


def safe_to_show(message: str, source: str) -> str:
    """Return the message of a parser that has failed on the text ``source``, without what may be secret.

    The parser may also have read files that Shoal does not know, such as an env file, and quotes from them.
    So a quotation stays only if it is in ``source``, or is a path, a variable's name or an ordinary word.
    """

    def quotation(found: re.Match[str]) -> str:
        text = found[1]
        is_harmless = (
            len(text) <= 1
            or text in source
            or _NAME_OF_A_VARIABLE.fullmatch(text)
            or is_ordinary_phrase(text)
            or (os.path.isabs(text) and os.path.isdir(os.path.dirname(text)) and text.count("/") > 1)
        )
        return found[0] if is_harmless else f'"{HIDDEN}"'

    message = _UNCLOSED_APOSTROPHE.sub(f"'{HIDDEN}'", _QUOTATION.sub(quotation, message))
    for value in written_secrets(source).values():
        # The parser may have split the value at the character that it has stumbled over.
        for piece in (value, *re.split(r"[${}*&!]", value)):
            if len(piece) >= LENGTH_MIN and not is_ordinary_phrase(piece):
                message = message.replace(piece, HIDDEN)
    return message
